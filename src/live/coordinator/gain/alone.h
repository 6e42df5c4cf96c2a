/* SPDX-License-Identifier: Apache-2.0 */
/* Estimates how long one worker would take for the steps of a run alone, from
 * the times that it takes for its parts of them.  The model is
 *
 *   time = each * (fixed + size)
 *
 * `each` may change from step to step, so every measured time is scaled from
 * its own size to the whole one.  `fixed` shows only where the size changes,
 * and the steps just before and after such a change are compared, because
 * machines seldom keep their speed for long. */
#ifndef EBSP_LIVE_COORDINATOR_GAIN_ALONE_H
#define EBSP_LIVE_COORDINATOR_GAIN_ALONE_H

#include <stdint.h>

#define ALONE_RECENT  4
#define ALONE_CHANGES 15
#define ALONE_BINS    16

/* A step has `repeats` equal pieces.  Sizes are those of one piece. */
struct alone_step {
    double size, whole; /* the worker's part, and all; both are above 0 */
    double repeats;
    double seconds; /* of all pieces */
    bool is_timed;  /* else it may have compiled code or chosen kernels */
};

/* The least seconds of a piece of one size. */
struct alone_level {
    double size, seconds;
    bool is_repeated; /* by a second step */
};

/* Zeroed: it has seen no step. */
struct alone {
    /* These are the last steps that all had one size. */
    double size, recent[ALONE_RECENT]; /* a ring of the seconds of a piece */
    uint64_t n_same;
    bool was_timed; /* the last one */

    struct alone_level before; /* of an earlier size; size 0: none */
    struct alone_change {
        double fixed, weight;
    } change[ALONE_CHANGES]; /* the weightiest, in the order of `fixed` */
    unsigned n_changes;
    bool has_repeated_change;    /* both of its levels are */
    double sum_jitter, n_jitter; /* relative differences of like steps */

    /* These are the timed steps, by the ratio of `size` to `whole`. */
    struct alone_bin {
        double seconds;
        double size, whole; /* sums, weighted by the seconds */
    } bin[ALONE_BINS];
    /* Steps have taken so much longer than usual, and would alone, too. */
    double pauses_s;
    double first_s, warm_up_s; /* of the first step; the part above the usual */
    uint64_t n_steps;
};

/* Learns from a step, and counts it if it is timed. */
void alone_add(struct alone *a, const struct alone_step *s);
/* Only learns from it. */
void alone_compare(struct alone *a, const struct alone_step *s);

struct alone_time {
    double seconds; /* alone, for the timed steps without their pauses */
    double own_s;   /* that the worker has taken for its parts of them */
    double fixed_s; /* the part of own_s that no size changes */
    bool is_bound;  /* `fixed` is unknown, and `seconds` may be far lower */
};
/* `usual_fixed` is the most that `fixed` is likely to be, where the steps do
 * not clearly show more; it may be INFINITY. */
struct alone_time alone_estimate(const struct alone *a, double usual_fixed);

/* All workers end a planned window together, so a worker that is unlucky gets
 * less, and its time seems not to depend on the size.  Such steps show no
 * `fixed`, and only their sums are scaled.  Zeroed: it has seen no step. */
struct alone_sums {
    struct alone passes;   /* a piece is a mini-batch of the usual cost */
    double size, whole, n; /* of the timed steps */
};

/* The step has one piece. */
void alone_sums_add(struct alone_sums *a, const struct alone_step *s);
struct alone_time alone_sums_estimate(const struct alone_sums *a,
                                      double usual_fixed);

#endif
