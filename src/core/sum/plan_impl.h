/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the planner share.  plan.c compares drafts of a plan, which
 * plan_fill.c constructs and plan_search.c improves. */
#ifndef EBSP_CORE_SUM_PLAN_IMPL_H
#define EBSP_CORE_SUM_PLAN_IMPL_H

#include "core/sum/plan.h"

#include <stddef.h>

#define PLAN_MAX_HOSTS 1025

struct plan_tree {
    uint32_t part;
    uint32_t parent[PLAN_MAX_HOSTS];
    uint16_t degree[PLAN_MAX_HOSTS];
};

/* A terminal is a host with members, and any other host is a relay. */
struct plan_draft {
    const struct sum_network *net;
    uint32_t n_terminals;
    bool may_sum[PLAN_MAX_HOSTS];    /* the host may have children */
    uint32_t widest[PLAN_MAX_HOSTS]; /* parents in a widest spanning tree */
    uint32_t n_trees;
    struct plan_tree tree[SUM_MAX_TREES];
    double load[PLAN_MAX_HOSTS]; /* in vectors */
};

static inline bool
plan_reaches(const struct plan_draft *d, uint32_t a, uint32_t b)
{
    return d->net->reaches[(size_t)a * d->net->n + b] &&
           (!(sum_get_narrow(d->net, a, b) > 0) || d->widest[a] == b ||
            d->widest[b] == a);
}

/* ---- plan_draft.c -------------------------------------------------------- */

void plan_clear(struct plan_draft *d);
/* Sets the part of one of the draft's trees, and updates the loads. */
void plan_set_part(struct plan_draft *d, struct plan_tree *t, uint32_t part);
void plan_add_star(struct plan_draft *d, uint32_t root, uint32_t part);
/* Completes a tree of which only `parent` is set.  It removes the relays that
 * are leaves, makes the centre the root, and sets the part to 0.  Returns false
 * if a terminal is absent. */
bool plan_finish_tree(const struct plan_draft *d, struct plan_tree *t);

/* ---- plan_fill.c --------------------------------------------------------- */

/* A hub may sum, and reaches all terminals. */
bool plan_is_hub(const struct plan_draft *d, uint32_t host);
/* Both replace the trees, and leave none if they find no plan.  The first makes
 * a star around each hub that is fast enough.  The second lets several hosts
 * sum in each tree, so that few trees can use the cables of many hosts. */
void plan_fill_stars(struct plan_draft *d);
void plan_fill_shared(struct plan_draft *d);

/* ---- plan_narrow.c ------------------------------------------------------- */

struct plan_bottleneck {
    uint32_t host, far_end; /* the same for a cable */
    double seconds;
};

void plan_find_widest(struct plan_draft *d);
/* Finds the host whose narrow paths take the longest time together. */
struct plan_bottleneck plan_time_narrow(const struct plan_draft *d,
                                        double n_bytes);

/* ---- plan_search.c ------------------------------------------------------- */

/* Evens out the times of the cables, by new trees and other parts.  The draft
 * may be empty, and stays so if no tree exists.  A cable counts by its time to
 * the power of 2^sharpness: a low one converges fast, and a high one comes
 * close to minimizing the longest time.  In a new tree, only the children of
 * host 0 may lie deeper than max_depth. */
void plan_search(struct plan_draft *d, uint32_t sharpness, uint32_t max_depth);

#endif
