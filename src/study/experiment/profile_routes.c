/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/profile_routes.h"

#include "base/err.h"
#include "base/mem.h"

#include <ebsp/policy.h>

#include <stdlib.h>

#define OTHER_CABLE 0.1 /* a time that differs by more is of another plan */

static bool
are_alike(const struct traced_step *a, const struct traced_step *b)
{
    return a->n_pushes == b->n_pushes &&
           fabs(a->cable_ns - b->cable_ns) <= OTHER_CABLE * a->cable_ns;
}

/* A push has the time of the exchange before it. */
static void
end_step(struct route_trace *t)
{
    if (t->step.is_unsettled || !are_alike(&t->step, &t->before) ||
        t->step.n_pushes < t->kept[0].n_pushes)
        return;
    if (!are_alike(&t->step, &t->kept[0]))
        t->n_kept = 0;
    t->kept[t->n_kept++ % ROUTE_TRACE_STEPS] = t->step;
    for (uint32_t i = 0; i < t->n_ranks; i++)
        t->rank[i].kept = t->rank[i].last;
}

void
route_trace_add(struct route_trace *t, const struct event *push)
{
    const struct event_push *v = &push->push;
    const struct plan_route r = {
        .host = v->route.machine,
        .round_trip_ns = (double)v->route.round_trip_ns,
        .byte_ns = v->route.sum_rate ? 1e9 / (double)v->route.sum_rate : 0,
        .detour_ns = (double)v->route.detour_ns};
    struct traced_step *s = &t->step;

    if (r.host == 0)
        return;
    if (v->base != s->base) {
        end_step(t);
        t->before = *s;
        *s = (struct traced_step){.base = v->base};
    }
    if (push->rank >= t->n_ranks)
        t->n_ranks = push->rank + 1;
    t->rank[push->rank].last = r;
    t->rank[push->rank].has_link |= v->bytes > 0;
    t->exact_bytes = (double)v->route.exact_bytes;
    s->n_pushes++;
    s->is_unsettled |= v->share_flags & EBSP_SHARE_UNSETTLED;
    s->cable_ns = fmax(s->cable_ns, r.byte_ns * (double)v->route.sum_bytes);
    s->delay_ns = fmax(s->delay_ns, r.round_trip_ns + r.detour_ns);
    s->busy_ns = fmax(s->busy_ns, 1e9 * (v->data_s + v->compute_s));
    s->transfer_ns = fmax(s->transfer_ns, 1e9 * v->transfer_s);
}

static int
compare_transfers(const void *x, const void *y)
{
    const struct traced_step *a = x, *b = y;

    return (a->transfer_ns > b->transfer_ns) -
           (a->transfer_ns < b->transfer_ns);
}

static struct exposure
fit_median_step(struct route_trace *t)
{
    size_t n = t->n_kept < ROUTE_TRACE_STEPS ? t->n_kept : ROUTE_TRACE_STEPS;
    const struct traced_step *s = &t->kept[n / 2];

    qsort(t->kept, n, sizeof *t->kept, compare_transfers);
    if (!(s->cable_ns > 0))
        return (struct exposure){.stretch = 1};
    return exposure_fit(s->cable_ns, s->busy_ns,
                        fdim(s->transfer_ns, s->delay_ns),
                        EXPOSURE_MOST_HIDDEN);
}

/* Under the other policies each worker sends its own vector.  The workers of a
 * host share its link, and all share the coordinator's, which is taken to be as
 * fast as the best one. */
static struct sim_path
guess_path(const struct profile *p, const struct plan_route *own,
           uint32_t n_links)
{
    double best_ns = INFINITY, host_ns = 0;

    for (const struct plan_route *r = p->routes.route;
         r < p->routes.route + p->n; r++) {
        if (r->byte_ns > 0)
            best_ns = fmin(best_ns, r->byte_ns);
        if (r->host == own->host)
            host_ns += r->byte_ns;
    }
    return (struct sim_path){speed_clamp(own->round_trip_ns / 2),
                             1e9 / fmax(host_ns, n_links * best_ns)};
}

int
profile_take_routes(struct profile *p, struct route_trace *t, size_t n_ranks,
                    struct err *err)
{
    struct plan_route *route;
    uint32_t n_links = 0;

    if (t->n_ranks == 0)
        return 0;
    if (!(route = mem_alloc(p->n, sizeof *route)))
        return err_nomem(err);
    end_step(t);
    p->routes =
        (struct profile_routes){route, t->exact_bytes, fit_median_step(t)};
    for (uint32_t i = 0; i < p->n; i++) {
        const struct traced_rank *r = &t->rank[i % n_ranks];

        route[i] = r->kept.host > 0 ? r->kept : r->last;
        n_links += r->has_link;
    }
    for (uint32_t i = 0; i < p->n; i++)
        p->path[i] = t->rank[i % n_ranks].has_link
                         ? guess_path(p, &route[i], n_links)
                         : (struct sim_path){0, 0};
    return 0;
}
