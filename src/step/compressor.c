/* SPDX-License-Identifier: Apache-2.0 */
#include "step/compressor.h"

#include "base/err.h"
#include "base/mem.h"
#include "nn/range.h"
#include "wire/msg.h"

#include <ebsp/policy.h>

#include <string.h>

static size_t
bound(const struct compressor *p)
{
    size_t n_bytes = 0;

    for (uint32_t k = 0; k < job_count_ranges(p->job); k++) {
        struct range r = job_get_range(p->job, k);

        n_bytes += codec_bound(p->codec, r.first, r.count);
    }
    return n_bytes;
}

int
compressor_init(struct compressor *p, const struct job *job, struct err *err)
{
    memset(p, 0, sizeof *p);
    p->job = job;
    if (job_codec(job, &p->codec, err) != 0)
        return -1;
    if (p->codec && !(p->bytes = mem_alloc(bound(p), 1)))
        return err_nomem(err);
    return 0;
}

void
compressor_release(struct compressor *p)
{
    codec_free(p->codec);
    mem_free(p->bytes);
}

void
residual_clear(struct residual *d)
{
    codec_memory_free(d->memory);
    d->memory = NULL;
}

bool
compressor_is_for(const struct compressor *p, const struct msg_order *o)
{
    return p->codec && o->contribution <= EBSP_PUSH_DELTA;
}

static int
run_ranges(struct compressor *p, struct codec_memory *memory, uint64_t key,
           float *push, struct err *err)
{
    for (uint32_t k = 0; k < job_count_ranges(p->job); k++) {
        struct range r = job_get_range(p->job, k);
        uint8_t *to = p->bytes + p->n_bytes;
        size_t n_bytes = codec_encode(p->codec, memory, key, r.first, r.count,
                                      push + r.first, to);

        p->begin[k + 1] = p->n_bytes += n_bytes;
        if (codec_decode(p->codec, key, r.first, r.count, to, n_bytes,
                         push + r.first, err) != 0)
            return -1;
    }
    return 0;
}

int
compressor_run(struct compressor *p, struct residual *residual,
               const struct msg_order *o, float *push, struct err *err)
{
    struct msg_cursor at = o->n_steps ? o->step[0] : (struct msg_cursor){0};
    uint64_t key = job_codec_key(p->job, at.epoch, at.shard, at.first);

    p->n_bytes = 0;
    if (!compressor_is_for(p, o))
        return 0;
    /* A residual only fits contributions of its own kind. */
    if (residual->contribution != o->contribution)
        residual_clear(residual);
    residual->contribution = o->contribution;
    if (!residual->memory &&
        !(residual->memory = codec_memory_new(p->codec, err)))
        return -1;
    return run_ranges(p, residual->memory, key, push, err);
}
