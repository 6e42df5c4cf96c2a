/* SPDX-License-Identifier: Apache-2.0 */
/* Deals the mini-batches of a program by number. A program reads ahead and may
 * use several for one push, so each worker has a prefetch queue: the
 * mini-batches that it was dealt and has not used yet, oldest first. A queue
 * gets nothing of the next epoch until it is empty or its program has reached
 * that epoch. In rounds (bsp) all workers are dealt in turn, so that a round of
 * k workers uses the next k mini-batches of its epoch however far each reads
 * ahead. */
#ifndef EBSP_CORE_LEDGER_DEALER_H
#define EBSP_CORE_LEDGER_DEALER_H

#include "data/sets/assign.h"

struct dealt {
    struct data_cursor at; /* `first` is its number, `count` 1 */
    uint32_t bad_on;       /* rank + 1 of a worker whose push of it was bad */
};

struct prefetch_queue {
    struct dealt *v;
    uint32_t n, cap;
    uint64_t serial; /* serial of v[0]: how many this process has used */
    uint32_t epoch;  /* the newest epoch that it was dealt from */
    uint32_t wanted; /* the length wanted at its last dealer_fill */
    bool takes_part; /* it is dealt to in turns; set by the caller */
};

struct dealer {
    struct assign *assign;        /* borrowed; its unit is the mini-batch */
    struct prefetch_queue *queue; /* [n_queues], by rank */
    uint32_t n_queues;
    bool in_turns;
};

int dealer_init(struct dealer *d, struct assign *a, uint32_t n_queues,
                struct err *err);
void dealer_release(struct dealer *d);

/* Deals mini-batches of epochs up to `epoch` until the worker's queue has
 * `wanted`, or none is left. */
int dealer_fill(struct dealer *d, uint32_t rank, uint32_t wanted,
                uint32_t epoch, struct err *err);
/* Does so for whole steps: in rising order, and none before `first`. */
int dealer_fill_from(struct dealer *d, uint32_t rank, uint32_t wanted,
                     uint64_t first, struct err *err);
/* True if any worker that takes part holds a mini-batch. */
bool dealer_has_dealt(const struct dealer *d);
/* Returns the oldest n mini-batches of a worker's prefetch queue to the run's
 * queue. */
int dealer_give_back(struct dealer *d, uint32_t rank, uint32_t n,
                     struct err *err);
/* Passes the worker's oldest mini-batch, whose push was bad, to another worker.
 * That shows whether the data or the worker is at fault. */
int dealer_pass_on(struct dealer *d, uint32_t rank, struct err *err);
/* Removes the oldest n; the caller ends their cursors (assign_done). */
void prefetch_queue_remove(struct prefetch_queue *h, uint32_t n);

#endif
