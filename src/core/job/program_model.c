/* SPDX-License-Identifier: Apache-2.0 */
/* The tensors and the loop of a program: from JSON, and against each other. */
#include "core/job/program.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#define MAX_FLOATS       ((uint64_t)1 << 34)
#define HASH_DIGITS      16
#define SKETCH_TOLERANCE 0.01 /* as ebsp/client.h promises */

const char *const program_optimizer_names[] = {"own", "sgd", "adam", "adamw",
                                               NULL};

/* ---- reading ------------------------------------------------------------- */

static int
read_hash(const struct jcur *loop, const char *key, uint64_t *to,
          struct err *err)
{
    const char *hex = "0";

    if (jcur_str_or(loop, key, &hex, err) != 0)
        return -1;
    *to = strtoull(hex, NULL, 16);
    return 0;
}

static int
read_sketch(const struct jcur *loop, const char *key, double *to, size_t cap,
            struct err *err)
{
    struct jcur list = jcur_key(loop, key);
    size_t n = 0;

    if (list.v && jcur_array(&list, 0, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n && i < cap; i++)
        to[i] = json_number_value(json_array_get(list.v, i));
    return 0;
}

static int
read_sources(struct program_model *m, const struct jcur *loop, struct err *err)
{
    struct jcur sources = jcur_key(loop, "sources");

    if (sources.v && (!json_is_object(sources.v) ||
                      json_object_size(sources.v) > PROGRAM_MAX_SOURCES))
        return jcur_fail(&sources, err, "expected an object of at most %d keys",
                         PROGRAM_MAX_SOURCES);
    m->sources = json_incref(sources.v);
    return 0;
}

static int
read_loop(struct program_model *m, const struct jcur *loop, struct err *err)
{
    static const char *const known[] = {"batches",        "samples",
                                        "epochs",         "optimizer",
                                        "groups",         "constants",
                                        "data",           "batch",
                                        "least",          "code",
                                        "sketch",         "whole_steps",
                                        "constant_types", "constant_sketch",
                                        "sources",        NULL};
    int64_t batches = 0, samples = 0, epochs = 0, groups = 0;
    int64_t batch = 0, least = 1;
    int kind = PROGRAM_OWN;

    if (jcur_object(loop, known, err) != 0 ||
        jcur_int(loop, "batches", 0, INT32_MAX, &batches, err) != 0 ||
        jcur_int(loop, "samples", 0, INT64_MAX / PROGRAM_ENDLESS, &samples,
                 err) != 0 ||
        jcur_int(loop, "epochs", 0, PROGRAM_ENDLESS, &epochs, err) != 0 ||
        jcur_enum_or(loop, "optimizer", program_optimizer_names, &kind, err) !=
            0 ||
        jcur_int(loop, "groups", kind != PROGRAM_OWN,
                 kind != PROGRAM_OWN ? PROGRAM_MAX_GROUPS : 0, &groups,
                 err) != 0 ||
        jcur_int_or(loop, "batch", 0, INT32_MAX, &batch, err) != 0 ||
        jcur_int_or(loop, "least", 1, INT32_MAX, &least, err) != 0 ||
        jcur_bool_or(loop, "whole_steps", &m->has_whole_steps, err) != 0 ||
        read_hash(loop, "constants", &m->constants, err) != 0 ||
        read_hash(loop, "code", &m->code, err) != 0 ||
        read_sources(m, loop, err) != 0 ||
        read_sketch(loop, "sketch", m->sketch, ARRAY_LEN(m->sketch), err) !=
            0 ||
        read_hash(loop, "constant_types", &m->constant_types, err) != 0 ||
        read_sketch(loop, "constant_sketch", m->constant_sketch,
                    ARRAY_LEN(m->constant_sketch), err) != 0 ||
        read_hash(loop, "data", &m->data, err) != 0)
        return -1;
    if (m->has_whole_steps &&
        (batches == 0 || epochs > 0 || kind != PROGRAM_OWN))
        return jcur_fail(loop, err,
                         "whole steps need a number of batches, no epochs, and "
                         "the program's own optimizer");
    m->batches = (uint32_t)batches;
    m->samples = (uint64_t)samples;
    m->epochs = (uint32_t)epochs;
    m->optimizer = (enum program_optimizer)kind;
    m->n_groups = (uint32_t)groups;
    m->batch = (uint32_t)batch;
    m->least = (uint32_t)least;
    return 0;
}

/* s has its name and offset. */
static int
read_shape(struct segment *s, const struct jcur *tensor, struct err *err)
{
    struct jcur shape = jcur_key(tensor, "shape");
    size_t n = 0;

    if (jcur_array(&shape, 0, &n, err) != 0)
        return -1;
    if (n > SEGMENT_DIMS)
        return jcur_fail(&shape, err, "more than %d dimensions", SEGMENT_DIMS);
    s->n_dims = (int)n;
    s->count = 1;
    for (size_t d = 0; d < n; d++) {
        s->dim[d] = json_integer_value(json_array_get(shape.v, d));
        if (s->dim[d] < 1)
            return err_set(err, ERR_CONFIG, "tensor \"%s\" is empty", s->name);
        if (ckd_mul(&s->count, s->count, s->dim[d]))
            s->count = SIZE_MAX;
    }
    if (s->count > MAX_FLOATS - s->offset)
        return err_set(err, ERR_CONFIG,
                       "with tensor \"%s\" there are more than %" PRIu64
                       " numbers to exchange: freeze a part of the model, "
                       "or train adapters such as LoRA",
                       s->name, MAX_FLOATS);
    return 0;
}

/* names: those that are taken, as keys. */
static int
add_tensor(struct program_model *m, const struct jcur *at, json_t *names,
           struct err *err)
{
    static const char *const known[] = {"name", "shape", "level", "group",
                                        NULL};
    struct segment *s = &m->t.seg[m->t.n];
    const char *name = "";
    int64_t group = 0;

    if (jcur_object(at, known, err) != 0 ||
        jcur_str(at, "name", &name, err) != 0 ||
        jcur_bool_or(at, "level", &s->is_level, err) != 0 ||
        jcur_int_or(at, "group", 0, m->n_groups ? m->n_groups - 1 : 0, &group,
                    err) != 0)
        return -1;
    if (!*name || !str_printf(s->name, sizeof s->name, "%s", name))
        return jcur_fail(at, err, "expected a name of 1 to %zu bytes",
                         sizeof s->name - 1);
    if (json_object_get(names, name))
        return err_set(err, ERR_CONFIG, "tensor \"%s\": the name is taken",
                       name);
    if (json_object_set_new(names, name, json_true()) != 0)
        return err_nomem(err);
    s->kind = s->is_level ? SEGMENT_STAT : SEGMENT_WEIGHT;
    s->group = (uint32_t)group;
    s->offset = m->t.n_floats;
    if (read_shape(s, at, err) != 0)
        return -1;
    m->t.n++;
    m->t.n_floats +=
        (s->count + SEGMENT_ALIGN - 1) / SEGMENT_ALIGN * SEGMENT_ALIGN;
    m->t.n_params += s->is_level ? 0 : s->count;
    return 0;
}

int
program_model_read(struct program_model *m, const struct jcur *object,
                   struct err *err)
{
    struct jcur loop = jcur_key(object, "loop");
    struct jcur tensors = jcur_key(object, "tensors");
    json_t *names;
    size_t n = 0;
    int r;

    *m = (struct program_model){0};
    if (read_loop(m, &loop, err) != 0 || jcur_array(&tensors, 1, &n, err) != 0)
        return -1;
    m->t.seg = mem_alloc(n, sizeof *m->t.seg);
    if (!m->t.seg)
        return err_nomem(err);
    names = json_pack("{s:b}", "__metadata__", true); /* safetensors' own */
    r = names ? 0 : err_nomem(err);
    for (size_t i = 0; r == 0 && i < n; i++) {
        struct jcur at = jcur_at(&tensors, i);

        r = add_tensor(m, &at, names, err);
    }
    json_decref(names);
    return r;
}

void
program_model_release(struct program_model *m)
{
    mem_free(m->t.seg);
    json_decref(m->sources);
    *m = (struct program_model){0};
}

/* ---- comparing ----------------------------------------------------------- */

#define DESCRIBED 512

/* All that counts of tensor i: "\"fc.weight\" (10x784) of group 1". */
static void
describe(const struct segtab *t, size_t i, char to[DESCRIBED])
{
    char shape[SEGMENT_DIMS * 16] = "", group[24] = "";
    const struct segment *s;

    if (i >= t->n) {
        str_printf(to, DESCRIBED, "none");
        return;
    }
    s = &t->seg[i];
    for (int d = 0; d < s->n_dims; d++)
        str_printf(shape + strlen(shape), sizeof shape - strlen(shape),
                   "%s%" PRId64, d ? "x" : "", s->dim[d]);
    if (s->group)
        str_printf(group, sizeof group, " of group %" PRIu32, s->group);
    str_printf(to, DESCRIBED, "\"%s\" (%s%s)%s", s->name,
               *shape ? shape : "a number", s->is_level ? ", not trained" : "",
               group);
}

static bool
is_other(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && a != b;
}

static bool
is_other_sketch(const double *a, const double *b, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (a[i] != 0 && b[i] != 0 && fabs(a[i] - b[i]) > SKETCH_TOLERANCE)
            return true;
    return false;
}

/* Two types round the same numbers differently. */
static bool
has_other_constants(const struct program_model *m,
                    const struct program_model *known)
{
    if (!is_other(m->constant_types, known->constant_types))
        return m->constants != known->constants;
    return is_other_sketch(m->constant_sketch, known->constant_sketch,
                           ARRAY_LEN(m->constant_sketch));
}

int
program_model_compare(const struct program_model *m,
                      const struct program_model *known, const char *owner,
                      struct err *err)
{
    const struct {
        const char *what;
        uint32_t here, there;
    } counts[] = {
        {"mini-batches in an epoch", m->batches, known->batches},
        {"samples in a mini-batch", m->batch, known->batch},
        {"epochs", m->epochs, known->epochs},
        {"groups of settings", m->n_groups, known->n_groups},
    };
    char here[DESCRIBED], there[DESCRIBED];

    for (size_t i = 0; i < m->t.n || i < known->t.n; i++) {
        describe(&m->t, i, here);
        describe(&known->t, i, there);
        if (strcmp(here, there) != 0)
            return err_set(err, ERR_CONFIG,
                           "its tensor %zu is %s, but %s has %s", i, here,
                           owner, there);
    }
    if (m->has_whole_steps != known->has_whole_steps)
        return err_set(
            err, ERR_CONFIG, "it %s, but %s does not: run the same script",
            m->has_whole_steps ? "joins by itself" : "calls ebsp", owner);
    if (m->optimizer != known->optimizer)
        return err_set(err, ERR_CONFIG, "its optimizer is %s, but %s has %s",
                       program_optimizer_names[m->optimizer], owner,
                       program_optimizer_names[known->optimizer]);
    for (size_t i = 0; i < ARRAY_LEN(counts); i++)
        if (counts[i].here != counts[i].there)
            return err_set(
                err, ERR_CONFIG, "it has %" PRIu32 " %s, but %s has %" PRIu32,
                counts[i].here, counts[i].what, owner, counts[i].there);
    if (has_other_constants(m, known) && m->has_whole_steps)
        return err_set(
            err, ERR_CONFIG,
            "its frozen tensors or its optimizer differ from those of %s: if "
            "the program resumes by itself, start a new run for that",
            owner);
    if (has_other_constants(m, known))
        return err_set(
            err, ERR_CONFIG,
            "its frozen tensors have other values than those of %s: load them "
            "from the same file, or seed the generator that draws them",
            owner);
    return 0;
}

bool
program_model_has_other_samples(const struct program_model *m,
                                const struct program_model *known)
{
    if (is_other_sketch(m->sketch, known->sketch, ARRAY_LEN(m->sketch)))
        return true;
    /* A Python package that tells its code may leave `data` to the sketch. */
    if ((m->code != 0) == (known->code != 0) && m->data != known->data)
        return true;
    return is_other(m->data, known->data) ||
           is_other(m->samples, known->samples);
}

bool
program_model_has_other_code(const struct program_model *m,
                             const struct program_model *known)
{
    const char *name;
    json_t *content;

    if (!m->sources || !known->sources)
        return is_other(m->code, known->code);
    json_object_foreach(m->sources, name, content)
    {
        const json_t *other = json_object_get(known->sources, name);

        if (other && !json_equal(content, other))
            return true;
    }
    return false;
}

void
program_model_add_sources(const struct program_model *to,
                          const struct program_model *from)
{
    const char *name;
    json_t *content;

    json_object_foreach(from->sources, name, content)
    {
        if (to->sources &&
            json_object_size(to->sources) < PROGRAM_MAX_SOURCES &&
            !json_object_get(to->sources, name) &&
            strlen(name) == HASH_DIGITS &&
            json_string_length(content) == HASH_DIGITS)
            (void)json_object_set(to->sources, name, content);
    }
}
