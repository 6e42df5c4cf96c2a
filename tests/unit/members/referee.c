/* SPDX-License-Identifier: Apache-2.0 */
/* What must hold in every run, whatever the faults and the order of events. */
#include "rig.h"

#include <math.h>
#include <string.h>

/* What the first member that got a result was told, by occasion. */
static struct told {
    uint64_t hash; /* 0: no member has got it */
    uint64_t step, sum_hash;
    unsigned ranks; /* bits of those that have got it */
} told[512];

static uint64_t n_steps; /* the most that a script has taken */

/* The plan and the count of sums after the last event. */
static struct watched {
    uint64_t plan, n_sums;
    bool is[N_SIGHTS];
} watched;

void
referee_begin(void)
{
    memset(told, 0, sizeof told);
    n_steps = 0;
    watched = (struct watched){0};
}

uint64_t
referee_get_occasion(void)
{
    return rig.co->lockstep->n_calls + rig.co->lockstep->n_entries;
}

static bool
is_state_of(const struct state *s, const float *values)
{
    return s->place.values_hash == wire_hash(values, N_FLOATS * sizeof *values);
}

/* Faults cost nothing while one of the first workers is untouched, unless that
 * may have rested. */
static bool
may_cost(unsigned what)
{
    unsigned untouched =
        ((1u << rig.plan->setup->workers) - 1) & ~rig.hit_ranks;

    return (rig.costs & what) && (!untouched || rig.outcome.saw[SAW_REST]);
}

/* ---- results ------------------------------------------------------------- */

static unsigned
count_flagged(const struct answer *a, uint32_t flag)
{
    unsigned n = 0;

    for (uint32_t i = 0; i < a->m.n_members; i++)
        n += (a->member[i].flags & flag) != 0;
    return n;
}

/* A newcomer is at the step of the state that it gets. */
static uint64_t
get_entry_step(const struct process *p, const struct answer *a)
{
    return a->m.flags & EBSP_RESULT_STATE ? a->notes.state.place.step
                                          : p->script.first_step;
}

static void
check_same_for_all(const struct process *p, const struct answer *a)
{
    uint64_t step = p->agent.call.kind == EBSP_COLLECT_ENTER
                        ? get_entry_step(p, a)
                        : p->script.state.place.step;
    uint64_t hash = a->m.from;
    uint64_t sum_hash =
        a->m.flags & MSG_RESULT_ROUTED ? wire_hash(a->sum, sizeof a->sum) : 0;
    struct told *t;

    if (!must(a->occasion < ARRAY_LEN(told), "the calls do not end"))
        return;
    for (const struct msg_member *m = a->member; m < a->member + a->m.n_members;
         m++)
        hash = rng_hash(hash, m->rank << 8 | m->flags, m->share);
    t = &told[a->occasion];
    if (!t->hash)
        *t = (struct told){hash, step, sum_hash, 0};
    must(t->hash == hash, "worker %u is told of other members or shares",
         p->rank);
    must(t->step == step, "worker %u is at another step", p->rank);
    must(t->sum_hash == sum_hash, "worker %u gets other bits", p->rank);
    must(!(t->ranks >> p->rank & 1), "worker %u gets a result twice", p->rank);
    t->ranks |= 1u << p->rank;
}

/* The notes are those of the members that have given tensors. */
static void
check_sum(const struct process *p, const struct answer *a)
{
    double sum[N_FLOATS] = {0}, weight = 0;
    double tolerance = rig.plan->setup->compresses ? 2 : 1e-3;
    bool is_right = true;

    for (size_t k = 0; k < a->m.n_notes / sizeof *a->notes.step; k++) {
        const struct step_note *x = &a->notes.step[k];
        double samples = x->cut[x->rank];

        weight += samples;
        for (size_t i = 0; i < N_FLOATS; i++)
            sum[i] += samples * script_get_gradient(x, i);
    }
    weight = fmax(weight, 1);
    for (size_t i = 0; i < N_FLOATS; i++)
        is_right &= fabs(a->sum[i] - sum[i] / weight) < tolerance;
    must(is_right, "worker %u gets a sum that is not that of the members",
         p->rank);
}

static void
check_step(const struct process *p, const struct answer *a)
{
    const struct step_note *own = &p->script.note;
    uint32_t n_samples = 0;
    bool is_listed = false;

    must(a->m.n_notes == a->m.n_members * sizeof *own, "a note is missing");
    for (uint32_t k = 0; k < a->m.n_members; k++) {
        const struct step_note *x = &a->notes.step[k];

        must(x->rank == a->member[k].rank, "a note is that of another member");
        must(!memcmp(&x->place, &own->place, sizeof x->place),
             "workers %u and %u have different models", p->rank, x->rank);
        must(!memcmp(x->cut, own->cut, sizeof x->cut),
             "workers %u and %u have cut differently", p->rank, x->rank);
        is_listed |= x->rank == p->rank;
        n_samples += x->cut[x->rank];
    }
    rig.outcome.lacks_share |= n_samples < BATCH;
    must(is_listed, "worker %u has no part in its own step", p->rank);
    if (own->place.step >= n_steps)
        n_steps = own->place.step + 1;
    rig.outcome.saw[SAW_STEP_BESIDE_CHECKPOINT] |=
        rig.co->model->saved.is_travelling;
    rig.outcome.saw[SAW_SECOND_SUM] |= a->is_second;
    rig.outcome.saw[SAW_RETURN] |= p->agent.is_repeated;
}

static void
check_entry(const struct process *p, const struct answer *a)
{
    bool has_giver = count_flagged(a, EBSP_MEMBER_CALLED) > 0;
    uint64_t step = get_entry_step(p, a);

    if (a->m.flags & EBSP_RESULT_STATE) {
        must(is_state_of(&a->notes.state, a->sum),
             "worker %u gets values that are not those of the state", p->rank);
        rig.outcome.saw[has_giver ? SAW_NEWCOMER : SAW_CHECKPOINT] = true;
    } else {
        must(!has_giver, "worker %u enters without a state", p->rank);
    }
    if (a->m.flags & EBSP_RESULT_OVER)
        rig.outcome.finishers |= 1u << p->rank;
    if (has_giver)
        return;
    rig.outcome.has_lost_all |= step == 0 && n_steps > 0;
    rig.outcome.restarter = p->rank;
    /* A training may begin before the checkpoint of the last one is written. */
    must(step == rig.saved.state.place.step ||
             (!(a->m.flags & EBSP_RESULT_STATE) &&
              step > rig.saved.state.place.step),
         "the run does not go on from its last checkpoint");
    must(step == n_steps || may_cost(COSTS_STATE),
         "the run goes back although no state was lost");
}

void
referee_check_answer(const struct process *p, const struct answer *a)
{
    const struct msg_collect *call = &p->agent.call;

    log_debug(rig.co->c.log, "result",
              "rank=%u kind=%u step=%u flags=%#x members=%u", p->rank,
              call->kind, (unsigned)call->steps, a->m.flags, a->m.n_members);
    must(p->agent.has_call, "worker %u gets a result without a call", p->rank);
    must(!(a->m.flags & (MSG_RESULT_REFUSED | EBSP_RESULT_ASTRAY)),
         "worker %u has made another call than the lead", p->rank);
    must(call->kind != EBSP_COLLECT_STEP || !(a->m.flags & EBSP_RESULT_OUT) ||
             (rig.hit_ranks >> p->rank & 1),
         "worker %u is sent out for the fault of another", p->rank);
    /* The next sum does not wait until a removed worker has read this one. */
    if (a->m.n_members == 0 || p->is_removed)
        return;
    must(count_flagged(a, EBSP_MEMBER_LEADS) == 1, "there is not one lead");
    check_same_for_all(p, a);
    if (call->kind == EBSP_COLLECT_ENTER)
        check_entry(p, a);
    else
        must(a->m.from >= call->uncut,
             "worker %u gets shares for a mini-batch that it has cut", p->rank);
    if (call->kind == EBSP_COLLECT_STEP)
        check_step(p, a);
    if (call->kind == EBSP_COLLECT_STEP || call->kind == EBSP_COLLECT_PLAIN)
        check_sum(p, a);
    if (a->m.flags & EBSP_RESULT_TAKES_LEAD) {
        must(is_state_of(&a->notes.state, p->script.values),
             "worker %u takes over without the lead's state", p->rank);
        rig.outcome.saw[SAW_HANDOVER] = true;
    }
}

/* ---- the coordinator ----------------------------------------------------- */

void
referee_check_saved(void)
{
    const struct saved *s = &rig.saved;

    must(is_state_of(&s->state, s->values),
         "a checkpoint has values that are not those of its state");
    must(s->samples == s->state.place.samples,
         "a checkpoint counts %u samples, but its model has had %u",
         (unsigned)s->samples, (unsigned)s->state.place.samples);
}

bool
referee_is_deserted(void)
{
    const struct coordinator *co = rig.co;

    if (co->state.phase != COORDINATOR_TRAINING ||
        coordinator_count(co, SLOT_REMAINING) != 1 || co->lockstep->lacks_saver)
        return false;
    EACH_SLOT (w, co)
        if (slot_is(w, SLOT_REMAINING) && w->conn && !lockstep_is_member(w))
            return rig.process[w->rank]->agent.has_ended;
    return false;
}

static void
watch_states(const struct coordinator *co)
{
    const struct upload *u = &co->lockstep->state.upload[UPLOAD_OF_CHECKPOINT];
    bool *saw = rig.outcome.saw;

    saw[SAW_ORPHAN] |= u->is_orphaned;
    saw[SAW_CONTINUED_UPLOAD] |= u->in.pace.n_got > 0 &&
                                 u->in.pace.n_open > 0 &&
                                 u->in.pace.base_ns == 0;
    EACH_SLOT (w, co) {
        const struct offer *o = &w->lockstep->blobs.offer;

        saw[SAW_OVERTAKING] |=
            restart_get_awaited(co) && w->lockstep->newcomer.seen_state_s > 0;
        if (!o->blob || blob_is_whole(o->blob))
            continue;
        saw[SAW_RELAYED_STATE] |= o->n_sent > 0;
        saw[SAW_SHARED_STATE] |= o->stage == OFFER_HELD;
        must(!o->holds_result || o->stage == OFFER_HELD,
             "worker %u waits for a state that may never come", w->rank);
    }
}

void
referee_check_members(void)
{
    const struct coordinator *co = rig.co;

    watch_states(co);
    EACH_SLOT (w, co) /* a removal may have waited for a checkpoint */
        if (w->request == RANK_REMOVED && !w->lockstep->rank.is_leaving &&
            rig.process[w->rank])
            rig.process[w->rank]->is_removed = true;
    if (co->state.phase != COORDINATOR_TRAINING)
        return;
    EACH_MEMBER (w, co) {
        must(w->conn && w->state == SLOT_READY &&
                 policy_host_knows(co->host, w->rank),
             "member %u does not take part", w->rank);
        must(lockstep_is_member(&co->slot[co->lead]), "the lead is no member");
        must(w->lockstep->is_newcomer ||
                 !co->slot[co->lead].lockstep->is_newcomer,
             "a newcomer leads although worker %u was there from the start",
             w->rank);
    }
}

static void
classify_plan(const struct sum_plan *p, bool is[N_SIGHTS])
{
    unsigned roots = 0;

    is[SAW_CENTRAL_PLAN] = sum_plan_is_central(p) && p->n_hosts > 1;
    is[SAW_NO_COORDINATOR] = sum_plan_get_load(p, 0) == 0 && p->n_hosts > 1;
    for (size_t k = 0; k < p->n_trees; k++) {
        const uint32_t *parent = p->parent + k * p->n_hosts;

        for (uint32_t h = 0; h < p->n_hosts; h++) {
            roots |= parent[h] == SUM_ROOT ? 1u << h : 0;
            is[SAW_RELAY] |=
                parent[h] < p->n_hosts && parent[parent[h]] != SUM_ROOT;
        }
    }
    is[SAW_SEVERAL_ROOTS] = roots & (roots - 1);
}

/* A plan counts as seen when a sum of it stands. */
void
referee_watch_plans(void)
{
    const struct run_routes *r = &rig.co->lockstep->routes;

    for (int i = 0; r->n_sums > watched.n_sums && i < N_SIGHTS; i++)
        rig.outcome.saw[i] |= watched.is[i];
    if (r->planned.number != watched.plan) {
        watched = (struct watched){.plan = r->planned.number};
        classify_plan(&r->plan, watched.is);
    }
    watched.n_sums = r->n_sums;
}

void
referee_check_end(void)
{
    const struct err *failure = coordinator_get_failure(rig.co);
    bool is_complete = rig.saved.state.place.step == rig.plan->setup->steps;
    /* The script that was to save the model may not have done so. */
    bool lacks_saver = is_complete && rig.is_end_hit;
    /* After the first training a new process needs a new session. */
    unsigned fatal = coordinator_is_past_first_training(rig.co)
                         ? COSTS_RANK | COSTS_STATE
                         : COSTS_RANK;

    if (!failure->code)
        must(is_complete || ((rig.costs & COSTS_REST) &&
                             (rig.saved.state.place.step == n_steps ||
                              may_cost(COSTS_STATE))),
             "the run ends without a checkpoint of its last step");
    else if (strstr(failure->text, "0 workers left") ||
             strstr(failure->text, "have to take back steps"))
        must(may_cost(fatal) || (lacks_saver && (rig.costs & fatal)),
             "the run fails: %s", failure->text);
    else
        must(failure->code != ERR_BUG &&
                 (lacks_saver ||
                  ((rig.costs & COSTS_REST) && rig.co->lacks_saver)),
             "the run fails: %s", failure->text);
}
