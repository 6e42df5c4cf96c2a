/* SPDX-License-Identifier: Apache-2.0 */
/* Tells an error that the run cannot get past, such as an unreadable sample,
 * from one that a new process mends.  It is of the first kind if it has ended
 * every worker that was training, and then a worker that entered afterwards,
 * all within a few steps.  So neither a disk that fails for a moment nor one
 * bad host among others ends the run. */
#ifndef EBSP_LIVE_COORDINATOR_RECURRENCE_H
#define EBSP_LIVE_COORDINATOR_RECURRENCE_H

#include "base/err.h"
#include "net/wire/msg.h"

#include <stdint.h>

struct worker_slot;

/* What is known of the error that ends a worker's process. */
struct slot_error {
    char text[WIRE_TEXT_CAP]; /* as its program has reported; or "" */
    uint32_t ahead;           /* mini-batches that it had read in advance */
    bool is_out_of_memory;    /* so the next process gets a smaller share */
    int64_t entered_ns;       /* when it last entered the training; 0: never */
    uint64_t step;            /* of the run, when it left the training */
};

/* The latest error that has ended a worker. */
struct run_error {
    uint64_t hash;        /* of its text */
    int64_t first_ns;     /* when it first occurred; 0: there was none */
    uint64_t first, last; /* the steps between which it has occurred */
};

/* The worker leaves the training: notes where the run is. */
void recurrence_note_leave(struct worker_slot *w);
/* The worker's process has ended for this reason.  True: that is an error which
 * the run cannot get past, and *err says where. */
bool recurrence_judge(struct worker_slot *w, enum err_code code,
                      const char *why, struct err *err);

#endif
