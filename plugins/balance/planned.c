/* SPDX-License-Identifier: Apache-2.0 */
#include "balance/balance.h"

#include <math.h>

#define JITTER_MEMORY 256 /* pushes */
/* Waste is tested in every round, so it needs many standard errors.  A jitter
 * that rests on FEW_PUSHES counts twice. */
#define ERRORS     4
#define FEW_PUSHES 4.0

/* A dummy batch may be far shorter than a usual mini-batch.  So it shows
 * neither that its worker has become faster, nor that it beats one that has had
 * work. */
double
planned_find_pass(const struct balance *b, const struct ebsp_event *e,
                  int64_t busy_ns)
{
    double ns = fmax((double)busy_ns, 1);

    if (e->work > 0)
        return ns / e->work;
    for (uint32_t i = 0; i < b->n_workers; i++) {
        const struct planned_member *m = &b->workers[i].lockstep.plans;

        if (i == e->worker || (b->workers[i].state != ABSENT && m->work > 0))
            ns = fmax(ns, m->median_ns);
    }
    return ns;
}

void
planned_observe(struct balance *b, const struct ebsp_event *e, int64_t ns,
                int64_t busy_ns)
{
    struct planned *p = &b->lockstep.plans;
    struct worker *w = &b->workers[e->worker];
    struct planned_member *m = &w->lockstep.plans;
    double pass_ns = planned_find_pass(b, e, busy_ns);

    cost_observe_each(&w->lockstep.busy, pass_ns);
    cost_observe_each(&m->outside, (double)(ns - busy_ns));
    w->cost = w->lockstep.busy;
    cost_add_fixed(&w->cost, cost_get(&m->outside).each);
    m->work = e->work;
    if (!(e->work > 0))
        return;
    if (m->last_ns > 0) {
        p->n_jitter += p->n_jitter < JITTER_MEMORY;
        p->jitter += (pow(log(pass_ns / m->last_ns), 2) - p->jitter) /
                     (double)p->n_jitter;
    }
    m->last_ns = pass_ns;
    m->median_ns = cost_get(&w->lockstep.busy).each;
}

static void
time_round(struct balance *b)
{
    struct planned *p = &b->lockstep.plans;
    double ns = 0, work = 0;

    p->last_work = 0;
    for (const struct worker *w = b->workers; w < b->workers + b->n_workers;
         w++) {
        if (w->state != PUSHED)
            continue;
        if (w->lockstep.last_ns == 0)
            return;
        ns = fmax(ns, w->lockstep.last_ns);
        work += w->lockstep.plans.work;
    }
    p->last_work = work;
    if (work > 0)
        cost_observe_each(&p->round, ns / work);
}

/* Local steps and cut mini-batches begin with shares in the ratio of the
 * speeds.  No release of a planned window has them. */
static void
prepare_shares(struct balance *b)
{
    struct part *end = b->parts;
    double speed = 0;
    int are_equal = 1;

    for (uint32_t i = 0; i < b->n_workers; i++) {
        const struct worker *w = &b->workers[i];

        if (w->state != PUSHED || w->lockstep.rests || w->cost.n == 0)
            continue;
        *end = (struct part){.cost = cost_get(&w->cost), .worker = i};
        speed += 1 / end->cost.each;
        end++;
    }
    for (struct part *p = b->parts; p < end; p++) {
        p->order =
            (uint32_t)fmax(1, round(b->lockstep.window / p->cost.each / speed));
        are_equal &= p->order == b->parts->order;
    }
    for (const struct part *p = b->parts; p < end; p++) {
        b->workers[p->worker].order = are_equal ? 0 : p->order;
        b->workers[p->worker].lockstep.in_force = 0;
    }
    b->lockstep.n_kept = 0;
}

void
planned_count_round(struct balance *b)
{
    time_round(b);
    prepare_shares(b);
}

double
planned_normalize(const struct balance *b, double ns)
{
    const struct lockstep *l = &b->lockstep;

    return l->is_planned && l->plans.last_work > 0
               ? ns * l->window / l->plans.last_work
               : ns;
}

double
planned_get_round(const struct balance *b)
{
    const struct lockstep *l = &b->lockstep;

    return l->is_planned && l->plans.round.n > 0
               ? cost_get(&l->plans.round).each * l->window
               : INFINITY;
}

double
planned_get_doubt(const struct balance *b, uint32_t n)
{
    const struct planned *p = &b->lockstep.plans;

    if (!b->lockstep.is_planned || p->n_jitter == 0 || n == 0)
        return 0;
    return ERRORS * (1 + FEW_PUSHES / (double)p->n_jitter) *
           sqrt(p->jitter / n);
}
