/* SPDX-License-Identifier: Apache-2.0 */
/* Times of the operations of a network, and the best way for each pass of each
 * convolution.  Private to nn/. */
#ifndef EBSP_NN_CPU_TUNE_TIMES_H
#define EBSP_NN_CPU_TUNE_TIMES_H

#include "nn/cpu/ways.h"
#include "nn/layers/conv2d.h"

#include <stdint.h>

/* Another way must take less than this part of the best time to replace it. */
#define BETTER 0.97

/* Times in seconds.  Arrays have one row per layer; only rows of convolutions
 * are used. */
struct tune_times {
    const struct graph *graph;
    double (*pass)[N_PASSES]; /* 0: not measured */
    double rest;              /* all other operations */
    enum conv_method (*method)[N_PASSES];
    enum way (*best)[N_PASSES];
};

int tune_times_init(struct tune_times *t, const struct graph *g,
                    struct err *err);
void tune_times_release(struct tune_times *t);
/* Sets the times from the nanoseconds of the first n_ran operations of a plan.
 * A pass that was measured only in part counts as not measured. */
void tune_times_enter(struct tune_times *t, const struct plan *p,
                      const int64_t *ns, size_t n_ran);
/* Does `trial` take less than `part` of the time of `than` for pass k of layer
 * i?  Equal convolutions are compared together: ten layers are ten
 * measurements, and one that was not measured gets the way of the others. */
bool tune_times_wins(const struct tune_times *trial,
                     const struct tune_times *than, size_t i, int k,
                     double part);
/* True if tune_times_wins holds for any pass of any layer. */
bool tune_times_wins_any(const struct tune_times *trial,
                         const struct tune_times *than, double part);
/* Takes over the passes that are faster in `trial`, which uses one way for
 * all. */
void tune_times_take(struct tune_times *t, const struct tune_times *trial,
                     enum way way);
double tune_times_total(const struct tune_times *t);

#endif
