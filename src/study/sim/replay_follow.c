/* SPDX-License-Identifier: Apache-2.0 */
/* Carries out the recorded actions, without a policy. */
#include "base/err.h"
#include "study/sim/replay_impl.h"

#include <ebsp/policy.h>

#include <math.h>

/* The rank of an ADD or DROP, whose contribution must be pending. */
static int
get_pending(const struct replay *p, uint32_t *rank, struct err *err)
{
    if (replay_get_rank(p, rank, err) != 0)
        return -1;
    if (order_is_pending(learner_get_order(p->l, *rank)))
        return 0;
    return jcur_fail(&p->e.at, err, "no contribution of worker %u is pending",
                     *rank);
}

/* Repeats a release.  The mini-batches come from the same seeded order; if they
 * differ, recording and job do not belong together. */
static int
follow_release(struct replay *p, struct err *err)
{
    const struct event_release *v = &p->e.release;
    const struct policy_host_release *how = &v->how;
    const struct jcur *at = &p->e.at;
    const struct order *s;
    uint32_t rank, shard;
    bool none;

    if (replay_get_rank(p, &rank, err) != 0 ||
        replay_get_shard(p, &shard, err) != 0)
        return -1;
    s = learner_get_order(p->l, rank);
    if (order_is_pending(s))
        return jcur_fail(at, err, "worker %u is released a second time", rank);
    if (how->keep && s->iteration == 0 && !s->mixed && !s->has_replica)
        return jcur_fail(at, err, "worker %u has no parameters to keep", rank);
    if (p->has_peers && (how->contribution != EBSP_PUSH_LOCAL || how->end > 0))
        return jcur_fail(at, err, "the order is not LOCAL");
    if (how->keep && s->carried.n > 0 &&
        how->contribution == EBSP_PUSH_GRADIENT)
        return jcur_fail(at, err, "worker %u carries local work", rank);
    if ((how->overlap > 0 || s->ahead.n > 0) &&
        (how->contribution != EBSP_PUSH_DELTA || how->limit_ns > 0 ||
         how->end > 0))
        return jcur_fail(at, err, "only plain deltas overlap");
    if (learner_release(p->l, rank, shard, how, &none, err) != 0)
        return -1;
    if (s->is_empty && v->steps == 0)
        return 0;
    if (none || s->n != v->steps || s->cursor[0].epoch != v->first.epoch ||
        s->cursor[0].first != v->first.first ||
        s->cursor[0].count != v->first.count)
        return jcur_fail(at, err, REPLAY_OTHER_JOB);
    return replay_check_rest(p, s, err);
}

static int
check_weight(const struct replay *p, double weight, struct err *err)
{
    return isnan(weight) ? jcur_fail(&p->e.at, err, "the weight is missing")
                         : 0;
}

static int
follow_add(struct replay *p, struct err *err)
{
    double weight = p->e.add.weight;
    uint32_t rank;

    if (get_pending(p, &rank, err) != 0 || check_weight(p, weight, err) != 0)
        return -1;
    return learner_add(p->l, rank, weight, err);
}

int
replay_check_shared(const struct replay *p, const struct event_shared *v,
                    struct err *err)
{
    const struct ledger *l = learner_get_ledger(p->l);

    return (uint64_t)v->first == assign_get_shared(l->assign)
               ? 0
               : jcur_fail(&p->e.at, err, REPLAY_OTHER_JOB);
}

static int
follow_shared_add(struct replay *p, struct err *err)
{
    const struct event_add *v = &p->e.add;

    if (check_weight(p, v->weight, err) != 0 ||
        replay_check_shared(p, &v->shared, err) != 0)
        return -1;
    return learner_add_shared(p->l, v->weight, v->shared.steps, err);
}

static int
follow_retain(struct replay *p, struct err *err)
{
    uint32_t rank;

    return get_pending(p, &rank, err) == 0 ? learner_retain(p->l, rank, err)
                                           : -1;
}

static int
follow_reuse(struct replay *p, struct err *err)
{
    const struct event_add *v = &p->e.add;
    const struct retained *kept;
    uint32_t rank;

    if (replay_get_rank(p, &rank, err) != 0 ||
        check_weight(p, v->weight, err) != 0)
        return -1;
    kept = learner_get_order(p->l, rank)->retained;
    if (!kept || kept->order.iteration != (uint64_t)v->iteration)
        return jcur_fail(&p->e.at, err,
                         "this push of worker %u is not retained", rank);
    return learner_reuse(p->l, rank, v->weight, err);
}

static int
follow_commit(struct replay *p, struct err *err)
{
    const struct event_commit *v = &p->e.commit;
    double lr;

    if (check_weight(p, v->weight, err) != 0)
        return -1;
    return learner_commit(p->l, v->weight, v->pushes, v->is_covered, &lr, err);
}

static int
follow_drop(struct replay *p, struct err *err)
{
    uint32_t rank;

    if (replay_get_rank(p, &rank, err) != 0)
        return -1;
    /* The mini-batches of a lost worker's push were returned when it left. */
    if (rank == p->left && learner_get_order(p->l, rank)->n == 0)
        return 0;
    return get_pending(p, &rank, err) == 0 ? learner_drop(p->l, rank, err) : -1;
}

int
replay_follow(struct replay *p, struct err *err)
{
    if (!p->l)
        return 0;
    switch (p->e.kind) {
    case EVENT_ADD:
        return follow_add(p, err);
    case EVENT_RETAIN:
        return follow_retain(p, err);
    case EVENT_REUSE:
        return follow_reuse(p, err);
    case EVENT_DEBIAS:
        return learner_debias(p->l, p->e.debias_rounds, err);
    case EVENT_SHARED_ADD:
        return follow_shared_add(p, err);
    case EVENT_COMMIT:
        return follow_commit(p, err);
    case EVENT_DROP:
        return follow_drop(p, err);
    case EVENT_MIX:
        return replay_mix(p, NULL, err);
    default:
        return follow_release(p, err);
    }
}
