/* SPDX-License-Identifier: Apache-2.0 */
/* An array gives the same data set in every form in which NumPy saves it. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "data/sets/dataset.h"
#include "data/sets/numtype.h"
#include "tap.h"

#include <archive.h>
#include <archive_entry.h>
#include <math.h>
#include <unistd.h>

#define N 30 /* samples */

static char dir[] = "/tmp/ebsp-test-XXXXXX";

/* ---- files --------------------------------------------------------------- */

static void
put(const char *name, const struct buf *b)
{
    char *path = fs_join(dir, name);

    if (!path || fs_write(path, b->data, b->len, NULL) != 0)
        printf("Bail out! cannot write %s\n", name);
    mem_free(path);
}

static void
put_header(struct buf *b, int version, const char *type, const char *order,
           const char *shape)
{
    char text[200];
    int n = snprintf(text, sizeof text,
                     "{'descr': '%s', 'fortran_order': %s, 'shape': %s, }\n",
                     type, order, shape);

    buf_add(b, "\x93NUMPY", 6);
    buf_u8(b, (uint8_t)version);
    buf_u8(b, 0);
    if (version == 1)
        buf_add(b, (uint8_t[]){(uint8_t)n, (uint8_t)(n >> 8)}, 2);
    else
        buf_u32(b, (uint32_t)n);
    buf_add(b, text, (size_t)n);
}

/* A whole number as an item of this type: "<f8", ">i2", "|b1". */
static void
put_item(struct buf *b, const char *type, int v)
{
    static const uint16_t halves[] = {0,      0x3c00, 0x4000,
                                      0x4200, 0x4400, 0x4500};
    size_t n = (size_t)(type[2] - '0');
    int64_t whole = v;
    double real = v;
    float single = (float)v;
    char bytes[8] = {0};

    if (type[1] != 'f')
        memcpy(bytes, &whole, n);
    else if (n == 2)
        memcpy(bytes, &halves[v], n);
    else if (n == 4)
        memcpy(bytes, &single, n);
    else
        memcpy(bytes, &real, n);
    for (size_t i = 0; i < n; i++)
        buf_add(b, bytes + (*type == '>' ? n - 1 - i : i), 1);
}

static int
value_at(size_t sample, size_t i)
{
    return (int)((sample * 5 + i * 3 + sample * i) % 6);
}

static void
put_labels(const char *type)
{
    struct buf b = BUF_INIT(1 << 16);

    put_header(&b, 1, type, "False", "(30,)");
    for (int i = 0; i < N; i++)
        put_item(&b, type, i % 3);
    put("y.npy", &b);
    buf_release(&b);
}

static struct dataset *
open_set(const char *keys, struct err *err)
{
    char *json = mem_printf("{\"type\": \"npy\", %s}", keys);
    struct json_doc doc;
    struct dataset *d = NULL;

    err_clear(err);
    if (json && json_doc_parse(&doc, "j", json, strlen(json), err) == 0) {
        struct jcur root = jcur_root(&doc);

        d = dataset_open(&root, dir, "", 7, err);
        json_doc_release(&doc);
    }
    mem_free(json);
    return d;
}

#define XY "\"x\": \"x.npy\", \"y\": \"y.npy\""

static uint64_t
hash_of(const char *keys, const char *what)
{
    struct err err = ERR_INIT;
    struct dataset *d = open_set(keys, &err);
    uint64_t hash = d ? d->hash : 0;

    if (!d)
        printf("# %s: %s\n", what, err.text);
    dataset_free(d);
    return hash;
}

static void
refused(const char *keys, const char *why)
{
    struct err err = ERR_INIT;
    struct dataset *d = open_set(keys, &err);

    if (!ok(!d && strstr(err.text, why), "refused: %s", why))
        printf("# %s\n", err.text);
    dataset_free(d);
}

/* ---- types and orders ---------------------------------------------------- */

static void
types(void)
{
    static const char *const names[] = {"<f4", "<f8", ">f8", ">f4", "<f2",
                                        ">f2", "|i1", "<i2", ">i2", "<i4",
                                        "<i8", ">i8", "<u2", ">u4", "<u8"};
    uint64_t first = 0;

    put_labels("<i8");
    for (size_t t = 0; t < ARRAY_LEN(names); t++) {
        struct buf b = BUF_INIT(1 << 16);
        uint64_t hash;

        put_header(&b, 1 + (int)t % 3, names[t], "False", "(30, 4)");
        for (size_t i = 0; i < 4 * (size_t)N; i++)
            put_item(&b, names[t], value_at(i / 4, i % 4));
        put("x.npy", &b);
        buf_release(&b);
        hash = hash_of(XY, names[t]);
        first = t ? first : hash;
        ok(hash && hash == first, "samples of %s", names[t]);
    }
    for (size_t t = 0; t < ARRAY_LEN(names); t++) {
        put_labels(names[t]);
        ok(hash_of(XY, names[t]) == first, "labels of %s", names[t]);
    }
}

/* Samples of 2 x 6 x 5 numbers in every order of their indexes. */
static void
put_images(const char *order, bool last)
{
    static const size_t size[] = {N, 2, 6, 5};
    bool fortran = strcmp(order, "True") == 0;
    struct buf b = BUF_INIT(1 << 16);
    size_t index[4] = {0}, axis[4] = {0, 1, 2, 3};

    put_header(&b, 1, "|u1", order, last ? "(30, 6, 5, 2)" : "(30, 2, 6, 5)");
    if (last) {
        axis[1] = 2;
        axis[2] = 3;
        axis[3] = 1;
    }
    for (size_t n = 0; n < N * 60; n++) {
        put_item(&b, "|u1",
                 value_at(index[0], index[1] * 30 + index[2] * 5 + index[3]));
        for (int k = 0; k < 4; k++) {
            size_t a = axis[fortran ? k : 3 - k];

            if (++index[a] < size[a])
                break;
            index[a] = 0;
        }
    }
    put("x.npy", &b);
    buf_release(&b);
}

static void
orders(void)
{
    uint64_t hash;
    struct err err = ERR_INIT;
    struct dataset *d;

    put_images("False", false);
    hash = hash_of(XY ", \"layout\": \"chw\"", "C order");
    d = open_set(XY ", \"layout\": \"chw\"", &err);
    ok(d && d->type == DATA_U8 && d->shape.dim[0] == 2 && d->shape.dim[2] == 5,
       "images keep their bytes");
    dataset_free(d);
    put_images("True", false);
    ok(hash && hash_of(XY ", \"layout\": \"chw\"", "F") == hash,
       "Fortran order");
    put_images("False", true);
    ok(hash_of(XY, "last") == hash, "channels last");
    put_images("True", true);
    ok(hash_of(XY ", \"layout\": \"hwc\"", "both") == hash,
       "channels last in Fortran order");
}

/* ---- labels -------------------------------------------------------------- */

static void
texts(void)
{
    static const char *const names[] = {"red", "blue", "gr\xc3\xbcn"};
    struct buf b = BUF_INIT(1 << 16);
    struct err err = ERR_INIT;
    struct dataset *d;

    put_header(&b, 3, "|S5", "False", "(30,)");
    for (int i = 0; i < N; i++) {
        char text[5] = {0};

        memcpy(text, names[i % 3], strlen(names[i % 3]));
        buf_add(&b, text, 5);
    }
    put("y.npy", &b);
    buf_release(&b);
    d = open_set(XY, &err);
    ok(d && d->n_classes == 3 && err.code == ERR_OK, "texts are classes");
    is_str(d ? json_string_value(
                   json_array_get(json_object_get(d->encoding, "classes"), 1))
             : NULL,
           "gr\xc3\xbcn", "in the order of their bytes");
    dataset_free(d);
}

static void
rows(void)
{
    struct buf b = BUF_INIT(1 << 16);
    struct err err = ERR_INIT;
    struct dataset *d;
    uint64_t hash;

    put_labels("<i8");
    hash = hash_of(XY, "numbers");
    put_header(&b, 1, "<f8", "False", "(30, 3)");
    for (int i = 0; i < 3 * N; i++)
        put_item(&b, "<f8", i % 3 == i / 3 % 3);
    put("y.npy", &b);
    ok(hash_of(XY, "one-hot") == hash, "one-hot rows are classes");
    d = open_set(XY ", \"targets\": true", &err);
    ok(d && d->n_targets == 3 && d->n_classes == 0, "or targets, when told so");
    dataset_free(d);
    buf_release(&b);
}

/* ---- archives ------------------------------------------------------------ */

static void
add_member(struct archive *a, const char *name, const char *file)
{
    char *path = fs_join(dir, file);
    struct archive_entry *e = archive_entry_new();
    struct buf b = BUF_INIT(1 << 20);

    if (fs_read(path, &b, NULL) != 0)
        printf("Bail out! cannot read %s\n", file);
    archive_entry_set_pathname(e, name);
    archive_entry_set_size(e, (la_int64_t)b.len);
    archive_entry_set_filetype(e, AE_IFREG);
    archive_entry_set_perm(e, 0644);
    archive_write_header(a, e);
    archive_write_data(a, b.data, b.len);
    archive_entry_free(e);
    buf_release(&b);
    mem_free(path);
}

/* Copies an archive that is not compressed, and flips a bit of its last array.
 */
static void
damage(const char *name, const char *copy)
{
    char *path = fs_join(dir, name), *last = NULL;
    struct buf b = BUF_INIT(1 << 20);

    (void)fs_read(path, &b, NULL);
    for (size_t i = 0; i + 4 < b.len; i++)
        if (!memcmp(b.data + i, ", }\n", 4))
            last = b.data + i + 4;
    if (last)
        *last ^= 1;
    put(copy, &b);
    buf_release(&b);
    mem_free(path);
}

static void
archives(void)
{
    char *path = fs_join(dir, "set.npz");
    uint64_t hash = hash_of(XY, "files");

    for (int stored = 0; stored < 2; stored++) {
        struct archive *a = archive_write_new();

        archive_write_set_format_zip(a);
        archive_write_set_options(a, stored ? "zip:compression=store"
                                            : "zip:compression=deflate");
        archive_write_open_filename(a, path);
        add_member(a, "target.npy", "y.npy");
        add_member(a, "data.npy", "x.npy");
        archive_write_close(a);
        archive_write_free(a);
        ok(hash && hash_of("\"path\": \"set.npz\"", "npz") == hash,
           "an archive, %s", stored ? "stored" : "compressed");
    }
    refused("\"path\": \"set.npz\", \"x\": \"data\", \"y\": \"labels\"",
            "it has target.npy, data.npy");
    damage("set.npz", "bad.npz");
    refused("\"path\": \"bad.npz\"", "data.npy: damaged zip archive");
    mem_free(path);
}

/* ---- errors -------------------------------------------------------------- */

static void
errors(void)
{
    static const struct {
        const char *type, *shape, *why;
    } wrong[] = {
        {"|O", "(30, 2)", "an array of Python objects"},
        {"<c8", "(30, 2)", "an array of <c8, expected numbers"},
        {"<f16", "(30, 2)", "save array.astype(\"float64\")"},
        {"<f8", "(29, 2)", "x.npy: "},
        {"<f8", "(30, 99999999999)", "expected a smaller size"},
        {"<f8", "(30, x)", "expected a size"},
        {"<f8", "(0, 2)", "x.npy: "},
    };

    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        struct buf b = BUF_INIT(1 << 16);

        put_header(&b, 1, wrong[i].type, "False", wrong[i].shape);
        for (int k = 0; k < 2 * N; k++)
            put_item(&b, "<f8", 1);
        put("x.npy", &b);
        buf_release(&b);
        refused(XY, wrong[i].why);
    }
    for (int i = 0; i < 2; i++) {
        struct buf b = BUF_INIT(1 << 16);

        put_header(&b, 1, "<f8", "False", "(30, 1)");
        for (int k = 0; k < N; k++)
            buf_f64(&b, k == 3 ? (i ? 1e300 : (double)NAN) : 1);
        put("x.npy", &b);
        buf_release(&b);
        refused(XY,
                i ? "1e+300, too large for float32 at byte" : "NaN at byte");
    }
}

/* Whatever allocation fails behind the text of the job, that is what is said.
 */
static void
no_memory(void)
{
    bool good = true;

    for (long n = 1; n < 150; n++) {
        struct err err = ERR_INIT;
        struct dataset *d;

        mem_fail_after(n);
        d = open_set("\"path\": \"set.npz\"", &err);
        mem_fail_after(-1);
        if (!d && err.code != ERR_NOMEM) {
            printf("# allocation %ld: %s\n", n, err.text);
            good = false;
        }
        dataset_free(d);
    }
    ok(good, "memory can be out at any time");
}

int
main(void)
{
    if (!mkdtemp(dir))
        return 1;
    types();
    orders();
    texts();
    rows();
    archives();
    no_memory();
    errors();
    fs_remove(dir, NULL);
    return done();
}
