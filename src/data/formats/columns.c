/* SPDX-License-Identifier: Apache-2.0 */
#include "data/formats/columns.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "table/sheet.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define LOOK_BYTES ((size_t)1 << 20)
#define FEW_BAD    3  /* bad cells allowed in a column of numbers */
#define FEW_VALUES 20 /* so few whole numbers are classes */
/* A column with more different words than this is taken for names or the like
 * and ignored, if most of its rows differ. */
#define MANY_WORDS 50
#define MIN_ROWS   5 /* fewest rows to take a column for identifiers */

/* As the user calls them; the first ones are those of enum value_type. */
static const char *const settings[] = {"number", "ymd",   "dmy",    "mdy",
                                       "time",   "words", "ignore", NULL};
enum { SET_WORDS = VALUE_TYPES, SET_IGNORE, SET_NOTHING };

/* What the examined cells of a column contain. */
struct looked {
    uint32_t n, n_of[VALUE_TYPES]; /* cells that are not empty: all; by type */
    uint32_t n_two_dates;          /* day and month could change places */
    uint32_t doubtful;             /* line of the first of these */
    bool counts; /* the column is 0, 1, 2 ... or 1, 2, 3 ... */
    double first;
    bool has_fractions, is_infinite; /* some numbers */
    struct words words;              /* different texts */
    int set;                         /* index into `settings` */
};

struct look {
    struct row_code *to;
    struct sheet *sheet;
    const char *name;
    const struct jcur *data;
    struct buf *note;
    json_t *left_out;
    struct looked *column;
    size_t width, label;
    uint32_t n_rows;
};

/* ---- keys ---------------------------------------------------------------- */

int
columns_check(const struct jcur *data, struct err *err)
{
    struct jcur columns = jcur_key(data, "columns");
    const char *key, *label = NULL;
    json_t *v;

    if (jcur_str_or(data, "label", &label, err) != 0)
        return -1;
    if (!columns.v)
        return 0;
    if (!json_is_object(columns.v))
        return jcur_fail(&columns, err,
                         "expected an object, {\"COLUMN\": \"words\"}");
    json_object_foreach(columns.v, key, v)
    {
        int set = 0;

        if (jcur_enum_or(&columns, key, settings, &set, err) != 0)
            return -1;
    }
    return 0;
}

/* The column with this name; `at` is the key that names it. */
static int
find_column(const struct look *l, const char *name, const struct jcur *at,
            size_t *to, struct err *err)
{
    const char **names;
    const char *near;
    char shown[STR_SHOWN];

    *to = sheet_find(l->sheet, name);
    if (*to < l->width)
        return 0;
    names = mem_alloc(l->width + 1, sizeof *names);
    if (!names)
        return err_nomem(err);
    for (size_t i = 0; i < l->width; i++)
        names[i] = sheet_get_name(l->sheet, i);
    near = str_nearest(name, names);
    jcur_fail(at, err, "%s has no such column%s%s%s", l->name,
              near ? ", did you mean \"" : "",
              near ? str_show(shown, near) : "", near ? "\"?" : "");
    mem_free(names);
    return -1;
}

static int
read_keys(struct look *l, struct err *err)
{
    struct jcur columns = jcur_key(l->data, "columns");
    struct jcur label_key = jcur_key(l->data, "label");
    const char *label = NULL, *key;
    char shown[STR_SHOWN];
    json_t *v;

    for (size_t i = 0; i < l->width; i++)
        l->column[i].set = SET_NOTHING;
    if (columns_check(l->data, err) != 0 ||
        jcur_str_or(l->data, "label", &label, err) != 0)
        return -1;
    l->label = l->width - 1;
    if (label && find_column(l, label, &label_key, &l->label, err) != 0)
        return -1;
    if (!label)
        buf_addf(l->note, "the last column is the label (\"%s\")",
                 str_show(shown, sheet_get_name(l->sheet, l->label)));
    if (!columns.v)
        return 0;
    json_object_foreach(columns.v, key, v)
    {
        struct jcur at = jcur_key(&columns, key);
        size_t i;

        if (find_column(l, key, &at, &i, err) != 0 ||
            jcur_enum_or(&columns, key, settings, &l->column[i].set, err) != 0)
            return -1;
        if (i == l->label && l->column[i].set == SET_IGNORE)
            return jcur_fail(&at, err, "this column is the label");
    }
    return 0;
}

/* ---- cells --------------------------------------------------------------- */

static int
look_at_cell(struct look *l, size_t i, const struct table_cell *c,
             uint32_t line, struct err *err)
{
    struct looked *to = &l->column[i];
    char decimal = l->to->decimal;
    bool is_date[VALUE_TYPES] = {false};
    double v;

    if (value_is_absent(c, false))
        return 0;
    to->is_infinite |= value_is_infinite(c);
    if (value_is_absent(c, true)) /* a word, if it is a column of words */
        return words_add(&to->words, c->s, c->n, err) < 0 ? -1 : 0;
    to->n++;
    if (value_read(c, VALUE_NUMBER, decimal, &v)) {
        if (to->n == 1) {
            to->first = v - (l->n_rows - 1);
            to->counts = to->first == 0 || to->first == 1;
        }
        to->counts &= v == to->first + (l->n_rows - 1);
        to->n_of[VALUE_NUMBER]++;
        to->has_fractions |= v != floor(v);
    } else {
        to->counts = false;
        for (int type = VALUE_YMD; type < VALUE_TYPES; type++) {
            is_date[type] = value_read(c, (enum value_type)type, decimal, &v);
            to->n_of[type] += is_date[type];
        }
        to->n_two_dates += is_date[VALUE_DMY] && is_date[VALUE_MDY];
        if (is_date[VALUE_DMY] && is_date[VALUE_MDY] && !to->doubtful)
            to->doubtful = line;
        if (i != l->label)
            return words_add(&to->words, c->s, c->n, err) < 0 ? -1 : 0;
    }
    return i == l->label && words_add(&to->words, c->s, c->n, err) < 0 ? -1 : 0;
}

static int
look_at_rows(struct look *l, struct err *err)
{
    const struct table_cell *row;
    size_t n_bytes = 0;
    uint32_t line;
    int r = 0;

    while (n_bytes < LOOK_BYTES &&
           (r = sheet_next(l->sheet, &row, &line, err)) == 1) {
        l->n_rows++;
        for (size_t i = 0; i < l->width; i++) {
            n_bytes += row[i].n + 1;
            if (look_at_cell(l, i, &row[i], line, err) != 0)
                return -1;
        }
    }
    if (r == 0 && l->n_rows == 0)
        return err_set(err, ERR_CONFIG, "%s: a table without rows", l->name);
    return r < 0 ? -1 : 0;
}

/* ---- decisions ----------------------------------------------------------- */

static bool
are_most(const struct looked *c, uint32_t n)
{
    return 2 * n > c->n && (c->n - n <= FEW_BAD || c->n - n <= c->n / 10);
}

static int
refuse_dates(const struct look *l, size_t i, struct err *err)
{
    char shown[STR_SHOWN];
    const char *name = str_show(shown, sheet_get_name(l->sheet, i));

    return err_set(err, ERR_CONFIG,
                   "%s:%u: column \"%s\": which is the month? say \"columns\": "
                   "{\"%s\": \"dmy\"}, or \"mdy\"",
                   l->name, l->column[i].doubtful, name, name);
}

/* Chooses the setting of column i from its cells. The label is never
 * ignored. */
static int
judge(const struct look *l, size_t i, int *set, struct err *err)
{
    const struct looked *c = &l->column[i];
    size_t n_words = c->words.n;

    if (are_most(c, c->n_of[VALUE_NUMBER])) {
        *set = VALUE_NUMBER;
    } else if (are_most(c, c->n_of[VALUE_TIME])) {
        *set = VALUE_TIME;
    } else if (are_most(c, c->n_of[VALUE_YMD])) {
        *set = VALUE_YMD;
    } else if (are_most(c, c->n_of[VALUE_DMY]) &&
               c->n_of[VALUE_DMY] > c->n_of[VALUE_MDY]) {
        *set = VALUE_DMY;
    } else if (are_most(c, c->n_of[VALUE_MDY]) &&
               c->n_of[VALUE_MDY] > c->n_of[VALUE_DMY]) {
        *set = VALUE_MDY;
    } else if (c->n_two_dates > 0 && are_most(c, c->n_two_dates)) {
        return refuse_dates(l, i, err);
    } else {
        *set = SET_WORDS;
        n_words += c->n_of[VALUE_NUMBER];
        if (i != l->label && ((n_words >= c->n && c->n >= MIN_ROWS) ||
                              (n_words > MANY_WORDS && 2 * n_words > c->n)))
            *set = SET_IGNORE;
    }
    return 0;
}

/* Adds column i to the note. Only the first column of a list gets the
 * heading. */
static void
note_column(const struct look *l, size_t i, const char *heading,
            const char *why, bool *is_first)
{
    char shown[STR_SHOWN];

    buf_addf(l->note, "%s%s\"%s\"%s%s%s",
             !*is_first     ? ", "
             : l->note->len ? "; "
                            : "",
             *is_first ? heading : "",
             str_show(shown, sheet_get_name(l->sheet, i)), *why ? " (" : "",
             why, *why ? ")" : "");
    *is_first = false;
}

static int
leave_out(const struct look *l, size_t i, const char *why, struct err *err)
{
    json_t *column = json_pack("{s:o, s:I, s:s}", "name",
                               json_text(sheet_get_name(l->sheet, i)), "at",
                               (json_int_t)i, "why", why);

    return column && json_array_append_new(l->left_out, column) == 0
               ? 0
               : err_nomem(err);
}

static void
note_infinite(const struct look *l)
{
    bool is_first = true;

    for (size_t i = 0; i < l->width; i++)
        if (l->column[i].set < SET_WORDS && l->column[i].is_infinite)
            note_column(l, i, "infinite numbers count as none: ", "",
                        &is_first);
}

/* Chooses the columns that are read. */
static int
choose(struct look *l, struct err *err)
{
    bool is_first = true;

    for (size_t i = 0; i < l->width; i++) {
        struct looked *c = &l->column[i];
        bool is_told = c->set != SET_NOTHING;
        const char *why = c->set == SET_IGNORE ? "as told" : NULL;

        if (i == l->label)
            continue;
        if (!is_told) {
            if (judge(l, i, &c->set, err) != 0)
                return -1;
            if (c->set == SET_IGNORE)
                why = "another text in each row";
            if (c->n == 0)
                why = "empty";
            if (c->counts && c->n >= MIN_ROWS)
                why = "counts the rows";
        }
        if (why && !is_told)
            note_column(l, i, "ignored: ", why, &is_first);
        if (why && leave_out(l, i, why, err) != 0)
            return -1;
        if (why)
            c->set = SET_IGNORE;
        l->to->n_columns += c->set != SET_IGNORE;
    }
    if (l->to->n_columns == 0 && l->width > 1)
        return err_set(err, ERR_CONFIG, "%s: no column to learn from: %s",
                       l->name, l->note->data ? l->note->data : "");
    if (l->to->n_columns == 0)
        return err_set(err, ERR_CONFIG,
                       "%s: no column to learn from but the label: are its "
                       "cells separated by something else (\"separator\")?",
                       l->name);
    return 0;
}

static int
name_column(const struct look *l, size_t i, struct code_column *to,
            struct err *err)
{
    int set = l->column[i].set;

    to->place = to->at = i;
    to->has_words = set == SET_WORDS;
    to->type = to->has_words ? VALUE_NUMBER : (enum value_type)set;
    to->deviation = 1;
    to->name = mem_strdup(sheet_get_name(l->sheet, i));
    return to->name ? 0 : err_nomem(err);
}

/* Decides whether the label is a class or a number. Whole numbers are classes
 * if there are few different ones and each occurs often, unless the user has
 * set the column to "number". */
static int
choose_label(struct look *l, struct err *err)
{
    struct looked *c = &l->column[l->label];
    bool is_told = c->set != SET_NOTHING;

    if (c->n == 0)
        return err_set(err, ERR_CONFIG, "%s: the label's column is empty",
                       l->name);
    if (!is_told && judge(l, l->label, &c->set, err) != 0)
        return -1;
    l->to->is_target = c->set != SET_WORDS &&
                       (is_told || c->set != VALUE_NUMBER || c->has_fractions ||
                        c->words.n > FEW_VALUES || 3 * c->words.n > c->n);
    return name_column(l, l->label, &l->to->label, err);
}

int
columns_find(struct row_code *c, struct sheet *s, const char *name,
             const struct jcur *data, struct buf *note, json_t *left_out,
             struct err *err)
{
    const struct dialect *d = sheet_get_dialect(s);
    struct look l = {.to = c,
                     .sheet = s,
                     .name = name,
                     .data = data,
                     .note = note,
                     .left_out = left_out,
                     .width = d->width};
    int r = -1;

    c->usual = c->decimal = d->decimal;
    c->n_table = d->width;
    c->has_names = d->header == HEADER_FIRST;
    l.column = mem_alloc(l.width, sizeof *l.column);
    if (!l.column)
        return err_nomem(err);
    if (read_keys(&l, err) != 0 || look_at_rows(&l, err) != 0 ||
        choose(&l, err) != 0 || choose_label(&l, err) != 0)
        goto out;
    note_infinite(&l);
    c->column = mem_alloc(c->n_columns, sizeof *c->column);
    if (!c->column) {
        err_nomem(err);
        goto out;
    }
    r = 0;
    for (size_t i = 0, k = 0; r == 0 && i < l.width; i++)
        if (i != l.label && l.column[i].set != SET_IGNORE)
            r = name_column(&l, i, &c->column[k++], err);
out:
    for (size_t i = 0; i < l.width; i++)
        words_release(&l.column[i].words);
    mem_free(l.column);
    return r;
}
