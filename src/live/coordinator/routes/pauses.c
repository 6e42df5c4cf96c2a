/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the user why the sums pause, or take another route, while no worker is
 * lost. */
#include "base/clock.h"
#include "base/os/test_hooks.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

#define MISSED_NS (3 * NS_PER_S) /* three heartbeats */

static bool
is_host_missed(const struct worker_slot *w)
{
    EACH_MEMBER (other, w->coordinator)
        if (other->lockstep->routes.is_missed &&
            strcmp(other->host, w->host) == 0)
            return true;
    return false;
}

static bool
is_silent(const struct worker_slot *w, int64_t now_ns)
{
    return w->conn &&
           test_lapse_scale(TEST_SILENT, w->pid,
                            deadline_get_elapsed(w->coordinator,
                                                 conn_get_last_heard(w->conn),
                                                 now_ns)) > MISSED_NS;
}

void
routes_name_silent(struct coordinator *co, int64_t now_ns)
{
    const struct adaptive_timeout_bounds *b = &coordinator_faults(co)->silence;

    EACH_MEMBER (w, co) {
        bool is_missed = is_silent(w, now_ns);

        if (is_missed && !is_host_missed(w) && lockstep_count_members(co) > 1)
            log_line(co->c.log, LOG_NOTE, "run",
                     "the all-reduce waits for worker %u (%s), which does not "
                     "answer; after %.0f s of silence it is planned without "
                     "that worker",
                     w->rank, w->host,
                     (double)adaptive_timeout_limit_ns(&w->beats, b) /
                         (double)NS_PER_S);
        w->lockstep->routes.is_missed = is_missed;
    }
}

void
routes_note_break(struct worker_slot *a, struct worker_slot *b)
{
    a->lockstep->routes.parted_from = b;
    b->lockstep->routes.parted_from = a;
}

/* A worker that was cut off has forgotten the break, which then is no news. */
void
routes_name_breaks(struct coordinator *co)
{
    EACH_MEMBER (w, co) {
        const struct worker_slot *other = w->lockstep->routes.parted_from;

        w->lockstep->routes.parted_from = NULL;
        if (other && other->lockstep->routes.parted_from == w)
            log_line(co->c.log, LOG_NOTE, "run",
                     "worker %u (%s) has lost its connection to worker %u "
                     "(%s), so the all-reduce has a new plan",
                     w->rank, w->host, other->rank, other->host);
    }
}
