/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/separator.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/table/scan.h"
#include "data/table/value.h"

#include <stdint.h>
#include <string.h>
#include <strings.h>

struct text {
    const char *from, *end;
    bool is_all;
};

/* How the rows look with one separator. */
struct split {
    char separator;
    size_t width, n; /* most frequent number of cells above 1; rows with it */
};

static int
count_width(struct split *s, const struct text *t, struct err *err)
{
    uint16_t *times = mem_alloc(SEPARATOR_MAX_WIDTH, sizeof *times);
    struct scan scan = scan_begin(t->from, t->end, t->is_all, 1, s->separator);
    int r;

    s->width = 1;
    s->n = 0;
    if (!times)
        return err_nomem(err);
    while ((r = scan_next(&scan, err)) == 1) {
        size_t k = scan.row.n;

        if (k >= SEPARATOR_MAX_WIDTH) /* all that are too wide count as one */
            k = 0;
        if (k != 1 && ++times[k] >= s->n) {
            s->n = times[k];
            s->width = scan.row.n;
        }
    }
    mem_free(times);
    scan_release(&scan);
    return r;
}

/* ---- blanks -------------------------------------------------------------- */

static bool
has_gap(const struct table_cell *c, const char *gap)
{
    return memmem(c->s, c->n, gap, strlen(gap));
}

/* The fractions of cells below the first row that are numbers or dates, of rows
 * with a text that contains blanks, and of rows with two blanks in a row. */
struct blanks {
    double values, texts, gaps;
};

static int
count_blanks(const struct split *s, const struct text *t, struct blanks *b,
             struct err *err)
{
    struct scan scan = scan_begin(t->from, t->end, t->is_all, 1, s->separator);
    size_t n_cells = 0, n_values = 0, n_texts = 0, n_gaps = 0;
    int r;

    while ((r = scan_next(&scan, err)) == 1) {
        bool has_text = false, is_aligned = false;

        if (scan.n_rows == 2) /* the first row may be names */
            n_cells = n_values = 0;
        for (size_t i = 0; i < scan.row.n; i++) {
            const struct table_cell *c = &scan.row.cell[i];
            bool is_value = value_is_any(c);

            n_values += is_value;
            has_text |= !is_value && has_gap(c, " ");
            is_aligned |= has_gap(c, "  ");
        }
        n_cells += scan.row.n;
        n_texts += has_text;
        n_gaps += is_aligned;
    }
    b->values = (double)n_values / (double)(n_cells ? n_cells : 1);
    b->texts = (double)n_texts / (double)(scan.n_rows ? scan.n_rows : 1);
    b->gaps = (double)n_gaps / (double)(scan.n_rows ? scan.n_rows : 1);
    scan_release(&scan);
    return r;
}

/* Texts and dates contain blanks, too.  So blanks count as the separator only
 * if splitting at them turns texts into mostly numbers.  They replace tabs only
 * if they also align the columns. */
static int
try_blanks(struct split *best, const struct text *t, struct err *err)
{
    struct split blanks = {.separator = SEPARATOR_BLANKS};
    struct blanks before, after;

    if (count_width(&blanks, t, err) != 0)
        return -1;
    if (blanks.n == 0 || blanks.n < best->n)
        return 0;
    if (count_blanks(best, t, &before, err) != 0 ||
        count_blanks(&blanks, t, &after, err) != 0)
        return -1;
    if (before.texts > 0.5 && after.values > before.values &&
        after.values > 0.5 && (best->separator != '\t' || before.gaps > 0.5))
        *best = blanks;
    return 0;
}

/* ---- all ----------------------------------------------------------------- */

/* Chooses the separator that gives the most rows the same number of cells.  In
 * a tie the earlier one in `usual` wins, because numbers may contain commas and
 * words may contain bars. */
int
separator_find(char *separator, size_t *width, const char *text,
               const char *end, bool is_all, struct err *err)
{
    static const char usual[] = {'\t', ';', '|', ','};
    struct text t = {text, end, is_all};
    struct split best = {*separator ? *separator : ',', 1, 0};

    if (*separator && count_width(&best, &t, err) != 0)
        return -1;
    for (size_t i = 0; !*separator && i < sizeof usual; i++) {
        struct split s = {.separator = usual[i]};

        if (count_width(&s, &t, err) != 0)
            return -1;
        if (s.n > best.n)
            best = s;
    }
    if (!*separator && try_blanks(&best, &t, err) != 0)
        return -1;
    *separator = best.separator;
    *width = best.width;
    return 0;
}

char
separator_read_hint(const char **at, const char *end)
{
    const char *p = *at;

    if (end - p < 5 || strncasecmp(p, "sep=", 4) != 0 || p[4] == '\n' ||
        (end - p > 5 && p[5] != '\n'))
        return '\0';
    *at += end - p > 5 ? 6 : 5;
    return p[4];
}
