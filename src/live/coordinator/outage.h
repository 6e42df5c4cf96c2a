/* SPDX-License-Identifier: Apache-2.0 */
/* Hosts that cannot be reached.  That is no failure of their workers, so these
 * are started again without end, with growing pauses.  Such a worker is *away*
 * until it has connected again.  Before that, a process that may be alive is
 * kept (silence.h).
 *
 * While the run can do without it, its rank is absent between two tries, so
 * that nothing waits for it.  Otherwise the rank stays expected, and the run
 * takes a checkpoint and waits for faults.max_outage. */
#ifndef EBSP_LIVE_COORDINATOR_OUTAGE_H
#define EBSP_LIVE_COORDINATOR_OUTAGE_H

#include "base/err.h"

#include <stdint.h>

struct coordinator;
struct worker_slot;

struct slot_outage {
    int64_t since_ns;    /* when the worker went away; 0: it is not away */
    int64_t pause_ns;    /* before the next try */
    uint64_t iterations; /* of the rank, when its process was started */
};

struct run_outage {
    int64_t since_ns; /* when the run began to wait; 0: it does not */
};

static inline bool
outage_is_away(const struct slot_outage *o)
{
    return o->since_ns != 0;
}

/* Is the network the reason for the loss of this worker?  Ask before the worker
 * is taken out. */
bool outage_explains(const struct worker_slot *w, enum err_code code);
/* Can the run go on without this worker, which it still counts? */
bool outage_can_spare(const struct worker_slot *w);
/* Writes "going on with 2 workers; " in that case, else "".  Returns `to`. */
const char *outage_describe_rest(const struct worker_slot *w, char to[64]);
/* The pause that follows last_ns (0: none) when a host has been silent for so
 * long. */
int64_t outage_get_pause(int64_t last_ns, int64_t silent_ns);
/* The worker is away, or a try has failed: chooses the next pause, and tells
 * the user `text`, which describes the loss. */
void outage_note_loss(struct worker_slot *w, const char *text);
/* The worker connects.  Returns since when it was away or kept, or 0. */
int64_t outage_end(struct worker_slot *w);
void outage_tell_return(const struct worker_slot *w, int64_t since_ns);
/* Counts on workers that are away or kept, as far as the run has too few
 * others. */
void outage_expect_needed(struct coordinator *co);
/* At each tick: begins tries, and begins or ends the wait. */
void outage_check(struct coordinator *co, int64_t now);

#endif
