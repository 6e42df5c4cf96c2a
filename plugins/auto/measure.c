/* SPDX-License-Identifier: Apache-2.0 */
/* Learns the speeds of workers and links from the events.
 *
 * The probes tell each link by itself, and the fastest of them is taken for the
 * coordinator's link, which all share.  Each exchange then shows by what factor
 * that expectation is wrong for its worker.
 *
 * Where hosts add up among themselves, the pushes tell what to expect instead,
 * and the rounds show how much of that is hidden. */
#include "auto/auto.h"

#include <math.h>
#include <string.h>

/* A link that no probe has measured is first taken for 1 Gbit/s. */
#define UNKNOWN_BYTE_NS 8.0
/* A worker that has only computed one size is taken to need this share of its
 * time for any size.  Without it, leaving machines out would look too dear. */
#define UNKNOWN_FIXED 0.1
/* A link with a limited rate may let an exchange of so many bytes pass at once.
 */
#define BURST_BYTES 65536
/* The time of a codec is a guess, and must not explain a whole exchange. */
#define LEAST_STRETCH 0.1
/* The first time of an exchange may still be that of a disturbance. */
#define LEAST_ROUNDS 2

static void
set_link(struct chooser *c, struct measured *m, double byte_ns)
{
    m->byte_ns = byte_ns;
    if (byte_ns > 0 && (!(c->least_byte_ns > 0) || byte_ns < c->least_byte_ns))
        c->least_byte_ns = byte_ns;
}

void
measure_join(struct chooser *c, const struct ebsp_event *e)
{
    struct measured *m = &c->measured[e->worker];

    c->problem.values = (double)e->values;
    c->problem.codec_bytes = (double)e->bytes;
    c->awaits_routes |= e->flags & EBSP_SHARE_ROUTED;
    if (m->will_return)
        return;
    *m = (struct measured){.latency_ns = (double)e->latency_ns};
    set_link(c, m, e->rate > 0 ? 1e9 / (double)e->rate : 0);
}

static double
get_expected_byte_ns(const struct chooser *c, const struct measured *m)
{
    return fmax(m->byte_ns, m->n_sharing * c->least_byte_ns);
}

static void
measure_exchange(struct chooser *c, const struct ebsp_event *e)
{
    struct measured *m = &c->measured[e->worker];
    struct plan_link link = {.latency_ns = m->latency_ns};
    double ns = (double)e->transfer_ns;

    if (!(m->byte_ns > 0))
        set_link(c, m, UNKNOWN_BYTE_NS);
    m->n_sharing = c->n_sharing > 0 ? c->n_sharing : 1;
    ns = fmax(ns / 10, ns - plan_get_overhead(&link, c->problem.values,
                                              c->plan.bits, m->n_sharing));
    if (e->bytes < BURST_BYTES)
        ns = fmax(ns, (double)e->bytes * m->byte_ns);
    m->stretch[m->n_exchanges++ % LINK_MEMORY] =
        ns / (double)e->bytes / get_expected_byte_ns(c, m);
}

static void
measure_share(struct chooser *c, const struct ebsp_event *e)
{
    struct cost *computing = &c->measured[e->worker].computing;
    struct work work = lockstep_get_work(&c->b, e);

    if (work.is_new_kind) {
        *computing = (struct cost){0};
        c->batches = fmax(1, c->b.workers[e->worker].lockstep.window);
    }
    if (work.share == 0)
        return;
    if (planned_is_told(e))
        cost_observe_each(computing,
                          planned_find_pass(&c->b, e, balance_get_busy(e)));
    else
        cost_observe(computing, work.share, balance_get_busy(e) / work.times);
    if (e->flags & EBSP_SHARE_WHOLE)
        c->batches = 1; /* its time is that of a whole window */
    else if (!c->has_had_local_steps)
        c->batches = (double)e->steps;
}

void
measure_push(struct chooser *c, const struct ebsp_event *e)
{
    struct measured *m = &c->measured[e->worker];
    bool is_quiet = e->total > 0 && c->b.n_present == 1;

    /* A first order also brings the whole model, and may have been left behind
     * by its round. */
    if (e->bytes > 0 && e->transfer_ns > 0 && m->has_pushed && !is_quiet &&
        !machines_are_told(e))
        measure_exchange(c, e);
    m->has_pushed = true;
    c->is_unsettled = e->flags & EBSP_SHARE_UNSETTLED;
    if (e->total > 0)
        measure_share(c, e);
    else if (e->samples >= e->steps)
        cost_observe(&m->computing, e->samples / e->steps,
                     balance_get_busy(e) / (int64_t)e->steps);
}

static double
get_stretch(const struct measured *m)
{
    uint64_t n = m->n_exchanges < LINK_MEMORY ? m->n_exchanges : LINK_MEMORY;
    double v[LINK_MEMORY];

    memcpy(v, m->stretch, sizeof v);
    return n > 0 ? median_find(v, n) : 1;
}

struct plan_link
measure_get_link(const struct chooser *c, uint32_t worker)
{
    const struct measured *m = &c->measured[worker];
    double stretch = get_stretch(m);

    if (!(m->byte_ns > 0))
        return (struct plan_link){.latency_ns = m->latency_ns};
    /* Exchanges that are faster than expected show that the links share less,
     * not that each of them is faster than its probe. */
    return (struct plan_link){.latency_ns = m->latency_ns,
                              .own_ns =
                                  fmin(fmax(stretch, 1) * m->byte_ns,
                                       stretch * get_expected_byte_ns(c, m)),
                              .shared_ns = stretch * c->least_byte_ns};
}

static struct cost_line
get_computing(const struct chooser *c, const struct cost *cost)
{
    struct cost_line line = cost_get(cost);

    if (!(cost->before.samples > 0) && !cost->has_start) {
        line.fixed = UNKNOWN_FIXED * line.each * cost->recent[0].samples;
        line.each *= 1 - UNKNOWN_FIXED;
    }
    line.fixed *= c->batches;
    line.each *= c->batches;
    return line;
}

/* The mean over the workers that have been timed; `each` is 0 if none has. */
static struct cost_line
get_usual(const struct chooser *c)
{
    struct cost_line sum = {0};
    uint32_t n = 0;

    for (uint32_t i = 0; i < c->b.n_workers; i++) {
        struct cost_line line;

        if (c->measured[i].computing.n == 0)
            continue;
        line = get_computing(c, &c->measured[i].computing);
        sum.fixed += line.fixed;
        sum.each += line.each;
        n++;
    }
    return n > 0 ? (struct cost_line){sum.fixed / n, sum.each / n, 0} : sum;
}

/* In lockstep a worker that is left out is not timed again for long, and its
 * first steps are slow. */
bool
measure_is_unsure(const struct chooser *c, uint32_t worker)
{
    const struct cost *computing = &c->measured[worker].computing;
    bool is_known = cost_is_known(computing) ||
                    (computing->n > 0 && machines_dwarf_round(&c->b));

    return (c->b.total > 0 && !is_known) || lockstep_puts_off_rests(&c->b);
}

/* With routes, keep_lead sees to the lead, and auto.c to the unsure workers. */
static bool
must_stay(const struct chooser *c, uint32_t i)
{
    if (!c->b.leaves_out)
        return true;
    if (c->problem.has_routes)
        return lockstep_is_frozen(&c->b);
    return (c->b.workers[i].lockstep.flags & EBSP_SHARE_LEADS) ||
           measure_is_unsure(c, i);
}

static struct plan_machine
get_machine(const struct chooser *c, uint32_t i, struct cost_line line)
{
    const struct worker *w = &c->b.workers[i];
    const struct route *r = &w->lockstep.route;
    uint32_t most = c->b.total > 0 ? w->lockstep.most : c->b.most;

    if (c->measured[i].computing.n > 0)
        line = get_computing(c, &c->measured[i].computing);
    return (struct plan_machine){
        .worker = i,
        .fixed_ns = line.fixed,
        .each_ns = line.each > 0 ? line.each : 1,
        .link = measure_get_link(c, i),
        .most = c->b.lockstep.window > 0 ? 0 : most,
        .route = {r->machine, r->round_trip_ns, r->byte_ns, r->detour_ns},
        .must_stay = must_stay(c, i),
        .is_out = c->measured[i].is_out};
}

/* The lead or one of its possible successors stays: that with the best link. */
static void
keep_lead(struct chooser *c)
{
    struct plan_problem *p = &c->problem;
    struct plan_machine *best = NULL;

    for (struct plan_machine *m = p->machine; m < p->machine + p->n; m++)
        if ((c->b.workers[m->worker].lockstep.flags &
             (EBSP_SHARE_LEADS | EBSP_SHARE_MAY_LEAD)) &&
            (!best || m->route.host < best->route.host))
            best = m;
    if (best)
        best->must_stay = true;
}

/* A forecast that has grown explains the sums that were slower than the old
 * one, so their delay must not count twice. */
static void
follow_forecast(struct chooser *c)
{
    const struct machines *m = &c->b.lockstep.machines;
    struct exposure *x = &c->problem.exposure;
    double byte_ns = m->kind.cable_ns / m->sum_bytes;

    if (!(byte_ns > 0))
        return;
    if (x->stretch > 1 && byte_ns > c->sum_byte_ns)
        x->stretch = fmax(1, x->stretch * c->sum_byte_ns / byte_ns);
    c->sum_byte_ns = byte_ns;
}

static void
count_round(struct chooser *c)
{
    const struct machines *m = &c->b.lockstep.machines;
    struct settled *s = &c->settled;

    if (m->n_timed == 0)
        s->n = 0;
    else if (m->n_timed != s->last && !c->is_unsettled)
        s->transfer_ns[s->n++ % MACHINES_MEMORY] =
            m->recent[ROUND_TRANSFER][(m->n_timed - 1) % MACHINES_MEMORY];
    s->last = m->n_timed;
}

bool
measure_knows_exchange(const struct chooser *c)
{
    if (!(c->b.lockstep.machines.kind.cable_ns > 0))
        return true;
    return !c->is_unsettled &&
           (c->settled.n >= LEAST_ROUNDS || machines_dwarf_round(&c->b));
}

/* Times that scatter around the limit for exact steps would pass it sooner or
 * later.  So the shortest one counts, if it is at most doubt_ns below the
 * median.
 *
 * After local steps the workers arrive far apart, and an early one sends while
 * it waits.  So only the longest time can show that the forecast is too long.
 */
static double
get_transfer(const struct chooser *c, double doubt_ns)
{
    const struct exchange_kind *kind = &c->b.lockstep.machines.kind;
    struct settled sorted = c->settled;
    uint64_t n = sorted.n < MACHINES_MEMORY ? sorted.n : MACHINES_MEMORY;
    double median_ns = median_find(sorted.transfer_ns, n);

    if (kind->steps > 1 && n > 0)
        return fmax(median_ns, fmin(sorted.transfer_ns[n - 1],
                                    kind->cable_ns + kind->detour_ns));
    return fmax(sorted.transfer_ns[0], median_ns - doubt_ns);
}

/* Only exact steps show how much the backward pass hides: a shorter exchange
 * may need less than that, and local steps hide nothing. */
static void
fit_exposure(struct chooser *c)
{
    const struct machines *m = &c->b.lockstep.machines;
    struct exposure *x = &c->problem.exposure;
    double busy_ns = machines_get_usual(m, ROUND_BUSY);
    bool is_exact = c->plan.bits == PLAN_EXACT_BITS && c->plan.steps == 1;
    double lost_ns;

    if (m->n_timed < LEAST_ROUNDS || !(m->kind.cable_ns > 0) ||
        !measure_knows_exchange(c))
        return;
    lost_ns =
        fdim(get_transfer(c, is_exact ? c->b.gain * busy_ns : 0),
             m->kind.detour_ns + plan_get_coding(&c->problem, c->plan.bits));
    if (is_exact) {
        *x = exposure_fit(m->kind.cable_ns, busy_ns, lost_ns,
                          EXPOSURE_MOST_HIDDEN);
        return;
    }
    x->stretch = exposure_fit(m->kind.cable_ns, busy_ns, lost_ns,
                              c->plan.steps > 1 ? 0 : x->hidden)
                     .stretch;
    x->stretch =
        fmax(x->stretch, m->sum_bytes < BURST_BYTES ? 1 : LEAST_STRETCH);
}

uint32_t
measure_fill_problem(struct chooser *c)
{
    const struct balance *b = &c->b;
    struct plan_problem *p = &c->problem;
    struct cost_line usual = get_usual(c);
    uint32_t n_in = 0, first_out = b->n_present;

    p->n = b->n_present;
    p->is_lockstep = b->total > 0;
    p->has_routes = b->lockstep.machines.kind.n_machines > 0;
    p->exact_bytes = b->lockstep.machines.exact_bytes;
    p->samples =
        (double)(p->is_lockstep ? b->total : b->batch * b->n_most_present);
    if (b->lockstep.window > 0)
        p->samples = b->lockstep.window;
    if (!(usual.each > 0))
        p->samples = 0;
    for (uint32_t i = 0; i < b->n_workers; i++)
        if (b->workers[i].state != ABSENT)
            p->machine[c->measured[i].is_out ? --first_out : n_in++] =
                get_machine(c, i, usual);
    count_round(c);
    if (p->has_routes) {
        keep_lead(c);
        follow_forecast(c);
        fit_exposure(c);
    }
    return n_in;
}

struct plan_problem
measure_add_resting(struct chooser *c)
{
    struct plan_problem p = c->problem;
    struct cost_line usual = get_usual(c);

    for (uint32_t i = 0; i < c->b.n_workers; i++)
        if (c->b.workers[i].state == ABSENT && c->measured[i].is_resting)
            p.machine[p.n++] = get_machine(c, i, usual);
    return p;
}
