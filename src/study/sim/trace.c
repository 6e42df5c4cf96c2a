/* SPDX-License-Identifier: Apache-2.0 */
#include "study/sim/trace.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rng.h"
#include "core/rundir/events_read.h"

#include <string.h>

#define MAX_TIMES ((size_t)1 << 16) /* kept of a rank; even */

/* The iteration times of one rank.  A long run keeps one time, drawn at random,
 * from each 2^joined successive ones; that preserves their distribution and the
 * slow parts of the run. */
struct times {
    int64_t *ns;
    size_t n, cap;
    uint64_t seen; /* iterations so far */
    uint32_t joined;
    uint32_t steps; /* of its current order; 0: as its push says */
    uint32_t of;    /* the job's mini-batch, if the order has another; else 0 */
};

struct ranks {
    struct times *v;
    size_t n, cap;
};

static void
join_neighbours(struct times *t)
{
    t->n /= 2;
    t->joined++;
    for (size_t i = 0; i < t->n; i++)
        t->ns[i] = t->ns[2 * i + rng_hash(t->seen, i, 0) % 2];
}

static int
add_time(struct times *t, double seconds, struct err *err)
{
    int64_t ns = (int64_t)(seconds * 1e9);
    uint64_t nth = t->seen & ((UINT64_C(1) << t->joined) - 1);

    t->seen++;
    if (nth > 0) {
        if (rng_hash(t->seen, nth, 1) % (nth + 1) == 0)
            t->ns[t->n - 1] = ns;
        return 0;
    }
    if (t->n == MAX_TIMES)
        join_neighbours(t);
    if (t->n == t->cap) {
        size_t cap = t->cap ? t->cap * 2 : 256;
        int64_t *more = mem_resize(t->ns, t->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        t->ns = more;
        t->cap = cap;
    }
    t->ns[t->n++] = ns;
    return 0;
}

/* The times of a rank, which may be a new one. */
static struct times *
get_times(struct ranks *all, size_t rank, struct err *err)
{
    if (rank >= all->cap) {
        size_t cap = rank < 2 * all->cap ? 2 * all->cap : rank + 1;
        struct times *more = mem_resize(all->v, all->cap, cap, sizeof *more);

        if (!more) {
            err_nomem(err);
            return NULL;
        }
        all->v = more;
        all->cap = cap;
    }
    if (rank >= all->n)
        all->n = rank + 1;
    return &all->v[rank];
}

/* Divides the time of a push among its steps, as if each had had the job's
 * mini-batch. */
static int
take_push(struct times *t, const struct event_push *v, struct err *err)
{
    /* In lockstep only the push knows its mini-batches. */
    uint32_t steps = t->steps > 0 && v->total == 0 ? t->steps : v->steps;
    uint32_t of = v->total > 0 ? v->total : t->of;
    double time_s;

    if (steps == 0)
        return 0;
    time_s = (v->data_s + v->compute_s) / steps;
    if (of > 0)
        time_s /=
            speed_size_factor(SPEED_FIXED, (double)v->samples / steps, of);
    for (uint32_t i = 0; i < steps; i++)
        if (add_time(t, time_s, err) != 0)
            return -1;
    return 0;
}

static int
read_times(const char *path, uint64_t n_bytes, struct ranks *ranks,
           const struct trace_listener *listener, struct err *err)
{
    struct events_reader t;
    struct event e;
    int r;

    if (events_reader_open(&t, path, err) != 0)
        return -1;
    t.wanted = EVENT_SET(EVENT_PUSH) | EVENT_SET(EVENT_RELEASE) |
               EVENT_SET(EVENT_PASSED);
    r = events_reader_skip_to_last(&t, n_bytes, err);
    while (r == 0 && (r = events_reader_next(&t, &e, err)) == 1) {
        struct times *of = get_times(ranks, e.rank, err);

        if (of && e.kind == EVENT_RELEASE) {
            of->steps = e.release.how.limit_ns > 0 ? 0 : e.release.steps;
            of->of = e.release.of;
        }
        r = of ? 0 : -1;
        if (r == 0 && e.kind == EVENT_PASSED)
            r = jcur_fail(&e.at, err,
                          "a run with stages has no times of whole steps");
        if (r == 0 && e.kind == EVENT_PUSH)
            r = take_push(of, &e.push, err);
        if (r == 0 && e.kind == EVENT_PUSH && listener)
            r = listener->push(listener->arg, &e, err);
    }
    events_reader_close(&t);
    return r;
}

/* Copies the times into one block, into which the workers point. */
static int
place(struct speeds *s, uint32_t n, const struct times *ranks, size_t n_ranks,
      struct err *err)
{
    size_t total = 0, at = 0;

    for (size_t i = 0; i < n_ranks; i++)
        total += ranks[i].n;
    s->n = n;
    s->worker = mem_alloc(n, sizeof *s->worker);
    s->step = mem_alloc(total, sizeof *s->step);
    if (!s->worker || !s->step)
        return err_nomem(err);
    for (size_t i = 0; i < n_ranks; i++) {
        if (ranks[i].n == 0)
            return err_set(err, ERR_CONFIG, "no push of rank %zu in the trace",
                           i);
        for (size_t k = 0; k < ranks[i].n; k++) /* in milliseconds */
            s->step[at + k] = (double)ranks[i].ns[k] / 1e6;
        for (size_t w = i; w < n; w += n_ranks) {
            s->worker[w].kind = SPEED_STEPS;
            s->worker[w].step = s->step + at;
            s->worker[w].n_steps = ranks[i].n;
        }
        at += ranks[i].n;
    }
    return 0;
}

char *
trace_find(const char *path)
{
    return fs_is_dir(path) ? fs_join(path, "events.jsonl") : mem_strdup(path);
}

int
speeds_load_last(struct speeds *s, uint32_t n, const char *path,
                 uint64_t n_bytes, const struct trace_listener *listener,
                 uint64_t *n_times, struct err *err)
{
    char *stream = trace_find(path);
    struct ranks ranks = {NULL, 0, 0};
    int r;

    memset(s, 0, sizeof *s);
    r = stream ? read_times(stream, n_bytes, &ranks, listener, err)
               : err_nomem(err);
    if (r == 0 && ranks.n == 0)
        r = err_set(err, ERR_CONFIG, "%s: no push in this event stream",
                    stream);
    if (r == 0 &&
        place(s, n ? n : (uint32_t)ranks.n, ranks.v, ranks.n, err) != 0)
        r = err_wrap(err, "%s", stream);
    mem_free(stream);
    *n_times = 0;
    for (size_t i = 0; i < ranks.n; i++) {
        *n_times += ranks.v[i].seen;
        mem_free(ranks.v[i].ns);
    }
    mem_free(ranks.v);
    if (r != 0)
        speeds_release(s);
    return r;
}

int
speeds_load_trace(struct speeds *s, uint32_t n, const char *path,
                  struct err *err)
{
    uint64_t n_times;

    return speeds_load_last(s, n, path, UINT64_MAX, NULL, &n_times, err);
}
