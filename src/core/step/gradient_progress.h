/* SPDX-License-Identifier: Apache-2.0 */
/* How much of a gradient is final while back-propagation makes it, segment by
 * segment, counted from the end of the vector. */
#ifndef EBSP_CORE_STEP_GRADIENT_PROGRESS_H
#define EBSP_CORE_STEP_GRADIENT_PROGRESS_H

#include "nn/segment.h"

struct err;

struct gradient_progress {
    const struct segtab *t; /* borrowed */
    bool *final;            /* [t->n] */
    size_t next;            /* this segment and those after it are final */
};

int gradient_progress_init(struct gradient_progress *m, const struct segtab *t,
                           struct err *err);
void gradient_progress_release(struct gradient_progress *m);
/* Starts a new gradient. */
void gradient_progress_clear(struct gradient_progress *m);
/* Marks a segment as final, in any order.  Returns how many floats at the end
 * of the vector are final. */
size_t gradient_progress_rise(struct gradient_progress *m, size_t segment);

#endif
