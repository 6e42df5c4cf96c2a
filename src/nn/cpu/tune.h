/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the ways of a network (ways.h) by measuring on this machine. */
#ifndef EBSP_NN_CPU_TUNE_H
#define EBSP_NN_CPU_TUNE_H

#include "nn/cpu/ways.h"
#include "nn/graph.h"

#include <stdint.h>

struct buf;

#define TUNE_SLOW_S    1.0 /* `progress` is called above this estimate */
#define TUNE_CUT_SHORT 101 /* for `progress` */

struct tune_options {
    size_t batch; /* samples of a mini-batch */
    int threads;
    bool full;  /* whole mini-batches, more repetitions: takes seconds */
    bool exact; /* direct convolutions only; the layout is chosen */
    /* Limit of the measuring time: processor time if one thread computes.  0:
     * about five seconds, or a minute with `full`. */
    int64_t limit_ns;
    /* If measuring will take more than about a second, this is called with
     * rising percentages, first 0 and last 100, or TUNE_CUT_SHORT if the
     * measurement is.  It may be NULL. */
    void (*progress)(void *ctx, int percent);
    void *ctx;
};

/* Is tuning worth its time: does a step take some milliseconds in
 * convolutions? */
bool tune_is_useful(const struct graph *g, const struct tune_options *o);
/* The number of samples to measure with, and an estimate of the time on an
 * ordinary machine.  Neither measures anything. */
size_t tune_samples(const struct graph *g, const struct tune_options *o);
double tune_seconds(const struct graph *g, const struct tune_options *o);
/* Measures, and sets the ways of g.  The direct algorithm and the default
 * layout stay unless another is clearly faster, and where the time runs out.
 * The measurement is cut short if not every algorithm has run once. */
int tune_graph(struct graph *g, const struct tune_options *o,
               bool *is_cut_short, struct err *err);
/* Appends what the result depends on besides network and options: processor,
 * instruction set and version of oneDNN, in one line. */
void tune_machine(struct buf *to);

#endif
