/* SPDX-License-Identifier: Apache-2.0 */
/* Tables as data sets: what becomes of their columns, and that other rows
 * become samples in the same way. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "csv_files.h"
#include "data/sets/archive.h"
#include "data/sets/dataset.h"
#include "data/sets/row_code.h"
#include "data/sets/test_share.h"
#include "data/table/sheet.h"
#include "tap.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <zlib.h>

/* ---- samples ------------------------------------------------------------- */

static int
read_input(void *ctx, void *to, size_t n, size_t *got, struct err *err)
{
    return input_read_some(ctx, to, n, got, err);
}

/* Encodes the rows of a file by what the data set says; how many of its samples
 * for training are among them, bit by bit. */
static size_t
count_same(const struct dataset *d, const char *name)
{
    char *path = fs_join(dir, name);
    struct input *in = input_open(path, INPUT_PLAIN, NULL);
    struct sheet *s = sheet_open(
        name, (struct sheet_source){.read = read_input, .ctx = in}, NULL, NULL);
    size_t k = (size_t)d->shape.dim[0], next = 0;
    float *x = mem_alloc(k, sizeof *x);
    const float *train = d->train.x;
    struct row_code code = {.n_columns = 0};
    const struct table_cell *row;
    uint32_t line;

    if (row_code_read(&code, d->encoding, NULL) == 0 &&
        row_code_bind(&code, s, name, NULL) == 0 && code.n_numbers == k)
        while (next < d->train.n && sheet_next(s, &row, &line, NULL) == 1)
            next += !row_code_sample(&code, row, x) &&
                    !memcmp(x, train + next * k, k * sizeof *x);
    row_code_release(&code);
    sheet_close(s);
    input_close(in);
    mem_free(x);
    mem_free(path);
    return next;
}

static void
check_scale(const struct dataset *d, size_t column)
{
    const float *x = d->train.x;
    size_t k = (size_t)d->shape.dim[0];
    double sum = 0, squares = 0, n = (double)d->train.n;

    for (size_t i = 0; i < d->train.n; i++) {
        sum += (double)x[i * k + column];
        squares += (double)x[i * k + column] * (double)x[i * k + column];
    }
    ok(fabs(sum / n) < 1e-5 && fabs(squares / n - 1) < 1e-5,
       "column %zu has mean 0 and deviation 1", column);
}

static void
columns(void)
{
    static const char *const places[] = {"wood", "field", "town"};
    struct buf b = BUF_INIT(1 << 20), other = BUF_INIT(1 << 20);
    struct err err = ERR_INIT;
    struct dataset *d;
    size_t n_owls = 0;

    buf_adds(&b, "nr;size;place;day;name;empty;kind\n");
    buf_adds(&other, "kind,place,day,size,more\n");
    for (int i = 0; i < 300; i++) {
        const char *kind = i % 3 ? "owl" : "jay",
                   *place = places[i * 7 % 5 % 3];
        int whole = i * 37 % 90, part = i * 13 % 100, day = 1 + i % 28;

        buf_addf(&b, "%d;%d,%02d;%s;%02d.05.2024;bird %d;;%s\n", i + 1, whole,
                 part, place, day, i, kind);
        buf_addf(&other, "%s,%s,%02d.05.2024,%d.%02d,x\n", kind, place, day,
                 whole, part);
    }
    put("t.csv", b.data);
    d = open_set("", &err);
    if (!ok(d != NULL, "a table opens: %s", err.text))
        return;
    is_int(d->shape.dim[0], 5, "a number, three words, a date");
    is_int(d->n_classes, 2, "two classes");
    is_str(json_string_value(
               json_array_get(json_object_get(d->encoding, "classes"), 0)),
           "jay", "in the order of their names");
    is_str(d->note,
           "the last column is the label (\"kind\"); ignored: \"nr\" (counts "
           "the rows), \"name\" (another text in each row), \"empty\" (empty)",
           "what was decided is said");
    check_scale(d, 0);
    check_scale(d, 4);
    for (size_t i = 0; i < d->test.n; i++)
        n_owls += d->test.label[i] == 1;
    is_int(d->test.n, 60, "a fifth is for testing");
    is_int(n_owls, 40, "of each class");
    is_int(count_same(d, "t.csv"), d->train.n,
           "the encoding makes the same samples");
    put("other.csv", other.data);
    is_int(count_same(d, "other.csv"), d->train.n,
           "also of a table in another order and dialect");
    dataset_free(d);
    buf_release(&b);
    buf_release(&other);
}

static void
targets(void)
{
    struct buf b = BUF_INIT(1 << 20);
    struct err err = ERR_INIT;
    struct dataset *d;
    double mean, deviation;
    const json_t *label;

    buf_adds(&b, "a,price,b\n");
    for (int i = 0; i < 100; i++)
        buf_addf(&b, "%d,%d.5,%d\n", i * 7 % 100, 1000 + i, i * 3 % 10);
    put("t.csv", b.data);
    d = open_set(", \"label\": \"Price\", \"test\": 0.5", &err);
    if (!ok(d && d->n_targets == 1 && d->n_classes == 0, "numbers are targets"))
        printf("# %s\n", err.text);
    label = d ? json_object_get(d->encoding, "label") : NULL;
    mean = json_number_value(json_object_get(label, "mean"));
    deviation = json_number_value(json_object_get(label, "deviation"));
    ok(d && fabs(round((double)d->test.target[0] * deviation + mean - 0.5) -
                 ((double)d->test.target[0] * deviation + mean - 0.5)) < 1e-3,
       "in their own unit again: %g", mean);
    is_int(d ? d->test.n : 0, 50, "half of them for testing");
    dataset_free(d);
    buf_release(&b);
}

/* What is no plain number, and is one. */
static void
numbers(void)
{
    struct buf b = BUF_INIT(1 << 20);
    struct err err = ERR_INIT;
    struct dataset *d;

    buf_adds(&b, "gain,start,ratio,id,kind\n");
    for (int i = 0; i < 100; i++)
        buf_addf(&b,
                 i % 2 ? "(%d.50),%02d:%02d,inf,b%d,u\n"
                       : "%d.50,%02d:%02d,0.%d,b%d,v\n",
                 i, i % 24, i % 60, i + 1, i);
    put("t.csv", b.data);
    d = open_set(", \"label\": \"kind\", \"columns\": {\"id\": \"ignore\"}",
                 &err);
    if (!ok(d != NULL, "bookkeeping, times and infinite numbers: %s", err.text))
        return;
    is_int(d->shape.dim[0], 3, "each column is one number");
    is_str(d->note, "infinite numbers count as none: \"ratio\"",
           "what is said");
    is_str(
        json_string_value(json_object_get(
            json_array_get(json_object_get(d->found, "left_out"), 0), "why")),
        "as told", "what is left out");
    check_scale(d, 0);
    check_scale(d, 1);
    dataset_free(d);
    buf_release(&b);
}

static void
files(void)
{
    struct err err = ERR_INIT;
    struct dataset *d;

    put("t.csv", "a,b,y\n1,2.5,u\n2,1.5,v\n3,1,u\n4,2,v\n,9,\n");
    put("test.csv", "y,b,a\nv,1.5,2\n");
    d = open_set(", \"test_path\": \"test.csv\"", &err);
    ok(d && d->train.n == 4 && d->test.n == 1 && d->test.label[0] == 1 &&
           !memcmp(d->test.x, (const float *)d->train.x + 2, 8),
       "a table for testing, its columns in another order %s", err.text);
    dataset_free(d);
    put("test.csv", "y,b,a\nw,1.5,2\n");
    dataset_free(open_set(", \"test_path\": \"test.csv\"", &err));
    ok(strstr(err.text,
              "test.csv:2: the label \"w\" is in no row for training"),
       "a class that is new there");
    put("test.csv", "y,a\nv,1.5\n");
    dataset_free(open_set(", \"test_path\": \"test.csv\"", &err));
    ok(strstr(err.text, "test.csv: no column \"b\""), "a column is missing");
    put("t.csv", "a;b;y;;\n1;2,5;u;;\n2;1,5;v;;\n3;1;u;;\n4;2;v;;\n;;;;\n");
    d = open_set(", \"test\": 0.5", &err);
    ok(d && d->shape.dim[0] == 2 && d->n_classes == 2,
       "empty columns without a name are behind the table %s", err.text);
    dataset_free(d);
}

/* 5 MB of rows, whose first number is the same in all. */
static void
put_large(int first)
{
    struct buf b = BUF_INIT((size_t)8 << 20);

    buf_adds(&b, "a,b,y\n");
    for (int i = 0; b.len < (size_t)5 << 20; i++)
        buf_addf(&b, "%d.%04d,%d,%s\n", first, i % 1000, i % 97,
                 i % 2 ? "u" : "v");
    put("t.csv", b.data);
    buf_release(&b);
}

/* To less than what is kept. */
static void
compress_file(const char *path)
{
    struct buf b = BUF_INIT((size_t)8 << 20);
    int r = fs_read(path, &b, NULL);
    gzFile to = gzopen(path, "wb");

    if (r != 0 || !to || gzwrite(to, b.data, (unsigned)b.len) != (int)b.len ||
        gzclose(to) != Z_OK)
        printf("Bail out! cannot compress %s\n", path);
    buf_release(&b);
}

static void
kept(void)
{
    char *path = fs_join(dir, "t.csv");
    struct err err = ERR_INIT;
    struct dataset *d[4];
    struct stat st = {0};

    setenv("XDG_CACHE_HOME", dir, 1);
    put_large(1);
    d[0] = open_set("", &err);
    ok(d[0] && stat(path, &st) == 0, "a large table opens %s", err.text);
    put_large(2);
    ok(utimensat(AT_FDCWD, path, (struct timespec[]){st.st_atim, st.st_mtim},
                 0) == 0,
       "size and time of its file stay");
    d[1] = open_set("", &err);
    ok(d[0] && d[1] && d[0]->hash == d[1]->hash &&
           json_equal(d[0]->encoding, d[1]->encoding) &&
           json_equal(d[0]->found, d[1]->found) &&
           !strcmp(d[0]->note, d[1]->note),
       "its samples were kept %s", err.text);
    st.st_mtim.tv_sec++;
    utimensat(AT_FDCWD, path, (struct timespec[]){st.st_atim, st.st_mtim}, 0);
    d[2] = open_set("", &err);
    ok(d[1] && d[2] && !json_equal(d[1]->encoding, d[2]->encoding),
       "a file that has changed is read again %s", err.text);
    compress_file(path);
    d[3] = open_set("", &err);
    ok(d[2] && d[3] && !d[3]->shared.base && d[2]->hash == d[3]->hash,
       "compressed and not kept, it has the same samples %s", err.text);
    for (int i = 0; i < 4; i++)
        dataset_free(d[i]);
    mem_free(path);
}

static void
errors(void)
{
    is_str(error_of("a,y\n1,u\n2,v\nx,u\n4,v\n5,u\n", ""),
           "t.csv:4: column \"a\": \"x\" is no number: correct it, or count it "
           "as empty by --set data.missing=x, or read the column as words by "
           "--set data.columns.a=words",
           "a text among numbers");
    is_str(error_of("a,y\n1,u\n2,v\nx,u\n4,v\n5,u\nz,u\n6,v\n", ""),
           "t.csv:4: column \"a\": \"x\" is no number, and 1 more like it: "
           "correct it, or count it as empty by --set data.missing=x, or read "
           "the column as words by --set data.columns.a=words",
           "several");
    is_str(error_of("d,y\n01/02/2024,u\n03/04/2024,v\n", ""),
           "t.csv:2: column \"d\": which is the month? say --set "
           "data.columns.d=dmy, or --set data.columns.d=mdy",
           "a date that can be two");
    is_str(error_of("a,y\n1,u\n2,v\n", ", \"label\": \"z\""),
           "j:1:43: label: t.csv has no such column, did you mean \"a\"?",
           "no such label");
    is_str(error_of("a,y\n1,u\n2,u\n", ""),
           "t.csv: all rows have the label \"u\": nothing to learn; "
           "which column is the label? (--set data.label=NAME)",
           "one class");
    is_str(error_of("a,y\n", ""), "t.csv: a table without rows", "no rows");
}

/* Whatever allocation fails behind the text of the job, that is what is said.
 */
static void
no_memory(void)
{
    bool good = true;

    put("t.csv", "a,b,c,y\n1,x,\"2\"\"\",u\n2,z,3,v\n3,x,3,u\n4,z,3,v\n"
                 "5,x,3,u\n6,z,3,v\n7,x,3,u\n8,z,3,v\n");
    for (long n = 1; n < 300; n++) {
        struct err err = ERR_INIT;
        struct dataset *d;

        mem_fail_after(n);
        d = open_set(", \"columns\": {\"c\": \"words\"}", &err);
        mem_fail_after(-1);
        if (!d && err.code != ERR_NOMEM) {
            printf("# allocation %ld: %s\n", n, err.text);
            good = false;
        }
        dataset_free(d);
    }
    ok(good, "memory can be out at any time");
}

static void
shares(void)
{
    bool good = true;

    for (int percent = 1; percent <= 90; percent++) {
        double share = percent / 100.0;
        struct test_share each = {.k = 0};
        size_t n = 0;

        for (size_t k = 0; k < 1000; k++) {
            bool has = test_share_has(share, (uint64_t)percent, 5, k);

            good &= has == test_share_next(&each, share, (uint64_t)percent, 5);
            n += has;
            good &= fabs((double)n - share * (double)(k + 1)) <= 1.0001 + share;
        }
    }
    ok(good, "any number of samples has its share for testing");
}

int
main(void)
{
    if (!mkdtemp(dir))
        return 1;
    columns();
    targets();
    numbers();
    files();
    kept();
    errors();
    no_memory();
    shares();
    fs_remove(dir, NULL);
    return done();
}
