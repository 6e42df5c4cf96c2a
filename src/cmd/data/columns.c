/* SPDX-License-Identifier: Apache-2.0 */
/* Prints tables for `ebsp data show`: what became of each column, and samples
 * as the rows that they came from. */
#include "base/json.h"
#include "cmd/data/show.h"

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define MAX_LINES 30 /* most columns printed as text */
#define MAX_CELLS 8  /* most cells printed for a row */
#define MAX_WORDS 5
#define NAME      20 /* least width of the names of columns */
#define DAY_MIN   1440
#define MAX_DAYS  1e6

/* ---- values -------------------------------------------------------------- */

/* A number as in the table, or a date. */
static const char *
value_text(enum value_type type, double v, char to[32])
{
    time_t t = (time_t)floor(v * DAY_MIN + 0.5) * 60;
    bool has_time;
    struct tm tm;

    if (type == VALUE_NUMBER || fabs(v) > MAX_DAYS || !gmtime_r(&t, &tm))
        return str_number(to, v);
    has_time = tm.tm_hour > 0 || tm.tm_min > 0;
    (void)strftime(to, 32,
                   type == VALUE_TIME ? "%H:%M"
                   : has_time         ? "%Y-%m-%d %H:%M"
                                      : "%Y-%m-%d",
                   &tm);
    return to;
}

/* The word that the row has; NULL: none of those that are known. */
static const char *
find_word(const struct code_column *c, const float *x)
{
    for (size_t i = 0; i < c->words.n; i++)
        if (x[i] > 0)
            return c->words.text[i];
    return NULL;
}

/* Converts a normalized input back to the number in the table, rounded to the
 * digits that float32 has kept. */
static double
restore(const struct code_column *c, float x)
{
    double v = c->mean + (double)x * c->deviation;
    double digits = fmax(pow(10, 5 - floor(log10(c->deviation))), 1);

    v = digits < 1e15 ? round(v * digits) / digits : v;
    return v == 0 ? 0 : v; /* never -0 */
}

double
shown_target(const struct shown *s, const float *target)
{
    return s->is_table ? restore(&s->code.label, *target) : (double)*target;
}

const char *
shown_target_text(const struct shown *s, const float *target, char to[32])
{
    return value_text(s->is_table ? s->code.label.type : VALUE_NUMBER,
                      shown_target(s, target), to);
}

void
shown_print_row(const struct shown *s, const float *x)
{
    for (size_t i = 0; i < s->code.n_columns; i++) {
        const struct code_column *c = &s->code.column[i];
        char name[STR_SHOWN], room[32], word[STR_SHOWN];
        const char *found = c->has_words ? find_word(c, x) : NULL;

        if (i == MAX_CELLS) {
            printf(", ...");
            return;
        }
        printf("%s%s %s", i ? ", " : "", str_show(name, c->name),
               !c->has_words ? value_text(c->type, restore(c, *x), room)
               : found       ? str_show(word, found)
                             : "-");
        x += c->has_words ? c->words.n : 1;
    }
}

json_t *
shown_row_json(const struct shown *s, const float *x)
{
    json_t *row = json_object();

    for (size_t i = 0; i < s->code.n_columns; i++) {
        const struct code_column *c = &s->code.column[i];
        const char *word = c->has_words ? find_word(c, x) : NULL;

        (void)json_object_set_new(row, c->name,
                                  !c->has_words ? json_real(restore(c, *x))
                                  : word        ? json_text(word)
                                                : json_null());
        x += c->has_words ? c->words.n : 1;
    }
    return row;
}

/* ---- columns ------------------------------------------------------------- */

static void
print_scale(const struct code_column *c)
{
    static const char *const kinds[] = {[VALUE_NUMBER] = "number",
                                        [VALUE_YMD] = "date, year first",
                                        [VALUE_DMY] = "date, day first",
                                        [VALUE_MDY] = "date, month first",
                                        [VALUE_TIME] = "time of day"};
    char mean[32], deviation[32];

    printf("%s: mean %s, deviation ", kinds[c->type],
           value_text(c->type, c->mean, mean));
    if (c->type == VALUE_NUMBER || c->type == VALUE_TIME)
        printf("%s", value_text(c->type, c->deviation, deviation));
    else
        printf("%.3g days", c->deviation);
}

static void
print_words(const struct words *w)
{
    char shown[STR_SHOWN];

    printf("%zu word%s: ", w->n, w->n == 1 ? "" : "s");
    for (size_t i = 0; i < w->n && i < MAX_WORDS; i++)
        printf("%s%s", i ? ", " : "", str_show(shown, w->text[i]));
    printf("%s", w->n > MAX_WORDS ? ", ..." : "");
}

static void
print_label(const struct row_code *c)
{
    printf("the label, ");
    if (c->is_target)
        print_scale(&c->label);
    else
        printf("%zu classes", c->label.words.n);
}

/* Returns the entry for the column at position `at` if that column was left out
 * of the samples, else NULL. */
static json_t *
find_left_out(const struct shown *s, size_t at)
{
    const json_t *all = json_object_get(s->data.set->found, "left_out");

    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *c = json_array_get(all, i);

        if ((size_t)json_integer_value(json_object_get(c, "at")) == at)
            return c;
    }
    return NULL;
}

static const struct code_column *
find_column(const struct row_code *c, size_t at)
{
    for (size_t i = 0; i < c->n_columns; i++)
        if (c->column[i].place == at)
            return &c->column[i];
    return at == c->label.place ? &c->label : NULL;
}

static const char *
find_name(const struct shown *s, size_t at)
{
    const struct code_column *c = find_column(&s->code, at);
    const char *name =
        c ? c->name
          : json_string_value(json_object_get(find_left_out(s, at), "name"));

    return name ? name : "";
}

void
shown_print_columns(const struct shown *s)
{
    const struct row_code *code = &s->code;
    int width = NAME;

    for (size_t at = 0; at < code->n_table && at < MAX_LINES; at++)
        width = str_widen(width, find_name(s, at));
    printf("\n%-*s becomes\n", width, "column");
    for (size_t at = 0; at < code->n_table; at++) {
        const struct code_column *c = find_column(code, at);
        const json_t *left_out = c ? NULL : find_left_out(s, at);
        char shown[STR_SHOWN];

        if (at == MAX_LINES) {
            printf("... %zu more columns; --json has all\n",
                   code->n_table - at);
            return;
        }
        printf("%s ", str_cell(shown, find_name(s, at), width));
        if (c == &code->label)
            print_label(code);
        else if (c && c->has_words)
            print_words(&c->words);
        else if (c)
            print_scale(c);
        else
            printf("left out: %s",
                   left_out
                       ? json_string_value(json_object_get(left_out, "why"))
                       : "as told");
        printf("\n");
    }
}

json_t *
shown_columns_json(const struct shown *s)
{
    json_t *all = json_array();
    const json_t *code = s->data.set->encoding;
    const json_t *used = json_object_get(code, "columns");
    const json_t *left_out = json_object_get(s->data.set->found, "left_out");

    for (size_t at = 0, next = 0, n_left_out = 0; at < s->code.n_table; at++) {
        json_t *from = json_array_get(used, next), *column;

        if (at == s->code.label.place) {
            column = json_copy(json_object_get(code, "label"));
            (void)json_object_set_new(column, "is_label", json_true());
        } else if (from && json_integer_value(json_object_get(from, "at")) ==
                               (json_int_t)at) {
            column = json_incref(from);
            next++;
        } else {
            column = json_incref(json_array_get(left_out, n_left_out++));
        }
        (void)json_array_append_new(all, column);
    }
    return all;
}
