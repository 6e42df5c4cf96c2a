/* SPDX-License-Identifier: Apache-2.0 */
/* Transfers and other work that may take long.  Their owners note how far they
 * are, and the run shows those that have lasted for some seconds. */
#ifndef EBSP_LIVE_COORDINATOR_WAITS_WAITS_H
#define EBSP_LIVE_COORDINATOR_WAITS_WAITS_H

#include <stdint.h>

struct coordinator;
struct worker_slot;

/* A worker has one wait of each kind at a time. */
enum wait_kind {
    WAIT_TO_WORKER,   /* counts bytes; `what` is a noun, as "the state" */
    WAIT_FROM_WORKER, /* the same */
    WAIT_IN_PROGRAM,  /* counts items; `what` is a clause, as "it reads on" */
    WAIT_KINDS
};

/* Begins a wait or updates it, and is cheap enough for each piece.  total: 0 if
 * it is not known.  The wait ends when `done` reaches the total, by waits_end,
 * or with the worker's connection. */
void waits_note(const struct worker_slot *w, enum wait_kind kind,
                const char *what, uint64_t done, uint64_t total);
void waits_end(const struct worker_slot *w, enum wait_kind kind);

/* The same for one piece of work of the coordinator itself, in bytes.  `what`
 * is a clause, as "the checkpoint is being written". */
void waits_note_own(const struct coordinator *co, const char *what,
                    uint64_t done, uint64_t total);
void waits_end_own(const struct coordinator *co);

/* Updates the worker's wait of this kind, if it has one. */
void waits_advance(const struct worker_slot *w, enum wait_kind kind,
                   uint64_t done);

/* Returns NULL without memory.  mem_free releases the result. */
struct waits *waits_new(uint32_t n_slots);

#endif
