/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a profile of the machines from a run. */
#include "base/err.h"
#include "base/mem.h"
#include "study/experiment/advice.h"
#include "study/experiment/profile_routes.h"
#include "study/sim/trace.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

#define DRAWS 500

/* A run does not tell latency and rate apart.  An exchange of fewer bytes than
 * this is taken to cost latency, and a larger one to be bound by the rate. */
#define FEW_BYTES 8192

/* Transfers of a rank that computing did not hide. */
struct transfers {
    double seconds, bytes;
    uint64_t n;
};

struct ranks {
    struct transfers *v;
    size_t n, cap;
    uint64_t pushes, with_several; /* of mini-batches for a worker */
    struct route_trace *routes;
};

static int
take_push(void *arg, const struct event *e, struct err *err)
{
    const struct event_push *v = &e->push;
    double seen = v->push_s + v->pull_s - v->push_hidden_s - v->pull_hidden_s;
    struct ranks *to = arg;
    size_t rank = e->rank;

    if (rank >= to->cap) {
        size_t cap = rank < 2 * to->cap ? 2 * to->cap : rank + 1;
        struct transfers *more = mem_resize(to->v, to->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        to->v = more;
        to->cap = cap;
    }
    if (rank >= to->n)
        to->n = rank + 1;
    to->v[rank].seconds += seen > 0 ? seen : 0;
    to->v[rank].bytes += (double)v->bytes;
    to->v[rank].n++;
    to->pushes++;
    to->with_several +=
        v->steps > (v->share_flags & EBSP_SHARE_WHOLE ? to->n : 1);
    route_trace_add(to->routes, e);
    return 0;
}

/* Each worker gets the transfers of the rank whose times it repeats
 * (speeds_load_trace). */
static int
make_path(struct profile *p, const struct ranks *ranks, struct err *err)
{
    p->path = mem_alloc(p->n, sizeof *p->path);
    if (!p->path)
        return err_nomem(err);
    for (uint32_t i = 0; i < p->n; i++) {
        const struct transfers *t = &ranks->v[i % ranks->n];

        if (!(t->seconds > 0))
            continue;
        if (t->bytes >= FEW_BYTES * (double)t->n)
            p->path[i].bytes_per_s = t->bytes / t->seconds;
        else /* half of it in each direction */
            p->path[i].latency_ns =
                speed_clamp(t->seconds / (double)t->n / 2 * 1e9);
    }
    return 0;
}

int
profile_load(struct profile *p, uint32_t n, const char *path, uint64_t n_bytes,
             struct err *err)
{
    struct ranks ranks = {.routes = mem_alloc(1, sizeof *ranks.routes)};
    const struct trace_listener listener = {take_push, &ranks};
    uint64_t n_times;
    int r;

    *p = (struct profile){.unit_ns = 1e6, .fixed = SPEED_FIXED};
    if (!ranks.routes)
        return err_nomem(err);
    r = speeds_load_last(&p->speeds, n, path, n_bytes, &listener, &n_times,
                         err);
    p->has_several_batches = 2 * ranks.with_several > ranks.pushes;
    p->n = p->speeds.n;
    if (r == 0)
        r = make_path(p, &ranks, err);
    if (r == 0)
        r = profile_take_routes(p, ranks.routes, ranks.n, err);
    if (r != 0)
        profile_release(p);
    mem_free(ranks.routes);
    mem_free(ranks.v);
    return r;
}

void
profile_release(struct profile *p)
{
    speeds_release(&p->speeds);
    mem_free(p->path);
    mem_free(p->routes.route);
    memset(p, 0, sizeof *p);
}

double
profile_get_ms(const struct profile *p, uint32_t worker)
{
    const struct speed *s = &p->speeds.worker[worker];
    double sum = 0;
    int64_t now = 0;

    for (uint64_t k = 0; k < DRAWS; k++) {
        int64_t t = speed_time(s, k, now, p->unit_ns);

        now = now < SPEED_MAX_NS - t ? now + t : SPEED_MAX_NS;
        sum += (double)t / 1e6;
    }
    return sum / DRAWS;
}

double
profile_get_spread(const struct profile *p)
{
    double least = INFINITY, most = 0;

    for (uint32_t i = 0; i < p->n; i++) {
        double ms = profile_get_ms(p, i);

        least = fmin(least, ms);
        most = fmax(most, ms);
    }
    return most / least;
}
