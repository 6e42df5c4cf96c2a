/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/columns.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/formats/column_guess.h"
#include "data/sets/formats/csv_warning.h"
#include "data/table/sheet.h"

#include <string.h>

#define LOOK_BYTES ((size_t)1 << 20)
#define LOOK_ROWS  30 /* rows that are examined however long they are */
#define FEW_VALUES 20 /* so few whole numbers are classes */
#define MAX_NOTED  5  /* columns in one list of the note */

/* As the user calls them; the first ones are those of enum value_type. */
static const char *const settings[] = {"number", "ymd",   "dmy",    "mdy",
                                       "time",   "words", "ignore", NULL};

struct looked {
    struct column_cells cells;
    int set;      /* index into `settings` */
    bool is_told; /* the user has chosen it */
};

struct look {
    struct row_code *to;
    struct sheet *sheet;
    const char *name;
    const struct jcur *data;
    struct buf *note;
    json_t *left_out;
    struct csv_warnings *warnings;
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
        l->column[i].is_told = true;
    }
    return 0;
}

/* ---- cells --------------------------------------------------------------- */

static int
look_at_rows(struct look *l, struct err *err)
{
    const struct table_cell *row;
    enum data_rules rules;
    size_t n_bytes = 0;
    uint32_t line;
    int r = 0;

    if (data_rules_read(l->data, &rules, err) != 0)
        return -1;
    for (size_t i = 0; i < l->width; i++)
        l->column[i].cells =
            (struct column_cells){.is_label = i == l->label, .rules = rules};
    while ((n_bytes < LOOK_BYTES ||
            (l->n_rows < LOOK_ROWS && !l->to->has_old_rules)) &&
           (r = sheet_next(l->sheet, &row, &line, err)) == 1) {
        for (size_t i = 0; i < l->width; i++) {
            n_bytes += row[i].n + 1;
            if (column_cells_add(&l->column[i].cells, &row[i], l->to->decimal,
                                 l->n_rows, line, err) != 0)
                return -1;
        }
        l->n_rows++;
    }
    if (r == 0 && l->n_rows == 0)
        return err_set(err, ERR_CONFIG, "%s: a table without rows", l->name);
    return r < 0 ? -1 : 0;
}

/* ---- decisions ----------------------------------------------------------- */

static int
refuse_dates(const struct look *l, size_t i, struct err *err)
{
    const char *name = sheet_get_name(l->sheet, i);
    char shown[STR_SHOWN], dmy[OPTION_CHARS], mdy[OPTION_CHARS];

    return err_set(err, ERR_CONFIG,
                   "%s:%u: column \"%s\": which is the month? say %s, or %s",
                   l->name, l->column[i].cells.doubtful, str_show(shown, name),
                   csv_column_option(dmy, name, "dmy"),
                   csv_column_option(mdy, name, "mdy"));
}

/* Chooses the setting of column i from its cells; *why says why it is ignored,
 * or is NULL. */
static int
guess(const struct look *l, size_t i, const char **why, struct err *err)
{
    const char *name = sheet_get_name(l->sheet, i);
    bool is_unnamed = l->to->has_names && i == 0 && !strcmp(name, "column 1");
    struct column_guess g =
        column_guess(&l->column[i].cells, is_unnamed ? "" : name);
    char option[OPTION_CHARS];

    if (g.set == SET_NOTHING)
        return refuse_dates(l, i, err);
    if (g.doubt)
        csv_warn(l->warnings, WARNING_GUESS, "column \"%s\" %s: %s", name,
                 g.doubt, csv_column_option(option, name, g.instead));
    l->column[i].set = g.set;
    *why = g.why;
    return 0;
}

/* Adds column i to a list in the note, which has *n columns so far. */
static void
note_column(const struct look *l, size_t i, const char *heading,
            const char *why, size_t *n)
{
    char shown[STR_SHOWN];

    if (*n < MAX_NOTED)
        buf_addf(l->note, "%s%s\"%s\"%s%s%s",
                 *n > 0         ? ", "
                 : l->note->len ? "; "
                                : "",
                 *n > 0 ? "" : heading,
                 str_show(shown, sheet_get_name(l->sheet, i)), *why ? " (" : "",
                 why, *why ? ")" : "");
    else if (*n == MAX_NOTED)
        buf_adds(l->note, " and more");
    ++*n;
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
    size_t n = 0;

    for (size_t i = 0; i < l->width; i++)
        if (l->column[i].set < SET_WORDS && l->column[i].cells.is_infinite)
            note_column(l, i, "infinite numbers count as none: ", "", &n);
}

/* Chooses the columns that are read. */
static int
choose(struct look *l, struct err *err)
{
    size_t n_noted = 0;

    for (size_t i = 0; i < l->width; i++) {
        struct looked *c = &l->column[i];
        const char *why = c->set == SET_IGNORE ? "as told" : NULL;

        if (i == l->label)
            continue;
        if (!c->is_told && guess(l, i, &why, err) != 0)
            return -1;
        if (why && !c->is_told)
            note_column(l, i, "ignored: ", why, &n_noted);
        if (why && leave_out(l, i, why, err) != 0)
            return -1;
        l->to->n_columns += c->set != SET_IGNORE;
    }
    if (l->to->n_columns == 0 && l->width > 1)
        return err_set(err, ERR_CONFIG,
                       "%s: no column to learn from: %s; --set "
                       "data.columns.NAME=number or =words keeps one",
                       l->name, l->note->data ? l->note->data : "");
    if (l->to->n_columns == 0)
        return err_set(err, ERR_CONFIG,
                       "%s: no column to learn from but the label: are its "
                       "cells separated by something else? (for example "
                       "--set data.separator=:)",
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
    to->is_told = l->column[i].is_told && !l->to->has_old_rules;
    to->na = column_guess_na(&l->column[i].cells);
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
    const struct looked *label = &l->column[l->label];
    const struct column_cells *c = &label->cells;
    const char *unused;
    char shown[STR_SHOWN];

    if (c->n == 0)
        return err_set(err, ERR_CONFIG,
                       "%s: the label's column \"%s\" is empty; choose another "
                       "one with --set data.label=NAME",
                       l->name,
                       str_show(shown, sheet_get_name(l->sheet, l->label)));
    if (!label->is_told && guess(l, l->label, &unused, err) != 0)
        return -1;
    l->to->is_target =
        label->set != SET_WORDS &&
        (label->is_told || label->set != VALUE_NUMBER || c->has_fractions ||
         c->words.n > FEW_VALUES || 3 * c->words.n > c->n);
    return name_column(l, l->label, &l->to->label, err);
}

int
columns_find(struct row_code *c, struct sheet *s, const char *name,
             const struct jcur *data, const struct columns_report *report,
             struct err *err)
{
    const struct dialect *d = sheet_get_dialect(s);
    struct look l = {.to = c,
                     .sheet = s,
                     .name = name,
                     .data = data,
                     .note = report->note,
                     .left_out = report->left_out,
                     .warnings = report->warnings,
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
        column_cells_release(&l.column[i].cells);
    mem_free(l.column);
    return r;
}
