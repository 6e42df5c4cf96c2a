/* SPDX-License-Identifier: Apache-2.0 */
/* A member waits until the last one has finished computing.  The rest of its
 * call is the exchange, whichever link is at work then. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

void
routes_count_traffic(struct worker_slot *w)
{
    w->sums.bytes_pushed += w->lockstep->call.traffic.n_pushed;
    w->sums.bytes_pulled += w->lockstep->call.traffic.n_pulled;
}

/* When the member was ready for the sum; only differences have a meaning.  A
 * call may queue behind the pieces on a link, so there its arrival says less
 * than the times that a STEP tells. */
static int64_t
get_ready_time(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct slot_lockstep *s = w->lockstep;
    const struct msg_collect *m = &s->call;
    int64_t most_ns = s->called_ns - co->clock.made_ns;

    if (co->slot[co->lead].lockstep->call.kind != EBSP_COLLECT_STEP ||
        !(co->lockstep->routes.plan.seconds > 0))
        return s->called_ns;
    return clamp_ns(m->times.data_ns, most_ns) +
           clamp_ns(m->times.compute_ns, most_ns) +
           clamp_ns(m->away_ns, most_ns) + s->behind_ns;
}

/* What a call has taken in the worker, beyond its time in the coordinator, is
 * at least a round trip. */
static void
count_round_trip(struct worker_slot *w)
{
    struct slot_costs *c = &w->lockstep->routes.costs;
    int64_t ns = lockstep_get_transfer(w) - c->last_moving_ns;

    if (w->lockstep->call.kind != EBSP_COLLECT_STEP)
        return;
    if (ns > 0 && c->last_moving_ns != 0 &&
        (c->round_trip_ns == 0 || ns < c->round_trip_ns))
        c->round_trip_ns = ns;
    c->last_moving_ns = w->lockstep->routes.moving_ns;
}

void
routes_count_moving(struct coordinator *co)
{
    int64_t last_ns = 0, now_ns = clock_now_ns();

    EACH_MEMBER (w, co)
        if (get_ready_time(w) > last_ns)
            last_ns = get_ready_time(w);
    EACH_MEMBER (w, co) {
        int64_t waited_ns = last_ns - get_ready_time(w);

        w->lockstep->routes.moving_ns =
            now_ns - w->lockstep->called_ns - waited_ns;
        count_round_trip(w);
    }
}

/* The survey does not measure a host that has all the workers. */
int64_t
routes_get_round_trip(const struct worker_slot *w)
{
    const struct run_routes *r = &w->coordinator->lockstep->routes;
    const struct sum_host *host = r->map.net.host;
    uint32_t own = r->map.host_of[w->rank];

    if (own == 0)
        return 0;
    if (!(r->plan.seconds > 0) && !(host[own].latency > 0))
        return w->lockstep->routes.costs.round_trip_ns;
    return 1000 * llround(2e6 * (host[0].latency + host[own].latency));
}

const struct worker_slot *
routes_find_farthest(const struct coordinator *co)
{
    const struct worker_slot *farthest = &co->slot[co->lead];

    EACH_MEMBER (w, co)
        if (routes_get_round_trip(w) > routes_get_round_trip(farthest))
            farthest = w;
    return farthest;
}

int64_t
routes_get_delay(const struct coordinator *co)
{
    int64_t detour_ns = 0;

    EACH_MEMBER (w, co)
        if (w->lockstep->routes.costs.forecast.detour_ns > detour_ns)
            detour_ns = w->lockstep->routes.costs.forecast.detour_ns;
    return detour_ns + routes_get_round_trip(routes_find_farthest(co));
}

int64_t
routes_get_cable_time(const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;

    return !r->is_served && r->map.is_measured[r->plan.busiest]
               ? llround(fmin(r->plan.seconds, 1e9) * 1e9)
               : 0;
}

struct drift_step
routes_time_step(const struct coordinator *co)
{
    struct drift_step s = {.forecast_ns = (double)routes_get_cable_time(co) +
                                          (double)routes_get_delay(co)};

    EACH_MEMBER (w, co) {
        const struct work_times *t = &w->lockstep->call.times;

        s.busy_ns = fmax(s.busy_ns, (double)t->data_ns + (double)t->compute_ns);
        s.lost_ns += fmin((double)t->push_ns + (double)t->pull_ns,
                          (double)lockstep_get_transfer(w)) /
                     co->lockstep->routes.planned.n_members;
    }
    return s;
}
