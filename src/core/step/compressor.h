/* SPDX-License-Identifier: Apache-2.0 */
/* Compression of contributions, where job or order ask for it.  The worker
 * replaces what it has computed by what the coordinator will decode, so the
 * bits are the same whether the contribution is sent, left in shared memory or
 * only simulated. */
#ifndef EBSP_CORE_STEP_COMPRESSOR_H
#define EBSP_CORE_STEP_COMPRESSOR_H

#include "core/job/job.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct msg_order;

/* What compression has left out of earlier contributions. */
struct residual {
    struct codec_memory *memory; /* NULL: nothing */
    const struct codec *codec;   /* that `memory` is for */
    uint32_t contribution;       /* EBSP_PUSH_*: kind of these contributions */
};

struct compressor {
    const struct job *job;
    struct codecs codecs;
    const struct codec *codec; /* the job's for pushes, or NULL */
    uint8_t *bytes;            /* NULL until it is needed */
    size_t n_bytes;            /* of the last contribution; 0: not compressed */
    /* Each range of the job is encoded for itself.  This has the offsets of
     * their bytes, and then n_bytes. */
    size_t begin[JOB_MAX_SERVERS + 1];
};

/* Borrows the job. */
int compressor_init(struct compressor *p, const struct job *job,
                    struct err *err);
void compressor_release(struct compressor *p);

/* Returns whether compressor_run changes the contribution to this order. */
bool compressor_is_for(const struct compressor *p,
                       const struct residual *residual,
                       const struct msg_order *o);
/* Encodes and decodes a contribution in place, if it is one that
 * is compressed.  `residual` belongs to the worker that has computed it; what
 * another codec has left there goes into this contribution. */
int compressor_run(struct compressor *p, struct residual *residual,
                   const struct msg_order *o, float *push, struct err *err);
void residual_clear(struct residual *d);

#endif
