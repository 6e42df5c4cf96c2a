/* SPDX-License-Identifier: Apache-2.0 */
/* Made-up samples and parameters, to take the time of a network without its
 * data.  Private to nn/. */
#ifndef EBSP_NN_DUMMY_H
#define EBSP_NN_DUMMY_H

#include "nn/plan.h"

struct dummy {
    float *x, *params, *grads;
    int32_t *label;
    uint64_t *key;
};

/* For mini-batches of up to n samples.  Release it after a failure, too. */
int dummy_init(struct dummy *d, const struct graph *g, size_t n,
               struct err *err);
void dummy_release(struct dummy *d);
/* Runs a plan for training once. */
int dummy_step(const struct dummy *d, struct plan *p, char *arena,
               struct err *err);

#endif
