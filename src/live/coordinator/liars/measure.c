/* SPDX-License-Identifier: Apache-2.0 */
/* Measures the norm of a push instead of believing its worker.  That is a pass
 * over the vector of its own: the update reads it, too, but only after the push
 * has been judged and the policy has heard its norm. */
#include "base/clock.h"
#include "base/vec.h"
#include "core/job/liars/defence.h"
#include "live/coordinator/coordinator_impl.h"

#include <ebsp/policy.h>

#include <math.h>

#define MOST_COST 0.02 /* share of the run's time */
#define SPOT_CHECK                                                             \
    256 /* every so many pushes of a worker are always measured */
#define AGREEMENT 1e-6 /* between two sums in different orders */

/* True if measuring the pushes of all workers would take little of the time
 * that this one has needed for its order. */
static bool
is_cheap(const struct worker_slot *w, int64_t now_ns)
{
    const struct coordinator *co = w->coordinator;
    struct policy_host_stats hs;

    policy_host_get_stats(co->host, &hs);
    return (double)co->liars.measure_ns * (double)(hs.running + hs.held) <=
           MOST_COST * (double)(now_ns - w->ordered_ns);
}

static bool
is_due(const struct worker_slot *w, int64_t now_ns)
{
    const struct coordinator *co = w->coordinator;

    if (co->placement->is_bypassed || co->c.echo ||
        w->order.contribution == EBSP_PUSH_LOCAL) /* there are no numbers */
        return false;
    if (co->placement->take_push) /* that has measured it */
        return false;
    return w->seat || w->liars.has_misreported ||
           liars_get_defence(w->model->c.job) ||
           w->order.iteration % SPOT_CHECK == 1 || is_cheap(w, now_ns);
}

/* A worker that reports a bad push is believed. */
static bool
is_rejected_anyway(const struct worker_slot *w)
{
    return push_limits_judge(&w->model->limits,
                             w->model->c.job->faults.outlier_norm,
                             w->order.contribution, w->push_msg.loss,
                             w->push_msg.norm) != PUSH_GOOD;
}

/* Statistics are no part of the norm, but they must be finite.  The buffers of
 * a program need not be. */
static double
get_square(const struct segment *x, const float *v, size_t n)
{
    if (x->kind != SEGMENT_STAT)
        return vec_sumsq(v, n);
    return x->is_level || vec_all_finite(v, n) ? 0 : NAN;
}

static double
measure_whole(const struct worker_slot *w)
{
    const struct segtab *t = w->model->t;
    double square = 0;

    for (const struct segment *x = t->seg; x < t->seg + t->n; x++) {
        size_t at, n = segment_clip(x, w->push_msg.missing, SIZE_MAX, &at);

        square += n > 0 ? get_square(x, w->push + at, n) : 0;
    }
    return sqrt(square);
}

/* The floats of a subnet belong to the network's tensors in their order. */
static double
measure_subnet(const struct worker_slot *w)
{
    const struct segtab *t = w->model->t;
    const uint32_t *place = w->order.narrow.place;
    size_t i = 0, n = w->order.narrow.n;
    double square = 0;

    for (const struct segment *x = t->seg; x < t->seg + t->n; x++) {
        size_t first;

        while (i < n && place[i] == SUBNET_GAP)
            i++;
        for (first = i; i < n && place[i] < x->offset + x->count;)
            i++;
        square += get_square(x, w->push + first, i - first);
    }
    return sqrt(square);
}

/* One measurement that was interrupted must not end the others. */
static void
note_cost(struct coordinator *co, int64_t ns)
{
    co->liars.measure_ns += ns < co->liars.measure_ns
                                ? ns - co->liars.measure_ns
                                : (ns - co->liars.measure_ns) / 8;
}

void
liars_measure(struct worker_slot *w)
{
    struct msg_push *m = &w->push_msg;
    int64_t start_ns = clock_now_ns();
    double norm;

    if (!is_due(w, start_ns) || is_rejected_anyway(w))
        return;
    norm = w->order.narrow.n > 0 ? measure_subnet(w) : measure_whole(w);
    note_cost(w->coordinator, clock_now_ns() - start_ns);
    if (fabs(norm - m->norm) <= AGREEMENT * m->norm)
        return;
    if (!w->liars.has_misreported)
        log_warn(w->coordinator->c.log, "run",
                 "worker %u (%s): push %llu has the norm %g, but it reports %g",
                 w->rank, w->host, (unsigned long long)m->iteration, norm,
                 m->norm);
    w->liars.has_misreported = true;
    m->norm = norm;
}
