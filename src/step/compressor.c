/* SPDX-License-Identifier: Apache-2.0 */
#include "step/compressor.h"

#include "base/err.h"
#include "base/mem.h"
#include "job/job.h"
#include "wire/msg.h"

#include <ebsp/policy.h>

#include <string.h>

int
compressor_init(struct compressor *p, const struct job *job, struct err *err)
{
    size_t n = job_get_segments(job)->n_floats;

    memset(p, 0, sizeof *p);
    p->job = job;
    if (job_codec(job, &p->codec, err) != 0)
        return -1;
    if (p->codec && !(p->bytes = mem_alloc(codec_bound(p->codec, 0, n), 1)))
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

int
compressor_run(struct compressor *p, struct residual *residual,
               const struct msg_order *o, float *push, size_t n,
               struct err *err)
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
    p->n_bytes =
        codec_encode(p->codec, residual->memory, key, 0, n, push, p->bytes);
    return codec_decode(p->codec, key, 0, n, p->bytes, p->n_bytes, push, err);
}
