/* SPDX-License-Identifier: Apache-2.0 */
#include "live/metrics/metrics_thread.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/rundir/follow.h"
#include "live/metrics/prom.h"
#include "live/metrics/run_stats.h"
#include "live/metrics/tensorboard.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

#define BATCH 256 /* events per lock of the mutex */

struct metrics_thread {
    pthread_t thread;
    bool running;
    double start_s;   /* Unix time at t = 0 */
    int64_t start_ns; /* the same as clock_now_ns */
    struct follow follow;
    struct tensorboard *board;
    struct err failed; /* failure of the thread; read after its end */

    pthread_mutex_t mutex; /* guards the members below */
    pthread_cond_t wake;   /* signals `stop` */
    struct run_stats stats;
    bool stop;
};

/* 1: there may be more; 0: none at the moment. */
static int
read_events(struct metrics_thread *v)
{
    struct event e;
    int r = 1;

    for (int i = 0; i < BATCH && r == 1; i++) {
        r = follow_next(&v->follow, &e, &v->failed);
        if (r == 1 && run_stats_feed(&v->stats, &e, &v->failed) != 0)
            r = -1;
        if (r == 1 && v->board && e.kind == EVENT_TELL)
            tensorboard_tell(v->board, &e);
        else if (r == 1 && v->board && e.kind == EVENT_MODEL_EVAL &&
                 e.task < v->stats.n_models)
            tensorboard_follow_model(v->board, &v->stats.model[e.task]);
        else if (r == 1 && v->board)
            tensorboard_follow(v->board, &v->stats, e.kind);
    }
    return r;
}

/* Waits until metrics_thread_stop is called or METRICS_LAG_MS have passed. */
static void
wait_for_stop(struct metrics_thread *v)
{
    int64_t until = clock_now_ns() + METRICS_LAG_MS * (NS_PER_S / 1000);
    struct timespec at = {until / NS_PER_S, until % NS_PER_S};

    while (!v->stop &&
           pthread_cond_timedwait(&v->wake, &v->mutex, &at) != ETIMEDOUT)
        ;
}

static void *
follow_run(void *arg)
{
    struct metrics_thread *v = arg;
    bool last = false;
    int r = 0;

    pthread_mutex_lock(&v->mutex);
    for (;;) {
        r = read_events(v);
        if (r < 0)
            break;
        if (r == 1) { /* let metrics_thread_put_metrics have the mutex */
            pthread_mutex_unlock(&v->mutex);
            pthread_mutex_lock(&v->mutex);
            continue;
        }
        if (v->board)
            tensorboard_flush(v->board);
        if (last)
            break;
        wait_for_stop(v);
        last = v->stop; /* read once more: events written before the stop */
    }
    pthread_mutex_unlock(&v->mutex);
    return NULL;
}

/* Blocks all signals in the new thread: the thread of the loop handles them. */
static int
start_thread(struct metrics_thread *v, struct err *err)
{
    sigset_t all, before;
    int r;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    r = pthread_create(&v->thread, NULL, follow_run, v);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (r != 0)
        return err_set(err, ERR_SYS, "thread: %s", strerror(r));
    v->running = true;
    return 0;
}

struct metrics_thread *
metrics_thread_new(const char *run, int64_t skip, int64_t start_ns,
                   struct tensorboard *board, struct err *err)
{
    struct metrics_thread *v = mem_alloc(1, sizeof *v);
    pthread_condattr_t monotonic;

    if (!v) {
        err_nomem(err);
        return NULL;
    }
    v->start_ns = start_ns;
    v->start_s = clock_unix(start_ns);
    v->board = board;
    run_stats_init(&v->stats);
    pthread_mutex_init(&v->mutex, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&v->wake, &monotonic);
    pthread_condattr_destroy(&monotonic);
    if (follow_init(&v->follow, run, err) == 0 &&
        follow_skip(&v->follow, skip, err) == 0 && start_thread(v, err) == 0)
        return v;
    metrics_thread_free(v);
    return NULL;
}

void
metrics_thread_put_metrics(struct metrics_thread *v, struct buf *to)
{
    double now = (double)(clock_now_ns() - v->start_ns) / (double)NS_PER_S;

    pthread_mutex_lock(&v->mutex);
    prom_put(to, &v->stats, v->start_s, now);
    pthread_mutex_unlock(&v->mutex);
}

int
metrics_thread_stop(struct metrics_thread *v, struct err *err)
{
    if (!v || !v->running)
        return 0;
    pthread_mutex_lock(&v->mutex);
    v->stop = true;
    pthread_cond_signal(&v->wake);
    pthread_mutex_unlock(&v->mutex);
    pthread_join(v->thread, NULL);
    v->running = false;
    return v->failed.code == ERR_OK
               ? 0
               : err_set(err, v->failed.code, "%s", v->failed.text);
}

void
metrics_thread_free(struct metrics_thread *v)
{
    if (!v)
        return;
    (void)metrics_thread_stop(v, NULL);
    follow_release(&v->follow);
    run_stats_release(&v->stats);
    pthread_cond_destroy(&v->wake);
    pthread_mutex_destroy(&v->mutex);
    mem_free(v);
}
