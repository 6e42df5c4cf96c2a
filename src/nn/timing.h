/* SPDX-License-Identifier: Apache-2.0 */
/* Where the time of a training step goes: each layer against the limit of this
 * machine, its roofline. */
#ifndef EBSP_NN_TIMING_H
#define EBSP_NN_TIMING_H

#include "nn/graph.h"

enum { TIMING_FORWARD, TIMING_BACKWARD, TIMING_PASSES };

/* Takes no time if there is nothing to do. */
struct timing_pass {
    double seconds;
    /* What it cannot do without: the products of its algorithm, and reading or
     * writing each of its tensors once. */
    double flop, bytes;
    double limit;   /* seconds for the slower of the two, at the peak */
    bool by_memory; /* that is `bytes` */
};

struct timing {
    size_t batch;
    int threads;
    double peak_flops, peak_bytes; /* per second */
    size_t memory_bytes;           /* that peak_bytes was measured on */
    struct timing_pass (*layer)[TIMING_PASSES];
    double seconds, limit; /* of all layers */
};

/* Runs steps on made-up samples, in the ways of g, for about a second.  Times
 * and peaks are the best ones seen.  Release p after a failure, too. */
int timing_measure(struct timing *p, const struct graph *g, size_t batch,
                   int threads, struct err *err);
void timing_release(struct timing *p);

#endif
