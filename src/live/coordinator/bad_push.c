/* SPDX-License-Identifier: Apache-2.0 */
/* Bad pushes.  When one worker's pushes are bad, that worker is faulty (memory,
 * a broken library, an overheated processor) and must not spoil the parameters;
 * when the pushes of all workers are bad, the training has diverged.  So a bad
 * push counts against its worker only if another worker succeeded on the same
 * or newer parameters.  With several models only those workers count whose last
 * push or whose order is for the same one. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>

/* The other workers that take part, by how their last pushes went. */
struct others {
    uint32_t n, bad;
    bool witness; /* one succeeded on the same or newer parameters */
    bool awaited; /* one without a bad push is running or will be */
    bool finite;  /* all bad pushes are only outliers */
};

/* Among several models a worker is for none until its first order. */
static bool
works_for(const struct worker_slot *w, const struct trained_model *m)
{
    return w->model == m && (w->order.iteration > 0 ||
                             coordinator_get_only_model(w->coordinator));
}

static struct others
count_others(const struct coordinator *co, const struct worker_slot *w)
{
    struct others o = {.finite = true};

    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct worker_slot *v = &co->slot[i];
        bool has_pushed = v->trust.model == w->model;

        if (v == w || !slot_is(v, SLOT_REMAINING) ||
            (!has_pushed && !works_for(v, w->model)))
            continue;
        o.n++;
        if (has_pushed && v->trust.bad) {
            o.bad++;
            o.finite &= v->trust.is_finite;
            continue;
        }
        o.witness |= has_pushed && v->trust.good_base > w->push_msg.version;
        o.awaited |= !slot_is(v, SLOT_TAKING_PART) ||
                     policy_host_get_state(co->host, i) == POLICY_HOST_RUNNING;
    }
    return o;
}

void
coordinator_fail_diverged(struct coordinator *co, const struct worker_slot *w)
{
    struct trained_model *model = w->model;
    const struct ledger *l = &model->ledger;
    const struct msg_push *m;
    double lr = co->engine->show_rate(
        co, ledger_rate(l, assign_get_done(l->assign), 1));
    char now[48] = "";
    bool loss;

    for (uint32_t i = 0; w->trust.is_finite && i < co->n_slots; i++)
        if (co->slot[i].trust.model == model && co->slot[i].trust.bad &&
            !co->slot[i].trust.is_finite)
            w = &co->slot[i]; /* NaN or infinity: the better explanation */
    m = &w->push_msg;
    loss = !isfinite(m->loss);
    if (!isnan(lr))
        str_printf(now, sizeof now, " (now %g)", lr);
    trained_model_failf(
        model, ERR_DIVERGED,
        "diverged: %s is %s in iteration %llu of worker %u (%s), "
        "epoch %.2f; try a lower learning rate%s or "
        "gradient clipping",
        loss ? "training loss" : "gradient norm",
        isnan(loss ? m->loss : m->norm) ? "NaN" : "infinite",
        (unsigned long long)m->iteration, w->rank, w->host, ledger_epochs(l),
        now);
}

void
coordinator_retry_or_remove(struct coordinator *co, struct worker_slot *w)
{
    w->trust.parked = false;
    if (w->trust.bad_pushes > coordinator_faults(co)->max_bad_pushes) {
        err_set(&co->first_loss, ERR_WORKERS,
                "worker %u (%s): too many bad pushes", w->rank, w->host);
        coordinator_worker_dismiss(co, w, "too many bad pushes");
    } else if (!ASK_OPTIONAL(co->placement->on_bad_push, w)) {
        co->engine->retry(w);
    }
}

/* The norms of all workers have grown, so the training is like this: accepts
 * the pushes and measures anew. */
static void
accept_all(struct coordinator *co, struct worker_slot *w)
{
    w->model->limits = (struct push_limits){0};
    for (uint32_t i = 0; i < co->n_slots; i++) {
        struct worker_slot *v = &co->slot[i];

        if ((v == w || (v->trust.parked && v->model == w->model)) &&
            co->state.phase == COORDINATOR_TRAINING) {
            v->trust.parked = v->trust.bad = false;
            push_prove(v);
        }
    }
}

static void
decide(struct coordinator *co, struct worker_slot *w)
{
    struct others o = count_others(co, w);

    if (o.bad == o.n && w->trust.is_finite && o.finite)
        accept_all(co, w);
    else if (o.bad == o.n)
        coordinator_fail_diverged(co, w);
    else if (o.witness || !o.awaited)
        coordinator_retry_or_remove(co, w);
    else
        w->trust.parked = true; /* the next push of another worker decides */
}

bool
coordinator_judge(struct coordinator *co, struct worker_slot *w)
{
    const struct msg_push *m = &w->push_msg;
    double factor = coordinator_faults(co)->outlier_norm;
    struct push_limits *limits = co->placement->get_limits
                                     ? co->placement->get_limits(w)
                                     : &w->model->limits;
    enum push_limits_verdict v =
        push_limits_judge(limits, factor, w->order.contribution, m->loss,
                          isfinite(m->distance) ? m->norm : m->distance);

    w->trust.model = w->model;
    if (v == PUSH_GOOD) {
        w->trust.bad = false;
        w->trust.good_base = m->version + 1;
        push_limits_accept(limits, w->order.contribution, m->norm);
        return true;
    }
    w->trust.bad = true;
    w->trust.is_finite = v == PUSH_OUTLIER;
    w->trust.bad_pushes++;
    co->n_rejected++;
    events_begin(co->c.events, co->clock.now_ns, "reject");
    events_uint(co->c.events, "rank", w->rank);
    events_uint(co->c.events, "iteration", m->iteration);
    events_num(co->c.events, "loss", m->loss);
    events_num(co->c.events, "norm", m->norm);
    events_end(co->c.events);
    if (v == PUSH_OUTLIER)
        log_warn(co->c.log, "run",
                 "worker %u (%s): push %llu rejected: its norm %g is more than "
                 "%g times the largest one before, %g",
                 w->rank, w->host, (unsigned long long)m->iteration, m->norm,
                 factor, limits->largest);
    else
        log_warn(co->c.log, "run",
                 "worker %u (%s): push %llu rejected: loss %g, norm %g",
                 w->rank, w->host, (unsigned long long)m->iteration, m->loss,
                 m->norm);
    if (!ASK_OPTIONAL(co->engine->blame_data, w))
        decide(co, w);
    return false;
}

void
coordinator_judge_parked(struct coordinator *co)
{
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].trust.parked &&
            co->state.phase == COORDINATOR_TRAINING &&
            !policy_host_is_waiting(co->host))
            decide(co, &co->slot[i]);
}
