/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by store.c (life, published vectors, accumulator) and commit.c (the
 * passes over memory). */
#ifndef EBSP_CORE_STORE_STORE_IMPL_H
#define EBSP_CORE_STORE_STORE_IMPL_H

#include "base/os/shm.h"
#include "core/job/liars/aggregate.h"
#include "core/store/store.h"

#include <stddef.h>

struct added {
    const float *push; /* borrowed */
    float weight;
    uint32_t rank;
};

struct store {
    const struct segtab *t;
    bool is_remote; /* updates are only counted */
    uint32_t n_ranges;
    struct optim *optim;
    struct optim *outer; /* NULL: none */
    const struct optim_config *outer_config;
    struct thread_pool *pool; /* NULL: no threads */
    struct shm shared;        /* slots of published vectors */
    uint32_t n_slots, n_used;
    struct params *now; /* current parameters; the store holds one reference */
    struct params *spare; /* vectors without references */

    /* The accumulator: `added`, and `sum` for pushes that had to be read
     * early. */
    float *sum; /* NULL until needed */
    bool is_summed;
    struct added *added;
    size_t n_added, cap_added;
    double weight_sum; /* sum of all weights */
    uint32_t kind;     /* EBSP_PUSH_* of all pushes */
    /* With pushes of parts (cover.c): for each number the sum of their weights.
     */
    float *cover; /* NULL until needed */
    bool has_cover, is_averaged;
    double whole_weight; /* of the other pushes */
    /* For store_debias: rounds in all, and those that covered each segment. */
    uint64_t n_rounds, *n_covered;
    struct aggregator *aggregator; /* NULL: updates are weighted sums */
};

/* store.c */
/* ERR_POLICY if the accumulator has pushes of another kind. */
int store_check_kind(const struct store *s, uint32_t kind, struct err *err);
/* A vector for the next version: the current one when only the store refers to
 * it, else a spare one; NULL: out of memory. */
struct params *store_get_writable(struct store *s);
/* Makes p the next version. */
void store_publish(struct store *s, struct params *p);

/* commit.c: reads all added pushes into `sum`. */
int store_sum_added(struct store *s, struct err *err);

/* aggregate.c; a NULL aggregator is fine. */
void aggregator_free(struct aggregator *a);
float *aggregator_get_centre(const struct aggregator *a); /* NULL: none */
/* Replaces added push i by a copy. */
int aggregator_copy_push(struct store *s, size_t i, struct err *err);

/* cover.c: readies an accumulator with parts for its commit. */
int store_close_cover(struct store *s, struct err *err);

#endif
