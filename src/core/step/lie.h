/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the lies of job/liars/lie.h.  A lie depends only on the job's seed, the
 * rank and the iteration, so live, simulated and replayed runs lie alike. */
#ifndef EBSP_CORE_STEP_LIE_H
#define EBSP_CORE_STEP_LIE_H

#include "core/job/liars/lie.h"

#include <stddef.h>

struct net_batch;
struct segtab;

/* The numbers that a worker is about to hand over. */
struct lie_subject {
    const struct segtab *t;
    float *v;
    const float *base; /* the lie is about v - base; NULL: about v */
    size_t first;      /* the floats before this one are not handed over */
};

/* Falsifies the trained tensors, if this is an order to lie about.  Running
 * statistics stay true, because a negative variance would be no subtle lie. */
void lie_tell(const struct lie *l, uint64_t seed, uint64_t iteration,
              const struct lie_subject *s);

/* Memory for false labels.  An all-zero struct is empty. */
struct lie_labels {
    int32_t *v; /* mem_free */
    size_t cap;
};

/* Points the n labels of the mini-batch at their opposites among the classes,
 * if that is the worker's lie. */
int lie_change_labels(const struct lie *l, struct net_batch *b, size_t n,
                      int64_t n_classes, struct lie_labels *memory,
                      struct err *err);

#endif
