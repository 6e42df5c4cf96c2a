/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a run in lockstep trains what its script trains alone.  The programs
 * examine their losses, and the coordinator knows how the gradients travel. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

/* A step counts once, however many members and passes report it. */
static void
count_step(uint64_t *count, bool *is_counted)
{
    *count += !*is_counted;
    *is_counted = true;
}

/* A report comes before its member's next call, so the last call that was
 * completed tells the step.  A step may have several calls. */
static void
count_affected(struct coordinator *co)
{
    uint64_t step = co->model->ledger.steps + 1;

    co->verdict.steps.affected += step != co->lockstep->affected_step;
    co->lockstep->affected_step = step;
    co->verdict.was_patient =
        coordinator_faults(co)->silence.least_ns >= 60 * NS_PER_S;
}

void
lockstep_judge_report(struct coordinator *co, const struct msg_report *m)
{
    struct verdict *v = &co->verdict;

    if (m->kind == EBSP_REPORT_COMPARED)
        count_step(&v->steps.compared, &co->lockstep->next_step.is_compared);
    if (m->kind == EBSP_REPORT_WATCHED)
        count_step(&v->steps.watched, &co->lockstep->next_step.is_watched);
    if (m->kind == EBSP_REPORT_DIFFERENT &&
        (m->samples & EBSP_FINDING_AFFECTED))
        count_affected(co);
    if (m->kind == EBSP_REPORT_UNCHECKED || m->kind == EBSP_REPORT_WATCHED)
        v->is_beyond_check |= (m->samples & EBSP_FINDING_NO_CHECK) != 0;
    if (m->kind == EBSP_REPORT_SAME || m->kind == EBSP_REPORT_COMPARED ||
        m->kind == EBSP_REPORT_WATCHED)
        verdict_add(v, VERDICT_SAME, m->text);
    else if (m->kind == EBSP_REPORT_UNCHECKED)
        verdict_add(v, VERDICT_UNCHECKED, m->text);
    else if (m->kind == EBSP_REPORT_DIFFERENT)
        verdict_add(v, VERDICT_DIFFERENT, m->text);
    else if (m->kind == EBSP_REPORT_UNTRAINED && m->samples <= INT64_MAX)
        v->untrained = m->samples;
}

static bool
is_compressed(const struct coordinator *co)
{
    uint32_t bits = lockstep_get_sync(co).bits;

    return codecs_get_spec(co->c.job, CODEC_PUSH, bits).kind != CODEC_NONE ||
           codecs_get_spec(co->c.job, CODEC_PULL, bits).kind != CODEC_NONE;
}

/* Under --ddp equal shares are the mini-batches that torchrun gives. */
static bool
is_cut(const struct coordinator *co)
{
    uint64_t first = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        const struct msg_collect *m = &w->lockstep->call;

        if (!lockstep_is_member(w) || m->samples == 0 ||
            (m->flags & EBSP_COLLECT_WHOLE))
            continue;
        if (first > 0 && (!co->c.job->program.is_ddp || m->samples != first))
            return true;
        first = m->samples;
    }
    return false;
}

void
lockstep_judge_step(struct coordinator *co)
{
    const struct msg_collect *lead = &co->slot[co->lead].lockstep->call;

    EACH_MEMBER (w, co)
        if (w->rank == co->lead || w->lockstep->call.samples > 0)
            program_judge_differences(w);
    co->verdict.steps.cut += is_cut(co);
    co->lockstep->next_step.is_compared = false;
    co->lockstep->next_step.is_watched = false;
    if (lockstep_count_members(co) < 2 || co->c.job->program.is_ddp)
        return;
    if (lead->flags & EBSP_COLLECT_MOVES)
        verdict_add(&co->verdict, VERDICT_DIFFERENT,
                    "the workers take local steps, and then average their "
                    "models");
    if (is_compressed(co))
        verdict_add(&co->verdict, VERDICT_DIFFERENT,
                    "the all-reduce is compressed");
}

void
lockstep_conclude(struct coordinator *co)
{
    if (coordinator_get_verdict(co).kind == VERDICT_NONE)
        verdict_add(&co->verdict, VERDICT_UNCHECKED,
                    coordinator_count_updates(co) == 0
                        ? "nothing was trained"
                        : "no program has examined its loss");
    lockstep_log_gain(co);
    lockstep_explain_rests(co);
    routes_conclude(co);
}
