/* SPDX-License-Identifier: Apache-2.0 */
/* A thread on which the coordinator computes as a worker does, while its loop
 * goes on.  It has a network of its own (step/network.h) over the coordinator's
 * data set.  Thread and network are made for the first task, so a run without
 * tasks pays nothing. */
#ifndef EBSP_LIVE_COORDINATOR_NETWORK_STEP_THREAD_H
#define EBSP_LIVE_COORDINATOR_NETWORK_STEP_THREAD_H

#include "base/err.h"
#include "net/io/task_thread.h"

struct coordinator;
struct network;
struct step_thread;

/* The first member of a caller's own struct, which sets the two functions. */
struct step_task {
    struct task task;
    /* Called on the thread.  It may use only the network, and memory that the
     * loop neither changes nor frees until on_done: hold a reference to
     * parameters, and remember that a worker may be lost meanwhile. */
    int (*run)(struct step_task *t, struct network *n, struct err *err);
    /* Called on the loop, exactly once, and may free the task.  The run may
     * have ended by then, so look at its phase before acting on `err`. */
    void (*on_done)(struct step_task *t);
    struct err err; /* code ERR_OK: `run` has succeeded */
};

/* Queues a task, in a run of the built-in network.  After a failure no on_done
 * follows. */
int step_thread_submit(struct coordinator *co, struct step_task *t,
                       struct err *err);
/* Waits for the current task, and fails those behind it.  NULL is fine. */
void step_thread_close(struct step_thread *s);

#endif
