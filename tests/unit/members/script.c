/* SPDX-License-Identifier: Apache-2.0 */
/* The loop of ebsp/client.h, with a loader that cuts mini-batches ahead. Unlike
 * the Python package, it does not make up for the samples of a lost member. */
#include "rig.h"

#include <string.h>

#define SAMPLE_NS (10 * MS)
#define SLOW_NS   NS_PER_S   /* that a slow rank adds to a step */
#define LONG_NS   (100 * MS) /* of an exchange over a congested link */

float
script_get_gradient(const struct step_note *note, size_t i)
{
    uint64_t x =
        (note->place.values_hash + i + 1) * UINT64_C(0x9e3779b97f4a7c15);

    return (float)(x >> (10 * note->rank + 14) & 1023);
}

static void
call(struct process *p, struct msg_collect m, const void *note)
{
    m.flags |= EBSP_COLLECT_MAY_HAND_OVER;
    m.batches = 1;
    m.steps = p->script.state.place.step;
    m.epoch = p->script.epoch;
    m.uncut = p->script.uncut;
    agent_call(p, &m, note);
}

static void
enter(struct process *p, uint32_t flags)
{
    call(p, (struct msg_collect){.kind = EBSP_COLLECT_ENTER, .flags = flags},
         NULL);
}

static void
give_state(struct process *p, uint32_t kind, uint32_t flags)
{
    struct script *s = &p->script;

    /* In every other run the lead asks for room first. */
    if (kind == EBSP_COLLECT_END && s->leads && rig.plan->seed % 2 &&
        !(p->agent.call.flags & EBSP_COLLECT_ASKS_ROOM)) {
        call(p,
             (struct msg_collect){.kind = kind,
                                  .flags = flags | EBSP_COLLECT_ASKS_ROOM},
             NULL);
        return;
    }
    call(p,
         (struct msg_collect){.kind = kind,
                              .flags = flags,
                              .factor = 1,
                              .weight = 1,
                              .n_note = s->leads ? sizeof s->state : 0},
         &s->state);
}

void
script_begin(struct process *p)
{
    struct script *s = &p->script;

    s->state.place.values_hash = wire_hash(s->values, sizeof s->values);
    enter(p, EBSP_COLLECT_IF_FIRST);
}

/* ---- a step -------------------------------------------------------------- */

static void
cut(const uint8_t *share, uint32_t *count)
{
    uint32_t shares = 0, left = BATCH;

    for (int i = 0; i < MAX_RANKS; i++)
        shares += share[i];
    for (int i = 0; i < MAX_RANKS; i++) {
        count[i] = shares > 0 ? left * share[i] / shares : 0;
        left -= count[i];
        shares -= share[i];
    }
}

static void
fill_push(struct script *s, float error)
{
    for (size_t i = 0; i < N_FLOATS; i++)
        s->push[i] = script_get_gradient(&s->note, i) + error;
}

/* Returns the flags of the call. */
static uint32_t
finish_push(struct script *s)
{
    if (!rig.plan->setup->has_buckets || s->whim == LACKS_WEIGHT)
        return 0;
    if (s->whim != CHANGES_PUSH)
        return EBSP_COLLECT_EARLY;
    fill_push(s, 0);
    rig.outcome.saw[SAW_RESEND] = true;
    return EBSP_COLLECT_EARLY | EBSP_COLLECT_RESEND;
}

static void
compute(void *process)
{
    struct process *p = process;
    struct script *s = &p->script;
    bool has_buckets = rig.plan->setup->has_buckets;
    bool is_small = rig.plan->setup->has_small_buckets;
    uint32_t n = s->note.cut[p->rank], from = rig.plan->setup->congested;
    bool is_congested = from > 0 && s->state.place.step >= from;

    if (p->is_dead || p->is_hung || p->agent.has_ended ||
        p->agent.blobs.is_orphaned)
        return;
    s->n_final += is_small ? TENSOR : BUCKET;
    if (has_buckets && s->n_final < N_FLOATS) {
        double weight = n + (s->whim == CHANGES_WEIGHT);
        struct sum_weights w = {.factor = weight, .weight = weight};

        agent_send_bucket(p, s->whim == LACKS_WEIGHT ? NULL : &w);
        rig_after(rig_draw((is_small ? 2 : 20) * MS), compute, p);
        return;
    }
    call(p,
         (struct msg_collect){.kind = EBSP_COLLECT_STEP,
                              .flags = finish_push(s),
                              .samples = n,
                              .total = BATCH,
                              .factor = n,
                              .weight = n,
                              .times.compute_ns = s->compute_ns,
                              .times.push_ns = is_congested ? LONG_NS : 0,
                              .n_note = sizeof s->note},
         &s->note);
}

static void
begin_pass(struct process *p)
{
    struct script *s = &p->script;

    s->whim = STEADY;
    if (rig.plan->setup->is_fickle && rng_below(&rig.rng, 3) == 0)
        s->whim = (enum whim)rng_below(&rig.rng, LACKS_WEIGHT + 1);
    fill_push(s, s->whim == CHANGES_PUSH ? 100 : 0);
    s->n_final = 0;
    s->compute_ns = s->note.cut[p->rank] * SAMPLE_NS + rig_draw(5 * MS) +
                    (rig.plan->setup->slow >> p->rank & 1) * SLOW_NS;
    rig_after(s->compute_ns, compute, p);
}

static void
call_plain(struct process *p)
{
    struct script *s = &p->script;
    struct msg_collect m = {.kind = EBSP_COLLECT_PLAIN};

    if (rng_below(&rig.rng, 2)) {
        fill_push(s, 0);
        m.factor = m.weight = s->note.cut[p->rank];
        m.n_note = sizeof s->note;
    }
    call(p, m, &s->note);
}

static void
begin_step(struct process *p)
{
    struct script *s = &p->script;

    s->uncut = s->state.place.step + 1 + (p->rank + rig.plan->seed) % 3;
    s->note = (struct step_note){.place = s->state.place, .rank = p->rank};
    cut(s->state.shares[0], s->note.cut);
    if (rig.plan->setup->has_plain_calls)
        call_plain(p);
    else
        begin_pass(p);
}

static void
end_step(struct script *s, const struct answer *a)
{
    for (size_t i = 0; i < N_FLOATS; i++)
        s->values[i] += a->sum[i];
    for (uint32_t i = 0; i < a->m.n_members; i++)
        s->state.place.samples += s->note.cut[a->member[i].rank];
    s->state.place.values_hash = wire_hash(s->values, sizeof s->values);
    s->state.place.step++;
    memmove(s->state.shares, s->state.shares + 1,
            sizeof s->state.shares - sizeof *s->state.shares);
}

/* ---- between two calls --------------------------------------------------- */

static bool
is_idle(const struct process *p)
{
    const struct script *s = &p->script;

    for (uint64_t k = 0; k < PLANNED; k++)
        if (s->state.shares[k][p->rank] > 0)
            return false;
    return !s->leads && s->note.cut[p->rank] == 0;
}

static void
go_on(struct process *p, uint32_t flags)
{
    const struct msg_collect *last = &p->agent.call;
    uint64_t step = p->script.state.place.step;

    p->script.epoch = step / EPOCH;
    if (step == rig.plan->setup->steps) {
        give_state(p, EBSP_COLLECT_END, 0);
    } else if (rig.plan->setup->training > 0 &&
               step == p->script.first_step + rig.plan->setup->training) {
        give_state(p, EBSP_COLLECT_END, EBSP_COLLECT_AGAIN);
    } else if ((flags & EBSP_RESULT_WANTS_STATE) &&
               last->kind == EBSP_COLLECT_STATE) {
        give_state(p, EBSP_COLLECT_STATE,
                   last->flags & EBSP_COLLECT_ONLY_SAVES);
    } else if (flags & EBSP_RESULT_WANTS_STATE) {
        give_state(p, EBSP_COLLECT_STATE,
                   flags & EBSP_RESULT_ONLY_SAVES ? EBSP_COLLECT_ONLY_SAVES
                                                  : 0);
    } else if (is_idle(p)) {
        rig.outcome.saw[SAW_REST] = true;
        enter(p, EBSP_COLLECT_IF_FIRST);
    } else {
        begin_step(p);
        if (p->script.leads) {
            rig.outcome.step[step].samples =
                (uint8_t)p->script.note.cut[p->rank];
            rig.outcome.step[step].has_few_parts =
                flags & EBSP_RESULT_FEW_PARTS;
        }
    }
}

static void
take_members(struct process *p, const struct answer *a)
{
    uint64_t step = p->script.state.place.step;
    uint8_t share[MAX_RANKS] = {0};

    for (const struct msg_member *m = a->member; m < a->member + a->m.n_members;
         m++) {
        share[m->rank] = (uint8_t)m->share;
        if (m->rank == p->rank)
            p->script.leads = m->flags & EBSP_MEMBER_LEADS;
    }
    must(a->m.from < step + PLANNED, "shares come too far ahead");
    for (uint64_t k = 0; k < PLANNED; k++)
        if (step + k >= a->m.from)
            memcpy(p->script.state.shares[k], share, sizeof share);
}

/* Returns false if the run has gone back further than the script can. */
static bool
take_state(struct script *s, const struct answer *a)
{
    if (!(a->m.flags & EBSP_RESULT_STATE))
        return s->state.place.step == s->first_step &&
               s->epoch == s->first_step / EPOCH;
    s->state = a->notes.state;
    s->uncut = s->state.place.step;
    memcpy(s->values, a->sum, sizeof s->values);
    return s->epoch <= s->state.place.step / EPOCH;
}

/* The next training goes on with the model and the counts of this one. */
static void
begin_next_training(struct process *p, const struct answer *a)
{
    struct script *s = &p->script;

    (void)take_state(s, a);
    s->first_step = s->uncut = s->state.place.step;
    s->epoch = s->first_step / EPOCH;
    must(s->first_step % rig.plan->setup->training == 0,
         "worker %u goes on without the result of its training", p->rank);
    rig.outcome.saw[SAW_NEXT_TRAINING] = true;
    agent_reopen(p);
}

void
script_take(struct process *p, const struct answer *a)
{
    struct script *s = &p->script;
    uint32_t kind = p->agent.call.kind, flags = a->m.flags;

    if (flags & EBSP_RESULT_AGAIN) {
        begin_next_training(p, a);
    } else if ((flags & EBSP_RESULT_OVER) ||
               ((flags & EBSP_RESULT_OUT) && kind == EBSP_COLLECT_END)) {
        agent_say_bye(p);
    } else if (flags & EBSP_RESULT_OUT) {
        if (a->m.n_notes > 0)
            s->epoch = a->notes.step[0].place.step / EPOCH;
        enter(p, EBSP_COLLECT_IN_EPOCH);
    } else if (a->m.n_members == 0 && kind == EBSP_COLLECT_END) {
        go_on(p, flags);
    } else if (a->m.n_members == 0) { /* it wanted to rest, but has to lead */
        begin_step(p);
    } else if (kind == EBSP_COLLECT_ENTER && !take_state(s, a)) {
        agent_exit_too_far(p);
    } else if (kind == EBSP_COLLECT_PLAIN) {
        take_members(p, a);
        begin_pass(p);
    } else {
        if (kind == EBSP_COLLECT_STEP)
            end_step(s, a);
        take_members(p, a);
        go_on(p, flags);
    }
}
