/* SPDX-License-Identifier: Apache-2.0 */
/* The codecs of a job's orders: those that the job names, and those that a
 * policy chooses with the `bits` of a release. */
#ifndef EBSP_CORE_JOB_CODECS_H
#define EBSP_CORE_JOB_CODECS_H

#include "net/codec/codec.h"

struct job;

enum codec_way { CODEC_PUSH, CODEC_PULL, CODEC_WAYS };
#define CODECS_BY_BITS 3 /* 16, 8 and 4 */

/* Says how numbers travel with the `bits` of a release: 0 stands for the job's
 * "compress" or "compress_back", and 32 for no compression.  The job's
 * "error_feedback" holds for all of them.  The job may be NULL. */
struct codec_spec codecs_get_spec(const struct job *j, enum codec_way way,
                                  uint32_t bits);

/* A struct of zeros compresses nothing. */
struct codecs {
    struct codec *named[CODEC_WAYS];
    struct codec *by_bits[CODECS_BY_BITS];
};

/* Call codecs_release also after a failure. */
int codecs_init(struct codecs *c, const struct job *j, struct err *err);
/* Like codecs_init, for one tensor of n floats in place of the job's.  The job
 * may be NULL. */
int codecs_init_plain(struct codecs *c, const struct job *j, size_t n,
                      struct err *err);
void codecs_release(struct codecs *c);

/* bits: as in struct ebsp_action.  NULL: the numbers travel as they are. */
const struct codec *codecs_get(const struct codecs *c, enum codec_way way,
                               uint32_t bits);
/* The most bytes that any of them makes of a vector of n floats. */
size_t codecs_bound(const struct codecs *c, enum codec_way way, size_t n);

#endif
