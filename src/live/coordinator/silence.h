/* SPDX-License-Identifier: Apache-2.0 */
/* Workers on other machines that have not come back in time.  While such a
 * machine does not answer either, no other process can take the worker's place
 * there, and the worker may well be alive, with its state.  So it is *kept*:
 * its process is left alone, and may connect again.  It is lost only if its
 * machine answers and it still stays silent, or when it has given up itself.
 *
 * A kept worker is SLOT_AWAY while the run can do without it, so that nothing
 * waits for it.  Otherwise it stays SLOT_CUT, and the run waits (outage.h). */
#ifndef EBSP_LIVE_COORDINATOR_SILENCE_H
#define EBSP_LIVE_COORDINATOR_SILENCE_H

#include <stdint.h>

struct coordinator;
struct worker_slot;

struct slot_silence {
    bool was_closed; /* its last connection was closed by the other end */
    bool is_kept;
    bool has_answered;  /* its machine has, since the worker is kept */
    int64_t until_ns;   /* it is lost then */
    int64_t ping_at_ns; /* 0: a ping is on its way */
    int64_t pause_ns;   /* before that ping */
};

/* The time of a worker that is cut off is over.  True: it is kept. */
bool silence_keep(struct worker_slot *w, int64_t now);
/* For a kept worker at each tick: asks its machine, or gives the worker up. */
void silence_check(struct worker_slot *w, int64_t now);
/* The worker is kept no longer, because it has connected or is lost. */
void silence_end(struct worker_slot *w);
/* Gives up a kept worker of a joiner, whose rank another joiner needs.  False:
 * there is none. */
bool silence_make_room(struct coordinator *co);

#endif
