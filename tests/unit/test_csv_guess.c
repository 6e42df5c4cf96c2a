/* SPDX-License-Identifier: Apache-2.0 */
/* Tables that are easy to misread: what is guessed about their columns, what
 * the old rules made of them, and how a model reads other tables. */
#include "base/buf.h"
#include "csv_files.h"
#include "data/sets/row_code.h"
#include "data/table/date.h"
#include "data/table/sheet.h"
#include "tap.h"

#include <math.h>
#include <stdlib.h>

#define ROWS      120
#define OLD_RULES ", \"rules\": 1"
#define WITH_CASE ", \"rules\": 5"
#define CELL      64

typedef void cell_fn(char to[CELL], int row);

#define CELLS(name, ...)                                                       \
    static void name(char to[CELL], int i)                                     \
    {                                                                          \
        snprintf(to, CELL, __VA_ARGS__);                                       \
    }

CELLS(rising, "%d", 5000 + 7 * i + i % 5)
CELLS(shuffled, "%d", i * 49 % ROWS)
CELLS(scattered, "%d", i * 7919 % 100003)
CELLS(few, "%d", 10001 + i * 7 % 6)
CELLS(padded, "%05d", 2134 + i * 7 % 6 * 3000)
CELLS(diagnosis, "%03d.%d", 8 + i * 7 % 6 * 90, 45 + i % 2)
CELLS(padded_amount, "%06.2f", i * 7919 % 10007 / 100.0)
CELLS(flag, "%s", i % 3 ? "" : "1")
CELLS(zero_flag, "%s", i % 3 ? "" : "0")
CELLS(constant, "%d.5", i * 0)
CELLS(bounded, "%s%d.5", i % 3 ? "" : "<", i % 3 ? i % 17 : 0)
CELLS(grade, "%s%d", i % 4 == 3 ? ">" : "", i % 4)
CELLS(dotted_month, "%02d.%d", 1 + i % 12, 2010 + i / 12)
CELLS(month, "%d-%02d", 2010 + i / 12, 1 + i % 12)
CELLS(season, "%d-%02d", 2000 + i % 13, 1 + i % 13)
CELLS(march_day, "Mar-%02d", 1 + i % 31)
CELLS(march_year, "Mar-%02d", (90 + i % 35) % 100)
CELLS(day, "2021-%02d-%02d", 1 + i % 12, 1 + i % 28)
CELLS(day_first, "%02d/%02d/2021", 1 + i % 28, 1 + i % 12)
CELLS(region, "%s", i % 3 == 0 ? "NA" : i % 3 == 1 ? "EU" : "AS")
CELLS(answer, "%s", i % 3 == 0 ? "NA" : i % 3 == 1 ? "yes" : "no")
CELLS(truth, "%s", i % 2 ? "True" : "False")
CELLS(color, "%s", i % 2 ? "blue" : i % 4 ? "RED" : "red")
CELLS(russian, "%s", i % 2 ? "нет" : i % 4 ? "ДА" : "Да")
CELLS(element, "%s", i % 2 ? "Na" : i % 4 ? "Cl" : i % 8 ? "Fe" : "NA")
CELLS(weight, "%d.%d", 1 + i % 3, 1 + i % 7)
CELLS(thousands, "\"%d,%03d.5\"", 1 + i % 3, i % 7)
CELLS(sentinel, "%s", i % 2 ? "-999.0" : i % 4 ? "1.5" : "2.5")

/* Writes a table with this column, a column "z" and a label "y". */
static void
put_column(const char *name, cell_fn *cell)
{
    struct buf b = BUF_INIT(1 << 20);
    char text[CELL];

    buf_addf(&b, "%s,z,y\n", name);
    for (int i = 0; i < ROWS; i++) {
        cell(text, i);
        buf_addf(&b, "%s,%d,%s\n", text, i % 5, i % 2 ? "u" : "v");
    }
    put("t.csv", b.data);
    buf_release(&b);
}

static const char *
text_of(const json_t *v, const char *key)
{
    return json_string_value(json_object_get(v, key));
}

/* Returns the type of the first column or why it is left out, the number of
 * classes, and all warnings; or the error. */
static const char *
describe(const char *keys)
{
    static char text[4096];
    struct err err = ERR_INIT;
    struct dataset *d = open_set(keys, &err);
    const json_t *left_out, *used;
    const char *warning;

    snprintf(text, sizeof text, "%s", err.text);
    if (!d)
        return text;
    left_out = json_array_get(json_object_get(d->found, "left_out"), 0);
    used = json_array_get(json_object_get(d->encoding, "columns"), 0);
    snprintf(text, sizeof text, "%s, %d classes",
             left_out ? text_of(left_out, "why") : text_of(used, "type"),
             (int)d->n_classes);
    for (size_t i = !!*d->note; (warning = dataset_get_warning(d, i)); i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "; %s",
                 warning);
    dataset_free(d);
    return text;
}

static void
has(const char *text, const char *part, const char *what)
{
    if (!ok(strstr(text, part) != NULL, "%s: %s", what, part))
        printf("# %s\n", text);
}

static void
columns(void)
{
    static const struct {
        const char *name;
        cell_fn *cell;
        const char *now, *warning, *before;
    } cases[] = {
        {"patient_id", rising, "identifies the rows", NULL, "number"},
        {"PassengerId", scattered, "identifies the rows", NULL, "number"},
        {"Unnamed: 0", scattered, "identifies the rows", NULL, "number"},
        {"", scattered, "identifies the rows", NULL, "number"},
        {"a", shuffled, "numbers the rows", NULL, "number"},
        {"a b", rising, "number", "--set 'data.columns.a b=ignore'", "number"},
        {"paid", scattered, "number", NULL, "number"},
        {"index", scattered, "identifies the rows", NULL, "number"},
        {"order number", rising, "identifies the rows", NULL, "number"},
        {"Reynolds number", scattered, "number", "=ignore'", "number"},
        {"lines_of_code", scattered, "number", NULL, "number"},
        {"UV index", few, "number", NULL, "number"},
        {"store_id", few, "words", "identifiers that repeat", "number"},
        {"zip", few, "words", "--set data.columns.zip=number", "number"},
        {"a", padded, "words", "codes", "number"},
        {"a", diagnosis, "words", "data.columns.a=number", "number"},
        {"icd code", weight, "words", "codes", "number"},
        {"a", padded_amount, "number", "count as quantities", "number"},
        {"a", flag, "number", "an empty cell counts as 0", "number"},
        {"a", constant, "number", "the same in all rows", "number"},
        {"a", grade, "words", NULL, "too many different texts"},
        {"a", season, "words", NULL, "words"},
        {"a", march_day, "words", NULL, "words"},
        {"a", march_year, "ymd", NULL, "words"},
        {"a", dotted_month, "ymd", NULL, "number"},
        {"a", month, "ymd", NULL, "another text in each row"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char want[CELL];

        put_column(cases[i].name, cases[i].cell);
        snprintf(want, sizeof want, "%s, 2 classes", cases[i].now);
        if (cases[i].warning) {
            has(describe(""), want, cases[i].name);
            has(describe(""), cases[i].warning, cases[i].name);
        } else {
            is_str(describe(""), want, cases[i].name);
        }
        snprintf(want, sizeof want, "%s, 2 classes", cases[i].before);
        is_str(describe(OLD_RULES), want, "by the old rules");
    }
    put("t.csv", "id,z,y\n"
                 "11,1,u\n13,2,v\n15,1,u\n17,2,v\n19,1,u\nTotal,7,\n");
    has(describe(", \"test\": 0.5"), "identifies the rows",
        "ids above a total");
    put_column("a", bounded);
    has(describe(""), "--set 'data.missing=<0.5'", "limits among measurements");
    is_str(describe(", \"missing\": \"<0.5\""), "number, 2 classes",
           "the advice works");
    has(describe(", \"missing\": -999"),
        "--set 'data.missing=[\"-999\",\"<0.5\"]'",
        "the advice keeps the words that were named");
    put_column("a", diagnosis);
    is_str(describe(", \"rules\": 3"), "number, 2 classes",
           "008.45 by the third rules");
    put_column("a", dotted_month);
    is_str(describe(", \"rules\": 2"), "number, 2 classes",
           "03.2024 by the second rules");
}

static void
labels(void)
{
    put_column("a", region);
    has(describe(", \"label\": \"a\""), "3 classes", "NA among codes");
    has(describe(", \"label\": \"a\", \"missing\": \"NA\""), "2 classes",
        "unless it is declared as missing");
    has(describe(", \"label\": \"a\"" OLD_RULES), "2 classes", "old rules");
    put_column("a", answer);
    has(describe(", \"label\": \"a\""),
        "2 classes; rows with the label \"NA\" are left out; if it is a class: "
        "--set data.columns.a=words",
        "NA among other words");
    has(describe(", \"label\": \"a\", \"columns\": {\"a\": \"words\"}"),
        "3 classes", "the advice works");
}

/* ---- other tables -------------------------------------------------------- */

static int
read_text(void *ctx, void *to, size_t n, size_t *got, struct err *err)
{
    const char **text = ctx;

    (void)err;
    *got = strnlen(*text, n);
    memcpy(to, *text, *got);
    *text += *got;
    return 0;
}

/* Returns what a model of t.csv makes of the first column in the first row of
 * another table: the number, the word, or why it is refused. */
static const char *
read_other(const char *keys, const char *other)
{
    static char text[WHY_CHARS];
    struct err err = ERR_INIT;
    struct dataset *d = open_set(keys, &err);
    struct row_code code = {.n_columns = 0};
    struct sheet *s = NULL;
    const struct table_cell *row;
    uint32_t line;
    float x[16];

    *text = '\0';
    if (d && row_code_read(&code, d->encoding, &err) == 0) {
        struct dialect dialect = row_code_dialect(&code);

        s = sheet_open("o", (struct sheet_source){read_text, &other, false},
                       &dialect, &err);
    }
    if (s && row_code_bind(&code, s, "o", &err) == 0 &&
        sheet_next(s, &row, &line, &err) == 1) {
        const struct code_column *c = &code.column[0];

        if (row_code_sample(&code, row, x))
            row_code_why_not(&code, c, &row[c->at], text);
        else if (!c->has_words)
            snprintf(text, sizeof text, "%.6g",
                     round(1e3 * (c->mean + (double)*x * c->deviation)) / 1e3);
        for (size_t i = 0; i < c->words.n; i++)
            if (x[i] > 0)
                snprintf(text, sizeof text, "%s", c->words.text[i]);
        row_code_tell_unknown(c, text);
    }
    if (err.code)
        snprintf(text, sizeof text, "%.200s", err.text);
    sheet_close(s);
    row_code_release(&code);
    dataset_free(d);
    return text;
}

static void
other_words(void)
{
    put_column("a", truth);
    is_str(read_other("", "A,z\nTRUE,1\n"), "True", "letter case");
    has(read_other("", "a,z\nWAHR,1\n"),
        "1 row has a word that was not learned, such as \"WAHR\"", "unknown");
    has(read_other(OLD_RULES, "a,z\nTRUE,1\n"), "not learned", "old rules");
    is_str(read_other("", "a,z\nNA,1\n"), "", "no value is no unknown word");
    put_column("a", padded);
    is_str(read_other("", "a,z\n2134,1\n"), "02134", "zeros that were lost");
    is_str(read_other("", "a,z\n2134.0,1\n"), "02134", "a code as a float");
    put_column("a", region);
    is_str(read_other("", "a,z\nNA,1\n"), "NA", "NA that was learned");
}

static void
letter_case(void)
{
    put_column("a", color);
    is_str(describe(""),
           "words, 2 classes; column \"a\": letter case does not matter, so "
           "\"RED\" counts as \"red\"",
           "one category, with a note");
    is_str(read_other("", "a,z\nRED,1\n"), "red", "the first spelling");
    is_str(describe(WITH_CASE), "words, 2 classes", "no note by earlier rules");
    is_str(read_other(WITH_CASE, "a,z\nRED,1\n"), "RED", "which keep both");
    is_str(read_other(WITH_CASE, "a,z\nred,1\n"), "red", "which keep both");
    put_column("a", russian);
    has(describe(", \"label\": \"a\""), "2 classes", "labels");
    has(describe(", \"label\": \"a\""), "\"ДА\" counts as \"Да\"", "labels");
    has(describe(", \"label\": \"a\"" WITH_CASE), "3 classes", "earlier rules");
    is_str(read_other("", "a,z\nНЕТ,1\n"), "нет", "a spelling that is new");
    has(read_other(WITH_CASE, "a,z\nНЕТ,1\n"), "not learned", "earlier rules");
    put_column("a", element);
    is_str(read_other("", "a,z\nNa,1\n"), "Na", "an element");
    is_str(read_other("", "a,z\nNA,1\n"), "", "and no value");
}

static void
other_numbers(void)
{
    static const char doubt[] = "a thousand or a fraction?";

    put_column("a", flag);
    is_str(read_other("", "a,z\n,1\n"), "0", "nothing is not 1");
    is_str(read_other(OLD_RULES, "a,z\n,1\n"), "1", "by the old rules it is");
    put_column("a", zero_flag);
    is_str(read_other("", "a,z\n,1\n"), "1", "nothing is not 0");
    put_column("a", sentinel);
    ok(fabs(strtod(read_other(", \"missing\": [-999]", "a,z\n-999,1\n"), NULL) -
            2) < 0.2,
       "a number that means no value counts as the mean");
    put_column("a", weight);
    has(read_other("", "a;z\n2,125;1\n"), doubt, "semicolons");
    has(read_other("", "a,z\n\"2,125\",1\n"), doubt, "quotes");
    has(read_other(OLD_RULES, "a;z\n2,125;1\n"),
        "the mark in \"2,125\" counts as one between thousands", "old rules");
    is_str(read_other(OLD_RULES, "a;z\n2,125;1\n1,5;1\n"), "2.125",
           "no warning where a number shows the mark");
    is_str(read_other("", "a;z\n2,125;1\n1,5;1\n"), "2.125", "a proof");
    is_str(read_other("", "a\tz\n2.125\t1\n"), "2.125", "the learned mark");
    is_str(read_other(", \"columns\": {\"z\": \"ignore\"}", "a\n2,5\n1,5\n"),
           "2.5", "one column with decimal commas");
    put_column("a", thousands);
    is_str(read_other("", "a,z\n\"2,125\",1\n"), "2125", "learned thousands");
    put("t.csv", "a;z;y\n1,5;1;u\n2,5;2;u\n1,5;2;v\n3,5;1;v\n");
    is_str(read_other(", \"test\": 0.5", "a,z\n2.125,1\n"), "2.125",
           "a point between commas is a decimal one");
    put("t.csv", "a:z:y\n1.5:1:u\n2.5:2:u\n1.5:2:v\n3.5:1:v\n");
    is_str(read_other(", \"test\": 0.5, \"separator\": \":\"", "a:z\n2.5:1\n"),
           "2.5", "the separator that training was told");
}

static void
dates(void)
{
    static const char *const months[] = {
        "2021-04", "2021/4",  "04/2021", "Apr 2021", "April 2021",
        "Apr-21",  "2021M04", "2021-Q2", "Q2 2021",  "2021 Apr"};
    static const char *const others[] = {"2021-13",   "1234-5", "Mark 2021",
                                         "2021-Q5",   "2021",   "A-21",
                                         "2021-04-01"};
    double v;

    for (size_t i = 0; i < ARRAY_LEN(months); i++)
        ok(date_read_period(&(struct table_cell){months[i], strlen(months[i])},
                            &v) &&
               v == 18718,
           "%s begins on 1 April", months[i]);
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        ok(!date_read_period(&(struct table_cell){others[i], strlen(others[i])},
                             &v),
           "%s is no period", others[i]);
    ok(date_read_period(&(struct table_cell){"2021-W01", 8}, &v) && v == 18631,
       "the first week of 2021 begins on 4 January");
    put_column("a", day);
    is_str(read_other("", "a,z\n01.04.2021,1\n"), "18718", "points");
    is_str(read_other("", "a,z\n1-Apr-21,1\n"), "18718", "a named month");
    is_str(read_other("", "a,z\n4/13/2021,1\n"), "18730",
           "only one order fits");
    has(read_other("", "a,z\n01/04/2021,1\n"), "no date like 2024-12-31",
        "both orders fit");
    has(read_other("", "a,z\n21-04-01,1\n"), "no date", "a short year");
    put_column("a", day_first);
    is_str(read_other("", "a,z\n2021-04-01,1\n"), "18718", "ISO");
    is_str(read_other("", "a,z\n1/4/2021,1\n"), "18718", "the learned order");
    is_str(read_other("", "a,z\n4/1/21,1\n4/13/21,1\n"), "18718",
           "a table that proves the other order");
    has(read_other("", "a,z\n4/13/2021,1\n13/4/2021,1\n"), "no date",
        "a table with both orders");
}

/* ---- the first row, lines and columns ------------------------------------ */

static void
put_below(const char *first, const char *end)
{
    struct buf b = BUF_INIT(1 << 20);

    buf_addf(&b, "%s%s", first, end);
    for (int i = 0; i < ROWS; i++)
        buf_addf(&b, "0.%d,0.%d,0.%d,%s%s", 11 + i % 80, 11 + i * 3 % 80,
                 11 + i * 7 % 80, i % 2 ? "u" : "v", end);
    buf_adds(&b, "\n");
    put("t.csv", b.data);
    buf_release(&b);
}

static void
headers(void)
{
    static const char *const names[] = {"400,450,500,kind", "0,1,2,3",
                                        "900,20,300,kind"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        put_below(names[i], "\n");
        is_str(describe(""), "number, 2 classes", names[i]);
        is_str(describe(OLD_RULES), "number, 3 classes", "by the old rules");
    }
    put_below("2020-01-31,2020-02-29,2020-03-31,kind", "\n");
    is_str(describe(""), "number, 2 classes", "dates as names");
    put_below("0.5,0.2,0.7,u", "\n");
    is_str(describe(", \"label\": \"column 4\""), "number, 2 classes",
           "a row of data");
    put_below("0.5,0.2,0.7,kind", "\n");
    has(describe(""), "--set data.header=true", "a row that may be either");
    has(describe(""), "only one row has the label \"kind\"", "its class");
    put_below("0,1,2,kind", "\n");
    is_str(read_other("", "0,1,2\n0.5,1,0\n"), "0.5", "these names again");
    is_str(read_other("", "0.25,1,0\n0.5,1,0\n"), "0.25", "cells like names");
}

static void
lines(void)
{
    put_below("a,b,c,y", "\r");
    is_str(describe(""), "number, 2 classes", "CR, and LF at the end");
    put_below("\"a\nin cm\",b,c,y", "\r");
    is_str(describe(""), "number, 2 classes", "CR, and LF in a cell");
    has(error_of("a,y\n1,u\n2,v\r3,u\n4,v\n5,u\n", ""),
        "t.csv:3: some lines end with CR", "both");
}

/* A time that grows with the square of the columns would be many seconds. */
static void
put_wide(int width)
{
    struct buf b = BUF_INIT(1 << 24);

    for (int row = 0; row < 5; row++) {
        for (int i = 1; i < width; i++)
            buf_adds(&b, row == 0 ? "x," : row % 2 ? "1," : "2,");
        buf_adds(&b, row == 0 ? "y\n" : row % 2 ? "u\n" : "v\n");
    }
    put("t.csv", b.data);
    buf_release(&b);
}

static void
wide(void)
{
    put_wide(30000);
    is_str(
        describe(", \"test\": 0.5, \"columns\": {\"x (29999)\": \"ignore\"}"),
        "as told, 2 classes", "many columns with one name");
    put_wide(70000);
    has(describe(""),
        "t.csv: 70000 columns, but a table may have at most 65535", "too many");
}

int
main(void)
{
    if (!mkdtemp(dir))
        return 1;
    columns();
    labels();
    other_words();
    letter_case();
    other_numbers();
    dates();
    headers();
    lines();
    wide();
    fs_remove(dir, NULL);
    return done();
}
