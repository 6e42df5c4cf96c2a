/* SPDX-License-Identifier: Apache-2.0 */
/* Tables of data as spreadsheets and programs save them. */
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/text.h"
#include "data/table/sheet.h"
#include "data/table/value.h"
#include "data/table/words.h"
#include "tap.h"

#include <math.h>

#define MAX 65536

/* Gives a text in pieces of any size. */
struct memory {
    const char *p;
    size_t n;
};

static int
read_memory(void *ctx, void *to, size_t n, size_t *got, struct err *err)
{
    struct memory *m = ctx;

    (void)err;
    *got = m->n < n ? m->n : n;
    memcpy(to, m->p, *got);
    m->p += *got;
    m->n -= *got;
    return 0;
}

/* Names and rows as "a|b/1|2/", or the error. */
static const char *
read_all(const char *text, size_t n)
{
    static char shown[MAX];
    struct memory m = {text, n};
    struct err err = ERR_INIT;
    struct buf b = BUF_INIT(MAX - 1);
    struct sheet *s = sheet_open(
        "t", (struct sheet_source){.read = read_memory, .ctx = &m}, NULL, &err);
    const struct table_cell *row;
    uint32_t line;
    size_t width = s ? sheet_get_dialect(s)->width : 0;

    for (size_t i = 0; i < width; i++)
        buf_addf(&b, "%s%s", i ? "|" : "", sheet_get_name(s, i));
    buf_adds(&b, "/");
    while (s && sheet_next(s, &row, &line, &err) == 1) {
        for (size_t i = 0; i < width; i++) {
            buf_adds(&b, i ? "|" : "");
            buf_add(&b, row[i].s, row[i].n);
        }
        buf_adds(&b, "/");
    }
    snprintf(shown, sizeof shown, "%s", err.code ? err.text : b.data);
    buf_release(&b);
    sheet_close(s);
    return shown;
}

#define reads(text, want, what)                                                \
    is_str(read_all(text, sizeof(text) - 1), want, what)

static void
dialects(void)
{
    reads("a,b\n1,2\n3,4\n", "a|b/1|2/3|4/", "commas");
    reads("a;b\r\n1,5;2\r\n3,5;4", "a|b/1,5|2/3,5|4/",
          "semicolons, decimal commas, no end of the last line");
    reads("a\tb\n1,5\t2\n", "a|b/1,5|2/", "tabs");
    reads("a|b\n1,5|2\n", "a|b/1,5|2/", "bars");
    reads("sep=;\na;b\n1;2\n", "a|b/1|2/", "Excel's first line");
    reads("a,b\r1,2\r3,4\r", "a|b/1|2/3|4/", "line ends of old Macs");
    reads("\xef\xbb\xbf\"a\",b\n1,2\n", "a|b/1|2/", "a byte-order mark");
    reads("\xff\xfe"
          "a\0,\0\xe4\0\n\0"
          "1\0,\0"
          "2\0\n\0",
          "a|\xc3\xa4/1|2/", "UTF-16");
    reads("a,b\n\xc4hre,2\nx,\x80\n", "a|b/\xc3\x84hre|2/x|\xe2\x82\xac/",
          "Windows-1252");
    reads("a,b\nEspa\xf1"
          "a,\x81\x9d\n",
          "a|b/Espa\xc3\xb1"
          "a|\xc2\x81\xc2\x9d/",
          "bytes that Windows-1252 leaves unassigned");
    reads("\xc3\xa4,b\n\xe4,2\n",
          "t:2: a byte that is not UTF-8, among characters that are: save the "
          "file as UTF-8",
          "no UTF-8 behind UTF-8");
    reads("a,b\n\xe4,\xc3\xa4\n\xc3\xb6,\xc3\xbc\n",
          "t:2: a byte that is not UTF-8, among characters that are: save the "
          "file as UTF-8",
          "no UTF-8 before UTF-8");
    reads("u\xcc\x88,b\nKra\xcc\x88he,2\n", "\xc3\xbc|b/Kr\xc3\xa4he|2/",
          "accents of Mac OS");
    reads("a,b\n1,2\n3,\0\n", "t:3: a zero byte: this is no text",
          "no text at all");
    reads("\xff\xfe"
          "a\0,\0b\0\n\0"
          "1\0,\0\0\0\n\0",
          "t:2: a zero byte: this is no text", "a zero in UTF-16");
}

static void
frames(void)
{
    reads("Sales 2024;;\n;;\nname;size;price\nx;1;2\n\n;;\ny;3;4\n",
          "name|size|price/x|1|2/y|3|4/", "a title, empty rows");
    reads("1,2,x\n3,4,y\n", "column 1|column 2|column 3/1|2|x/3|4|y/",
          "no names");
    reads("x,e\nx,p\ny,e\n", "column 1|column 2/x|e/x|p/y|e/",
          "no names above words");
    reads("cap,class\nx,e\nx,p\ny,e\n", "cap|class/x|e/x|p/y|e/",
          "names above words");
    reads("a,a,\n1,2,3\n", "a|a (2)|column 3/1|2|3/",
          "names that are no names");
    reads("a,b\n1,2,\n3,4,\n", "a|b/1|2/3|4/", "a separator at each end");
    reads("a,b\n\"r1\",1,2\n\"r2\",3,4\n", "column 1|a|b/r1|1|2/r2|3|4/",
          "names of rows, as R has them");
    reads("a,b,c\n1,2\n3,4\n",
          "t:1: 3 cells, expected 2 as in the other rows (it begins with "
          "\"a\")",
          "more names than columns");
    reads(
        "a,b,c\n1,2,3\n4,5\n",
        "t:3: 2 cells, expected 3 as in the other rows (it begins with \"4\")",
        "a short row");
    reads("", "t: an empty table", "nothing");
}

static void
blanks(void)
{
    reads("1.0e+00 2.5e+00 0\n3.0e+00 4.5e+00 1\n",
          "column 1|column 2|column 3/1.0e+00|2.5e+00|0/3.0e+00|4.5e+00|1/",
          "numpy.savetxt");
    reads("# by hand\n# a b\n1 2\n3 4\n5 6\n# end\n", "a|b/1|2/3|4/5|6/",
          "its header and footer");
    reads("# by hand\na b\n1 2\n3 4\n", "a|b/1|2/3|4/", "a remark above names");
    reads("\"a\" \"b c\"\n\"1\" 5 \"x y\"\n\"2\" 6 \"z\"\n\"3\" 7 \"z\"\n",
          "column 1|a|b c/1|5|x y/2|6|z/3|7|z/", "write.table of R");
    reads("  a      b\n  1    2.5\n 10   13.5\n", "a|b/1|2.5/10|13.5/",
          "aligned columns");
    reads("18.0   8  130.0\t\"a b\"\n9.5    4   97.0\t\"c\"\n",
          "column 1|column 2|column 3|column 4/18.0|8|130.0|a b/9.5|4|97.0|c/",
          "blanks and tabs");
    reads("0,5 1,25 x\n2,5 3,75 y\n",
          "column 1|column 2|column 3/0,5|1,25|x/2,5|3,75|y/",
          "decimal commas");
    reads("a b c\n0.5 0.5 3\n", "a|b|c/0.5|0.5|3/", "blanks in a single row");
    reads("a, b\n1, 2\n3, 4\n", "a|b/1|2/3|4/", "blanks behind commas");
    reads("room\tn\nroom 1\t5\nroom 2\t6\n", "room|n/room 1|5/room 2|6/",
          "blanks in texts between tabs");
    reads("day\n2024-01-01 12:30\n2024-01-02 12:45\n",
          "day/2024-01-01 12:30/2024-01-02 12:45/", "one column of dates");
    reads("room\nroom 12\nroom 13\n", "room/room 12/room 13/",
          "one column of texts");
}

static void
foreign_files(void)
{
    reads("PK\3\4\0\0[Content_Types].xml\0xl/workbook.xml",
          "t: an Excel workbook (.xlsx), no table of text: save it as CSV",
          "a workbook");
    reads("\r\n<!DOCTYPE HTML><html>",
          "t: an HTML page, no table of text: save the table in it as CSV",
          "a page");
    reads("% Iris\n\n%\n@RELATION iris\n",
          "t: a file of Weka (.arff), no table of text: save it as CSV",
          "remarks above a relation");
    reads("% fat,b\n1,2\n", "% fat|b/1|2/", "a name like a remark");
    reads("PAR1,PAR2\n1,2\n", "PAR1|PAR2/1|2/", "a name like a mark");
}

static void
quotes(void)
{
    reads("a,b\n\"x, \"\"y\"\"\",1\n", "a|b/x, \"y\"|1/", "doubled quotes");
    reads(
        "a,b\n\"x\ny\",1\nz,2,3\n",
        "t:4: 3 cells, expected 2 as in the other rows (it begins with \"z\")",
        "lines in quotes count");
    reads("a,b\n5\",1\n", "a|b/5\"|1/", "a quote in a cell");
    reads("a,b\n x , \"y\" \n", "a|b/x|y/", "spaces around cells");
    reads("a,b\n1,2\n\"x,1\ny,2\n", "t:3: a quote without an end",
          "an open quote");
}

static void
marks(void)
{
    reads("a;b\n1,234;x\n5,678;y\n",
          "t:2: column 1: \"1,234\": a thousand or a fraction? say which mark "
          "is the decimal one: --set data.decimal=, or --set data.decimal=.",
          "1,234 can be two numbers");
    reads("a;b\n1,234;0,5\n", "a|b/1,234|0,5/", "another column proves it");
    reads("a;b\n1,5;2\n1.5;2\n",
          "t:3: a decimal point, in line 2 a decimal comma: say which it is by "
          "--set data.decimal=, or --set data.decimal=.",
          "two decimal marks");
    reads("a,b\n1.234,2\n", "a|b/1.234|2/",
          "a point is decimal where commas separate");
}

/* ---- values -------------------------------------------------------------- */

static void
means(const char *text, enum value_type type, char decimal, double want)
{
    struct table_cell c = {text, strlen(text)};
    double v = NAN;
    bool good = value_read(&c, type, decimal, &v);

    if (!ok(isnan(want) ? !good
                        : good && fabs(v - want) < 1e-9 * (1 + fabs(want)),
            "%s", text))
        printf("# got %.17g\n", v);
}

static void
values(void)
{
    means("1.234,5", VALUE_NUMBER, ',', 1234.5);
    means("1,234.5", VALUE_NUMBER, '.', 1234.5);
    means("-0,25", VALUE_NUMBER, ',', -0.25);
    means("1.25e+03", VALUE_NUMBER, ',', 1250);
    means("12,5 %", VALUE_NUMBER, ',', 0.125);
    means("$1,200", VALUE_NUMBER, '.', 1200);
    means("9,99 \xe2\x82\xac", VALUE_NUMBER, ',', 9.99);
    means("(1,234.50)", VALUE_NUMBER, '.', -1234.5);
    means("($5)", VALUE_NUMBER, '.', -5);
    means("-$5.25", VALUE_NUMBER, '.', -5.25);
    means("1.234,50-", VALUE_NUMBER, ',', -1234.5);
    means("(x)", VALUE_NUMBER, '.', NAN);
    means("12:30", VALUE_TIME, '.', 12.5 / 24);
    means("6:00 pm", VALUE_TIME, '.', 0.75);
    means("12:75", VALUE_TIME, '.', NAN);
    means("12a", VALUE_NUMBER, '.', NAN);
    means("1.5", VALUE_NUMBER, ',', NAN);
    means("1970-01-02", VALUE_YMD, '.', 1);
    means("2024-03-01T12:00:00Z", VALUE_YMD, '.', 19783.5);
    means("01.03.2024", VALUE_DMY, '.', 19783);
    means("1/3/24", VALUE_DMY, '.', 19783);
    means("03/01/2024 6:00 PM", VALUE_MDY, '.', 19783.75);
    means("1-Mar-2024", VALUE_DMY, '.', 19783);
    means("Mar 1, 2024", VALUE_MDY, '.', 19783);
    means("30.02.2024", VALUE_DMY, '.', NAN);
    means("13/01/2024", VALUE_MDY, '.', NAN);
}

static void
absent_values(void)
{
    static const char *const absent[] = {"",        "NA", "n/a",  "NaN",
                                         "#DIV/0!", "-",  "-inf", "1.#QNAN"};

    for (size_t i = 0; i < ARRAY_LEN(absent); i++) {
        struct table_cell c = {absent[i], strlen(absent[i])};

        ok(value_is_absent(&c, true), "no value: \"%s\"", absent[i]);
    }
    ok(!value_is_absent(&(struct table_cell){"-", 1}, false),
       "\"-\" can be a word");
    ok(!value_is_absent(&(struct table_cell){"0", 1}, true), "0 is a value");
}

static void
word_sets(void)
{
    struct words w = {.n = 0};
    char name[16];
    bool good = true;

    for (int i = 999; i >= 0; i--) {
        snprintf(name, sizeof name, "%d", i);
        good &= words_add(&w, name, strlen(name), NULL) == 999 - i;
        good &= words_add(&w, name, strlen(name), NULL) == 999 - i;
    }
    ok(good && w.n == 1000, "each word is there once");
    words_sort(&w, 1);
    is_int(words_find(&w, "10", 2), 10, "sorted by value");
    words_sort(&w, 0);
    is_int(words_find(&w, "10", 2), 2, "sorted by bytes");
    is_int(words_find(&w, "x", 1), -1, "no such word");
    words_release(&w);
}

/* ---- any table in any dialect -------------------------------------------- */

#define COLUMNS 4
#define ROWS    40

struct style {
    char separator, decimal;
    const char *end;
    bool quotes, names, title, utf16;
};

static struct style
draw_style(struct rng *r)
{
    static const char separators[] = ",;\t|";
    static const char *const ends[] = {"\n", "\r\n", "\r"};
    struct style s = {separators[rng_below(r, 4)],
                      '.',
                      ends[rng_below(r, 3)],
                      rng_below(r, 2),
                      true,
                      rng_below(r, 2),
                      rng_below(r, 2)};

    if (s.separator != ',' || s.quotes)
        s.decimal = rng_below(r, 2) ? ',' : '.';
    return s;
}

static void
put_cell(struct buf *b, const struct style *s, const char *text, bool is_first)
{
    bool quoted = s->quotes || strpbrk(text, ",;\t|\"\n");

    if (!is_first)
        buf_u8(b, (uint8_t)s->separator);
    buf_adds(b, quoted ? "\"" : "");
    for (const char *p = text; *p; p++) {
        buf_adds(b, *p == '"' ? "\"" : "");
        buf_u8(b, (uint8_t)*p);
    }
    buf_adds(b, quoted ? "\"" : "");
}

static void
to_utf16(struct buf *b)
{
    struct buf to = BUF_INIT(2 * MAX);

    buf_add(&to, "\xff\xfe", 2);
    for (size_t i = 0; i < b->len; i++)
        buf_add(&to, (char[]){b->data[i], '\0'}, 2);
    buf_release(b);
    *b = to;
}

/* Writes a table of numbers and words, and reads it back. */
static bool
comes_back(struct rng *r)
{
    static const char *const words[] = {"a b", "x,y", "say \"z\"", "p;q|r",
                                        "w"};
    struct style s = draw_style(r);
    double number[ROWS][COLUMNS];
    const char *word[ROWS];
    struct buf b = BUF_INIT(MAX);
    struct memory m;
    struct err err = ERR_INIT;
    struct sheet *sheet;
    const struct table_cell *row;
    uint32_t line;
    size_t n = 0;
    bool good = true;

    if (s.title) {
        buf_adds(&b, "The title");
        buf_adds(&b, s.end);
    }
    for (int i = -1; i < ROWS; i++) {
        for (int k = 0; k < COLUMNS; k++) {
            char text[32];

            if (i >= 0)
                number[i][k] = round(rng_normal(r) * 1e4) / 1e4;
            snprintf(text, sizeof text, i < 0 ? "c%.0f" : "%.4f",
                     i < 0 ? k : number[i][k]);
            if (strchr(text, '.'))
                *strchr(text, '.') = s.decimal;
            put_cell(&b, &s, text, k == 0);
        }
        if (i >= 0)
            word[i] = words[rng_below(r, ARRAY_LEN(words))];
        put_cell(&b, &s, i < 0 ? "word" : word[i], false);
        buf_adds(&b, s.end);
    }
    if (s.utf16)
        to_utf16(&b);
    m = (struct memory){b.data, b.len};
    sheet = sheet_open(
        "t", (struct sheet_source){.read = read_memory, .ctx = &m}, NULL, &err);
    while (sheet && good && sheet_next(sheet, &row, &line, &err) == 1) {
        for (size_t k = 0; good && k < COLUMNS; k++) {
            double v;

            good = n < ROWS &&
                   value_read(&row[k], VALUE_NUMBER,
                              sheet_get_dialect(sheet)->decimal, &v) &&
                   v == number[n][k];
        }
        good = good && row[COLUMNS].n == strlen(word[n]) &&
               !memcmp(row[COLUMNS].s, word[n], row[COLUMNS].n);
        n++;
    }
    good = good && n == ROWS && err.code == ERR_OK;
    if (!good)
        printf("# row %zu, separator '%c', decimal '%c': %s\n", n, s.separator,
               s.decimal, err.text);
    sheet_close(sheet);
    buf_release(&b);
    return good;
}

/* Rows lie across the pieces in which a file is read. */
static void
long_tables(void)
{
    struct buf b = BUF_INIT((size_t)64 << 20);
    struct memory m;
    struct sheet *s;
    const struct table_cell *row;
    uint32_t line = 0;
    int i = 0;
    double v;

    buf_adds(&b, "n,text\n");
    for (i = 0; i < 200000; i++)
        buf_addf(&b, "%d,\"\xc3\xa4 %d\"\"\n\"\n", i, i % 977);
    m = (struct memory){b.data, b.len};
    s = sheet_open("t", (struct sheet_source){.read = read_memory, .ctx = &m},
                   NULL, NULL);
    for (i = 0; s && sheet_next(s, &row, &line, NULL) == 1; i++)
        if (!value_read(&row[0], VALUE_NUMBER, '.', &v) || v != i)
            break;
    is_int(i, 200000, "rows of a table of several megabytes");
    is_int(line, 2 * 200000, "its last line");
    sheet_close(s);
    buf_release(&b);
}

/* The only byte above 127 is in the last piece of a table. */
static void
late_character(const char *bytes, const char *what)
{
    struct buf b = BUF_INIT((size_t)1 << 20);
    const struct table_cell *row;
    struct memory m;
    struct sheet *s;
    uint32_t line;
    int n_found = 0;

    for (int i = 0; i < 60000; i++)
        buf_addf(&b, "%d,x\n", i);
    buf_addf(&b, "1,%s\n", bytes);
    m = (struct memory){b.data, b.len};
    s = sheet_open("t", (struct sheet_source){.read = read_memory, .ctx = &m},
                   NULL, NULL);
    while (s && sheet_next(s, &row, &line, NULL) == 1)
        n_found += row[1].n == strlen("€") && !memcmp(row[1].s, "€", row[1].n);
    is_int(n_found, 1, what);
    sheet_close(s);
    buf_release(&b);
}

/* Gives a line at a time, and nothing behind the last one, which is NULL. */
static int
read_line(void *ctx, void *to, size_t n, size_t *got, struct err *err)
{
    const char *const **next = ctx;

    (void)err;
    *got = **next ? strlen(**next) : 0;
    memcpy(to, **next ? **next : "", *got < n ? *got : n);
    *next += **next != NULL;
    return 0;
}

static void
live_tables(void)
{
    static const char *const lines[] = {"a,b\n", "1,2\n", "3\n", "4,5\n", NULL};
    static const char *const alone[] = {"1,x\n", NULL};
    const char *const *next = lines;
    const struct sheet_source from = {
        .read = read_line, .ctx = &next, .is_live = true};
    struct words names = {.n = 0};
    struct dialect d = {.names = &names};
    const struct table_cell *row;
    struct err err = ERR_INIT;
    struct sheet *s;
    uint32_t line;

    ok(words_add(&names, "b", 1, NULL) == 0, "a name that a header may have");
    s = sheet_open("t", from, &d, NULL);
    ok(s && next == lines + 1 && !sheet_is_ready(s),
       "a live table opens with its first line");
    ok(sheet_next(s, &row, &line, NULL) == 1 && line == 2 && next == lines + 2,
       "a row comes before the next line is read");
    ok(sheet_next(s, &row, &line, &err) == -1 && sheet_goes_on(s),
       "a row that is too short is an error of this row");
    ok(sheet_next(s, &row, &line, NULL) == 1 && line == 4 && !sheet_goes_on(s),
       "the next one can be read");
    ok(sheet_next(s, &row, &line, NULL) == 0, "the table ends");
    sheet_close(s);

    next = alone;
    s = sheet_open("t", from, &d, NULL);
    ok(s && sheet_next(s, &row, &line, NULL) == 1 && line == 1,
       "a row alone without a known name is no header");
    sheet_close(s);
    words_release(&names);
}

int
main(void)
{
    struct rng r;
    bool good = true;

    dialects();
    frames();
    blanks();
    foreign_files();
    quotes();
    marks();
    values();
    absent_values();
    word_sets();
    long_tables();
    late_character("€", "one late euro sign in UTF-8");
    late_character("\x80", "one late euro sign in Windows-1252");
    live_tables();
    rng_init(&r, tap_seed(1));
    for (int i = 0; good && i < 300; i++)
        good = comes_back(&r);
    ok(good, "what is written in any dialect is read back");
    return done();
}
