/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses ranges of a job's vectors in one direction, either with a codec of
 * the job or with the precision that a policy chooses.  A sender keeps what the
 * codec has left out, and adds it to the next vector of the same kind. */
#ifndef EBSP_CORE_JOB_RANGE_CODEC_H
#define EBSP_CORE_JOB_RANGE_CODEC_H

#include "core/job/codecs.h"

/* Begins with `job` and `way`, and all else zero. */
struct range_codec {
    const struct job *job;
    enum codec_way way;
    bool is_chosen;
    uint32_t bits;                  /* as in RELEASE; 0: the job's codec */
    struct codec *codec;            /* NULL: the floats travel as they are */
    struct codec_memory *remainder; /* NULL: there is none */
    bool has_moves; /* the remainder is that of moves, and not of gradients */
};

void range_codec_release(struct range_codec *c);
/* A change of the precision forgets the remainder. */
int range_codec_choose(struct range_codec *c, uint32_t bits, struct err *err);
/* Makes `remainder` ready for codec_encode, if there is a codec. */
int range_codec_begin(struct range_codec *c, bool has_moves, struct err *err);
void range_codec_forget(struct range_codec *c);

#endif
