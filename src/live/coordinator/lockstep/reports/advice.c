/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of what the steps of a run show about its script, once for each cause.
 */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/scripted.h"

/* An evaluation holds the others up if it takes this much longer than the
 * lead's, and twice as long. */
#define SLOW_EVALUATION_NS clock_limit(2 * NS_PER_S)

/* The time between two epochs that a worker's is compared with.  A faster
 * worker may evaluate for all, so the lead's wait for it in calls counts, too.
 */
static int64_t
get_lead_away(const struct worker_slot *w)
{
    const struct worker_slot *lead =
        &w->coordinator->slot[w->coordinator->lead];

    return w->lockstep->share > lead->lockstep->share
               ? lead->away_ns
               : lead->lockstep->call.away_ns;
}

static void
check_evaluation(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    int64_t own_ns = w->lockstep->call.away_ns, lead_ns = get_lead_away(w);

    if (co->lockstep->has_told_evaluation || w->sums.iterations < 2 ||
        w->lockstep->is_newcomer || own_ns - lead_ns < SLOW_EVALUATION_NS ||
        own_ns < 2 * lead_ns || scripted_has_lockstep_times(w))
        return;
    co->lockstep->has_told_evaluation = true;
    log_warn(
        co->c.log, "run",
        "worker %u (%s) has held up the others for %.1f s between two "
        "epochs: if it evaluates there, evaluate less often; in a script with "
        "ebsp.join, `if ebsp.evaluates():` leaves that to one worker",
        w->rank, w->host, (double)(own_ns - lead_ns) / (double)NS_PER_S);
}

static void
tell_of_moves(struct coordinator *co)
{
    if (co->lockstep->has_told_moves || lockstep_count_members(co) < 2 ||
        !(co->slot[co->lead].lockstep->call.flags & EBSP_COLLECT_MOVES))
        return;
    co->lockstep->has_told_moves = true;
    log_warn(co->c.log, "run",
             "each worker takes steps of its own before the models are "
             "averaged (local SGD), so the result is not that of the script "
             "alone");
}

/* True if the lead's STEP has more mini-batches than the optimizer has taken
 * steps since the STEP before.  A first one is held against the steps that the
 * policy has ordered. */
static bool
accumulates(const struct coordinator *co)
{
    const struct worker_slot *lead = &co->slot[co->lead];
    const struct msg_collect *m = &lead->lockstep->call;

    if (lead->sums.iterations < 2)
        return m->batches > lockstep_get_sync(co).steps;
    return co->lockstep->last_step.steps + m->batches > m->steps;
}

/* The last window of an epoch may have one mini-batch, so a script that has
 * ever accumulated is not told to. */
static void
tell_if_indivisible(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;
    const struct worker_slot *lead = &co->slot[co->lead];
    uint64_t least = co->c.job->program.model.least;
    bool has_idle = false;

    l->has_accumulated |= accumulates(co);
    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++)
        has_idle |= lockstep_is_member(w) && w->lockstep->call.samples == 0;
    if (!l->has_told_indivisible && has_idle && lead->sums.iterations > 1 &&
        !l->has_accumulated && l->total < 2 * (least > 0 ? least : 1)) {
        l->has_told_indivisible = true;
        str_printf(
            co->obstacle, sizeof co->obstacle,
            "a step has one mini-batch of %llu sample%s, which cannot be "
            "divided: accumulate (gradient_accumulation_steps, "
            "accumulate_grad_batches, ebsp.windows), which is exact, or "
            "use -p elasticbsp",
            (unsigned long long)l->total, l->total > 1 ? "s" : "");
        log_warn(co->c.log, "run", "%s", co->obstacle);
    }
    l->last_step.steps = lead->lockstep->call.steps;
}

void
advice_count_step(struct coordinator *co)
{
    tell_of_moves(co);
    tell_if_indivisible(co);
    EACH_MEMBER (w, co)
        check_evaluation(w);
}
