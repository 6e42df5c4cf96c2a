/* SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "live/metrics/run_stats_impl.h"

#include <math.h>
#include <string.h>

void
run_stats_clear(struct run_stats *t)
{
    struct run_stats_worker *worker = t->worker;
    uint32_t n = t->n;

    mix_effect_release(&t->mix);
    run_stats_release_models(t);
    *t = (struct run_stats){.started = NAN,
                            .ended = NAN,
                            .lr = NAN,
                            .accuracy = NAN,
                            .best_accuracy = NAN,
                            .test_loss = NAN,
                            .error = NAN,
                            .best_error = NAN,
                            .measured = "test",
                            .superstep_s = NAN,
                            .peers = {.distance = NAN, .own_accuracy = NAN},
                            .worker = worker,
                            .n = n};
    for (uint32_t i = 0; i < n; i++)
        run_stats_forget_worker(&worker[i]);
}

static void
on_run(struct run_stats *t, const struct event *e)
{
    run_stats_clear(t);
    t->t = e->t_s;
    run_stats_copy_text(t->name, sizeof t->name, e->run.name);
}

static void
on_policy(struct run_stats *t, const struct event *e)
{
    t->has_peers = e->policy.has_peers;
}

static void
on_start(struct run_stats *t, const struct event *e)
{
    const struct event_start *v = &e->start;

    t->phase = RUN_TRAINING;
    t->started = t->t;
    run_stats_copy_text(t->policy, sizeof t->policy, v->policy);
    t->version = (uint64_t)v->version;
    t->samples = t->samples_before = (uint64_t)v->samples;
    t->total = (uint64_t)v->total;
    t->epochs = v->epochs;
    t->per_epoch = (uint64_t)v->per_epoch;
    t->workers = v->workers;
}

static void
on_commit(struct run_stats *t, const struct event *e)
{
    t->version = t->model ? t->version + 1 : (uint64_t)e->commit.version;
    t->samples += (uint64_t)e->commit.samples;
    t->lr = t->model ? NAN : e->commit.lr;
    t->updates++;
}

static void
on_eval(struct run_stats *t, const struct event *e)
{
    t->eval_samples = (uint64_t)e->eval.samples;
    t->measured = e->eval.is_validation ? "validation" : "test";
    t->test_loss = e->eval.loss;
    t->error = e->eval.error;
    t->best_error = fmin(t->best_error, t->error);
    t->peers.own_accuracy = e->eval.own_accuracy;
    t->accuracy = e->eval.accuracy;
    if (!(t->best_accuracy >= t->accuracy))
        t->best_accuracy = t->accuracy;
}

/* Each policy has its own notes; this one is known by its name. */
static void
on_note(struct run_stats *t, const struct event *e)
{
    if (strcmp(e->note.name, "superstep") != 0)
        return;
    t->supersteps++;
    t->superstep_s = e->note.length_s;
}

static void
on_gain(struct run_stats *t, const struct event *e)
{
    t->gain = e->gain;
}

static void
on_failure(struct run_stats *t, const struct event *e)
{
    run_stats_copy_text(t->failure, sizeof t->failure, e->failure);
}

static void
on_checkpoint(struct run_stats *t, const struct event *e)
{
    (void)e;
    t->checkpoints++;
}

static void
on_checkpoint_failed(struct run_stats *t, const struct event *e)
{
    (void)e;
    t->failed_checkpoints++;
}

static void
on_end(struct run_stats *t, const struct event *e)
{
    t->phase = RUN_ENDING;
    t->ended = t->t;
    for (uint32_t i = 0; i < t->n; i++)
        if (t->worker[i].state != RUN_ABSENT)
            run_stats_enter(t, &t->worker[i], RUN_IDLE);
    run_stats_copy_text(t->stopped, sizeof t->stopped, e->end.why);
}

static void
on_over(struct run_stats *t, const struct event *e)
{
    (void)e;
    t->phase = RUN_OVER;
    for (uint32_t i = 0; i < t->n; i++)
        run_stats_enter(t, &t->worker[i], RUN_ABSENT);
}

run_stats_run_fn *const run_stats_of_run[EVENT_KINDS] = {
    [EVENT_COMMIT] = on_commit,
    [EVENT_NOTE] = on_note,
    [EVENT_GAIN] = on_gain,
    [EVENT_EVAL] = on_eval,
    [EVENT_CHECKPOINT] = on_checkpoint,
    [EVENT_CHECKPOINT_FAILED] = on_checkpoint_failed,
    [EVENT_RUN] = on_run,
    [EVENT_POLICY] = on_policy,
    [EVENT_START] = on_start,
    [EVENT_FAILURE] = on_failure,
    [EVENT_END] = on_end,
    [EVENT_OVER] = on_over,
};
