/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/eval_thread.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "core/ledger/recalibration.h"
#include "net/io/task_thread.h"

#define NICE 10 /* training has priority */

struct eval_task {
    struct task task;
    struct eval_thread_result r;
};

struct eval_thread {
    const struct graph *graph;
    const struct dataset *data;
    const struct augment_config *augment;
    int threads;
    const char *device;
    struct best *best;
    struct recalibration recalibration;
    eval_thread_fn *on_result;
    void *ctx;
    struct task_thread *thread;
    struct evaluator *evaluator; /* the thread makes it for its first task */
};

static int
evaluate(struct eval_thread *w, struct eval_thread_result *r,
         const atomic_bool *stop)
{
    struct evaluator *e = w->evaluator;
    const struct dataset *d = w->data;
    const float *params = r->params->v;
    struct score now;

    r->is_late = w->best && best_is_over(w->best);
    if (r->is_late)
        return 0;
    evaluator_choose(e, d->validation.n ? &d->validation : &d->test);
    if (!r->is_own)
        params = recalibration_run(&w->recalibration, params, stop, &r->err);
    if (!params || evaluator_run(e, params, stop, &r->eval, &r->err) != 0)
        return -1;
    if (!w->best || r->is_own)
        return 0;
    now = (struct score){r->eval.accuracy, r->eval.loss, r->samples,
                         r->eval.worst};
    (void)best_offer(w->best, params, &now, &r->not_kept);
    r->best = best_get_score(w->best);
    r->patience = best_get_patience(w->best);
    r->is_over = best_is_over(w->best);
    return 0;
}

static int
test_best(struct eval_thread *w, struct eval_thread_result *r,
          const atomic_bool *stop)
{
    struct evaluator *e = w->evaluator;
    size_t n_bytes = graph_get_segments(w->graph)->n_floats * sizeof(float);
    float *params = mem_alloc_aligned(n_bytes);
    int x = params ? best_load(w->best, params, &r->err)
                   : shortage_fail(&r->err, "the best model");

    r->best = best_get_score(w->best);
    evaluator_choose(e, &w->data->test);
    if (x == 0)
        x = evaluator_run(e, params, stop, &r->eval, &r->err);
    mem_free(params);
    return x;
}

static void
run(void *ctx, struct task *t, const atomic_bool *is_closing)
{
    struct eval_thread *w = ctx;
    struct eval_thread_result *r = &((struct eval_task *)t)->r;
    int64_t start = clock_now_ns();

    if (!w->evaluator)
        w->evaluator = evaluator_new(w->graph, w->data, w->augment, w->threads,
                                     w->device, &r->err);
    if (w->evaluator)
        (void)(r->params ? evaluate : test_best)(w, r, is_closing);
    if (r->err.code != ERR_OK && device_get_name(w->device))
        err_wrap(&r->err, "evaluation (--eval-device native needs no device)");
    r->cost_ns = clock_now_ns() - start;
}

static void
on_done(void *ctx, struct task *t)
{
    const struct eval_thread *w = ctx;
    struct eval_thread_result *r = &((struct eval_task *)t)->r;

    if (!t->has_run)
        err_set(&r->err, ERR_FAIL, "not evaluated: the run ended");
    w->on_result(w->ctx, r);
    mem_free(t);
}

struct eval_thread *
eval_thread_new(uv_loop_t *loop, const struct job *j, const struct dataset *d,
                const struct augment_config *a, struct best *best,
                eval_thread_fn *on_result, void *ctx, struct err *err)
{
    static const struct task_handlers h = {.run = run, .on_done = on_done};
    struct eval_thread *w = mem_alloc(1, sizeof *w);

    if (!w) {
        err_nomem(err);
        return NULL;
    }
    w->graph = j->graph;
    w->data = d;
    w->augment = a;
    w->threads = (int)j->threads;
    w->device = j->devices.of_evaluations;
    w->recalibration =
        (struct recalibration){.job = j, .data = d, .augment = a};
    w->best = best;
    w->on_result = on_result;
    w->ctx = ctx;
    w->thread = task_thread_new(loop, NICE, &h, w, err);
    if (w->thread)
        return w;
    mem_free(w);
    return NULL;
}

static int
submit(struct eval_thread *w, const struct eval_thread_result *r,
       struct err *err)
{
    struct eval_task *t = mem_alloc(1, sizeof *t);

    if (!t)
        return err_nomem(err);
    t->r = *r;
    task_thread_submit(w->thread, &t->task);
    return 0;
}

int
eval_thread_submit(struct eval_thread *w, struct params *p, uint64_t samples,
                   int64_t now_ns, struct err *err)
{
    struct eval_thread_result r = {
        .params = p, .samples = samples, .taken_ns = now_ns};

    return submit(w, &r, err);
}

int
eval_thread_submit_own(struct eval_thread *w, uint32_t rank, struct params *p,
                       uint64_t samples, int64_t now_ns, struct err *err)
{
    struct eval_thread_result r = {.params = p,
                                   .samples = samples,
                                   .taken_ns = now_ns,
                                   .is_own = true,
                                   .rank = rank};

    return submit(w, &r, err);
}

int
eval_thread_test_best(struct eval_thread *w, struct err *err)
{
    return eval_thread_submit(w, NULL, 0, clock_now_ns(), err);
}

size_t
eval_thread_get_pending(const struct eval_thread *w)
{
    return task_thread_count_pending(w->thread);
}

void
eval_thread_close(struct eval_thread *w)
{
    if (!w)
        return;
    task_thread_close(w->thread);
    evaluator_free(w->evaluator);
    recalibration_release(&w->recalibration);
    mem_free(w);
}
