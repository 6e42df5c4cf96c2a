/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/task_thread.h"

#include "base/err.h"
#include "base/mem.h"

#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

struct queue {
    struct task *head, **tail;
};

struct task_thread {
    const struct task_handlers *h;
    void *ctx;
    int nice;
    uv_thread_t thread;
    uv_async_t woken;
    uv_mutex_t lock;
    uv_cond_t more;
    struct queue todo, ready; /* guarded by lock */
    atomic_bool is_closing;   /* written under lock, also read without it */
    size_t n_pending;         /* only the loop uses it */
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

static void
work(void *arg)
{
    struct task_thread *w = arg;

    if (w->nice != 0) /* on Linux the nice value belongs to the thread */
        (void)setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), w->nice);
    uv_mutex_lock(&w->lock);
    for (;;) {
        struct task *t;

        while (!w->is_closing && !w->todo.head)
            uv_cond_wait(&w->more, &w->lock);
        if (w->is_closing)
            break;
        t = take(&w->todo);
        uv_mutex_unlock(&w->lock);
        w->h->run(w->ctx, t, &w->is_closing);
        t->has_run = true;
        uv_mutex_lock(&w->lock);
        put(&w->ready, t);
        uv_async_send(&w->woken);
    }
    uv_mutex_unlock(&w->lock);
}

static void
report(struct task_thread *w, struct task *t)
{
    w->n_pending--;
    w->h->on_done(w->ctx, t);
}

static void
deliver(uv_async_t *a)
{
    struct task_thread *w = a->data;

    for (;;) {
        struct task *t;

        uv_mutex_lock(&w->lock);
        t = take(&w->ready);
        uv_mutex_unlock(&w->lock);
        if (!t)
            return;
        report(w, t);
    }
}

static void
on_closed(uv_handle_t *h)
{
    struct task_thread *w = h->data;

    uv_mutex_destroy(&w->lock);
    uv_cond_destroy(&w->more);
    mem_free(w);
}

struct task_thread *
task_thread_new(uv_loop_t *loop, int nice, const struct task_handlers *h,
                void *ctx, struct err *err)
{
    struct task_thread *w = mem_alloc(1, sizeof *w);

    if (!w) {
        err_nomem(err);
        return NULL;
    }
    w->h = h;
    w->ctx = ctx;
    w->nice = nice;
    w->todo.tail = &w->todo.head;
    w->ready.tail = &w->ready.head;
    w->woken.data = w;
    uv_mutex_init(&w->lock);
    uv_cond_init(&w->more);
    uv_async_init(loop, &w->woken, deliver);
    if (uv_thread_create(&w->thread, work, w) == 0)
        return w;
    err_set(err, ERR_SYS, "the system gives no further thread");
    uv_close((uv_handle_t *)&w->woken, on_closed);
    return NULL;
}

void
task_thread_submit(struct task_thread *w, struct task *t)
{
    t->has_run = false;
    w->n_pending++;
    uv_mutex_lock(&w->lock);
    put(&w->todo, t);
    uv_cond_signal(&w->more);
    uv_mutex_unlock(&w->lock);
}

size_t
task_thread_count_pending(const struct task_thread *w)
{
    return w->n_pending;
}

void
task_thread_close(struct task_thread *w)
{
    struct task *t;

    uv_mutex_lock(&w->lock);
    w->is_closing = true;
    uv_cond_signal(&w->more);
    uv_mutex_unlock(&w->lock);
    uv_thread_join(&w->thread);
    while ((t = take(&w->ready)) || (t = take(&w->todo)))
        report(w, t);
    uv_close((uv_handle_t *)&w->woken, on_closed);
}
