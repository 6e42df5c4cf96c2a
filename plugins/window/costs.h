/* SPDX-License-Identifier: Apache-2.0 */
/* Learns how long each worker takes for a mini-batch of given sizes.
 *
 * The passes of all workers give a common curve, which is 1 for a usual
 * mini-batch.  A worker's own curve follows its own passes, and a multiple of
 * the common curve at sizes that it has not seen. */
#ifndef EBSP_WINDOW_COSTS_H
#define EBSP_WINDOW_COSTS_H

#include "fit.h"

#define COSTS_HISTORY  32
#define COSTS_EXAMPLES 16

struct timed_pass {
    struct terms terms;
    double ns;
    double error; /* its distance from what was predicted before it */
};

struct worker_costs {
    struct timed_pass pass[COSTS_HISTORY]; /* the newest first */
    uint32_t n;
    struct terms curve;
    double scatter; /* the relative deviation from predictions, up to 1 */
    /* So many passes in a row were clearly slower than this earlier curve, or
     * faster if the number is negative. */
    int n_odd;
    struct terms before;
};

struct costs {
    struct worker_costs *worker;
    uint32_t n_workers;
    struct terms usual;                   /* the mean mini-batch */
    struct terms example[COSTS_EXAMPLES]; /* the latest ones */
    uint64_t n_seen, n_timed, n_judged;
    struct terms common;
    /* The mean part of a pass by which it is clearly late.  Unlike the scatter,
     * it shows rare stalls. */
    double overrun;
};

bool costs_init(struct costs *c, uint32_t n_workers);
void costs_free(struct costs *c);

struct terms costs_get_terms(const struct ebsp_pass *pass);
/* Call it once for each mini-batch, when its sizes become known. */
void costs_see(struct costs *c, const struct terms *terms);
void costs_learn(struct costs *c, uint32_t rank, const struct terms *terms,
                 double ns);
void costs_forget(struct costs *c, uint32_t rank);
/* Lets the workers learn from each other.  Once in a window is enough. */
void costs_pool(struct costs *c);

static inline double
costs_predict(const struct costs *c, uint32_t rank, const struct terms *terms)
{
    return fit_predict(&c->worker[rank].curve, terms);
}

static inline double
costs_get_usual(const struct costs *c, uint32_t rank)
{
    return costs_predict(c, rank, &c->usual);
}

/* The cost in usual mini-batches. */
static inline double
costs_get_work(const struct costs *c, const struct terms *terms)
{
    return fit_predict(&c->common, terms) / fit_predict(&c->common, &c->usual);
}

/* The largest size that the worker computes within this time. */
uint64_t costs_find_size(const struct costs *c, uint32_t rank, double ns);

#endif
