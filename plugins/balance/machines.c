/* SPDX-License-Identifier: Apache-2.0 */
#include "balance/balance.h"
#include "common/exposure.h"

#define OTHER_CABLE 0.1 /* a time that differs by more is of another kind */
#define FAR_LONGER  2

/* ---- what the exchange costs now ----------------------------------------- */

void
machines_observe(struct balance *b, const struct ebsp_event *e)
{
    struct route *r = &b->workers[e->worker].lockstep.route;

    *r = (struct route){0};
    if (!machines_are_told(e))
        return;
    *r = (struct route){.machine = e->machine,
                        .byte_ns = e->sum_rate ? 1e9 / (double)e->sum_rate : 0,
                        .detour_ns = (double)e->detour_ns,
                        .round_trip_ns = (double)e->round_trip_ns,
                        .busy_ns = (double)balance_get_busy(e),
                        .lag_ns = (double)machines_find_lag(e),
                        .interval_ns = (double)e->interval_ns,
                        .transfer_ns = (double)e->transfer_ns};
    b->lockstep.machines.is_unsettled = (e->flags & EBSP_SHARE_UNSETTLED) != 0;
    b->lockstep.machines.sum_bytes = (double)e->sum_bytes;
    b->lockstep.machines.exact_bytes = (double)e->exact_bytes;
}

static struct exchange_kind
find_kind(const struct balance *b)
{
    struct route last = {0};

    for (const struct worker *w = b->workers; w < b->workers + b->n_workers;
         w++) {
        if (w->state != PUSHED)
            continue;
        if (w->lockstep.route.machine == 0)
            return (struct exchange_kind){0};
        if (w->lockstep.route.machine > last.machine)
            last = w->lockstep.route;
    }
    return (struct exchange_kind){last.machine, b->steps, b->overlap,
                                  last.byte_ns * b->lockstep.machines.sum_bytes,
                                  last.detour_ns};
}

static int
is_same_kind(const struct exchange_kind *x, const struct exchange_kind *y)
{
    return x->n_machines > 0 && x->n_machines == y->n_machines &&
           x->steps == y->steps && x->overlap == y->overlap &&
           fabs(x->cable_ns - y->cable_ns) <= OTHER_CABLE * x->cable_ns;
}

static void
time_round(struct balance *b)
{
    struct machines *m = &b->lockstep.machines;
    uint64_t k = m->n_timed++ % MACHINES_MEMORY;
    double busy_ns = 0, own_ns = 0, round_ns = 0, transfer_ns = 0;

    for (const struct worker *w = b->workers; w < b->workers + b->n_workers;
         w++) {
        const struct route *r = &w->lockstep.route;

        if (w->state != PUSHED)
            continue;
        busy_ns = fmax(busy_ns, r->busy_ns);
        own_ns = fmax(own_ns, r->busy_ns + r->round_trip_ns);
        round_ns = fmax(round_ns, r->interval_ns);
        transfer_ns = fmax(transfer_ns, r->transfer_ns);
    }
    m->recent[ROUND_BUSY][k] = busy_ns;
    m->recent[ROUND_TRANSFER][k] = fdim(busy_ns + transfer_ns, own_ns);
    m->recent[ROUND_WASTED][k] = fdim(round_ns, own_ns);
}

/* A push has the time of the exchange before it, so the first round of a kind
 * does not count. */
void
machines_count_round(struct balance *b)
{
    struct machines *m = &b->lockstep.machines;
    struct exchange_kind kind = find_kind(b);

    if (is_same_kind(&kind, &m->kind))
        time_round(b);
    else
        m->n_timed = 0;
    m->kind = kind;
}

double
machines_get_usual(const struct machines *m, enum round_time what)
{
    uint64_t n = m->n_timed < MACHINES_MEMORY ? m->n_timed : MACHINES_MEMORY;
    struct machines sorted = *m;

    return median_find(sorted.recent[what], n);
}

static int
dwarfs(const struct balance *b, double exchange_ns, double busy_ns)
{
    return fmin(exchange_ns, b->lockstep.machines.kind.cable_ns) >
           fmax(NOISY_NS, FAR_LONGER * b->n_present * busy_ns);
}

/* The interval of a push lacks the time for which its worker was held, so only
 * the forecast counts here. */
int
machines_dwarf_push(const struct balance *b, const struct ebsp_event *e)
{
    return machines_are_told(e) &&
           dwarfs(b, INFINITY, (double)balance_get_busy(e));
}

int
machines_dwarf_round(const struct balance *b)
{
    const struct machines *m = &b->lockstep.machines;
    uint64_t k = (m->n_timed - 1) % MACHINES_MEMORY;

    /* A worker that is about to rest has still had a part in that exchange. */
    for (uint32_t i = 0; i < b->n_workers; i++)
        if (b->workers[i].state != ABSENT && b->workers[i].lockstep.rests)
            return 0;
    return m->n_timed > 0 && !m->is_unsettled &&
           dwarfs(b, m->recent[ROUND_WASTED][k], m->recent[ROUND_BUSY][k]);
}

static double
count_shares(const struct balance *b)
{
    return fmax((double)b->lockstep.times, 1);
}

double
machines_get_usual_waste(const struct balance *b)
{
    return machines_get_usual(&b->lockstep.machines, ROUND_WASTED) /
           count_shares(b);
}

double
machines_get_last_waste(const struct balance *b)
{
    const struct machines *m = &b->lockstep.machines;

    if (m->n_timed == 0)
        return 0;
    return m->recent[ROUND_WASTED][(m->n_timed - 1) % MACHINES_MEMORY] /
           count_shares(b);
}

double
machines_get_lag(const struct balance *b, const struct worker *w)
{
    return b->overlap > 0 ? 0 : w->lockstep.route.lag_ns / count_shares(b);
}

/* ---- what it would cost fewer machines ----------------------------------- */

struct search {
    struct balance *b;
    struct split_goal goal;
    uint32_t n; /* of b->parts */
    int is_lead_free;
    struct exposure exposure;
    double most_busy_ns; /* that hides the exchange */
    struct machine_range best;
};

static const struct member *
get_member(const struct balance *b, const struct part *p)
{
    return &b->workers[p->worker].lockstep;
}

/* Moves the parts of these machines to the front.  Returns their number, or 0
 * if they cannot train by themselves. */
static uint32_t
gather(const struct search *s, const struct machine_range *r)
{
    struct part *parts = s->b->parts;
    int has_lead = s->is_lead_free;
    uint64_t room = 0;
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->n; i++) {
        struct part p = parts[i];
        const struct member *m = get_member(s->b, &p);

        if (!machine_range_has(r, &m->route))
            continue;
        p.most = s->b->lockstep.window ? 0 : m->most;
        p.order = 0;
        room += p.most ? p.most : s->goal.total;
        has_lead |= (m->flags & (EBSP_SHARE_LEADS | EBSP_SHARE_MAY_LEAD)) != 0;
        parts[i] = parts[n];
        parts[n++] = p;
    }
    return has_lead && room >= s->goal.total ? n : 0;
}

/* rest.c knows more about a worker that is alone. */
static void
try_range(struct search *s, uint32_t first, uint32_t last)
{
    struct balance *b = s->b;
    struct machine_range r = {first, last, 0};
    uint32_t n = gather(s, &r);
    double byte_ns = 0, detour_ns = 0, lost_ns;

    if (n < 2 || n == s->n)
        return;
    for (const struct part *p = b->parts; first < last && p < b->parts + n;
         p++) {
        byte_ns = fmax(byte_ns, get_member(b, p)->route.byte_ns);
        detour_ns = fmax(detour_ns, get_member(b, p)->route.detour_ns);
    }
    r.ns = split(b->parts, n, &s->goal);
    lost_ns =
        exposure_predict(&s->exposure, byte_ns * b->lockstep.machines.sum_bytes,
                         fmin(r.ns * count_shares(b), s->most_busy_ns));
    r.ns += (detour_ns + lost_ns) / count_shares(b);
    if (r.ns < s->best.ns)
        s->best = r;
}

/* Only the last pass of a window hides the exchange, however many a worker has.
 * Many machines are tried sparsely. */
struct machine_range
machines_choose(struct balance *b, int is_lead_free)
{
    const struct machines *m = &b->lockstep.machines;
    uint32_t n = m->kind.n_machines;
    double busy_ns = machines_get_usual(m, ROUND_BUSY);
    double lost_ns = machines_get_usual(m, ROUND_WASTED);
    struct search s = {.b = b,
                       .goal.least = 1,
                       .is_lead_free = is_lead_free,
                       .most_busy_ns = b->lockstep.window ? busy_ns : HUGE_VAL,
                       .best.ns = INFINITY};

    if (!(m->kind.cable_ns > 0) || !(lost_ns > SLACK * busy_ns))
        return s.best;
    s.n = lockstep_collect(b, 1, &s.goal);
    s.exposure = exposure_fit(m->kind.cable_ns, busy_ns,
                              fdim(lost_ns, m->kind.detour_ns),
                              b->steps > 1 ? 0 : EXPOSURE_MOST_HIDDEN);
    for (uint32_t n_out = 1; n_out + 1 < n; n_out += 1 + n_out / 8)
        try_range(&s, 1, n - n_out);
    for (uint32_t k = 1; k <= n; k++)
        try_range(&s, k, k);
    return s.best;
}
