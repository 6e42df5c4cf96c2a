/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/call_times.h"

#include "base/clock.h"
#include "core/job/job.h"

#include <ebsp/client.h>

#include <math.h>

/* Returns what changes in the times of a call when its first `ns` are hidden.
 */
static struct work_times
hide(const struct work_times *call, int64_t ns)
{
    int64_t push_ns = clamp_ns(ns, call->push_ns);
    int64_t wait_ns = clamp_ns(ns - push_ns, call->wait_ns);
    int64_t pull_ns = clamp_ns(ns - push_ns - wait_ns, call->pull_ns);

    return (struct work_times){.push_ns = -push_ns,
                               .wait_ns = -wait_ns,
                               .pull_ns = -pull_ns,
                               .push_hidden_ns = push_ns,
                               .pull_hidden_ns = pull_ns};
}

/* Counts the work that the program has done during its last call. */
static void
count_ahead(struct call_times *t, int64_t ahead_ns, struct work_times *total)
{
    int64_t real_ns = clamp_ns(ahead_ns, t->answered_ns - t->called_ns);
    int64_t hidden_ns = (int64_t)fmin((double)real_ns * t->stretch,
                                      (double)(t->answered_ns - t->sent_ns));
    struct work_times change = hide(&t->last, hidden_ns);

    work_times_add(&t->calls, &change);
    work_times_add(total, &change);
    t->busy_ns += real_ns;
    t->lead_ns += hidden_ns - real_ns;
}

void
call_times_begin(struct call_times *t, int64_t ahead_ns,
                 struct work_times *total)
{
    count_ahead(t, ahead_ns, total);
    t->called_ns = t->sent_ns = clock_now_ns();
    t->busy_ns += t->called_ns - t->answered_ns;
    t->last = (struct work_times){0};
    t->stretch = 1;
}

struct emulator_order
call_times_begin_step(struct call_times *t, struct msg_collect *m,
                      const struct job *j)
{
    int64_t computed_ns = t->called_ns - t->lead_ns;
    int64_t busy_ns, done_ns;

    m->idle_ns = m->times.wait_ns = clamp_ns(t->idle_ns, t->busy_ns);
    t->busy_ns -= m->idle_ns;
    m->away_ns = clamp_ns(m->away_ns, t->busy_ns);
    busy_ns = t->busy_ns - m->away_ns;
    m->times.data_ns = clamp_ns(m->times.data_ns, busy_ns);
    m->times.compute_ns = busy_ns - m->times.data_ns;
    m->exchange_ns = clamp_ns(m->exchange_ns, m->times.compute_ns);
    done_ns = clamp_ns(t->emulated_ns, m->times.compute_ns);
    t->busy_ns = t->idle_ns = t->lead_ns = 0;
    return (struct emulator_order){
        .n_steps = m->batches,
        .size = t->emulated_ns > 0 ? 0 : call_times_get_size(m, j),
        .start_ns = computed_ns - busy_ns + done_ns,
        .computed_ns = computed_ns,
        .compute_ns = m->times.compute_ns - done_ns};
}

/* The pace is left to the STEP, which knows its samples. */
struct emulator_order
call_times_begin_in_pass(struct call_times *t, const struct msg_collect *m,
                         const struct job *j)
{
    struct call_times so_far = *t;
    struct msg_collect step = *m;
    struct emulator_order o = call_times_begin_step(&so_far, &step, j);

    if (m->exchange_ns > t->in_pass_ns)
        t->meeting_ns += clamp_ns(m->exchange_ns - t->in_pass_ns, t->busy_ns);
    if (m->exchange_ns > 0)
        t->in_pass_ns = 0;
    t->is_in_pass = true;
    o.size = 0;
    return o;
}

void
call_times_send_in_pass(struct call_times *t)
{
    t->sent_ns = clock_now_ns();
    t->lead_ns += t->sent_ns - t->called_ns;
}

/* A pass in lockstep has no fixed cost unless the job names one.  A worker
 * without samples computes a whole mini-batch, or the least share of each cut
 * one, all the same. */
double
call_times_get_size(const struct msg_collect *m, const struct job *j)
{
    const json_t *emulate = json_object_get(j->doc.root, "emulate");
    double fixed = json_object_get(emulate, "fixed") ? j->emulation.fixed : 0;
    double total = (double)m->total, samples = (double)m->samples;
    double passes = m->batches;

    if (m->total == 0)
        return 1;
    if (m->flags & EBSP_COLLECT_WHOLE) {
        samples = m->samples > 0 ? samples : total;
        passes = ceil(samples / total);
    } else if (m->samples == 0) {
        samples = passes * fmax(j->program.model.least, 1);
    }
    return (fixed * passes + (1 - fixed) * samples * j->workers / total) /
           m->batches;
}

/* A policy infers from the time of computing how fast a worker is alone, so
 * the work for calls within passes counts as waiting.  So does the work for the
 * all-reduce in a step in which the worker has had all samples. */
static void
count_meetings(struct call_times *t, struct msg_collect *m)
{
    double slowness = m->slowness ? m->slowness / 1000.0 : 1;
    int64_t ns;

    if (m->total > 0 && m->samples == m->batches * m->total) {
        t->meeting_ns += m->exchange_ns;
        m->exchange_ns = 0;
    }
    ns = (int64_t)fmin((double)t->meeting_ns * slowness,
                       (double)m->times.compute_ns);
    m->times.compute_ns -= ns;
    m->times.wait_ns += ns;
    t->meeting_ns = 0;
}

void
call_times_send_step(struct call_times *t, const struct emulator_order *o,
                     struct msg_collect *m, struct work_times *total)
{
    t->sent_ns = clock_now_ns();
    if (o->computed_ns > o->start_ns)
        t->stretch = (double)(t->sent_ns - o->start_ns) /
                     (double)(o->computed_ns - o->start_ns);
    m->times.compute_ns += t->sent_ns - o->computed_ns;
    count_meetings(t, m);
    work_times_add(total, &m->times);
    work_times_add(&m->times, &t->calls);
    t->calls = (struct work_times){0};
    if (t->unslowed_ns > 0)
        m->slowness = emulator_round((double)t->emulated_ns / t->unslowed_ns);
    t->emulated_ns = 0;
    t->unslowed_ns = 0;
}

int64_t
call_times_take_result(struct call_times *t, int64_t held_ns,
                       struct work_times *total)
{
    int64_t all_ns = clock_now_ns() - t->sent_ns;
    int64_t wait_ns = clamp_ns(held_ns, all_ns);
    /* Early sums may begin to arrive while the call is still held. */
    int64_t push_ns =
        clamp_ns(t->first_ns - t->sent_ns - wait_ns, all_ns - wait_ns);

    t->last = (struct work_times){.push_ns = push_ns,
                                  .wait_ns = wait_ns,
                                  .pull_ns = all_ns - wait_ns - push_ns};
    work_times_add(&t->calls, &t->last);
    work_times_add(total, &t->last);
    return t->last.push_ns + t->last.pull_ns;
}

void
call_times_end(struct call_times *t, bool is_entry)
{
    t->answered_ns = clock_now_ns();
    t->first_ns = 0;
    if (t->is_in_pass)
        t->in_pass_ns += t->answered_ns - t->called_ns;
    t->is_in_pass = false;
    if (is_entry)
        *t = (struct call_times){.called_ns = t->answered_ns,
                                 .sent_ns = t->answered_ns,
                                 .answered_ns = t->answered_ns};
}
