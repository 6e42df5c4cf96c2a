/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/dataset.h"

#include "base/compose.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/shortage.h"
#include "base/str.h"
#include "data/sets/kind.h"
#include "data/sets/sets.h"
#include "data/sets/windows.h"

#include <endian.h>
#include <string.h>
#include <sys/stat.h>

#define ALIGN 64

static const struct data_kind *const kinds[] = {
    &data_idx, &data_cifar10, &data_cifar100, &data_digits, &data_raw,
    &data_csv, &data_npy,     &data_images,   &data_blobs,  &data_text,
};

static const struct data_kind *
find_kind(const struct jcur *data, struct err *err)
{
    const char *names[ARRAY_LEN(kinds) + 1] = {NULL};
    int which = -1;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        names[i] = kinds[i]->name;
    if (jcur_enum_or(data, "type", names, &which, err) != 0)
        return NULL;
    if (which < 0) {
        const char *none;

        jcur_str(data, "type", &none, err); /* sets the error */
        return NULL;
    }
    return kinds[which];
}

static int
read_limits(const struct jcur *data, size_t limit[2], struct err *err)
{
    int64_t train = DATA_MAX_SAMPLES, test = DATA_MAX_SAMPLES;

    if (jcur_int_or(data, "limit_train", 1, DATA_MAX_SAMPLES, &train, err) !=
            0 ||
        jcur_int_or(data, "limit_test", 1, DATA_MAX_SAMPLES, &test, err) != 0)
        return -1;
    limit[0] = (size_t)train;
    limit[1] = (size_t)test;
    return 0;
}

static const struct data_kind *
check(const struct jcur *data, size_t limit[2], struct err *err)
{
    const struct data_kind *kind;
    double share;

    if (!json_is_object(data->v)) {
        jcur_fail(data, err, "expected an object with a \"type\"");
        return NULL;
    }
    kind = find_kind(data, err);
    if (!kind || read_limits(data, limit, err) != 0 ||
        hold_out_read(data, &share, err) != 0 || kind->check(data, err) != 0)
        return NULL;
    return kind;
}

int
dataset_check(const struct jcur *data, struct err *err)
{
    size_t limit[2];

    return check(data, limit, err) ? 0 : -1;
}

/* ---- memory ---- */

size_t
data_sample_bytes(const struct dataset *d)
{
    if (d->type == DATA_TOKENS)
        return windows_token_bytes(d);
    return shape_count(&d->shape) * (d->type == DATA_U8 ? 1 : sizeof(float));
}

static bool
has_labels(const struct dataset *d)
{
    return d->n_classes > 0 && d->type != DATA_TOKENS;
}

/* Reserves n * size bytes at *at and moves *at behind them; false if they are
 * too many.  No factor is above 2^36, so nothing here overflows. */
static bool
place(uint64_t *at, uint64_t n, uint64_t size, uint64_t *offset)
{
    if (size > 0 && n > (DATA_MAX_BYTES - *at) / size)
        return false;
    *offset = *at;
    *at = (*at + n * size + ALIGN - 1) / ALIGN * ALIGN;
    return *at <= DATA_MAX_BYTES;
}

/* Offsets into a data set's memory. */
struct layout {
    size_t n[2];
    uint64_t x[2], label[2], target[2], group[2];
};

static int
refuse_size(const struct dataset *d, size_t n, struct err *err)
{
    size_t each = data_sample_bytes(d) + (size_t)d->n_targets * sizeof(float) +
                  (has_labels(d) ? sizeof(int32_t) : 0) +
                  (d->n_groups ? sizeof(int32_t) : 0);
    char bytes[32];

    return err_set(err, ERR_CONFIG,
                   "%s: too large: at most %d samples and %d GiB, but its %zu "
                   "samples need %s",
                   d->source, DATA_MAX_SAMPLES, (int)(DATA_MAX_BYTES >> 30), n,
                   str_bytes(bytes, (double)n * (double)each));
}

/* Sets d->n_bytes. */
static int
lay_out(struct dataset *d, struct layout *l, struct err *err)
{
    uint64_t at = 0;

    for (int i = 0; i < 2; i++) {
        size_t n = l->n[i];

        if (n == 0 && !(i == 0 && d->is_other))
            return err_set(err, ERR_CONFIG, "%s: no samples for %s", d->source,
                           i ? "testing" : "training");
        if (n > DATA_MAX_SAMPLES ||
            !place(&at, n, data_sample_bytes(d), &l->x[i]) ||
            !place(&at, has_labels(d) ? n : 0, sizeof(int32_t), &l->label[i]) ||
            !place(&at, n, (uint64_t)d->n_targets * sizeof(float),
                   &l->target[i]) ||
            !place(&at, d->n_groups ? n : 0, sizeof(int32_t), &l->group[i]))
            return refuse_size(d, l->n[0] + l->n[1], err);
    }
    d->n_bytes = (size_t)at;
    return 0;
}

static void
point_into(struct dataset *d, const struct layout *l, char *base,
           struct data_room to[2])
{
    struct data_split *split[2] = {&d->train, &d->test};

    for (int i = 0; i < 2; i++) {
        to[i].x = base + l->x[i];
        to[i].label = has_labels(d) ? (void *)(base + l->label[i]) : NULL;
        to[i].target = d->n_targets ? (void *)(base + l->target[i]) : NULL;
        to[i].group = d->n_groups ? (void *)(base + l->group[i]) : NULL;
        *split[i] = (struct data_split){.n = l->n[i],
                                        .x = to[i].x,
                                        .label = to[i].label,
                                        .target = to[i].target,
                                        .group = to[i].group};
        d->n_tokens[i] = d->type == DATA_TOKENS ? l->n[i] : 0;
    }
    d->memory = base;
}

int
data_alloc(struct dataset *d, size_t n_train, size_t n_test,
           struct data_room to[2], struct err *err)
{
    struct layout l = {.n = {n_train, n_test}};
    char *base;

    if (lay_out(d, &l, err) != 0)
        return -1;
    base = mem_alloc_aligned(d->n_bytes);
    if (!base)
        return shortage_fail(err, "the data set");
    point_into(d, &l, base, to);
    return 0;
}

int
data_measure(struct dataset *d, size_t n_train, size_t n_test, struct err *err)
{
    struct layout l = {.n = {n_train, n_test}};

    return lay_out(d, &l, err);
}

int
data_place(struct dataset *d, size_t n_train, size_t n_test, void *base,
           size_t n_bytes, struct data_room to[2], struct err *err)
{
    struct layout l = {.n = {n_train, n_test}};

    if (lay_out(d, &l, err) != 0)
        return -1;
    if (d->n_bytes != n_bytes)
        return err_set(err, ERR_CONFIG, "damaged head");
    point_into(d, &l, base, to);
    return 0;
}

void
dataset_free(struct dataset *d)
{
    if (!d)
        return;
    if (!d->shared.base)
        mem_free(d->memory);
    shm_release(&d->shared);
    json_decref(d->encoding);
    mem_free(d->held);
    json_decref(d->found);
    mem_free(d->source);
    mem_free(d);
}

const char *
dataset_get_warning(const struct dataset *d, size_t i)
{
    if (*d->note && i-- == 0)
        return d->note;
    return json_string_value(
        json_array_get(json_object_get(d->found, "warnings"), i));
}

/* ---- files ---- */

char *
data_find(const struct data_request *r, const char *name, struct err *err)
{
    const char *dirs[] = {r->data_dir, r->job_dir};

    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        char *path, *found;

        if (!dirs[i])
            continue;
        path = fs_join(dirs[i], name);
        if (!path) {
            err_nomem(err);
            return NULL;
        }
        if (fs_exists(path))
            return path;
        found = compose_find(path);
        mem_free(path);
        if (found)
            return found;
    }
    return sets_find(name, err);
}

static bool
same_folder(const char *a, const char *b)
{
    struct stat x, y;

    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev &&
           x.st_ino == y.st_ino;
}

int
data_missing(const struct data_request *r, const char *key, const char *name,
             struct err *err)
{
    return data_missing_set(r, key, name, catalogue_of_path(name), err);
}

int
data_missing_set(const struct data_request *r, const char *key,
                 const char *name, const struct data_set *set, struct err *err)
{
    struct jcur at = jcur_key(r->data, key);
    const char *job_dir = *r->job_dir ? r->job_dir : ".";
    char fetch[80] = "";

    if (err->code != ERR_OK)
        return -1; /* out of memory */
    if (set)
        (void)str_printf(fetch, sizeof fetch,
                         "; \"ebsp data fetch %s\" gets it", set->name);
    if (r->absent)
        *r->absent = set;
    if (name[0] == '/' || !strncmp(name, "~/", 2))
        return jcur_fail(&at, err, "no \"%s\"", name);
    if (!r->data_dir || same_folder(r->data_dir, job_dir))
        return jcur_fail(&at, err,
                         "no \"%s\" in \"%s\" (see --data, --data-dir)%s", name,
                         job_dir, fetch);
    return jcur_fail(&at, err,
                     "no \"%s\" in \"%s\" or \"%s\" (see --data, --data-dir)%s",
                     name, r->data_dir, job_dir, fetch);
}

/* ---- fingerprint ---- */

/* Four independent lanes of multiply and rotate, 8 bytes each, as fast as
 * memory; rng_hash mixes them at the end.  It distinguishes data sets, but does
 * not resist deliberate collisions. */
#define LANES 4
#define MIX   UINT64_C(0x9e3779b97f4a7c15)

static uint64_t
word(const unsigned char *p, size_t n)
{
    uint64_t v = 0;

    for (size_t i = 0; i < n; i++)
        v |= (uint64_t)p[i] << (8 * i);
    return v;
}

/* Reads 8 bytes as a little-endian word. Compilers do not turn a loop over the
 * bytes into this one load. */
static uint64_t
whole_word(const unsigned char *p)
{
    uint64_t v;

    memcpy(&v, p, sizeof v);
    return le64toh(v);
}

uint64_t
data_hash_bytes(uint64_t h, const void *data, size_t n)
{
    uint64_t lane[LANES] = {1, 2, 3, 4};
    const unsigned char *p = data;
    size_t rest = n;

    for (; rest >= 8 * LANES; rest -= 8 * LANES, p += 8 * LANES) {
        for (int i = 0; i < LANES; i++) {
            lane[i] = (lane[i] ^ whole_word(p + 8 * i)) * MIX;
            lane[i] = lane[i] << 31 | lane[i] >> 33;
        }
    }
    for (int i = 0; i < LANES; i++)
        h = rng_hash(h, lane[i], n);
    for (; rest > 0; rest -= data_min(rest, 8), p += 8)
        h = rng_hash(h, word(p, data_min(rest, 8)), rest);
    return h;
}

static uint64_t
hash_split(uint64_t h, const struct dataset *d, const struct data_split *s)
{
    h = data_hash_bytes(h, s->x, s->n * data_sample_bytes(d));
    if (s->label)
        h = data_hash_bytes(h, s->label, s->n * sizeof *s->label);
    if (s->target)
        h = data_hash_bytes(h, s->target,
                            s->n * (size_t)d->n_targets * sizeof *s->target);
    if (s->group)
        h = data_hash_bytes(h, s->group, s->n * sizeof *s->group);
    return h;
}

uint64_t
data_fingerprint(const struct dataset *d)
{
    uint64_t h = rng_hash((uint64_t)d->type, (uint64_t)d->n_classes,
                          (uint64_t)d->n_targets);

    for (int i = 0; i < d->shape.n_dims; i++)
        h = rng_hash(h, (uint64_t)d->shape.dim[i], (uint64_t)i);
    h = rng_hash(h, d->train.n, d->test.n);
    if (d->n_set_aside > 0)
        h = rng_hash(h, d->n_set_aside, 0);
    return hash_split(hash_split(h, d, &d->train), d, &d->test);
}

static struct dataset *
open_request(struct data_request *r, struct err *err)
{
    struct err why = ERR_INIT; /* data_missing reads it, and err may be NULL */
    const struct data_kind *kind = check(r->data, r->limit, &why);
    struct dataset *d = NULL;

    if (!kind)
        goto fail;
    d = mem_alloc(1, sizeof *d);
    if (!d) {
        err_nomem(&why);
        goto fail;
    }
    d->kind = kind->name;
    if (kind->open(d, r, &why) != 0)
        goto fail;
    if (d->hash == 0)
        d->hash = data_fingerprint(d);
    return d;
fail:
    if (why.code == ERR_NOMEM && shortage_is_noted())
        shortage_fail(err, "the data set");
    else
        err_set(err, why.code, "%s", why.text);
    dataset_free(d);
    return NULL;
}

struct dataset *
dataset_open(const struct jcur *data, const char *data_dir, const char *job_dir,
             uint64_t seed, struct err *err)
{
    struct data_request r = {.data = data,
                             .data_dir = data_dir,
                             .job_dir = job_dir ? job_dir : "",
                             .seed = seed};

    return open_request(&r, err);
}

struct dataset *
dataset_open_other(const struct jcur *data, const char *data_dir,
                   const char *job_dir, const json_t *learned, struct err *err)
{
    struct data_request r = {.data = data,
                             .data_dir = data_dir,
                             .job_dir = job_dir ? job_dir : "",
                             .learned = learned};

    return open_request(&r, err);
}

const struct data_set *
dataset_absent(const struct jcur *data, const char *data_dir,
               const char *job_dir)
{
    const struct data_set *absent = NULL;
    struct data_request r = {.data = data,
                             .data_dir = data_dir,
                             .job_dir = job_dir ? job_dir : "",
                             .absent = &absent};

    dataset_free(open_request(&r, NULL));
    return absent;
}
