/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/packet_in.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/program.h"
#include "net/codec/codec.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/msg_program.h"
#include "net/wire/msg_windows.h"

#include <ebsp/client.h>

#include <inttypes.h>
#include <math.h>
#include <string.h>

static_assert(PACKET_ALIGN == SEGMENT_ALIGN, "both sides compute offsets");
static_assert(PACKET_MAX_HAND == WIRE_MAX_DEALT, "both sides queue as many");
static_assert(PACKET_MAX_NOTICE == WIRE_MAX_NOTICE, "a notice is passed on");
static_assert(PACKET_MAX_JOURNAL == WIRE_MAX_JOURNAL, "a piece is passed on");
static_assert(PACKET_MAX_GROUPS == PROGRAM_MAX_GROUPS, "a PUSH has to fit");
static_assert(PACKET_MAX_MEMBERS == WIRE_MAX_MEMBERS, "a RESULT has to fit");
static_assert(PACKET_MAX_TENSORS == WIRE_MAX_TENSORS, "a RESULT has to fit");
static_assert(PACKET_SKETCH_SIZE == PROGRAM_SKETCH_SIZE, "it is passed on");
static_assert(EBSP_MAX_SOURCES == PROGRAM_MAX_SOURCES, "they are passed on");

static int
fail_malformed(struct err *err)
{
    return err_set(err, ERR_PROTO, "the program has sent a malformed packet");
}

static int
add_lockstep(struct model_in *m, const struct packet_open *p, struct err *err)
{
    json_t *loop = json_object_get(m->v, "loop");

    if (p->batches > 0 || p->optimizer != PROGRAM_OWN)
        return err_set(err, ERR_CONFIG,
                       "in lockstep `batches` and `optimizer` are 0");
    if (json_object_set_new(loop, "batch",
                            json_integer((json_int_t)p->batch)) ||
        json_object_set_new(loop, "least",
                            json_integer(p->least ? p->least : 1)))
        return err_nomem(err);
    return 0;
}

/* These two leave out what is unknown. */
static int
add_hash(json_t *loop, const char *key, uint64_t hash)
{
    return hash ? json_object_set_new(loop, key,
                                      json_sprintf("%016" PRIx64, hash))
                : 0;
}

static int
add_sketch(json_t *loop, const char *key, const double *v, size_t n)
{
    json_t *sketch = json_array();
    int r = 0;

    while (n > 0 && v[n - 1] == 0)
        n--;
    for (size_t i = 0; i < n; i++)
        r |=
            json_array_append_new(sketch, json_real(isfinite(v[i]) ? v[i] : 0));
    if (n > 0)
        r |= json_object_set(loop, key, sketch);
    json_decref(sketch);
    return r;
}

/* Adds what the program has told about its source files, its samples and the
 * types of its constants. */
static int
add_inputs(struct model_in *m, const struct packet_open *p, struct err *err)
{
    json_t *loop = json_object_get(m->v, "loop");

    if (add_sketch(loop, "sketch", p->sketch, ARRAY_LEN(p->sketch)) != 0 ||
        add_hash(loop, "code", p->code) != 0 ||
        add_hash(loop, "constant_types", p->constant_types) != 0 ||
        add_sketch(loop, "constant_sketch", p->constant_sketch,
                   ARRAY_LEN(p->constant_sketch)) != 0)
        return err_nomem(err);
    return 0;
}

static int
add_sources(struct model_in *m, struct packet_arrays in, struct err *err)
{
    struct packet_source s;
    size_t n = in.n / sizeof s;
    json_t *sources;

    if (n == 0)
        return 0;
    if (n > PROGRAM_MAX_SOURCES)
        return fail_malformed(err);
    sources = json_object();
    if (json_object_set_new(json_object_get(m->v, "loop"), "sources", sources))
        return err_nomem(err);
    for (size_t i = 0; i < n; i++) {
        char name[20];

        memcpy(&s, in.bytes + i * sizeof s, sizeof s);
        str_printf(name, sizeof name, "%016" PRIx64, s.name);
        if (add_hash(sources, name, s.content) != 0)
            return err_nomem(err);
    }
    return 0;
}

/* A library before this version ignores `offset` in a RESULT, and would read a
 * stale sum. */
#define MINOR_WITH_OFFSET 4

static int
read_open(struct model_in *m, const void *bytes, size_t n, struct err *err)
{
    char constants[20], data[20];
    struct packet_open p;
    struct packet_arrays sources = packet_read(&p, sizeof p, bytes, n);

    if (p.major != EBSP_CLIENT_ABI_MAJOR)
        return err_set(
            err, ERR_CONFIG,
            "its libebsp has ABI %" PRIu32
            ", but this ebsp has ABI %d: install both from the same release",
            p.major, EBSP_CLIENT_ABI_MAJOR);
    if (p.lockstep && p.minor < MINOR_WITH_OFFSET)
        return err_set(err, ERR_CONFIG,
                       "its libebsp is too old for lockstep: install it from "
                       "the same release as ebsp");
    if (p.optimizer > PROGRAM_ADAMW)
        return err_set(err, ERR_CONFIG, "this ebsp has no optimizer %" PRIu32,
                       p.optimizer);
    if (p.n_groups > PACKET_MAX_GROUPS)
        return err_set(err, ERR_CONFIG,
                       "%" PRIu32
                       " parameter groups, expected at most %d: merge those "
                       "with equal settings, or use -p balance",
                       p.n_groups, PACKET_MAX_GROUPS);
    if (p.n_tensors < 1 || p.n_tensors > PACKET_MAX_TENSORS)
        return fail_malformed(err);
    str_printf(constants, sizeof constants, "%016" PRIx64, p.constants);
    str_printf(data, sizeof data, "%016" PRIx64, p.data);
    m->n_missing = p.n_tensors;
    m->v = json_pack("{s:I, s:{s:I, s:I, s:I, s:s, s:I, s:s, s:s}, s:[]}",
                     "ahead", (json_int_t)p.ahead, "loop", "batches",
                     (json_int_t)p.batches, "samples", (json_int_t)p.samples,
                     "epochs", (json_int_t)p.epochs, "optimizer",
                     program_optimizer_names[p.optimizer], "groups",
                     (json_int_t)p.n_groups, "constants", constants, "data",
                     data, "tensors");
    m->is_lockstep = p.lockstep != 0;
    m->follows_sums = p.flags & EBSP_START_MOVING_SUMS;
    m->rescues = p.flags & EBSP_START_RESCUES;
    m->precision = m->v ? mem_alloc(p.n_tensors, sizeof *m->precision) : NULL;
    if (!m->precision) {
        model_in_clear(m);
        return err_nomem(err);
    }
    if (add_inputs(m, &p, err) != 0 || add_sources(m, sources, err) != 0)
        return -1;
    if (m->is_lockstep)
        return add_lockstep(m, &p, err);
    if ((p.flags & EBSP_START_WHOLE_STEPS) &&
        json_object_set_new(json_object_get(m->v, "loop"), "whole_steps",
                            json_true()) != 0)
        return err_nomem(err);
    return 0;
}

/* float32 is right for any type, so a later version may add others. */
static uint8_t
get_precision(const struct model_in *m, const struct packet_tensor *p)
{
    static const uint8_t codec[] = {[EBSP_PRECISION_FLOAT32] = CODEC_NONE,
                                    [EBSP_PRECISION_BFLOAT16] = CODEC_BF16,
                                    [EBSP_PRECISION_FLOAT16] = CODEC_FP16};

    if (!m->is_lockstep || p->kind != EBSP_TENSOR_TRAINED ||
        p->precision >= ARRAY_LEN(codec))
        return CODEC_NONE;
    return codec[p->precision];
}

static int
read_tensor(struct model_in *m, const void *bytes, size_t n, struct err *err)
{
    struct packet_tensor p;
    json_t *tensors = json_object_get(m->v, "tensors"), *v;
    int r = 0;

    (void)packet_read(&p, sizeof p, bytes, n);
    if (p.n_dims > PACKET_MAX_DIMS || !memchr(p.name, 0, sizeof p.name))
        return fail_malformed(err);
    if (p.kind > EBSP_TENSOR_LEVEL)
        return err_set(err, ERR_CONFIG, "tensor \"%s\": unknown kind %" PRIu32,
                       p.name, p.kind);
    v = json_pack("{s:s, s:[]}", "name", p.name, "shape");
    if (!v)
        return err_set(err, ERR_CONFIG, "tensor \"%s\": its name is not UTF-8",
                       p.name);
    for (uint32_t d = 0; d < p.n_dims; d++)
        r |= json_array_append_new(json_object_get(v, "shape"),
                                   json_integer(p.dim[d]));
    if (p.kind == EBSP_TENSOR_LEVEL)
        r |= json_object_set_new(v, "level", json_true());
    if (p.group)
        r |= json_object_set_new(v, "group", json_integer(p.group));
    m->precision[json_array_size(tensors)] = get_precision(m, &p);
    r |= json_array_append_new(tensors, v);
    m->n_missing--;
    return r == 0 ? 0 : err_nomem(err);
}

int
packet_in_model(struct model_in *m, const void *bytes, size_t n,
                struct err *err)
{
    uint32_t type = packet_get_type(bytes, n);

    if (type == PACKET_OPEN && !m->v)
        return read_open(m, bytes, n, err);
    if (type == PACKET_TENSOR && m->n_missing > 0)
        return read_tensor(m, bytes, n, err);
    return fail_malformed(err);
}

void
model_in_clear(struct model_in *m)
{
    json_decref(m->v);
    mem_free(m->precision);
    *m = (struct model_in){0};
}

int
packet_in_push(struct packet_push *p, const struct program_model *m,
               const void *bytes, size_t n, struct buf *arrays, struct err *err)
{
    struct packet_arrays in = packet_read(p, sizeof *p, bytes, n);
    struct packet_setting s;

    buf_clear(arrays);
    if (p->samples == 0)
        return 0;
    if (p->samples > UINT32_MAX || !(p->weight >= 0) ||
        p->notice_size > PACKET_MAX_NOTICE ||
        in.n < m->n_groups * sizeof s + m->t.n + p->notice_size)
        return fail_malformed(err);
    for (uint32_t g = 0; g < m->n_groups; g++, in.bytes += sizeof s) {
        memcpy(&s, in.bytes, sizeof s);
        msg_put_setting(
            arrays, &(struct msg_setting){s.lr, s.decay, s.momentum, s.beta1,
                                          s.beta2, s.epsilon, s.nesterov != 0});
    }
    buf_add(arrays, in.bytes, m->t.n + p->notice_size);
    return buf_ok(arrays, err);
}

int
packet_in_tell(const void *bytes, size_t n, struct buf *to, struct err *err)
{
    struct packet_head head;
    struct packet_arrays in = packet_read(&head, sizeof head, bytes, n);
    struct packet_number p;
    struct msg_number m;

    for (size_t i = 0; i < in.n / sizeof p; i++) {
        memcpy(&p, in.bytes + i * sizeof p, sizeof p);
        if (!*p.name || !memchr(p.name, 0, sizeof p.name))
            return fail_malformed(err);
        memcpy(m.name, p.name, sizeof m.name);
        m.value = p.value;
        msg_put_number(to, &m);
    }
    return buf_ok(to, err);
}

int
packet_in_journal(struct msg_journal *m, const void *bytes, size_t n,
                  struct err *err)
{
    struct packet_journal p;
    struct packet_arrays in = packet_read(&p, sizeof p, bytes, n);

    *m = (struct msg_journal){.verb = MSG_JOURNAL_READ, .offset = p.offset};
    if (p.head.type == PACKET_READ_JOURNAL)
        return 0;
    if (in.n > PACKET_MAX_JOURNAL)
        return fail_malformed(err);
    m->verb = MSG_JOURNAL_WRITE;
    m->n = (uint32_t)in.n;
    m->bytes = (const uint8_t *)in.bytes;
    return 0;
}

static uint64_t
limit(uint64_t n, uint64_t most)
{
    return n < most ? n : most;
}

int
packet_in_passes(struct packet_passes *p, const void *bytes, size_t n,
                 struct buf *passes, struct err *err)
{
    struct packet_arrays in = packet_read(p, sizeof *p, bytes, n);
    struct packet_pass x;

    p->load_ns = clamp_ns(p->load_ns, WIRE_MAX_PASS_NS);
    p->told_ns = clamp_ns(p->told_ns, INT64_MAX);
    for (size_t at = 0; at + sizeof x <= in.n; at += sizeof x) {
        struct ebsp_pass pass;

        memcpy(&x, in.bytes + at, sizeof x);
        pass = (struct ebsp_pass){.batch = x.batch,
                                  .state = x.state,
                                  .samples = limit(x.samples, INT32_MAX),
                                  .ns = clamp_ns(x.ns, WIRE_MAX_PASS_NS)};
        for (size_t i = 0; i < EBSP_PASS_SIZES; i++)
            pass.elements[i] = limit(x.elements[i], WIRE_MAX_ELEMENTS);
        buf_add(passes, &pass, sizeof pass);
    }
    return buf_ok(passes, err);
}

int
packet_in_collect(struct msg_collect *m, int64_t *ahead_ns, uint32_t n_tensors,
                  const void *bytes, size_t n, struct err *err)
{
    struct packet_collect p;
    struct packet_arrays in = packet_read(&p, sizeof p, bytes, n);

    if (in.n < n_tensors + (p.n_note > PACKET_MAX_INLINE ? 0 : p.n_note) ||
        p.n_note > FRAME_MAX_BULK || !memchr(p.what, 0, sizeof p.what))
        return fail_malformed(err);
    *m = (struct msg_collect){.kind = p.kind,
                              .flags = p.flags,
                              .batches = p.batches ? p.batches : 1,
                              .steps = p.steps,
                              .mark = p.mark,
                              .epoch = p.epoch,
                              .uncut = p.uncut,
                              .samples = p.samples,
                              .total = p.total,
                              .factor = p.factor,
                              .weight = p.weight,
                              .loss = p.loss,
                              .away_ns = p.away_ns,
                              .exchange_ns = p.exchange_ns,
                              .times.data_ns = p.data_ns,
                              .n_note = p.n_note,
                              .n_tensors = n_tensors,
                              .present = (const uint8_t *)in.bytes};
    memcpy(m->what, p.what, sizeof m->what);
    *ahead_ns = p.ahead_ns;
    return 0;
}
