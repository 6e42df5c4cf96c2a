/* SPDX-License-Identifier: Apache-2.0 */
/* Deals the mini-batches of a program by number.  A program reads ahead and may
 * use several for one push, so each worker has a hand: what it was dealt and
 * has not used yet, oldest first.
 *
 * A hand gets nothing of the next epoch before it is empty or its program is
 * there.  In rounds (bsp) all workers are dealt in turn, so that a round of k
 * workers uses the next k mini-batches of its epoch however far each reads
 * ahead. */
#ifndef EBSP_LEDGER_DEALER_H
#define EBSP_LEDGER_DEALER_H

#include "data/assign.h"

struct dealt {
    struct data_cursor at; /* `first` is its number, `count` 1 */
    uint32_t bad_on;       /* rank + 1 of a worker whose push of it was bad */
};

struct prefetch_queue {
    struct dealt *v;
    uint32_t n, cap;
    uint64_t serial; /* of v[0]: mini-batches that this process has used */
    uint32_t epoch;  /* the newest that it was dealt of */
    uint32_t wanted; /* at its last dealer_fill */
    bool takes_part; /* in turns; set by the caller */
};

struct dealer {
    struct assign *assign;        /* borrowed; its unit is the mini-batch */
    struct prefetch_queue *queue; /* [n_hands], by rank */
    uint32_t n_queues;
    bool in_turns;
};

int dealer_init(struct dealer *d, struct assign *a, uint32_t n_queues,
                struct err *err);
void dealer_release(struct dealer *d);

/* Deals mini-batches of epochs up to `epoch` until the hand has `wanted`, or
 * none is left. */
int dealer_fill(struct dealer *d, uint32_t rank, uint32_t wanted,
                uint32_t epoch, struct err *err);
/* Does a worker that takes part hold any? */
bool dealer_has_dealt(const struct dealer *d);
/* Returns the oldest n of a hand to the queue. */
int dealer_give_back(struct dealer *d, uint32_t rank, uint32_t n,
                     struct err *err);
/* The push of the oldest one was bad: another worker gets it, to show whether
 * the data or the worker is at fault. */
int dealer_pass_on(struct dealer *d, uint32_t rank, struct err *err);
/* Removes the oldest n; the caller ends their cursors (assign_done). */
void prefetch_queue_remove(struct prefetch_queue *h, uint32_t n);

#endif
