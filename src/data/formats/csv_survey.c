/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/str.h"
#include "data/formats/columns.h"
#include "data/formats/csv_impl.h"
#include "data/test_share.h"

#include <math.h>
#include <string.h>

#define SUM_ROUNDING 1e-4 /* a spreadsheet adds more digits than it saves */
/* A total must be at least so many times the largest number of its column; a
 * smaller one may match by chance. */
#define SUM_TIMES 3

static void
add_to_total(struct total *t, double v, uint32_t line)
{
    t->sum += t->last;
    t->most = fabs(t->last) > t->most ? fabs(t->last) : t->most;
    t->last = v;
    t->line = line;
}

bool
csv_ends_with_sums(const struct csv *c)
{
    for (size_t i = 0; i <= c->code.n_columns; i++) {
        const struct total *t = &c->scale[i].total;

        if (t->line == c->last_line && fabs(t->last) > SUM_TIMES * t->most &&
            fabs(t->last - t->sum) <= SUM_ROUNDING * fabs(t->sum))
            return true;
    }
    return false;
}

static void
add_value(struct scale *s, double v)
{
    double more;

    if (s->n++ == 0)
        s->first = v;
    more = v - s->first;
    s->sum += more;
    s->squares += more * more;
}

void
csv_add_bad(struct scale *s, const struct table_cell *c, uint32_t line)
{
    if (s->n_bad++ > 0)
        return;
    s->bad_line = line;
    str_escape(s->bad, sizeof s->bad, c->s, c->n);
}

static void
use_scale(const struct scale *s, struct code_column *to)
{
    double n = (double)(s->n ? s->n : 1), mean = s->sum / n;
    double variance = s->squares / n - mean * mean;

    to->mean = s->first + mean;
    to->deviation = variance > 0 ? sqrt(variance) : 1;
}

static int
add_word(const struct csv *c, struct code_column *to,
         const struct table_cell *cell, size_t max, uint32_t line,
         struct err *err)
{
    char shown[STR_SHOWN];

    if (words_add(&to->words, cell->s, cell->n, err) < 0)
        return -1;
    if (to->words.n <= max)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%s:%u: column \"%s\" has more than %zu different words: "
                   "say what it is by \"columns\" (\"ignore\", \"number\")",
                   c->keys.path, line, str_show(shown, to->name), max);
}

static int
add_class(struct csv *c, size_t id, struct err *err)
{
    size_t cap = 2 * id + 16;
    struct csv_class *more =
        mem_resize(c->class, c->class_cap, cap, sizeof *more);

    if (!more)
        return err_nomem(err);
    c->class = more;
    c->class_cap = cap;
    return 0;
}

int
csv_choose_split(struct csv *c, size_t id, const char *name, int *split,
                 struct err *err)
{
    struct csv_class *class;

    *split = 0;
    if (c->test_source)
        return 0;
    if (id >= c->class_cap && add_class(c, id, err) != 0)
        return -1;
    class = &c->class[id];
    if (class->share.k == 0)
        class->hash = words_hash(name, strlen(name));
    *split = test_share_next(&class->share, c->keys.test,
                             (uint64_t)c->keys.seed, class->hash);
    return 0;
}

void
csv_restart_split(struct csv *c)
{
    if (c->class)
        memset(c->class, 0, c->class_cap * sizeof *c->class);
}

/* The label of a row, and where the row belongs; *split is -1 when it has none.
 */
static int
survey_label(struct csv *c, const struct table_cell *row, uint32_t line,
             double *v, int *split, struct err *err)
{
    struct code_column *label = &c->code.label;
    struct scale *scale = &c->scale[c->code.n_columns];
    const struct table_cell *cell = &row[label->at];
    char room[CLASS_CHARS];
    struct table_cell name;
    int id =
        label->has_words ? words_find(&label->words, cell->s, cell->n) : -1;

    *split = -1;
    if (id >= 0)
        return csv_choose_split(c, (size_t)id, label->words.text[id], split,
                                err);
    if (value_is_absent(cell, !label->has_words)) {
        c->n_unlabeled++;
        return 0;
    }
    if (c->code.is_target) {
        if (value_read(cell, label->type, c->code.decimal, v))
            return csv_choose_split(c, 0, "", split, err);
        csv_add_bad(scale, cell, line);
        return 0;
    }
    if (!row_code_class_name(label, c->code.decimal, cell, room, &name)) {
        csv_add_bad(scale, cell, line);
        return 0;
    }
    if (add_word(c, label, &name, MAX_CLASSES, line, err) != 0)
        return -1;
    id = words_find(&label->words, name.s, name.n);
    return csv_choose_split(c, (size_t)id, label->words.text[id], split, err);
}

static int
survey_row(struct csv *c, const struct table_cell *row, uint32_t line,
           struct err *err)
{
    double v = 0;
    bool is_used;
    int split;

    if (survey_label(c, row, line, &v, &split, err) != 0)
        return -1;
    is_used = split == 0 && c->n[0] < c->limit[0];
    if (split >= 0 && c->n[split] < c->limit[split])
        c->n[split]++;
    if (split >= 0) {
        c->last_line = line;
        add_to_total(&c->scale[c->code.n_columns].total, v, line);
    }
    if (is_used && c->code.is_target)
        add_value(&c->scale[c->code.n_columns], v);
    for (size_t i = 0; i < c->code.n_columns; i++) {
        struct code_column *column = &c->code.column[i];
        const struct table_cell *cell = &row[column->at];

        if (column->has_words) {
            if (is_used && words_find(&column->words, cell->s, cell->n) < 0 &&
                !value_is_absent(cell, false) &&
                add_word(c, column, cell, MAX_WORDS, line, err) != 0)
                return -1;
        } else if (value_read(cell, column->type, c->code.decimal, &v)) {
            add_to_total(&c->scale[i].total, v, line);
            if (is_used)
                add_value(&c->scale[i], v);
        } else if (!value_is_absent(cell, true)) {
            csv_add_bad(&c->scale[i], cell, line);
        }
    }
    return 0;
}

int
csv_refuse_cells(const struct csv *c, const char *source,
                 const struct code_column *column, const struct scale *s,
                 struct err *err)
{
    char shown[STR_SHOWN], more[64] = "";
    char mark = number_decimal_mark(s->bad, strlen(s->bad));

    if (s->n_bad > 1)
        (void)str_printf(more, sizeof more, ", and %zu more like it",
                         s->n_bad - 1);
    return err_set(err, ERR_CONFIG,
                   "%s:%u: column \"%s\": \"%s\" is no %s%s%s: correct it, or "
                   "say what the column is by \"columns\"",
                   source, s->bad_line, str_show(shown, column->name), s->bad,
                   value_noun(column->type),
                   !mark || mark == c->code.decimal ? ""
                   : c->code.decimal == ','         ? " with a decimal comma"
                                                    : " with a decimal point",
                   more);
}

static int
finish_survey(struct csv *c, const char *source, struct err *err)
{
    struct row_code *code = &c->code;

    for (size_t i = 0; i <= code->n_columns; i++) {
        struct code_column *column =
            i < code->n_columns ? &code->column[i] : &code->label;

        if (c->scale[i].n_bad > 0)
            return csv_refuse_cells(c, source, column, &c->scale[i], err);
        words_sort(&column->words, !column->has_words);
        if (!column->has_words && (i < code->n_columns || code->is_target))
            use_scale(&c->scale[i], column);
    }
    if (!code->is_target && code->label.words.n < 2)
        return err_set(
            err, ERR_CONFIG,
            "%s: all rows have the label \"%s\": nothing to learn%s", source,
            code->label.words.n ? code->label.words.text[0] : "",
            c->keys.has_label ? ""
                              : "; which column is the label? (\"label\")");
    row_code_measure(code);
    return code->n_numbers > 0
               ? 0
               : err_set(err, ERR_CONFIG, "%s: all columns are empty", source);
}

int
csv_survey(struct csv *c, const char *source, struct err *err)
{
    struct reading r;
    const struct table_cell *row;
    uint32_t line;
    int more;

    c->scale = mem_alloc(c->code.n_columns + 1, sizeof *c->scale);
    if (!c->scale)
        return err_nomem(err);
    if (csv_start_reading(&r, source, &c->keys.dialect, err) != 0)
        return -1;
    while ((more = sheet_next(r.sheet, &row, &line, err)) == 1)
        if ((more = survey_row(c, row, line, err)) != 0)
            break;
    csv_stop_reading(&r);
    return more == 0 ? finish_survey(c, source, err) : -1;
}
