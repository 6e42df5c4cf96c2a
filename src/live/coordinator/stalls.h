/* SPDX-License-Identifier: Apache-2.0 */
/* Workers that send heartbeats but no answer: they hang, or evaluate for long.
 * The job gives them up only after an hour, so the log names them early.  An
 * early end that needs the workers for its checkpoint goes on without them. */
#ifndef EBSP_LIVE_COORDINATOR_STALLS_H
#define EBSP_LIVE_COORDINATOR_STALLS_H

#include "net/wire/msg.h"

#include <stdint.h>

struct coordinator;
struct worker_slot;

/* The delay of a worker is the time for which its answer has been due. */
struct slot_stall {
    char doing[WIRE_TEXT_CAP]; /* the last report of its program */
    int64_t reported_ns;       /* when that report came */
    bool is_away;              /* it came from outside of the training loop */
    uint64_t n_bytes;          /* over its connection, until the last check */
    int64_t moved_ns;          /* when a check last saw a transfer */
    int64_t delay_ns;          /* at the last check */
    int64_t named_ns;          /* the delay that the log has named; 0: none */
    bool is_finishing;         /* the training has ended, but not its program */
    int64_t usual_away_ns;     /* the longest delay outside of that loop */
};

/* Names workers whose answers are overdue, and removes those that keep an end
 * from getting its checkpoint. */
void stalls_check(struct coordinator *co, int64_t now);
/* Names the worker if its program keeps the run from ending after the
 * training. */
void stalls_check_finishing(struct worker_slot *w, int64_t now);
/* Keeps what the worker's program says that it is doing. */
void stalls_note_doing(struct worker_slot *w, const char *text, bool is_away);
/* Returns that as long as the report is renewed. */
const char *stalls_get_present(const struct worker_slot *w,
                               const char *otherwise);
/* Has the program left its training loop since its last answer? */
bool stalls_is_away(const struct worker_slot *w);
/* Is that more than a few of the worker's steps take? */
bool stalls_is_unusual(const struct worker_slot *w, int64_t delay_ns);
/* True if its step takes unusually long, or its program does something else. */
bool stalls_is_late(const struct worker_slot *w, int64_t *since_ns);
/* Returns a clause that says what it is doing, which may lie in `to`. */
const char *stalls_describe(const struct worker_slot *w, char *to, size_t cap);

#endif
