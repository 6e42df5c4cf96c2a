/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/compressor.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "net/wire/msg.h"
#include "nn/range.h"

#include <ebsp/policy.h>

int
compressor_init(struct compressor *p, const struct job *job, struct err *err)
{
    *p = (struct compressor){.job = job};
    if (codecs_init(&p->codecs, job, err) != 0)
        return -1;
    p->codec = codecs_get(&p->codecs, CODEC_PUSH, 0);
    return 0;
}

void
compressor_release(struct compressor *p)
{
    codecs_release(&p->codecs);
    mem_free(p->bytes);
}

void
residual_clear(struct residual *d)
{
    codec_memory_free(d->memory);
    d->memory = NULL;
}

bool
compressor_is_for(const struct compressor *p, const struct residual *residual,
                  const struct msg_order *o)
{
    return o->contribution <= EBSP_PUSH_DELTA &&
           (residual->memory || codecs_get(&p->codecs, CODEC_PUSH, o->bits));
}

/* A residual only fits contributions of its own kind.  It outlives its codec by
 * becoming a part of the next contribution. */
static void
adapt(struct residual *d, const struct codec *codec, uint32_t contribution,
      float *push, size_t n)
{
    const float *owed = d->memory ? codec_memory_get_residual(d->memory) : NULL;

    if (d->codec == codec && d->contribution == contribution)
        return;
    if (owed && d->contribution == contribution)
        vec_add(push, owed, n);
    residual_clear(d);
    d->codec = codec;
    d->contribution = contribution;
}

/* Each range is padded to whole words. */
static size_t
bound(const struct compressor *p, size_t n)
{
    return codecs_bound(&p->codecs, CODEC_PUSH, n) +
           job_count_ranges(p->job) * sizeof(uint32_t);
}

static int
run_ranges(struct compressor *p, const struct codec *codec,
           struct codec_memory *memory, uint64_t key, float *push,
           struct err *err)
{
    for (uint32_t k = 0; k < job_count_ranges(p->job); k++) {
        struct range r = job_get_range(p->job, k);
        uint8_t *to = p->bytes + p->n_bytes;
        size_t n_bytes = codec_encode(codec, memory, key, r.first, r.count,
                                      push + r.first, to);

        p->begin[k + 1] = p->n_bytes += n_bytes;
        if (codec_decode(codec, key, r.first, r.count, to, n_bytes,
                         push + r.first, err) != 0)
            return -1;
    }
    return 0;
}

int
compressor_run(struct compressor *p, struct residual *residual,
               const struct msg_order *o, float *push, struct err *err)
{
    const struct codec *codec = codecs_get(&p->codecs, CODEC_PUSH, o->bits);
    struct msg_cursor at = o->n_steps ? o->step[0] : (struct msg_cursor){0};
    uint64_t key = job_codec_key(p->job, at.epoch, at.shard, at.first);
    size_t n = job_get_segments(p->job)->n_floats;

    p->n_bytes = 0;
    if (!compressor_is_for(p, residual, o))
        return 0;
    adapt(residual, codec, o->contribution, push, n);
    if (!codec)
        return 0;
    if (!p->bytes && !(p->bytes = mem_alloc(bound(p, n), 1)))
        return err_nomem(err);
    if (!residual->memory && !(residual->memory = codec_memory_new(codec, err)))
        return -1;
    return run_ranges(p, codec, residual->memory, key, push, err);
}
