/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that works off tasks in their order, and reports each one on the
 * event loop.  All functions are called on that loop. */
#ifndef EBSP_NET_IO_TASK_THREAD_H
#define EBSP_NET_IO_TASK_THREAD_H

#include "net/io/loop.h"

#include <stdatomic.h>

struct err;
struct task_thread;

/* The first member of a caller's own struct.  The thread borrows it from
 * task_thread_submit until on_done. */
struct task {
    struct task *next;
    bool has_run; /* false in on_done: the thread was closed before */
};

struct task_handlers {
    /* Called on the thread.  *is_closing becomes true when a long task should
     * give up. */
    void (*run)(void *ctx, struct task *t, const atomic_bool *is_closing);
    void (*on_done)(void *ctx, struct task *t); /* called on the loop */
};

/* Borrows the handlers.  nice: as for setpriority(2); 0 keeps the priority. */
struct task_thread *task_thread_new(uv_loop_t *loop, int nice,
                                    const struct task_handlers *h, void *ctx,
                                    struct err *err);
void task_thread_submit(struct task_thread *w, struct task *t);
/* Counts the tasks whose on_done has not been called yet. */
size_t task_thread_count_pending(const struct task_thread *w);
/* Waits for the current task, calls on_done for all that are pending, and frees
 * itself on the loop. */
void task_thread_close(struct task_thread *w);

#endif
