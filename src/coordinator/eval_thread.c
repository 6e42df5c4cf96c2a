/* SPDX-License-Identifier: Apache-2.0 */
#include "coordinator/eval_thread.h"

#include "base/clock.h"
#include "base/mem.h"

#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

struct task {
    struct eval_thread_result r;
    struct task *next;
};

struct queue {
    struct task *head, **tail;
};

struct eval_thread {
    const struct graph *graph;
    const struct dataset *data;
    const struct augment_config *augment;
    int threads;
    struct best *best;
    eval_thread_fn *on_result;
    void *ctx;
    uv_thread_t thread;
    uv_async_t woken;
    uv_mutex_t lock;
    uv_cond_t more;
    struct queue todo, ready; /* guarded by lock */
    atomic_bool stop;         /* written under lock, also read without it */
    size_t pending;           /* loop thread only */
};

static void
put(struct queue *q, struct task *t)
{
    t->next = NULL;
    *q->tail = t;
    q->tail = &t->next;
}

static struct task *
take(struct queue *q)
{
    struct task *t = q->head;

    if (t) {
        q->head = t->next;
        if (!q->head)
            q->tail = &q->head;
    }
    return t;
}

static int
evaluate(struct eval_thread *w, struct evaluator *e,
         struct eval_thread_result *r)
{
    const struct dataset *d = w->data;
    struct score now;

    r->is_late = w->best && best_is_over(w->best);
    if (r->is_late)
        return 0;
    evaluator_choose(e, d->validation.n ? &d->validation : &d->test);
    if (evaluator_run(e, r->params->v, &w->stop, &r->eval, &r->err) != 0)
        return -1;
    if (!w->best || r->is_own)
        return 0;
    now = (struct score){r->eval.accuracy, r->eval.loss, r->samples};
    (void)best_offer(w->best, r->params->v, &now, &r->not_kept);
    r->best = best_get_score(w->best);
    r->patience = best_get_patience(w->best);
    r->is_over = best_is_over(w->best);
    return 0;
}

static int
test_best(struct eval_thread *w, struct evaluator *e,
          struct eval_thread_result *r)
{
    size_t n_bytes = graph_get_segments(w->graph)->n_floats * sizeof(float);
    float *params = mem_alloc_aligned(n_bytes);
    int x = params ? best_load(w->best, params, &r->err) : err_nomem(&r->err);

    r->best = best_get_score(w->best);
    evaluator_choose(e, &w->data->test);
    if (x == 0)
        x = evaluator_run(e, params, &w->stop, &r->eval, &r->err);
    mem_free(params);
    return x;
}

static void
work(void *arg)
{
    struct eval_thread *w = arg;
    struct evaluator *e = NULL;

    /* Training has priority.  On Linux the nice value belongs to the thread. */
    (void)setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), 10);
    uv_mutex_lock(&w->lock);
    for (;;) {
        struct task *t;
        int64_t start;

        while (!w->stop && !w->todo.head)
            uv_cond_wait(&w->more, &w->lock);
        if (w->stop)
            break;
        t = take(&w->todo);
        uv_mutex_unlock(&w->lock);
        start = clock_now_ns();
        if (!e)
            e = evaluator_new(w->graph, w->data, w->augment, w->threads,
                              &t->r.err);
        if (e)
            (void)(t->r.params ? evaluate : test_best)(w, e, &t->r);
        t->r.cost_ns = clock_now_ns() - start;
        uv_mutex_lock(&w->lock);
        put(&w->ready, t);
        uv_async_send(&w->woken);
    }
    uv_mutex_unlock(&w->lock);
    evaluator_free(e);
}

static void
deliver(uv_async_t *a)
{
    struct eval_thread *w = a->data;

    for (;;) {
        struct task *t;

        uv_mutex_lock(&w->lock);
        t = take(&w->ready);
        uv_mutex_unlock(&w->lock);
        if (!t)
            return;
        w->pending--;
        w->on_result(w->ctx, &t->r);
        mem_free(t);
    }
}

static void
on_closed(uv_handle_t *h)
{
    mem_free(h->data);
}

struct eval_thread *
eval_thread_new(uv_loop_t *loop, const struct graph *g, const struct dataset *d,
                const struct augment_config *a, int threads, struct best *best,
                eval_thread_fn *on_result, void *ctx, struct err *err)
{
    struct eval_thread *w = mem_alloc(1, sizeof *w);

    if (!w) {
        err_nomem(err);
        return NULL;
    }
    w->graph = g;
    w->data = d;
    w->augment = a;
    w->threads = threads;
    w->best = best;
    w->on_result = on_result;
    w->ctx = ctx;
    w->todo.tail = &w->todo.head;
    w->ready.tail = &w->ready.head;
    w->woken.data = w;
    uv_mutex_init(&w->lock);
    uv_cond_init(&w->more);
    uv_async_init(loop, &w->woken, deliver);
    if (uv_thread_create(&w->thread, work, w) != 0) {
        err_set(err, ERR_SYS, "no thread for evaluation");
        uv_mutex_destroy(&w->lock);
        uv_cond_destroy(&w->more);
        uv_close((uv_handle_t *)&w->woken, on_closed);
        return NULL;
    }
    return w;
}

static int
submit(struct eval_thread *w, const struct eval_thread_result *r,
       struct err *err)
{
    struct task *t = mem_alloc(1, sizeof *t);

    if (!t)
        return err_nomem(err);
    t->r = *r;
    w->pending++;
    uv_mutex_lock(&w->lock);
    put(&w->todo, t);
    uv_cond_signal(&w->more);
    uv_mutex_unlock(&w->lock);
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
    return w->pending;
}

void
eval_thread_close(struct eval_thread *w)
{
    struct task *t;

    if (!w)
        return;
    uv_mutex_lock(&w->lock);
    w->stop = true;
    uv_cond_signal(&w->more);
    uv_mutex_unlock(&w->lock);
    uv_thread_join(&w->thread);
    while ((t = take(&w->ready)) || (t = take(&w->todo))) {
        if (!t->r.cost_ns)
            err_set(&t->r.err, ERR_FAIL, "not evaluated: the run ended");
        w->pending--;
        w->on_result(w->ctx, &t->r);
        mem_free(t);
    }
    uv_mutex_destroy(&w->lock);
    uv_cond_destroy(&w->more);
    uv_close((uv_handle_t *)&w->woken, on_closed);
}
