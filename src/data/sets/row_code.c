/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/row_code.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/str.h"
#include "data/table/date.h"
#include "data/table/sheet.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

/* A value that is this many standard deviations from the mean probably has
 * another unit or decimal mark than those that were learned. */
#define FAR 100

#define MAX_COLUMNS 65536

static const char *const type_names[] = {
    [VALUE_NUMBER] = "number", [VALUE_YMD] = "ymd",   [VALUE_DMY] = "dmy",
    [VALUE_MDY] = "mdy",       [VALUE_TIME] = "time", [VALUE_TYPES] = "words",
};

static void
release_column(struct code_column *c)
{
    mem_free(c->name);
    words_release(&c->words);
    caseless_release(&c->caseless);
    alike_release(&c->alike);
}

void
row_code_release(struct row_code *c)
{
    for (size_t i = 0; c->column && i < c->n_columns; i++)
        release_column(&c->column[i]);
    mem_free(c->column);
    release_column(&c->label);
    words_release(&c->missing);
    alike_release(&c->missing_alike);
    words_release(&c->names);
    *c = (struct row_code){.n_columns = 0};
}

void
row_code_ignore_case(struct row_code *c)
{
    c->ignores_case = c->label.caseless.is_on = true;
    for (size_t i = 0; i < c->n_columns; i++)
        c->column[i].caseless.is_on = true;
}

static int
index_words(const struct row_code *c, struct code_column *to, struct err *err)
{
    if (caseless_index(&to->caseless, &to->words, err) != 0)
        return -1;
    return c->has_old_rules ? 0 : alike_init(&to->alike, &to->words, err);
}

int
row_code_finish(struct row_code *c, struct err *err)
{
    c->n_numbers = 0;
    for (size_t i = 0; i < c->n_columns; i++) {
        struct code_column *column = &c->column[i];

        c->n_numbers += column->has_words ? column->words.n : 1;
        if (index_words(c, column, err) != 0 ||
            (c->has_names &&
             words_add(&c->names, column->name, strlen(column->name), err) < 0))
            return -1;
    }
    return index_words(c, &c->label, err);
}

const char *
row_code_type_name(const struct code_column *c)
{
    return type_names[c->has_words ? VALUE_TYPES : c->type];
}

/* ---- cells --------------------------------------------------------------- */

static bool
is_date(const struct code_column *column)
{
    return column->type != VALUE_NUMBER && column->type != VALUE_TIME;
}

static bool
is_doubtful(const struct row_code *c, const struct table_cell *cell)
{
    return c->doubtful_mark && memchr(cell->s, c->doubtful_mark, cell->n) &&
           value_is_doubtful(cell);
}

bool
row_code_value(const struct row_code *c, const struct code_column *column,
               const struct table_cell *cell, double *v)
{
    enum value_type type = column->order ? column->order : column->type;

    if (value_read(cell, type, c->decimal, v))
        return type != VALUE_NUMBER || c->has_old_rules ||
               !is_doubtful(c, cell);
    return is_date(column) && date_read_other(cell, type, v);
}

const char *
row_code_why_not(const struct row_code *c, const struct code_column *column,
                 const struct table_cell *cell, char to[WHY_CHARS])
{
    static const char *const forms[] = {
        [VALUE_NUMBER] = "",
        [VALUE_YMD] = " like 2024-12-31",
        [VALUE_DMY] = " like 31/12/2024 or 2024-12-31",
        [VALUE_MDY] = " like 12/31/2024 or 2024-12-31",
        [VALUE_TIME] = " like 18:30"};
    const char *form = forms[column->type];
    char mark = number_decimal_mark(cell->s, cell->n), shown[CELL_SHOWN];

    str_escape(shown, sizeof shown, cell->s, cell->n);
    if (column->type == VALUE_NUMBER && mark && mark != c->decimal)
        form = c->decimal == ',' ? " with a decimal comma"
                                 : " with a decimal point";
    if (column->type == VALUE_NUMBER && is_doubtful(c, cell))
        (void)str_printf(to, WHY_CHARS,
                         "\"%s\": a thousand or a fraction? write it with the "
                         "decimal mark \"%c\" and no mark between thousands",
                         shown, c->decimal);
    else
        (void)str_printf(to, WHY_CHARS, "\"%s\" is no %s%s", shown,
                         value_noun(column->type), form);
    return to;
}

/* Returns the index of the word in the cell, or a negative number. */
static int
find_word(struct code_column *column, const struct table_cell *cell)
{
    int word = caseless_find(&column->caseless, &column->words, cell);

    return word >= 0 || value_is_absent(cell, false)
               ? word
               : alike_find(&column->alike, cell);
}

const char *
row_code_tell_unknown(const struct code_column *column, char to[WHY_CHARS])
{
    char name[CELL_SHOWN];

    if (column->unknown.n == 0 && column->far.n == 0)
        return NULL;
    str_escape(name, sizeof name, column->name, strlen(column->name));
    if (column->unknown.n == 0) {
        (void)str_printf(
            to, WHY_CHARS,
            "column \"%s\": \"%s\" is more than %d deviations from "
            "the mean that was learned (in %zu %s)",
            name, column->far.first, FAR, column->far.n,
            column->far.n == 1 ? "row" : "rows");
        return to;
    }
    if (!column->has_words) {
        (void)str_printf(to, WHY_CHARS,
                         "column \"%s\": the mark in \"%s\" counts as one "
                         "between thousands, not as a decimal one (in %zu %s)",
                         name, column->unknown.first, column->unknown.n,
                         column->unknown.n == 1 ? "row" : "rows");
        return to;
    }
    (void)str_printf(
        to, WHY_CHARS,
        "column \"%s\": %zu %s not learned, such as \"%s\"; %s as empty", name,
        column->unknown.n,
        column->unknown.n == 1 ? "row has a word that was"
                               : "rows have words that were",
        column->unknown.first,
        column->unknown.n == 1 ? "it counts" : "they count");
    return to;
}

/* ---- rows ---------------------------------------------------------------- */

static void
count_odd(struct odd_cells *to, const struct table_cell *cell)
{
    if (to->n++ == 0)
        str_escape(to->first, CELL_SHOWN, cell->s, cell->n);
}

const struct code_column *
row_code_sample(struct row_code *c, const struct table_cell *row, float *x)
{
    for (size_t i = 0; i < c->n_columns; i++) {
        struct code_column *column = &c->column[i];
        const struct table_cell *cell = &row[column->at];
        double v;

        if (column->has_words) {
            int word = find_word(column, cell);

            if (word < 0 && !value_is_absent(cell, false))
                count_odd(&column->unknown, cell);
            for (size_t k = 0; k < column->words.n; k++)
                *x++ = (int)k == word ? 1.0f : 0.0f;
            continue;
        }
        if (row_code_value(c, column, cell, &v))
            *x = (float)((v - column->mean) / column->deviation);
        else if (value_is_absent(cell, true))
            *x = 0;
        else
            return column;
        if (fabsf(*x++) > FAR)
            count_odd(&column->far, cell);
        if (column->type == VALUE_NUMBER && is_doubtful(c, cell))
            count_odd(&column->unknown, cell);
    }
    return NULL;
}

bool
row_code_class_name(const struct code_column *label, char decimal,
                    const struct table_cell *c, char room[CLASS_CHARS],
                    struct table_cell *name)
{
    double v;

    *name = *c;
    if (label->has_words)
        return true;
    if (!value_read(c, label->type, decimal, &v) || v != floor(v) ||
        fabs(v) > 1e15)
        return false;
    snprintf(room, CLASS_CHARS, "%lld", (long long)v);
    *name = (struct table_cell){room, strlen(room)};
    return true;
}

enum label_result
row_code_label(struct row_code *c, const struct table_cell *row, int32_t *label,
               float *target)
{
    const struct table_cell *cell = &row[c->label.at];
    char room[CLASS_CHARS];
    struct table_cell name;
    double v;

    if (c->label.has_words) {
        *label = find_word(&c->label, cell);
        return *label >= 0                    ? LABEL_READ
               : value_is_absent(cell, false) ? LABEL_ABSENT
                                              : LABEL_NEW;
    }
    if (value_is_absent(cell, true))
        return LABEL_ABSENT;
    if (c->is_target) {
        if (!row_code_value(c, &c->label, cell, &v))
            return LABEL_BAD;
        *target = (float)((v - c->label.mean) / c->label.deviation);
        return LABEL_READ;
    }
    if (!row_code_class_name(&c->label, c->decimal, cell, room, &name))
        return LABEL_BAD;
    *label = words_find(&c->label.words, name.s, name.n);
    return *label < 0 ? LABEL_NEW : LABEL_READ;
}

/* ---- another table ------------------------------------------------------- */

struct dialect
row_code_dialect(const struct row_code *c)
{
    return (struct dialect){.has_old_rules = c->has_old_rules,
                            .missing = c->missing.n ? &c->missing_alike : NULL,
                            .encoding = *c->charset ? c->charset : NULL,
                            .usual = c->usual,
                            .usual_separator = c->separator,
                            .names = c->has_names ? &c->names : NULL};
}

/* Where no number shows the decimal mark, 1,234 is a thousand only if the model
 * has learned from numbers that were written so. */
static char
find_doubtful_mark(const struct row_code *c, const struct dialect *d)
{
    if (!d->is_decimal_assumed || (c->has_thousands && d->decimal == c->usual))
        return '\0';
    return d->decimal == ',' ? '.' : ',';
}

static size_t
find_name(const struct sheet *s, const char *name)
{
    size_t i = sheet_find(s, name);

    return i < sheet_get_dialect(s)->width ? i : NO_COLUMN;
}

/* Without names the columns are those of the first table, the label's maybe not
 * among them. */
static int
bind_by_place(struct row_code *c, size_t width, const char *name,
              struct err *err)
{
    bool has_label = width == c->n_table;

    if (!has_label && width + 1 != c->n_table)
        return err_set(err, ERR_CONFIG,
                       "%s: %zu columns without names, expected %zu, or %zu "
                       "with the label",
                       name, width, c->n_table - 1, c->n_table);
    c->label.at = has_label ? c->label.place : NO_COLUMN;
    for (size_t i = 0; i < c->n_columns; i++) {
        size_t place = c->column[i].place;

        c->column[i].at = place - (!has_label && place > c->label.place);
    }
    return 0;
}

static int
bind_by_name(struct row_code *c, const struct sheet *s, const char *name,
             struct err *err)
{
    for (size_t i = 0; i < c->n_columns; i++) {
        char shown[STR_SHOWN];

        c->column[i].at = find_name(s, c->column[i].name);
        if (c->column[i].at == NO_COLUMN)
            return err_set(err, ERR_CONFIG, "%s: no column \"%s\"", name,
                           str_show(shown, c->column[i].name));
    }
    c->label.at = find_name(s, c->label.name);
    return 0;
}

/* Another table may have day and month in another order. */
static int
bind_dates(struct row_code *c, const struct sheet *s, struct err *err)
{
    enum value_type *order = NULL;
    int r = 0;

    for (size_t i = 0; r == 0 && i <= c->n_columns; i++) {
        struct code_column *to = i < c->n_columns ? &c->column[i] : &c->label;

        if (!is_date(to) || to->at == NO_COLUMN)
            continue;
        if (!order) {
            order = mem_alloc(sheet_get_dialect(s)->width, sizeof *order);
            r = order ? sheet_find_date_orders(s, order, err) : err_nomem(err);
        }
        if (r == 0)
            to->order =
                order[to->at] == VALUE_YMD ? VALUE_NUMBER : order[to->at];
    }
    mem_free(order);
    return r;
}

int
row_code_bind(struct row_code *c, const struct sheet *s, const char *name,
              struct err *err)
{
    const struct dialect *d = sheet_get_dialect(s);
    int r = c->has_names && d->header == HEADER_FIRST
                ? bind_by_name(c, s, name, err)
                : bind_by_place(c, d->width, name, err);

    c->decimal = d->decimal;
    c->doubtful_mark = find_doubtful_mark(c, d);
    return r == 0 && !c->has_old_rules ? bind_dates(c, s, err) : r;
}

/* ---- JSON ---------------------------------------------------------------- */

static json_t *
write_words(const struct words *w)
{
    json_t *list = json_array();

    for (size_t i = 0; i < w->n; i++)
        if (json_array_append_new(list, json_text(w->text[i])) != 0) {
            json_decref(list);
            return NULL;
        }
    return list;
}

static json_t *
write_column(const struct code_column *c, bool has_scale)
{
    json_t *v = json_pack("{s:o, s:I, s:s}", "name", json_text(c->name), "at",
                          (json_int_t)c->place, "type", row_code_type_name(c));

    if (v && has_scale &&
        (json_object_set_new(v, "mean", json_real(c->mean)) != 0 ||
         json_object_set_new(v, "deviation", json_real(c->deviation)) != 0)) {
        json_decref(v);
        v = NULL;
    }
    return v;
}

/* Adds what the first rules did not have.  Their encodings stay as they were,
 * because they are compared with those of stored models. */
static bool
write_rules(const struct row_code *c, json_t *to)
{
    const enum data_rules rules =
        c->ignores_case ? DATA_RULES_SIXTH : DATA_RULES_SECOND;
    char separator[2] = {c->separator, '\0'};

    return c->has_old_rules ||
           (json_object_set_new(to, "rules", json_integer(rules)) == 0 &&
            (!c->separator ||
             json_object_set_new(to, "separator", json_string(separator)) ==
                 0) &&
            (!c->has_thousands ||
             json_object_set_new(to, "thousands", json_true()) == 0));
}

json_t *
row_code_write(const struct row_code *c)
{
    char decimal[2] = {c->usual, '\0'};
    json_t *columns = json_array();
    json_t *v = json_pack(
        "{s:s, s:s, s:I, s:b, s:o, s:o}", "type", "csv", "decimal", decimal,
        "width", (json_int_t)c->n_table, "header", c->has_names, "label",
        write_column(&c->label, c->is_target), "columns", columns);
    bool good =
        v && write_rules(c, v) &&
        (!*c->charset ||
         json_object_set_new(v, "charset", json_string(c->charset)) == 0);

    if (good && c->missing.n > 0)
        good = json_object_set_new(v, "missing", write_words(&c->missing)) == 0;
    if (good && !c->is_target)
        good = json_object_set_new(v, "classes",
                                   write_words(&c->label.words)) == 0;
    for (size_t i = 0; good && i < c->n_columns; i++) {
        const struct code_column *from = &c->column[i];
        json_t *one = write_column(from, !from->has_words);

        good =
            json_array_append_new(columns, one) == 0 &&
            (!from->has_words ||
             json_object_set_new(one, "words", write_words(&from->words)) == 0);
    }
    if (good)
        return v;
    json_decref(v);
    return NULL;
}

static int
refuse(struct err *err)
{
    return err_set(err, ERR_CONFIG, "an encoding of tables that is damaged");
}

static int
read_words(struct words *to, const json_t *list, struct err *err)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *word = json_string_value(json_array_get(list, i));

        if (!word || words_find(to, word, strlen(word)) >= 0)
            return refuse(err);
        if (words_add(to, word, strlen(word), err) < 0)
            return -1;
    }
    return 0;
}

static int
read_column(struct code_column *to, const json_t *v, size_t width,
            struct err *err)
{
    const char *name = json_string_value(json_object_get(v, "name"));
    const char *type = json_string_value(json_object_get(v, "type"));
    const json_t *at = json_object_get(v, "at");
    const json_t *deviation = json_object_get(v, "deviation");
    int i = 0;

    while (type && i <= VALUE_TYPES && strcmp(type, type_names[i]) != 0)
        i++;
    if (!name || !type || i > VALUE_TYPES || !json_is_integer(at) ||
        json_integer_value(at) < 0 || (size_t)json_integer_value(at) >= width)
        return refuse(err);
    to->has_words = i == VALUE_TYPES;
    to->type = to->has_words ? VALUE_NUMBER : (enum value_type)i;
    to->place = to->at = (size_t)json_integer_value(at);
    to->mean = json_number_value(json_object_get(v, "mean"));
    to->deviation = deviation ? json_number_value(deviation) : 1;
    to->name = mem_strdup(name);
    if (!to->name)
        return err_nomem(err);
    return to->deviation > 0 && isfinite(to->mean) ? 0 : refuse(err);
}

static int
read_columns(struct row_code *c, const json_t *columns, struct err *err)
{
    size_t n = json_array_size(columns);

    if (n < 1 || n > MAX_COLUMNS)
        return refuse(err);
    c->column = mem_alloc(n, sizeof *c->column);
    if (!c->column)
        return err_nomem(err);
    for (c->n_columns = 0; c->n_columns < n;) {
        const json_t *v = json_array_get(columns, c->n_columns);
        struct code_column *to = &c->column[c->n_columns++];

        if (read_column(to, v, c->n_table, err) != 0 ||
            (to->has_words &&
             read_words(&to->words, json_object_get(v, "words"), err) != 0))
            return -1;
    }
    return 0;
}

int
row_code_read(struct row_code *c, const json_t *encoding, struct err *err)
{
    const char *decimal =
        json_string_value(json_object_get(encoding, "decimal"));
    const char *separator =
        json_string_value(json_object_get(encoding, "separator"));
    const char *charset =
        json_string_value(json_object_get(encoding, "charset"));
    const json_t *classes = json_object_get(encoding, "classes");
    const json_t *rules = json_object_get(encoding, "rules");
    json_int_t width = json_integer_value(json_object_get(encoding, "width"));

    *c = (struct row_code){.n_columns = 0};
    if (!decimal || (strcmp(decimal, ".") != 0 && strcmp(decimal, ",") != 0) ||
        width < 1 || width > MAX_COLUMNS)
        return refuse(err);
    c->usual = c->decimal = *decimal;
    c->n_table = (size_t)width;
    c->has_names = json_is_true(json_object_get(encoding, "header"));
    c->is_target = !classes;
    c->has_old_rules = !rules;
    c->separator = separator ? *separator : '\0';
    (void)str_printf(c->charset, sizeof c->charset, "%s",
                     charset ? charset : "");
    c->has_thousands = json_is_true(json_object_get(encoding, "thousands"));
    if (read_column(&c->label, json_object_get(encoding, "label"), c->n_table,
                    err) != 0 ||
        (classes && read_words(&c->label.words, classes, err) != 0) ||
        read_columns(c, json_object_get(encoding, "columns"), err) != 0 ||
        read_words(&c->missing, json_object_get(encoding, "missing"), err) !=
            0 ||
        alike_init(&c->missing_alike, &c->missing, err) != 0)
        goto fail;
    if (json_integer_value(rules) >= DATA_RULES_SIXTH)
        row_code_ignore_case(c);
    if (row_code_finish(c, err) == 0)
        return 0;
fail:
    row_code_release(c);
    return -1;
}
