/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/checkpoint_writer.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "core/job/share.h"
#include "core/rundir/rundir.h"

#include <assert.h>

#define RETRY_FIRST_MS 1000
#define RETRY_LAST_MS  60000

struct task {
    struct snapshot *s; /* NULL: none */
    bool final;
};

struct checkpoint_writer {
    struct checkpoint_place place; /* last_good: NULL or &good */
    uint64_t good;
    struct buf job_text, encoding;
    uv_loop_t *loop;
    const struct checkpoint_writer_handlers *h; /* NULL: closed */
    void *ctx;
    uv_timer_t retry;
    bool timer_closed;
    unsigned failures; /* consecutive */
    unsigned pauses;   /* that these failures have caused */
    struct task next;
    struct checkpoint_progress progress;

    /* While `now` is being written, only the pool thread uses the following
     * members and `place`. */
    uv_work_t work;
    struct task now;
    struct err err;
    int64_t cost_ns;
};

/* On a thread of libuv's pool. */
static void
write_now(uv_work_t *w)
{
    struct checkpoint_writer *k = w->data;
    int64_t start = clock_now_ns();

    err_clear(&k->err);
    (void)checkpoint_write(&k->place, k->now.s, &k->err);
    k->cost_ns = clock_now_ns() - start;
}

static void
on_retry(uv_timer_t *t)
{
    struct checkpoint_writer *k = t->data;

    k->h->on_due(k->ctx);
}

/* Starts the timer of the next try; returns the time until then. */
static int64_t
hold_off(struct checkpoint_writer *k)
{
    unsigned ms = RETRY_FIRST_MS;

    for (unsigned i = 0; i < k->pauses && ms < RETRY_LAST_MS; i++)
        ms *= 2;
    if (ms > RETRY_LAST_MS)
        ms = RETRY_LAST_MS;
    k->pauses++;
    uv_timer_start(&k->retry, on_retry, ms, 0);
    return (int64_t)ms * (NS_PER_S / 1000);
}

static void
report_result(struct checkpoint_writer *k, uint64_t version, bool final)
{
    char *path = rundir_checkpoint(k->place.run, version);
    char *last =
        k->place.last_good ? rundir_checkpoint(k->place.run, k->good) : NULL;
    struct checkpoint_writer_result r = {
        .path = path ? path : k->place.run, /* out of memory: run directory */
        .version = version,
        .final = final,
        .cost_ns = k->cost_ns,
        .err = k->err,
        .failures = k->failures,
        .last_path = last,
    };

    if (k->failures > 0 && !final && !k->next.s)
        r.retry_ns = hold_off(k);
    k->h->on_result(k->ctx, &r);
    mem_free(path);
    mem_free(last);
}

static void
free_when_unused(struct checkpoint_writer *k)
{
    if (!k->timer_closed || k->now.s)
        return;
    buf_release(&k->job_text);
    buf_release(&k->encoding);
    mem_free(k);
}

static void begin(struct checkpoint_writer *k, const struct task *t);

static void
on_written(uv_work_t *w, int status)
{
    struct checkpoint_writer *k = w->data;
    uint64_t version = snapshot_get_version(k->now.s);
    struct task next;

    assert(status == 0); /* it is never cancelled */
    (void)status;
    snapshot_free(k->now.s);
    k->now.s = NULL;
    if (k->err.code == ERR_OK) {
        k->good = version;
        k->place.last_good = &k->good;
        k->failures = k->pauses = 0;
    } else {
        k->failures++;
    }
    if (k->h)
        report_result(k, version, k->now.final);
    next = k->next;
    k->next.s = NULL;
    if (next.s)
        begin(k, &next);
    else
        free_when_unused(k);
}

static void
begin(struct checkpoint_writer *k, const struct task *t)
{
    int r;

    k->now = *t;
    k->progress.done = 0;
    r = uv_queue_work(k->loop, &k->work, write_now, on_written);
    assert(r == 0); /* fails only without a callback */
    (void)r;
}

struct checkpoint_writer *
checkpoint_writer_new(uv_loop_t *loop, const char *run, const struct job *job,
                      const json_t *encoding, const char *resumed,
                      const struct checkpoint_writer_handlers *h, void *ctx,
                      struct err *err)
{
    struct checkpoint_writer *k = mem_alloc(1, sizeof *k);

    if (!k) {
        err_nomem(err);
        return NULL;
    }
    k->job_text.max = k->encoding.max = JSON_MAX_BYTES * 2;
    if (job_dump_shared(job, &k->job_text, err) != 0 ||
        (encoding && json_dump(encoding, 0, &k->encoding, err) != 0)) {
        buf_release(&k->job_text);
        buf_release(&k->encoding);
        mem_free(k);
        return NULL;
    }
    k->place = (struct checkpoint_place){
        .run = run,
        .job_text = k->job_text.data,
        .encoding = k->encoding.data,
        .t = job_get_segments(job),
        .keep = job->checkpoint_keep,
        .progress = &k->progress,
    };
    if (resumed && rundir_version_of(resumed, &k->good))
        k->place.last_good = &k->good;
    k->loop = loop;
    k->h = h;
    k->ctx = ctx;
    k->work.data = k->retry.data = k;
    uv_timer_init(loop, &k->retry);
    return k;
}

int
checkpoint_writer_renew(struct checkpoint_writer *k, const struct job *job,
                        struct err *err)
{
    int r;

    buf_clear(&k->job_text);
    r = job_dump_shared(job, &k->job_text, err);
    k->place.job_text = k->job_text.data;
    return r;
}

/* Called from on_result, it only queues the snapshot: on_written then starts
 * what waits. */
void
checkpoint_writer_submit(struct checkpoint_writer *k, struct snapshot *s,
                         bool final)
{
    struct task t = {s, final};

    uv_timer_stop(&k->retry);
    if (!k->now.s && !k->next.s) {
        begin(k, &t);
        return;
    }
    snapshot_free(k->next.s);
    k->next = t;
}

const struct checkpoint_place *
checkpoint_writer_get_place(const struct checkpoint_writer *k)
{
    return &k->place;
}

bool
checkpoint_writer_is_busy(const struct checkpoint_writer *k)
{
    return k->now.s || k->next.s;
}

bool
checkpoint_writer_has_queue(const struct checkpoint_writer *k)
{
    return k->next.s;
}

bool
checkpoint_writer_is_holding_off(const struct checkpoint_writer *k)
{
    return uv_is_active((const uv_handle_t *)&k->retry);
}

static void
on_closed(uv_handle_t *h)
{
    struct checkpoint_writer *k = h->data;

    k->timer_closed = true;
    free_when_unused(k);
}

void
checkpoint_writer_close(struct checkpoint_writer *k)
{
    if (!k)
        return;
    k->h = NULL;
    snapshot_free(k->next.s);
    k->next.s = NULL;
    uv_close((uv_handle_t *)&k->retry, on_closed);
}
