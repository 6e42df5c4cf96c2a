/* SPDX-License-Identifier: Apache-2.0 */
/* Parameters from the files of other programs: names, types, shapes. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/ledger/init_from.h"
#include "tap.h"

#include <math.h>
#include <unistd.h>

static char dir[] = "/tmp/ebsp-test-XXXXXX";
static char *path;
static struct job job;

/* fc1 has 2 x 2 weights, fc2 3 x 2. */
static const char text[] =
    "{\"input\": [2], \"layers\": [\n"
    "  {\"type\": \"dense\", \"name\": \"fc1\", \"units\": 2},\n"
    "  {\"type\": \"dense\", \"name\": \"fc2\", \"units\": 3},\n"
    "  {\"type\": \"softmax_cross_entropy\"}],\n"
    " \"data\": {\"type\": \"blobs\", \"classes\": 3, \"features\": 2},\n"
    " \"batch\": 1, \"optimizer\": {\"lr\": 0.5}, \"init_from\": \"%s\"%s}\n";

static void
load_job(const char *more)
{
    char whole[2048];
    struct err e = ERR_INIT;

    job_release(&job);
    snprintf(whole, sizeof whole, text, path, more);
    if (job_parse(&job, "j.json", ".", whole, strlen(whole), &e) != 0) {
        printf("Bail out! %s\n", e.text);
        exit(1);
    }
}

static void
put(const void *data, size_t n)
{
    if (fs_write(path, data, n, NULL) != 0) {
        printf("Bail out! cannot write %s\n", path);
        exit(1);
    }
}

/* A file of this header, written with ' for ", and these data. */
static void
put_file(const char *header, const void *data, size_t n)
{
    struct buf b = BUF_INIT(1 << 20);

    buf_u64(&b, strlen(header));
    for (const char *c = header; *c; c++)
        buf_u8(&b, *c == '\'' ? '"' : (uint8_t)*c);
    buf_add(&b, data, n);
    put(b.data, b.len);
    buf_release(&b);
}

/* The notes in one line, or the error; parameters in v. */
static const char *
take(float v[64])
{
    static char said[2048];
    struct init_notes notes = {.text = BUF_INIT(1 << 16)};
    struct err e = ERR_INIT;

    for (int i = 0; i < 64; i++)
        v[i] = -9;
    if (init_from_read(&job, NULL, v, &notes, &e) != 0)
        snprintf(said, sizeof said, "error: %s", e.text);
    else
        snprintf(said, sizeof said, "%s",
                 notes.text.data ? notes.text.data : "");
    buf_release(&notes.text);
    for (char *c = said; *c; c++)
        if (*c == '\n')
            *c = ';';
    return said;
}

static bool
is_fc1(const float v[64])
{
    return v[0] == 1.5f && v[1] == -2 && v[2] == 0.25f && v[3] == 4;
}

/* 1.5, -2, 0.25, 4 in each type. */
static void
types(void)
{
    static const float f32[] = {1.5f, -2, 0.25f, 4};
    static const double f64[] = {1.5, -2, 0.25, 4};
    static const uint16_t f16[] = {0x3e00, 0xc000, 0x3400, 0x4400};
    static const uint16_t bf16[] = {0x3fc0, 0xc000, 0x3e80, 0x4080};
    static const struct {
        const char *name;
        const void *data;
        size_t n;
    } type[] = {{"F32", f32, sizeof f32},
                {"F64", f64, sizeof f64},
                {"F16", f16, sizeof f16},
                {"BF16", bf16, sizeof bf16}};
    char header[256];
    float v[64];

    for (size_t i = 0; i < ARRAY_LEN(type); i++) {
        snprintf(header, sizeof header,
                 "{'fc1.weight':{'dtype':'%s','shape':[2,2],"
                 "'data_offsets':[0,%zu]}}",
                 type[i].name, type[i].n);
        put_file(header, type[i].data, type[i].n);
        ok(strstr(take(v), "initialized anew") && is_fc1(v), "%s is converted",
           type[i].name);
        ok(v[16] == -9 && v[32] == -9,
           "the absent bias and the other layer keep their values");
    }
}

#define F32(name, shape, from, to)                                             \
    "'" name "':{'dtype':'F32','shape':" shape ",'data_offsets':[" #from       \
    "," #to "]}"

static const float numbers[] = {1.5f, -2, 0.25f, 4, 7, 8, 1, 2, 3, 4, 5, 6};

static void
names(void)
{
    static const char *const prefixes[] = {"", "module.", "model.backbone."};
    char header[1024];
    const char *said;
    float v[64];

    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        snprintf(header, sizeof header,
                 "{'__metadata__':{'format':'pt'},"
                 "'%sfc1.weight':{'dtype':'F32','shape':[2,2],"
                 "'data_offsets':[0,16]},"
                 "'%sfc1.bias':{'dtype':'F32','shape':[2],"
                 "'data_offsets':[16,24]},"
                 "'%sbn.num_batches_tracked':{'dtype':'I64','shape':[],"
                 "'data_offsets':[24,32]},"
                 "'%sfc2.weight':{'dtype':'F32','shape':[2,2],"
                 "'data_offsets':[32,48]}}",
                 prefixes[i], prefixes[i], prefixes[i], prefixes[i]);
        put_file(header, numbers, sizeof numbers);
        said = take(v);
        ok(is_fc1(v) && v[16] == 7 && v[17] == 8 && v[32] == -9,
           "prefix \"%s\" is skipped", prefixes[i]);
        ok(strstr(said, ": fc2 (3x2, there 2x2);") && !strstr(said, "not used"),
           "another shape is said, counters are not: %s", said);
    }
    put_file("{" F32("fc1.weight", "[2,2]", 0, 16) "," F32(
                 "head.weight", "[2]", 16,
                 24) "," F32("fc2.weight", "[3]", 24,
                             36) "," F32("fc2.bias", "[3]", 36, 48) "}",
             numbers, sizeof numbers);
    said = take(v);
    ok(strstr(said, "not used of") && strstr(said, ": head.weight;"),
       "what is left over is said: %s", said);
    ok(v[48] == -9, "a bias without its weights is not taken");
    put_file("{" F32("backbone.fc1.weight", "[2,2]", 0,
                     16) "," F32("head.weight", "[2]", 16, 24) "}",
             numbers, 24);
    said = take(v);
    ok(is_fc1(v), "a part that begins as our network does is taken: %s", said);
}

static void
refused(const char *header, size_t n, const char *why)
{
    float v[64];
    const char *said;

    put_file(header, numbers, n);
    said = take(v);
    ok(!strncmp(said, "error: ", 7) && strstr(said, why), "%s", said);
}

static void
errors(void)
{
    static const float nan[] = {1, 2, NAN, 4};
    char whole[256];
    float v[64];
    size_t good = 0;

    refused("{" F32("0.weight", "[2,2]", 0, 16) "}", 16,
            "has 0.weight 2x2; this network has fc1.weight 2x2, fc1.bias 2, ");
    /* "block." is a part of another network, not a prefix of all its names. */
    refused("{" F32("stem.weight", "[2]", 0, 8) "," F32("block.fc2.weight",
                                                        "[3,2]", 8, 32) "}",
            32, "no tensor fits");
    refused("{}", 0, "has nothing; this network has fc1.weight");
    refused("{'fc1.weight':{'dtype':'I8','shape':[2,2],'data_offsets':[0,4]}}",
            4, "expected dtype F32, F64, F16 or BF16");
    refused("{" F32("fc1.weight", "[2,2]", 0, 12) "}", 16,
            "12 bytes, expected 16");
    refused("{" F32("fc1.weight", "[2,2]", 0, 99) "}", 16,
            "within the 16 bytes of data");
    refused("[]", 0, "expected an object");
    put_file("{" F32("fc1.weight", "[2,2]", 0, 16) "}", nan, sizeof nan);
    ok(strstr(take(v), "has NaN") != NULL, "NaN is no parameter");
    load_job(", \"freeze\": \"fc2\"");
    refused("{" F32("fc1.weight", "[2,2]", 0, 16) "}", 16,
            "\"fc2.weight\" is frozen, but");
    load_job("");
    put("PK\3\4 and so on", 12);
    ok(strstr(take(v), "safetensors.torch.save_file(torch.load(") != NULL,
       "a file of PyTorch: how to convert it");
    /* cut off, or with a byte changed: refused or read, never beyond its end */
    for (int change = 0; change < 2; change++)
        for (size_t i = 0;; i++) {
            struct buf b = BUF_INIT(1024);

            put_file("{" F32("fc1.weight", "[2,2]", 0, 16) "}", numbers, 16);
            if (fs_read(path, &b, NULL) != 0 || i >= b.len) {
                buf_release(&b);
                break;
            }
            if (change)
                b.data[i] ^= 0x11;
            put(b.data, change ? b.len : i);
            snprintf(whole, sizeof whole, "%.200s", take(v));
            good += strncmp(whole, "error: ", 7) != 0;
            buf_release(&b);
        }
    ok(good > 0 && good <= 16, "%zu of the changed files are still whole",
       good);
}

int
main(void)
{
    if (!mkdtemp(dir) || !(path = fs_join(dir, "m.safetensors")))
        return 1;
    load_job("");
    types();
    names();
    errors();
    job_release(&job);
    fs_remove(dir, NULL);
    mem_free(path);
    return done();
}
