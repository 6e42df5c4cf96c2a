/* SPDX-License-Identifier: Apache-2.0 */
/* Receives the MSG_RANGE frames (io/ranges.h) of one connection. */
#ifndef EBSP_CORE_SUM_RANGE_IN_H
#define EBSP_CORE_SUM_RANGE_IN_H

#include "core/job/range_codec.h"
#include "nn/range.h"

struct frame_head;

struct range_in {
    struct range_codec *codec; /* borrowed, perhaps by several; or NULL */
    struct range range;        /* of the vector: a frame must lie within it */
    float *v;                  /* the floats of that range; borrowed */
    void *packed;       /* receives compressed frames; NULL before the first */
    uint64_t n_arrived; /* floats; its owner sets this back */
};

void range_in_release(struct range_in *in);
/* The frame's body has arrived: sets *bulk to the place for its bulk.
 * ERR_PROTO if it does not fit. */
int range_in_place(struct range_in *in, const struct frame_head *h,
                   const void *body, void **bulk, struct err *err);
/* The whole frame has arrived: decodes it, if it is compressed. */
int range_in_add(struct range_in *in, const struct frame_head *h,
                 const void *body, struct err *err);

#endif
