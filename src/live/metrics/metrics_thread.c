/* SPDX-License-Identifier: Apache-2.0 */
#include "live/metrics/metrics_thread.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/rundir/events_read.h"
#include "live/metrics/prom.h"
#include "live/metrics/run_stats_file.h"
#include "live/metrics/tensorboard.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <time.h>

#define BATCH 256 /* events per lock of the mutex */
/* The sums are saved after so many bytes of events, usually 4 MiB. */
#define SAVE_BYTES (events_pack_get_limit() / 16)

struct metrics_thread {
    pthread_t thread;
    bool running;
    double start_s;   /* Unix time at t = 0 */
    int64_t start_ns; /* the same as clock_now_ns */
    const char *run;
    struct events_reader in;
    bool is_watched;
    int64_t save_at; /* offset in the stream */
    int64_t saved;   /* the offset that the saved sums have reached */
    struct tensorboard *board;
    struct err failed; /* failure of the thread; read after its end */

    pthread_mutex_t mutex; /* guards the members below */
    pthread_cond_t wake;   /* signals `stop` */
    struct run_stats stats;
    bool stop;
};

/* Without the file `ebsp top` is only slower, so a failure does not count. */
static void
save_if_due(struct metrics_thread *v)
{
    int64_t offset = v->in.lines.offset;

    if (offset < v->save_at)
        return;
    (void)run_stats_save(&v->stats, offset, v->run, NULL);
    v->saved = offset;
    v->save_at = offset + SAVE_BYTES;
}

/* Sums that end inside events.pack make a reader seek there, which reads the
 * head of every block.  So new ones are due as soon as the run has packed. */
static void
notice_packing(struct metrics_thread *v)
{
    int64_t packed = v->in.lines.packed.text;

    if (packed > 0 && v->saved <= packed && packed < v->save_at)
        v->save_at = packed + 1;
}

/* 1: there may be more; 0: none at the moment. */
static int
read_events(struct metrics_thread *v)
{
    int64_t size = events_lines_measure(&v->in.lines);
    struct event e;
    int r = 1;

    notice_packing(v);
    if (!v->is_watched && size < v->save_at)
        return 0;
    for (int i = 0; i < BATCH && r == 1; i++) {
        r = events_reader_next(&v->in, &e, &v->failed);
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
    if (r >= 0)
        save_if_due(v);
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

/* Skips the events of earlier sessions.  If they are many, the sums are saved
 * with the first event of this one, so that no reader needs them again. */
static int
open_stream(struct metrics_thread *v, struct err *err)
{
    char *path = fs_join(v->run, "events.jsonl");
    int r = path ? events_reader_open(&v->in, path, err) : err_nomem(err);

    mem_free(path);
    if (r != 0 || events_reader_skip_to_last(&v->in, 0, err) != 0)
        return -1;
    v->save_at =
        v->in.lines.offset < SAVE_BYTES ? SAVE_BYTES : v->in.lines.offset + 1;
    return 0;
}

struct metrics_thread *
metrics_thread_new(const char *run, int64_t start_ns, bool is_watched,
                   struct tensorboard *board, struct err *err)
{
    struct metrics_thread *v = mem_alloc(1, sizeof *v);
    pthread_condattr_t monotonic;

    if (!v) {
        err_nomem(err);
        return NULL;
    }
    v->run = run;
    v->is_watched = is_watched;
    v->start_ns = start_ns;
    v->start_s = clock_unix(start_ns);
    v->board = board;
    run_stats_init(&v->stats);
    pthread_mutex_init(&v->mutex, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&v->wake, &monotonic);
    pthread_condattr_destroy(&monotonic);
    if (open_stream(v, err) == 0 && start_thread(v, err) == 0)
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
    events_reader_close(&v->in);
    run_stats_release(&v->stats);
    pthread_cond_destroy(&v->wake);
    pthread_mutex_destroy(&v->mutex);
    mem_free(v);
}
