/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/formats/columns.h"
#include "data/sets/formats/csv_impl.h"
#include "data/sets/test_share.h"

#include <math.h>
#include <string.h>

#define SUM_ROUNDING 1e-4 /* a spreadsheet adds more digits than it saves */
/* A total must be at least so many times the largest number of its column; a
 * smaller one may match by chance. */
#define SUM_TIMES   3
#define LARGE_CLASS 10 /* rows for training */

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
csv_add_bad(const struct csv *c, const struct code_column *column,
            struct bad_cells *to, const struct table_cell *cell, uint32_t line)
{
    if (to->n++ > 0)
        return;
    to->line = line;
    str_escape(to->text, sizeof to->text, cell->s, cell->n);
    row_code_why_not(&c->code, column, cell, to->why);
}

/* Reads a number or a date, and notes a mark between thousands. */
static bool
read_value(struct csv *c, const struct code_column *column,
           const struct table_cell *cell, double *v)
{
    struct row_code *code = &c->code;

    if (!row_code_value(code, column, cell, v))
        return false;
    code->has_thousands |=
        column->type == VALUE_NUMBER && fabs(*v) >= 1000 &&
        memchr(cell->s, code->decimal == ',' ? '.' : ',', cell->n);
    return true;
}

static bool
is_word(const struct code_column *column, const struct table_cell *cell)
{
    return !value_is_absent(cell, false) || (column->is_told && cell->n > 0) ||
           (column->na && cell->n == 2 && !memcmp(cell->s, column->na, 2));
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
    char shown[STR_SHOWN], option[OPTION_CHARS];

    if (caseless_add(&to->caseless, &to->words, cell, err) < 0)
        return -1;
    if (to->words.n <= max)
        return 0;
    if (to == &c->code.label)
        return err_set(err, ERR_CONFIG,
                       "%s:%u: the label \"%s\" has more than %zu different "
                       "words: name another column by --set data.label=NAME",
                       c->keys.path, line, str_show(shown, to->name), max);
    return err_set(err, ERR_CONFIG,
                   "%s:%u: column \"%s\" has more than %zu different words: "
                   "leave it out by %s",
                   c->keys.path, line, str_show(shown, to->name), max,
                   csv_column_option(option, to->name, "ignore"));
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
    int id = label->has_words
                 ? caseless_find(&label->caseless, &label->words, cell)
                 : -1;

    *split = -1;
    if (id >= 0)
        return csv_choose_split(c, (size_t)id, label->words.text[id], split,
                                err);
    if (label->has_words ? !is_word(label, cell)
                         : value_is_absent(cell, true)) {
        if (label->has_words && cell->n > 0)
            str_escape(c->unlabeled, sizeof c->unlabeled, cell->s, cell->n);
        c->n_unlabeled++;
        return 0;
    }
    if (c->code.is_target) {
        if (read_value(c, label, cell, v))
            return csv_choose_split(c, 0, "", split, err);
        csv_add_bad(c, label, &scale->bad, cell, line);
        return 0;
    }
    if (!row_code_class_name(label, c->code.decimal, cell, room, &name)) {
        csv_add_bad(c, label, &scale->bad, cell, line);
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
                is_word(column, cell) &&
                add_word(c, column, cell, MAX_WORDS, line, err) != 0)
                return -1;
        } else if (read_value(c, column, cell, &v)) {
            add_to_total(&c->scale[i].total, v, line);
            if (is_used)
                add_value(&c->scale[i], v);
        } else if (!value_is_absent(cell, true)) {
            csv_add_bad(c, column, &c->scale[i].bad, cell, line);
        }
    }
    return 0;
}

int
csv_refuse_cells(const char *source, const struct code_column *column,
                 const struct bad_cells *bad, const struct words *missing,
                 struct err *err)
{
    char shown[STR_SHOWN], more[64] = "", advice[3 * OPTION_CHARS] = "";
    char empty[OPTION_CHARS], words[OPTION_CHARS];

    if (bad->n > 1)
        (void)str_printf(more, sizeof more, ", and %zu more like it",
                         bad->n - 1);
    if (missing)
        (void)str_printf(advice, sizeof advice,
                         ": correct it, or count it as empty by %s, or read "
                         "the column as words by %s",
                         csv_missing_option(empty, missing, bad->text),
                         csv_column_option(words, column->name, "words"));
    return err_set(err, ERR_CONFIG, "%s:%u: column \"%s\": %s%s%s", source,
                   bad->line, str_show(shown, column->name), bad->why, more,
                   advice);
}

/* An empty cell counts as the mean.  In a column that has one value or none,
 * that would be this value, so another one takes the place of the mean. */
static void
treat_one_value(struct csv *c, const struct scale *s, struct code_column *to)
{
    bool is_number = to->type == VALUE_NUMBER;

    if (s->n == 0 || s->squares > 0 || c->code.has_old_rules)
        return;
    if (s->n == c->n[0]) {
        csv_warn(&c->warnings, WARNING_CONSTANT,
                 "column \"%s\" is the same in all rows for training, so "
                 "nothing is learned from it",
                 to->name);
        return;
    }
    to->mean = is_number ? s->first == 0 : s->first - 1;
    to->deviation = fabs(s->first - to->mean);
    csv_warn(&c->warnings, WARNING_ONE_VALUE,
             "column \"%s\" has one value or none: an empty cell counts as %s",
             to->name,
             !is_number      ? "a day earlier"
             : s->first == 0 ? "1"
                             : "0");
}

/* A class with one row among large ones is often a slip of the pen.  Call this
 * before the classes are sorted. */
static void
warn_of_lone_class(struct csv *c)
{
    const struct words *classes = &c->code.label.words;

    if (!c->class || c->code.has_old_rules ||
        c->n[0] < LARGE_CLASS * classes->n)
        return;
    for (size_t i = 0; i < classes->n; i++)
        if (c->class[i].share.k == 1) {
            csv_warn(&c->warnings, WARNING_ROWS,
                     "only one row has the label \"%s\", which counts as a "
                     "class of its own",
                     classes->text[i]);
            return;
        }
}

static void
warn_of_classes(struct csv *c)
{
    const struct code_column *label = &c->code.label;
    char option[OPTION_CHARS];

    if (*c->unlabeled && !c->code.has_old_rules)
        csv_warn(
            &c->warnings, WARNING_ROWS,
            "rows with the label \"%s\" are left out; if it is a class: %s",
            c->unlabeled, csv_column_option(option, label->name, "words"));
    if (label->na && !label->is_told &&
        words_find(&label->words, label->na, 2) >= 0)
        csv_warn(&c->warnings, WARNING_ROWS,
                 "the label \"%s\" counts as a class, because the others look "
                 "like it; if it means no label: %s",
                 label->na,
                 csv_missing_option(option, &c->code.missing, label->na));
    for (size_t i = 0; i < label->words.n; i++) {
        struct table_cell class = {label->words.text[i],
                                   label->words.length[i]};

        if (alike_find(&label->alike, &class) == ALIKE_SEVERAL) {
            csv_warn(&c->warnings, WARNING_ROWS,
                     "the label \"%s\" is also spelled in another way, which "
                     "counts as another class",
                     class.s);
            break;
        }
    }
}

static int
finish_survey(struct csv *c, const char *source, struct err *err)
{
    struct row_code *code = &c->code;

    warn_of_lone_class(c);
    for (size_t i = 0; i <= code->n_columns; i++) {
        struct code_column *column =
            i < code->n_columns ? &code->column[i] : &code->label;

        if (c->scale[i].bad.n > 0)
            return csv_refuse_cells(source, column, &c->scale[i].bad,
                                    &code->missing, err);
        words_sort(&column->words, !column->has_words);
        if (!column->has_words && (i < code->n_columns || code->is_target))
            use_scale(&c->scale[i], column);
        if (!column->has_words && i < code->n_columns)
            treat_one_value(c, &c->scale[i], column);
    }
    if (!code->is_target && code->label.words.n < 2 && *c->unlabeled) {
        char option[OPTION_CHARS];

        return err_set(err, ERR_CONFIG,
                       "%s: all rows have one label or \"%s\", which means "
                       "none; if it is a class: %s",
                       source, c->unlabeled,
                       csv_column_option(option, code->label.name, "words"));
    }
    if (!code->is_target && code->label.words.n < 2)
        return err_set(
            err, ERR_CONFIG,
            "%s: all rows have the label \"%s\": nothing to learn%s", source,
            code->label.words.n ? code->label.words.text[0] : "",
            c->keys.has_label
                ? ""
                : "; which column is the label? (--set data.label=NAME)");
    if (row_code_finish(code, err) != 0)
        return -1;
    warn_of_classes(c);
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
