/* SPDX-License-Identifier: Apache-2.0 */
/* Delivers the recorded events to the policy. */
#include "base/err.h"
#include "base/str.h"
#include "core/ledger/measures.h"
#include "study/sim/replay_impl.h"

#include <inttypes.h>
#include <math.h>

int
replay_take_time(struct replay *p, struct err *err)
{
    int64_t now_ns = p->zero_ns + llround(p->e.t_s * 1e9);

    if (now_ns < p->now_ns)
        return jcur_fail(&p->e.at, err, "time runs backwards");
    p->now_ns = now_ns;
    return 0;
}

/* Reads rank and time, and checks that the worker is in the required state. */
static int
take_rank(struct replay *p, enum policy_host_state state, uint32_t *rank,
          struct err *err)
{
    static const char *const names[] = {
        [POLICY_HOST_ABSENT] = "absent",
        [POLICY_HOST_HELD] = "held",
        [POLICY_HOST_RUNNING] = "running",
    };

    if (replay_get_rank(p, rank, err) != 0)
        return -1;
    if (!p->host)
        return 0;
    if (*rank >= policy_host_get_max_workers(p->host))
        return jcur_fail(&p->e.at, err,
                         "%s of worker %u, but the recorded max_workers is %u",
                         p->e.name, *rank,
                         policy_host_get_max_workers(p->host));
    if (replay_take_time(p, err) != 0)
        return -1;
    if (policy_host_get_state(p->host, *rank) == state)
        return 0;
    return jcur_fail(&p->e.at, err, "%s of worker %u, which is not %s",
                     p->e.name, *rank, names[state]);
}

int
replay_on_join(struct replay *p, struct err *err)
{
    const struct event_join *v = &p->e.join;
    const struct policy_host_link link = {.rate = (uint64_t)v->rate,
                                          .latency_ns =
                                              llround(v->latency_s * 1e9),
                                          .values = (uint64_t)v->values,
                                          .bytes = (uint64_t)v->bytes,
                                          .is_routed = v->is_routed};
    uint32_t rank;

    if (take_rank(p, POLICY_HOST_ABSENT, &rank, err) != 0)
        return -1;
    return p->host ? policy_host_join_over(p->host, p->now_ns, rank, &link, err)
                   : 0;
}

int
replay_on_start(struct replay *p, struct err *err)
{
    if (p->is_started)
        return jcur_fail(&p->e.at, err, "a second start");
    p->is_started = true;
    p->result->samples = (uint64_t)p->e.start.samples;
    p->result->updates = (uint64_t)p->e.start.version;
    if (!p->has_policy) {
        if (p->c->policy)
            return jcur_fail(&p->e.at, err,
                             "this recording lacks the events that a policy "
                             "needs to take part");
        str_printf(p->result->why_alone, sizeof p->result->why_alone,
                   "the recording lacks the events that the policy received");
    }
    if (!p->host)
        return 0;
    return replay_take_time(p, err) == 0
               ? policy_host_start(p->host, p->now_ns, err)
               : -1;
}

/* Values that are not finite are recorded as null.  Older runs have recorded
 * all digits in every update. */
static bool
is_same(double recorded, double computed, uint64_t version)
{
    return measures_round(recorded, version) == computed ||
           (isnan(recorded) && !isfinite(computed));
}

/* All of it is the recording's. */
static int
push_of_program(struct replay *p, uint32_t rank, struct err *err)
{
    const struct event_push *v = &p->e.push;
    double norm = v->total > 0 ? 0 : v->norm; /* lockstep measures none */
    struct policy_host_push push = {
        .steps = v->steps,
        .compute_ns = llround(v->compute_s * 1e9),
        .away_ns = llround(v->away_s * 1e9),
        .loss = isnan(v->loss) ? 0 : v->loss,
        .gradient_norm = norm,
        .distance = v->distance > 0 ? v->distance : norm,
        .bytes = (uint64_t)v->bytes,
        .transfer_ns = llround(v->transfer_s * 1e9),
        .share = {.total = v->total,
                  .least = v->least,
                  .most = v->most,
                  .flags = v->share_flags,
                  .work = v->work,
                  .route = v->route,
                  .data_ns = v->total > 0 ? llround(v->data_s * 1e9) : 0}};

    if (!p->host)
        return 0;
    push.samples = replay_program_count_pushed(p, rank);
    return policy_host_push(p->host, p->now_ns, rank, &push, err);
}

/* The push of an order with a time limit tells how much to compute. */
static int
finish_order(struct replay *p, uint32_t rank, struct err *err)
{
    const struct order *s = learner_get_order(p->l, rank);
    uint32_t steps = p->e.push.steps;

    if (s->terms.limit_ns == 0)
        return 0;
    if (steps > s->n || (steps == 0 && !s->is_empty))
        return jcur_fail(&p->e.at, err, "%u steps of an order of %u", steps,
                         s->n);
    return learner_finish(p->l, rank, steps, p->e.push.begin, err);
}

int
replay_on_push(struct replay *p, struct err *err)
{
    const struct policy_host_push *mine;
    struct policy_host_push push;
    uint64_t version;
    uint32_t rank;

    if (take_rank(p, POLICY_HOST_RUNNING, &rank, err) != 0)
        return -1;
    if (p->host && json_object_get(p->e.at.v, "scripted"))
        policy_host_script_times(p->host);
    if (!p->l)
        return push_of_program(p, rank, err);
    if (finish_order(p, rank, err) != 0)
        return -1;
    version = learner_get_order(p->l, rank)->version;
    learner_deliver(p->l, rank);
    mine = learner_get_push(p->l, rank);
    push = *mine;
    if (p->e.kind != EVENT_PASSED || !isnan(p->e.push.loss))
        push.loss = p->e.push.loss; /* only the last stage tells one */
    push.gradient_norm = p->e.push.norm;
    if (!isnan(p->e.push.distance))
        push.distance = p->e.push.distance;
    push.spread = p->e.push.spread;
    push.compute_ns = llround(p->e.push.compute_s * 1e9);
    push.bytes = (uint64_t)p->e.push.bytes;
    push.transfer_ns = llround(p->e.push.transfer_s * 1e9);
    if (p->result->strange_line == 0 && !p->result->has_devices &&
        (!is_same(push.loss, mine->loss, version) ||
         !is_same(push.gradient_norm, mine->gradient_norm, version)))
        p->result->strange_line = p->trace.number;
    /* the coordinator withheld such pushes from the policy */
    if (!p->host || !isfinite(push.loss) || !isfinite(push.gradient_norm))
        return 0;
    return policy_host_push(p->host, p->now_ns, rank, &push, err);
}

/* Repeats the mini-batches on newer parameters; the policy is not involved. */
int
replay_on_retry(struct replay *p, struct err *err)
{
    uint32_t rank;

    if (take_rank(p, POLICY_HOST_RUNNING, &rank, err) != 0)
        return -1;
    if (!p->l)
        return 0;
    if (!order_is_pending(learner_get_order(p->l, rank)))
        return jcur_fail(&p->e.at, err, "worker %u has no order", rank);
    return learner_retry(p->l, rank, err);
}

/* Clears the state of a worker that has come back after the start, also of one
 * without work, whose loss was not reported to the policy. */
int
replay_on_ready(struct replay *p, struct err *err)
{
    uint32_t rank;

    if (!p->is_started || !p->l)
        return 0;
    if (replay_get_rank(p, &rank, err) != 0)
        return -1;
    learner_reset_worker(p->l, rank);
    return 0;
}

/* Returns the mini-batches of a running worker before the policy gets LEAVE;
 * the host drops the push of a held one. */
int
replay_on_leave(struct replay *p, struct err *err)
{
    uint32_t rank;

    if (replay_get_rank(p, &rank, err) != 0)
        return -1;
    p->left = rank;
    if (p->l && learner_lose(p->l, rank, err) != 0)
        return -1;
    if (!p->host || policy_host_get_state(p->host, rank) == POLICY_HOST_RUNNING)
        if (p->l && learner_drop(p->l, rank, err) != 0)
            return -1;
    if (!p->host)
        return 0;
    return replay_take_time(p, err) == 0
               ? policy_host_leave(p->host, p->now_ns, rank, err)
               : -1;
}

/* An "idle" that answers no release: a program has found nothing to do. */
int
replay_on_finish(struct replay *p, struct err *err)
{
    uint32_t rank;

    if (take_rank(p, POLICY_HOST_RUNNING, &rank, err) != 0)
        return -1;
    return policy_host_finish(p->host, p->now_ns, rank, err);
}

int
replay_on_recover(struct replay *p, struct err *err)
{
    (void)err;
    p->result->samples = event_undo(&p->e, p->result->samples);
    return 0;
}

int
replay_on_wake(struct replay *p, struct err *err)
{
    if (!p->host)
        return 0;
    return replay_take_time(p, err) == 0
               ? policy_host_advance(p->host, p->now_ns, err)
               : -1;
}
