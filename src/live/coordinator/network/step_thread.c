/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/network/step_thread.h"

#include "base/buf.h"
#include "base/mem.h"
#include "core/step/network.h"
#include "live/coordinator/coordinator_impl.h"

struct step_thread {
    struct task_thread *thread;
    struct buf job; /* as workers get it */
    struct network_setup setup;

    /* The rest belongs to the thread. */
    bool is_set_up; /* it has tried to */
    struct err failure;
    struct network network;
};

static void
run(void *ctx, struct task *task, const atomic_bool *is_closing)
{
    struct step_thread *s = ctx;
    struct step_task *t = (struct step_task *)task;

    (void)is_closing;
    if (!s->is_set_up)
        (void)network_init(&s->network, &s->setup, &s->failure);
    s->is_set_up = true;
    t->err = s->failure;
    if (t->err.code == ERR_OK)
        (void)t->run(t, &s->network, &t->err);
}

static void
on_done(void *ctx, struct task *task)
{
    struct step_task *t = (struct step_task *)task;

    (void)ctx;
    if (!task->has_run)
        err_set(&t->err, ERR_FAIL, "not computed: the run ended");
    t->on_done(t);
}

void
step_thread_close(struct step_thread *s)
{
    if (!s)
        return;
    if (s->thread)
        task_thread_close(s->thread);
    if (s->is_set_up)
        network_release(&s->network);
    buf_release(&s->job);
    mem_free(s);
}

static struct step_thread *
step_thread_new(const struct coordinator *co, struct err *err)
{
    static const struct task_handlers h = {.run = run, .on_done = on_done};
    const struct job *job = co->c.job;
    struct step_thread *s = mem_alloc(1, sizeof *s);

    if (!s) {
        err_nomem(err);
        return NULL;
    }
    s->job.max = JSON_MAX_BYTES;
    if (job_dump_for_workers(job, &s->job, err) == 0) {
        s->setup = (struct network_setup){.job = s->job.data,
                                          .job_dir = job->dir,
                                          .lent_data = co->c.data,
                                          .threads = (int)job->threads};
        s->thread = task_thread_new(co->loop, 0, &h, s, err);
    }
    if (s->thread)
        return s;
    step_thread_close(s);
    return NULL;
}

int
step_thread_submit(struct coordinator *co, struct step_task *t, struct err *err)
{
    if (!co->step_thread && !(co->step_thread = step_thread_new(co, err)))
        return -1;
    t->err = (struct err)ERR_INIT;
    task_thread_submit(co->step_thread->thread, &t->task);
    return 0;
}
