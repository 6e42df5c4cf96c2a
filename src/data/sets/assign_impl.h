/* SPDX-License-Identifier: Apache-2.0 */
/* The members of struct assign, for assign.c and assign_state.c. */
#ifndef EBSP_DATA_SETS_ASSIGN_IMPL_H
#define EBSP_DATA_SETS_ASSIGN_IMPL_H

#include "data/sets/assign.h"
#include "data/sets/cursors.h"

/* Position up to which a shard was handed out: everything before (epoch, first)
 * is taken, waiting in `back`, or done.  first < size; epoch = epochs is the
 * end. */
struct lane {
    uint32_t size;
    uint32_t epoch;
    uint32_t first;
};

struct assign {
    struct lane *lane;
    uint32_t n_lanes, batch;
    uint32_t epochs; /* that a shard may have */
    uint32_t epochs_done;
    bool is_closed;
    uint32_t n_behind; /* shards that have not finished epoch `epochs_done` */
    uint64_t total;    /* samples to be used */
    uint64_t n_taken;  /* samples in `taken` */
    uint64_t n_done;   /* samples, all epochs */
    uint64_t n_shared; /* mini-batches of shared samples */
    struct cursors taken; /* handed out, neither done nor given back */
    struct cursors back;  /* given back, not yet handed out again */
};

/* Computes epochs_done and n_behind from the other members. */
void assign_count_epochs(struct assign *a);

#endif
