/* SPDX-License-Identifier: Apache-2.0 */
#include "core/speed/pushes.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/str.h"
#include "base/text.h"
#include "data/table/loose.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MAX_DIGITS 9
#define MAX_TITLES 20 /* rows above the header */

static const char header[] = "worker,previous_push,last_push";

/* One line of the file, with numbers times 10^digits. */
struct entry {
    int64_t id;
    wide_time push[2]; /* previous, last */
    int digits[2];
    uint32_t line;
};

/* Reads [-]digits[.digits].  Returns NULL, or what is wrong. */
static const char *
read_number(struct table_cell t, wide_time *value, int *digits)
{
    static const char malformed[] = "is not a decimal number";
    wide_time limit = INT64_MAX, v = 0;
    bool negative = t.n > 0 && *t.s == '-';
    size_t i = negative, whole_from = i;

    for (; i < t.n && t.s[i] >= '0' && t.s[i] <= '9'; i++) {
        v = v * 10 + (t.s[i] - '0');
        if (v > limit + negative)
            return "does not fit into 64 bits";
    }
    if (i == whole_from)
        return malformed;
    *digits = 0;
    if (i < t.n && t.s[i] == '.') {
        size_t from = ++i;

        for (; i < t.n && t.s[i] >= '0' && t.s[i] <= '9'; i++) {
            if (i - from >= MAX_DIGITS)
                return "has more than 9 digits after the point";
            v = v * 10 + (t.s[i] - '0');
        }
        if (i == from)
            return malformed;
        *digits = (int)(i - from);
    }
    if (i < t.n)
        return malformed;
    *value = negative ? -v : v;
    return NULL;
}

static int
fail_field(const char *where, const char *field, struct table_cell t,
           const char *what, struct err *err)
{
    char shown[64];

    str_escape(shown, sizeof shown, t.s, t.n);
    return err_set(err, ERR_CONFIG, "%s: %s \"%s\" %s", where, field, shown,
                   what);
}

/* Reads a cell as a number in any spelling. */
static int
read_time(struct table_cell cell, char decimal, const char *where,
          const char *field, wide_time *value, int *digits, struct err *err)
{
    struct table_cell plain;
    char digits_of[NUMBER_PLAIN_CHARS], what[160];
    const char *why, *wrong;

    if (!number_plain(cell.s, cell.n, decimal, digits_of, &why)) {
        (void)str_printf(what, sizeof what, "is not a decimal number%s", why);
        return fail_field(where, field, cell, what, err);
    }
    plain = (struct table_cell){digits_of, strlen(digits_of)};
    wrong = read_number(plain, value, digits);
    return wrong ? fail_field(where, field, cell, wrong, err) : 0;
}

/* The positions of worker, previous_push and last_push.  A header gives them;
 * without one, a row has just these three, in this order. */
struct columns {
    size_t at[3];
    size_t n; /* cells in a row */
    bool is_named;
    char decimal; /* the mark of their numbers */
};

static const char *const names[] = {"worker", "previous_push", "last_push"};

static bool
read_names(const struct row *row, struct columns *c)
{
    size_t found = 0;

    for (size_t k = 0; k < 3; k++)
        for (size_t i = 0; i < row->n; i++)
            if (table_cell_names(&row->cell[i], names[k])) {
                c->at[k] = i;
                found++;
                break;
            }
    if (found < 3)
        return false;
    c->n = row->n;
    c->is_named = true;
    return true;
}

/* Skips the header, and titles above it, if one of the first rows is a
 * header. */
static int
skip_header(struct scan *t, struct columns *c, struct err *err)
{
    struct scan ahead = scan_fork(t);
    int more = 0;

    while (ahead.n_rows < MAX_TITLES && (more = scan_next(&ahead, err)) == 1) {
        if (read_names(&ahead.row, c)) {
            scan_catch_up(t, &ahead);
            break;
        }
        if (ahead.row.n >= 3 && table_cell_is_number(&ahead.row.cell[0]))
            break;
    }
    scan_release(&ahead);
    return more < 0 ? -1 : 0;
}

static int
read_entry(struct entry *entry, const struct row *row, const struct columns *c,
           const char *where, struct err *err)
{
    /* R writes row numbers without a column name. */
    size_t shift = row->n == c->n + 1 && c->is_named ? 1 : 0;
    const struct table_cell *first = &row->cell[0],
                            *last = &row->cell[row->n - 1];
    wide_time id = 0;
    int digits = 0;

    for (size_t k = 0; k < 3; k++)
        if (c->at[k] + shift >= row->n || (!c->is_named && row->n != 3)) {
            char shown[64];

            str_escape(shown, sizeof shown, first->s,
                       (size_t)(last->s + last->n - first->s));
            return err_set(err, ERR_CONFIG, "%s: expected %s, got \"%s\"",
                           where, header, shown);
        }
    if (read_time(row->cell[c->at[0] + shift], c->decimal, where, names[0], &id,
                  &digits, NULL) != 0 ||
        digits > 0 || id < 0)
        return fail_field(where, names[0], row->cell[c->at[0] + shift],
                          "is not a whole number from 0 on", err);
    entry->id = (int64_t)id;
    for (size_t k = 0; k < 2; k++)
        if (read_time(row->cell[c->at[k + 1] + shift], c->decimal, where,
                      names[k + 1], &entry->push[k], &entry->digits[k],
                      err) != 0)
            return -1;
    return 0;
}

static wide_time
power_of_ten(int n)
{
    wide_time v = 1;

    while (n-- > 0)
        v *= 10;
    return v;
}

static int
compare_entries(const void *va, const void *vb)
{
    const struct entry *a = va, *b = vb;

    if (a->id != b->id)
        return a->id < b->id ? -1 : 1;
    return a->line < b->line ? -1 : a->line > b->line;
}

/* Refuses a worker that occurs twice.  It sorts a copy, because the entries
 * keep the order of the file. */
static int
check_unique(const struct pushes *p, const struct entry *entries,
             struct err *err)
{
    const struct entry *again = NULL, *before = NULL;
    struct entry *sorted = mem_alloc(p->n, sizeof *sorted);

    if (!sorted)
        return err_nomem(err);
    memcpy(sorted, entries, p->n * sizeof *sorted);
    qsort(sorted, p->n, sizeof *sorted, compare_entries);
    for (size_t i = 1; i < p->n; i++)
        if (sorted[i].id == sorted[i - 1].id &&
            (!again || sorted[i].line < again->line)) {
            again = &sorted[i];
            before = &sorted[i - 1];
        }
    if (again)
        err_set(err, ERR_CONFIG, "%s:%u: worker %lld again, first on line %u",
                p->name, again->line, (long long)again->id, before->line);
    mem_free(sorted);
    return again ? -1 : 0;
}

/* Converts all times to the finest unit, relative to the origin. */
static int
scale_entries(struct pushes *p, struct entry *entries, struct err *err)
{
    for (size_t i = 0; i < p->n; i++)
        for (int k = 0; k < 2; k++)
            if (entries[i].digits[k] > p->digits)
                p->digits = entries[i].digits[k];
    for (size_t i = 0; i < p->n; i++) {
        for (int k = 0; k < 2; k++)
            entries[i].push[k] *=
                power_of_ten(p->digits - entries[i].digits[k]);
        if (i == 0 || entries[i].push[1] < p->origin)
            p->origin = entries[i].push[1];
    }
    for (size_t i = 0; i < p->n; i++) {
        wide_time interval = entries[i].push[1] - entries[i].push[0];
        wide_time last = entries[i].push[1] - p->origin;

        if (interval <= 0)
            return err_set(err, ERR_CONFIG,
                           "%s:%u: last_push of worker %lld is not after its "
                           "previous_push",
                           p->name, entries[i].line, (long long)entries[i].id);
        if (interval >= ZIPLINE_TIME_LIMIT || last >= ZIPLINE_TIME_LIMIT)
            return err_set(err, ERR_CONFIG,
                           "%s:%u: pushes lie too far apart for their number "
                           "of digits",
                           p->name, entries[i].line);
        p->workers[i].last_push = (int64_t)last;
        p->workers[i].interval = (int64_t)interval;
        p->ids[i] = entries[i].id;
        p->lines[i] = entries[i].line;
    }
    return 0;
}

static int
add_entry(struct entry **entries, size_t *n, size_t *cap,
          const struct entry *entry, struct err *err)
{
    if (*n == *cap) {
        size_t more = *cap ? 2 * *cap : 64;
        struct entry *grown = mem_resize(*entries, *cap, more, sizeof *grown);

        if (!grown)
            return err_nomem(err);
        *entries = grown;
        *cap = more;
    }
    assert(*entries);
    (*entries)[(*n)++] = *entry;
    return 0;
}

int
pushes_parse(struct pushes *p, const char *name, const char *text, size_t len,
             struct err *err)
{
    struct columns columns = {.at = {0, 1, 2}, .n = 3};
    struct entry *entries = NULL;
    struct scan t;
    size_t cap = 0;
    int r = -1, more;

    memset(p, 0, sizeof *p);
    p->name = mem_strdup(name);
    if (!p->name)
        return err_nomem(err);
    if (loose_open(&t, &columns.decimal, name, text, len, err) != 0 ||
        skip_header(&t, &columns, err) != 0)
        goto out;
    while ((more = scan_next(&t, err)) == 1) {
        struct entry entry = {.line = t.line};
        char where[300];

        snprintf(where, sizeof where, "%s:%u", name, t.line);
        if (read_entry(&entry, &t.row, &columns, where, err) != 0 ||
            add_entry(&entries, &p->n, &cap, &entry, err) != 0)
            goto out;
    }
    if (more < 0)
        goto out;
    if (p->n == 0) {
        err_set(err, ERR_CONFIG, "%s:1: no workers, expected lines of %s", name,
                header);
        goto out;
    }
    assert(entries);
    p->workers = mem_alloc(p->n, sizeof *p->workers);
    p->ids = mem_alloc(p->n, sizeof *p->ids);
    p->lines = mem_alloc(p->n, sizeof *p->lines);
    if (!p->workers || !p->ids || !p->lines) {
        err_nomem(err);
        goto out;
    }
    if (check_unique(p, entries, err) == 0 &&
        scale_entries(p, entries, err) == 0)
        r = 0;
out:
    scan_release(&t);
    mem_free(entries);
    if (r != 0)
        pushes_release(p);
    return r;
}

static int
read_stdin(struct buf *to, struct err *err)
{
    char part[16384];
    size_t n;

    while ((n = fread(part, 1, sizeof part, stdin)) > 0 && !to->bad)
        buf_add(to, part, n);
    if (ferror(stdin))
        return err_errno(err, "standard input");
    return text_decode(to, "standard input", err);
}

int
pushes_load(struct pushes *p, const char *path, struct err *err)
{
    struct buf text = BUF_INIT(PUSHES_MAX_BYTES);
    struct err why = ERR_INIT;
    bool from_stdin = !strcmp(path, "-");
    int r;

    memset(p, 0, sizeof *p);
    r = from_stdin ? read_stdin(&text, &why) : text_read(path, &text, &why);
    if (r != 0) /* a missing file counts as wrong input */
        err_set(err, from_stdin ? why.code : ERR_CONFIG, "%s", why.text);
    else
        r = pushes_parse(p, from_stdin ? "standard input" : path, text.data,
                         text.len, err);
    buf_release(&text);
    return r;
}

void
pushes_release(struct pushes *p)
{
    mem_free(p->name);
    mem_free(p->workers);
    mem_free(p->ids);
    mem_free(p->lines);
    memset(p, 0, sizeof *p);
}

int
pushes_look_ahead(struct pushes *p, uint32_t first, uint32_t count,
                  struct err *err)
{
    uint32_t last = first + count - 1;
    wide_time end = ((wide_time)1 << 63) * power_of_ten(p->digits);

    for (size_t i = 0; i < p->n; i++) {
        struct zipline_worker *w = &p->workers[i];
        wide_time t = (wide_time)w->interval * last + w->last_push;

        if (t + p->origin >= end || t >= ZIPLINE_TIME_LIMIT)
            return err_set(err, ERR_CONFIG,
                           "%s:%u: push %u of worker %lld would not fit into "
                           "64 bits",
                           p->name, p->lines[i], last, (long long)p->ids[i]);
        w->min_index = first;
        w->max_index = last;
    }
    return 0;
}

const char *
pushes_time(const struct pushes *p, int64_t t, bool relative,
            char to[PUSHES_TIME_CHARS])
{
    wide_time v = relative ? t : t + p->origin;
    wide_time unit = power_of_ten(p->digits);
    wide_time size = v < 0 ? -v : v;
    int n = snprintf(to, PUSHES_TIME_CHARS, "%s%llu", v < 0 ? "-" : "",
                     (unsigned long long)(size / unit));

    if (p->digits > 0 && n > 0)
        snprintf(to + n, PUSHES_TIME_CHARS - (size_t)n, ".%0*llu", p->digits,
                 (unsigned long long)(size % unit));
    return to;
}
