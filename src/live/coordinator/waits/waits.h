/* SPDX-License-Identifier: Apache-2.0 */
/* Transfers and other work that may take long.  Their owners note how far they
 * are, and the run shows those that have lasted for some seconds (list.h).
 * A time limit counts only from a worker's last sign of work. */
#ifndef EBSP_LIVE_COORDINATOR_WAITS_WAITS_H
#define EBSP_LIVE_COORDINATOR_WAITS_WAITS_H

#include <stddef.h>
#include <stdint.h>

struct coordinator;
struct err;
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

/* These note one piece of work of the coordinator itself, in bytes.  `what`
 * is a clause, as "the checkpoint is being written". */
void waits_note_own(const struct coordinator *co, const char *what,
                    uint64_t done, uint64_t total);
void waits_end_own(const struct coordinator *co);
/* All workers wait for something else, which the run has named.  So no worker's
 * wait is listed until some seconds after the last such note. */
void waits_note_blocked(const struct coordinator *co);

/* Describes the worker's WAIT_IN_PROGRAM.  An empty text ends it. */
void waits_name_task(const struct worker_slot *w, const char *what,
                     uint64_t total);
/* Returns that text, or NULL if the worker has no such wait. */
const char *waits_get_task(const struct worker_slot *w);
/* Has such a task advanced since that time?  It may have ended by now. */
bool waits_has_counted(const struct worker_slot *w, int64_t since_ns);
/* Updates the worker's wait of this kind, if it has one. */
void waits_advance(const struct worker_slot *w, enum wait_kind kind,
                   uint64_t done);

/* The time since since_ns, or since a later sign of work: a wait of the worker
 * has advanced, or its program has worked, or one that it may wait for. */
int64_t waits_get_idle(const struct worker_slot *w, int64_t since_ns,
                       int64_t now_ns);
/* Has the worker's program lately written as much as one that saves a model? */
bool waits_is_saving(const struct worker_slot *w, int64_t now_ns);
/* Do its heartbeats tell of a sum that is arriving? */
bool waits_is_sum_moving(const struct worker_slot *w);
/* Warns once if the worker's program works beyond the limit of this name. */
void waits_warn_of_excess(const struct worker_slot *w, int64_t since_ns,
                          int64_t limit_ns, const char *limit);
/* More of the files for some host have left.  That is a sign of work for all
 * processes that have not connected, because they may start only after it. */
void waits_note_supply(const struct coordinator *co);
int64_t waits_get_supplied(const struct coordinator *co); /* when; 0: never */

/* Does the worker run on another host, or for a joiner? */
bool waits_is_remote(const struct worker_slot *w);

int waits_take_beat(struct worker_slot *w, const void *body, size_t n,
                    struct err *err);
void waits_tick(const struct worker_slot *w, int64_t now_ns);
/* The worker has a new connection. */
void waits_forget(const struct worker_slot *w);
/* Returns NULL without memory.  mem_free releases the result. */
struct waits *waits_new(uint32_t n_slots);

#endif
