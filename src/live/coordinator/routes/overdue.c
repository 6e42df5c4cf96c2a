/* SPDX-License-Identifier: Apache-2.0 */
/* A member may make its call and send heartbeats, but withhold its part of the
 * sum.  Only the root sees whose part is missing, so the coordinator makes an
 * overdue sum again by itself.  If that is overdue too, it knows the member. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/waits/waits.h"

#include <float.h>
#include <math.h>

/* A sum is never overdue before so many times the time of its plan. */
#define SLACK 10

static bool
is_overdue(const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;
    int64_t ns = deadline_get_elapsed(co, r->wait.round_ns, clock_now_ns());

    return clock_now_ns() > co->clock.steps_excused_ns &&
           ns / SLACK > routes_get_cable_time(co) &&
           ns > adaptive_timeout_limit_ns(&r->waits,
                                          &coordinator_faults(co)->iteration);
}

/* A host that has all members remains the root, and so do servers.  There the
 * receipts tell. */
static struct worker_slot *
find_late(const struct coordinator *co, uint64_t round)
{
    const struct run_routes *r = &co->lockstep->routes;
    bool is_central = sum_plan_is_central(&r->plan);

    EACH_MEMBER (w, co)
        if (is_central ? sum_node_awaits(r->node, w->rank)
                       : w->lockstep->routes.confirmed != round)
            return w;
    return NULL;
}

/* The links to servers are not measured.  So the time counts from the last sign
 * of work of the late member, or from when the run last missed a server. */
static void
excuse_late(struct coordinator *co)
{
    struct routes_wait *x = &co->lockstep->routes.wait;
    const struct worker_slot *late = find_late(co, x->round);
    int64_t now_ns = clock_now_ns();

    if (!late)
        return;
    if (x->round_ns < late->waited_until_ns)
        x->round_ns = late->waited_until_ns;
    x->round_ns = now_ns - waits_get_idle(late, x->round_ns, now_ns);
}

bool
routes_check_wait(struct coordinator *co, uint64_t round)
{
    struct run_routes *r = &co->lockstep->routes;
    struct worker_slot *late;

    if (r->wait.round != round) {
        r->wait.round = round;
        r->wait.round_ns = clock_now_ns();
    }
    if (r->is_served)
        excuse_late(co);
    if (!is_overdue(co))
        return false;
    if (!r->is_served && !r->wait.trusts_none &&
        !sum_plan_is_central(&r->plan)) {
        log_warn(co->c.log, "run",
                 "the hosts have not finished an all-reduce in time, so it is "
                 "made again");
        r->wait.trusts_none = true;
        return true;
    }
    if ((late = find_late(co, round)))
        coordinator_worker_lost(co, late, ERR_WORKERS,
                                "its part of an all-reduce has not come in "
                                "time");
    return false;
}

void
routes_end_wait(struct coordinator *co)
{
    struct run_routes *r = &co->lockstep->routes;

    adaptive_timeout_add(&r->waits,
                         r->wait.round ? clock_now_ns() - r->wait.round_ns : 0);
    r->wait = (struct routes_wait){0};
}

/* Even a link that was not measured is slower than shared memory. */
static double
get_link_rate(const struct worker_slot *w)
{
    if (w->lockstep->routes.is_shared)
        return INFINITY;
    return fmin(
        survey_get_path_rate(w->coordinator, w->rank, SURVEY_COORDINATOR),
        DBL_MAX);
}

const struct worker_slot *
routes_find_bottleneck(const struct worker_slot *w)
{
    const struct worker_slot *slowest = w;

    EACH_SLOT (other, w->coordinator)
        if (lockstep_is_member(other) &&
            get_link_rate(other) < get_link_rate(slowest))
            slowest = other;
    return get_link_rate(slowest) < get_link_rate(w) / 2 ? slowest : w;
}
