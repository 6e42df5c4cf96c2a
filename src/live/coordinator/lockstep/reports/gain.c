/* SPDX-License-Identifier: Apache-2.0 */
/* Gives the members' times to gain/meter.h, and logs its estimates. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/scripted.h"

#include <math.h>

#define LOG_EVERY_NS NS_PER_S
#define OUTAGE_NS    (2 * NS_PER_S) /* without a frame or a heartbeat */
/* What the Python package may take for a mini-batch, without timing it. */
#define UNSEEN_S 3e-3

static double
seconds(int64_t ns)
{
    return ns > 0 ? clock_seconds(ns) : 0;
}

static struct gain_step
describe_step(const struct coordinator *co, int64_t since_ns, int64_t now_ns)
{
    const struct msg_collect *lead = &co->slot[co->lead].lockstep->call;
    struct gain_step step = {.seconds = seconds(now_ns - since_ns),
                             .batches = lead->batches,
                             .total = lead->total,
                             .least = co->c.job->program.model.least,
                             .unseen_s = UNSEEN_S,
                             .is_whole = lead->flags & EBSP_COLLECT_WHOLE};

    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct slot_lockstep *s = co->slot[i].lockstep;

        if (lockstep_is_member(&co->slot[i]) &&
            s->call.kind == EBSP_COLLECT_STEP) {
            step.samples += s->call.samples;
            step.work += lockstep_count_work(&co->slot[i]);
        }
    }
    return step;
}

/* After its last step a script evaluates and saves. */
static struct gain_part
describe_part(const struct worker_slot *w, int64_t since_ns, int64_t now_ns)
{
    const struct slot_lockstep *s = w->lockstep;
    const struct msg_collect *m = &s->call;
    int64_t joined_ns = w->sums.present_since_ns;
    int64_t present_ns =
        now_ns - (joined_ns > since_ns ? joined_ns : since_ns) - s->silent_ns;
    struct gain_part p = {
        .rank = w->rank,
        .present_s = seconds(present_ns),
        .wait_s = seconds(s->behind_ns),
        .slowness = w->push_msg.factor ? w->push_msg.factor / 1000.0 : 1};

    if (m->kind != EBSP_COLLECT_STEP) {
        p.away_s = seconds(present_ns - s->behind_ns);
        return p;
    }
    p.samples = m->samples;
    p.work = lockstep_count_work(w);
    p.is_timed = !(m->flags & EBSP_COLLECT_UNTIMED);
    /* The dummy batch of a planned window may be unusually short. */
    p.is_timed &= m->samples > 0 || !s->window.is_planned;
    p.train_s = seconds(m->times.data_ns + m->times.compute_ns -
                        clamp_ns(m->exchange_ns, m->times.compute_ns));
    p.away_s = seconds(m->away_ns);
    return p;
}

static double
get_scripted_seconds(const struct worker_slot *w)
{
    const struct slot_lockstep *s = w->lockstep;
    bool has_stepped =
        lockstep_is_member(w) && s->call.kind == EBSP_COLLECT_STEP;

    return has_stepped ? scripted_get_share_seconds(w) : 0;
}

/* If a test states the times, a step lasts as long as its slowest member
 * computes, and the others wait for that one.  Nothing else takes any time. */
static void
script_step(const struct coordinator *co, struct gain_step *step)
{
    if (scripted_get_share_seconds(&co->slot[co->lead]) == 0)
        return;
    step->seconds = step->unseen_s = 0;
    EACH_SLOT (w, co)
        step->seconds = fmax(step->seconds, get_scripted_seconds(w));
}

static void
script_part(const struct worker_slot *w, const struct gain_step *step,
            struct gain_part *part)
{
    if (scripted_get_share_seconds(w) == 0)
        return;
    part->present_s = step->seconds;
    part->train_s = get_scripted_seconds(w);
    part->wait_s = part->present_s - part->train_s;
    part->away_s = 0;
    /* The stated time leaves out the samples of a dummy batch. */
    part->is_timed &= part->samples > 0;
}

static void
note_pass(struct worker_slot *w, double train_s)
{
    double *least_s = &w->lockstep->rank.least_pass_s;

    if (train_s > 0 && (*least_s == 0 || train_s < *least_s))
        *least_s = train_s;
}

bool
lockstep_wants_solos(const struct coordinator *co)
{
    return co->lockstep->gain.n_steps > GAIN_TRIAL_WARM_UP;
}

/* A loader that reads ahead brings a solo some steps after its releases.  A
 * step that cannot be shared looks the same, but has had no such releases. */
static bool
take_solo(struct coordinator *co, const struct gain_step *step)
{
    uint32_t *n_due = &co->lockstep->gain.n_due_solos;
    uint32_t n_others = 0, n_spared = 0;

    EACH_MEMBER (w, co) {
        n_others += w->rank != co->lead;
        n_spared += w->rank != co->lead && w->lockstep->rests;
    }
    if (!lockstep_wants_solos(co) || n_others == 0 || step->samples == 0)
        return false;
    *n_due += n_spared == n_others;
    if (*n_due == 0 ||
        co->slot[co->lead].lockstep->call.samples < step->samples)
        return false;
    --*n_due;
    return true;
}

static void
count_step(struct coordinator *co, int64_t now_ns)
{
    struct run_lockstep *l = co->lockstep;
    int64_t since_ns = l->gain.step_ns ? l->gain.step_ns : co->state.start_ns;
    struct gain_step step = describe_step(co, since_ns, now_ns);

    if (co->c.job->program.is_trial && step.samples > 0 &&
        l->gain.n_steps++ == GAIN_TRIAL_WARM_UP)
        gain_meter_restart(&l->gain.meter);
    step.is_solo = take_solo(co, &step);
    script_step(co, &step);
    gain_meter_begin(&l->gain.meter, &step);
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++) {
        struct gain_part part;

        if (!lockstep_is_member(w))
            continue;
        part = describe_part(w, since_ns, now_ns);
        script_part(w, &step, &part);
        note_pass(w, part.train_s);
        w->lockstep->behind_ns = w->lockstep->silent_ns = 0;
        if (gain_meter_add(&l->gain.meter, &part) != 0)
            log_warn(co->c.log, "run", "no memory to estimate the gain");
    }
    gain_meter_end(&l->gain.meter);
    l->gain.step_ns = now_ns;
}

void
lockstep_count_silence(struct coordinator *co)
{
    int64_t now_ns = clock_now_ns();

    EACH_SLOT (w, co) {
        struct slot_lockstep *s = w->lockstep;
        int64_t heard_ns = w->conn ? conn_get_last_heard(w->conn) : now_ns;

        if (!lockstep_is_member(w) || now_ns - heard_ns < OUTAGE_NS)
            continue;
        if (s->silent_until_ns < heard_ns)
            s->silent_until_ns = heard_ns;
        s->silent_ns += now_ns - s->silent_until_ns;
        s->silent_until_ns = now_ns;
    }
}

/* Alone the script would have trained since it has begun to join. */
void
lockstep_count_join(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    const struct slot_lockstep *s = w->lockstep;
    int64_t began_ns =
        s->called_ns - clamp_ns(s->call.exchange_ns, s->called_ns - 1);

    if (w->rank == 0 && s->call.kind == EBSP_COLLECT_ENTER &&
        s->call.exchange_ns > 0 && co->lockstep->gain.step_ns == 0)
        co->lockstep->gain.step_ns = began_ns;
}

void
lockstep_count_wait(struct worker_slot *w, int64_t until_ns)
{
    w->lockstep->behind_ns += until_ns - w->lockstep->called_ns;
}

void
lockstep_count_gain(struct coordinator *co)
{
    uint32_t kind = co->slot[co->lead].lockstep->call.kind;
    int64_t now_ns = clock_now_ns();

    EACH_MEMBER (w, co)
        lockstep_count_wait(w, now_ns - w->lockstep->routes.moving_ns);
    /* The end of a trial is not the script's, and says nothing about a run. */
    if (kind != EBSP_COLLECT_STEP &&
        (kind != EBSP_COLLECT_END || co->c.job->program.is_trial))
        return;
    count_step(co, now_ns);
    if (now_ns - co->lockstep->gain.logged_ns >= LOG_EVERY_NS)
        lockstep_log_gain(co);
}

/* A run that has never had a second worker has nothing to compare. */
void
lockstep_log_gain(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;

    if (co->c.job->workers < 2 && l->gain.meter.n_workers < 2)
        return;
    co->gain = gain_meter_estimate(&l->gain.meter);
    if (!(co->gain.times > 0))
        return;
    l->gain.logged_ns = clock_now_ns();
    gain_log(&co->gain, co->c.events, l->gain.logged_ns);
}
