/* SPDX-License-Identifier: Apache-2.0 */
/* Arrays saved as another type than the described one are refused with the name
 * of that type; arrays of the right type never are, whatever their values. */
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/rng.h"
#include "data/sets/dataset.h"
#include "tap.h"

#include <math.h>
#include <unistd.h>

#define N 60 /* samples of 4 numbers */

static char dir[] = "/tmp/ebsp-test-XXXXXX";
static uint64_t seed;
static char note[512]; /* of the data set that was opened last */

/* ---- numbers as programs save them --------------------------------------- */

/* IEEE 754 binary16, for magnitudes that are normal there. */
static uint16_t
to_half(double v)
{
    uint16_t sign = v < 0 ? 0x8000 : 0;
    int exponent;
    double fraction = frexp(fabs(v), &exponent);

    if (v == 0 || exponent < -13)
        return sign;
    return (uint16_t)(sign | (exponent + 14) << 10 |
                      (int)((2 * fraction - 1) * 1024));
}

/* type: f, i, u and the number of bytes; '>' before it: big-endian. */
static size_t
save(unsigned char *to, double v, const char *type)
{
    bool big = *type == '>';
    size_t width = (size_t)(type[big + 1] - '0');
    int64_t whole = type[big] == 'f' ? 0 : (int64_t)v;
    float single = (float)v;
    uint16_t half = to_half(v);

    if (type[big] != 'f')
        memcpy(to, &whole, width);
    else if (width == 2)
        memcpy(to, &half, width);
    else if (width == 4)
        memcpy(to, &single, width);
    else
        memcpy(to, &v, width);
    for (size_t i = 0; big && i < width / 2; i++) {
        unsigned char byte = to[i];

        to[i] = to[width - 1 - i];
        to[width - 1 - i] = byte;
    }
    return width;
}

static double
draw(struct rng *rng, const char *values)
{
    double v = rng_normal(rng);

    switch (*values) {
    case 'p': /* pixels */
        return (double)rng_below(rng, 256);
    case 'o': /* one of many */
        return rng_below(rng, 4) == 0;
    case 'w': /* whole numbers of both signs */
        return (double)rng_below(rng, 2001) - 1000;
    case 'd': /* decimals */
        return (double)rng_below(rng, 1000) / 10;
    case 't': /* tiny */
        return v * 1e-20;
    case 'h': /* huge */
        return v * 1e20;
    case 'b': /* powers of two */
        return ldexp(1, -(int)rng_below(rng, 12));
    case 'm': /* millions */
        return (double)rng_below(rng, 500000000);
    case 's': /* seconds since 1970 */
        return 1.7e9 + (double)rng_below(rng, 50000000);
    case 'z':
        return 0;
    default:
        return v;
    }
}

static void
put(const char *name, const char *type, const char *values, size_t n)
{
    static unsigned char data[N * 8 * 8];
    char *path = fs_join(dir, name);
    struct rng rng;
    size_t len = 0;

    rng_init(&rng, seed + n);
    for (size_t i = 0; i < n; i++) {
        double v = draw(&rng, values);

        if (*values == 'l') /* labels */
            v = (double)(i % 3);
        else if (*values == 'a') /* alternating with 0 */
            v = (double)(i % 2 * (1 + i / 2 % 2));
        len += save(data + len, v, type);
    }
    if (!path || fs_write(path, data, len, NULL) != 0)
        printf("Bail out! cannot write %s\n", name);
    mem_free(path);
}

/* ---- cases --------------------------------------------------------------- */

/* The error of opening the data set; "" for none. */
static const char *
open_set(const char *type, bool has_targets)
{
    static char shown[sizeof(((struct err *)0)->text)];
    char header[256], *path = fs_join(dir, "set.json");
    const char *json = "{\"type\": \"raw\", \"path\": \"set.json\"}";
    const char *y = has_targets ? "targets" : "labels";
    struct err e = ERR_INIT;
    struct json_doc doc;
    struct dataset *d = NULL;

    snprintf(header, sizeof header,
             "{\"shape\": [4], \"type\": \"%s\", \"%s\": 3, \"train\": {\"x\": "
             "\"x\", \"%s\": \"y\"}, \"test\": {\"x\": \"x\", \"%s\": \"y\"}}",
             type, has_targets ? "n_targets" : "classes", y, y);
    if (path && fs_write(path, header, strlen(header), &e) == 0 &&
        json_doc_parse(&doc, "job.json", json, strlen(json), &e) == 0) {
        struct jcur root = jcur_root(&doc);

        d = dataset_open(&root, dir, "/nonexistent", 7, &e);
        json_doc_release(&doc);
    }
    snprintf(shown, sizeof shown, "%s", d ? "" : e.text);
    snprintf(note, sizeof note, "%s", d ? d->note : "");
    dataset_free(d);
    mem_free(path);
    return shown;
}

/* y: type of 60 labels, or of 180 targets. */
static const struct {
    const char *x, *values, *y, *declared, *is;
    bool has_targets;
} wrong[] = {
    {"i4", "pixels", "u1", "float32", "x: these look like int32", false},
    {"i4", "pixels", "i4", "float32", "x: these look like int32", false},
    {"i4", "one", "u1", "float32", "x: these look like int32", false},
    {"i4", "whole", "i4", "float32", "x: these look like int32", false},
    {"i4", "pixels", "f4", "float32", "x: these look like int32", true},
    {"f4", "normal", "i4", "float32", "y: these look like int32", true},
    {">f4", "normal", "u1", "float32", "x: these look like big-endian float32",
     false},
    {">f4", "one", "i4", "float32", "x: these look like big-endian float32",
     false},
    {">i4", "one", "i4", "float32", "x: these look like big-endian int32",
     false},
    {"f2", "normal", "u1", "float32", "x: these look like float16", false},
    {"f2", "normal", "i4", "float32", "x: these look like float16", false},
    {"f2", "normal", "i2", "float32", "x: these look like float16", false},
    {"f2", "normal", "i8", "float32", "x: these look like float16", false},
    {"f2", "normal", "f2", "float32", "x: these look like float16", true},
    {"f2", "normal", "f4", "float32", "x: these look like float16", true},
    {"i2", "pixels", "u1", "float32", "x: these look like int16", false},
    {"u1", "pixels", "u1", "float32", "x: these look like uint8", false},
    {"u1", "pixels", "i4", "float32", "x: these look like uint8", false},
    {"i8", "pixels", "i4", "float32", "x: these look like int64", false},
    {"i8", "pixels", "i8", "float32", "x: these look like int64", false},
    {"f8", "normal", "u1", "float32", "x: these are float64", false},
    {"f8", "pixels", "i4", "float32", "x: these look like float64", false},
    {"f8", "pixels", "f8", "float32", "y: these are float64", true},
    {"f4", "normal", "u1", "uint8", "x: these look like float32", false},
    {"f4", "normal", "i4", "uint8", "x: these look like float32", false},
    {"i4", "pixels", "i4", "uint8", "x: these look like int32", false},
    {"f4", "normal", ">i4", "uint8", "x: these look like float32", false},
    {"f4", "normal", "i8", "float64", "x: these look like float32", false},
    {"f8", "normal", "i8", "float16", "x: these look like float64", false},
    {"i4", "pixels", "i8", "float64", "x: these look like int32", false},
    {"i8", "pixels", "i4", "float64", "x: these look like int64", false},
    {"f8", "normal", "i8", "int64", "x: these look like float64", false},
    {"i2", "pixels", "i8", "float16", "x: these look like int16", false},
};

/* Every type may be described. */
static const struct {
    const char *x, *declared, *values;
} described[] = {
    {"f8", "float64", "normal"}, {"f8", "float64", "pixels"},
    {"f8", "float64", "tiny"},   {"f2", "float16", "normal"},
    {"f2", "float16", "one"},    {"i8", "int64", "whole"},
    {"i8", "int64", "one"},      {"i4", "int32", "pixels"},
    {"i4", "int32", "whole"},    {"i2", "int16", "whole"},
    {"i2", "uint16", "pixels"},  {"i2", "int16", "zero"},
};

static const char *const right[] = {"normal", "pixels",   "one",
                                    "whole",  "decimals", "tiny",
                                    "huge",   "binary",   "zero"};

static void
large_integers(const char *values)
{
    put("x", "i4", values, 4 * (size_t)N);
    put("y", "u1", "labels", N);
    open_set("float32", false);
    ok(strstr(note, "\"type\": \"int32\"") != NULL,
       "%s in int32, described as float32, get a warning", values);
    ok(!*open_set("int32", false) && !*note,
       "described as int32 they get none");
    put("x", "f4", values, 4 * (size_t)N);
    ok(!*open_set("float32", false) && !*note,
       "saved as float32 they get none");
    put("y", "i4", values, 3 * (size_t)N);
    open_set("float32", true);
    ok(strstr(note, "most targets") != NULL, "as targets they get one");
}

int
main(void)
{
    if (!mkdtemp(dir))
        return 1;
    seed = tap_seed(1);
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        bool t = wrong[i].has_targets;
        const char *got;

        put("x", wrong[i].x, wrong[i].values, 4 * (size_t)N);
        put("y", wrong[i].y, t ? wrong[i].values : "labels",
            t ? 3 * (size_t)N : N);
        got = open_set(wrong[i].declared, t);
        if (!ok(strstr(got, wrong[i].is) != NULL, "%s of %s beside %s, not %s",
                wrong[i].x, wrong[i].values, wrong[i].y, wrong[i].declared))
            printf("# %s\n", got);
    }
    for (size_t i = 0; i < ARRAY_LEN(right); i++) {
        put("x", "f4", right[i], 4 * (size_t)N);
        put("y", i % 2 ? "u1" : "i4", "labels", N);
        is_str(open_set("float32", false), "", right[i]);
        put("y", "f4", right[i], 3 * (size_t)N);
        is_str(open_set("float32", true), "", right[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(described); i++)
        for (int k = 0; k < 3; k++) {
            static const char *const labels[] = {"u1", "i4", "i8"};

            put("x", described[i].x, described[i].values, 4 * (size_t)N);
            put("y", labels[k], "labels", N);
            is_str(open_set(described[i].declared, false), "",
                   described[i].declared);
        }
    put("x", "u1", "pixels", 4 * (size_t)N);
    put("y", "i4", "labels", N);
    is_str(open_set("uint8", false), "", "bytes");
    put("y", "u1", "alternating", 2 * (size_t)N);
    put("x", "u1", "pixels", 8 * (size_t)N);
    is_str(open_set("uint8", false), "", "every second label is 0");
    large_integers("millions");
    large_integers("seconds");
    fs_remove(dir, NULL);
    return done();
}
