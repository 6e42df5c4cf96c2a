/* SPDX-License-Identifier: Apache-2.0 */
/* Trace event format: {"traceEvents": [...]}, times in microseconds.  Events
 * may come in any order, so a span is written when its end is known.
 *
 * Tracks are "threads" of one "process": the coordinator ("server"),
 * evaluations, checkpoints, then the workers by rank.  A worker has a second
 * track for its network once a part of its transfer was hidden behind
 * computing, as spans of one track may not overlap; and one for its mixes. */
#include "study/report/chrome.h"

#include "base/err.h"
#include "base/mem.h"
#include "study/report/chrome_impl.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

/* Length of spans that have none in the event stream: an arrow must end in a
 * span. */
#define SHORTEST_S 1e-6

/* Begins a span from its end and length.  The coordinator may log an end late,
 * after the next job has begun, and spans of a track may not overlap: so the
 * next span begins at that end. */
static void
begin_job(struct chrome *c, enum track track, const char *name, double end_s,
          double length_s)
{
    double begin_s = fmax(end_s - length_s, c->free_s[track]);

    chrome_begin_span(c, track, name, begin_s, end_s - begin_s);
    c->free_s[track] = fmax(c->free_s[track], end_s);
}

/* ---- handlers of the timeline -------------------------------------------- */

static struct lane *
get_lane(struct chrome *c, uint32_t rank, struct err *err)
{
    struct lane *more;

    if (rank >= c->n_lanes) {
        more = mem_resize(c->lane, c->n_lanes, rank + 1, sizeof *more);
        if (!more) {
            err_nomem(err);
            return NULL;
        }
        c->lane = more;
        c->n_lanes = rank + 1;
    }
    return &c->lane[rank];
}

static int
on_worker(void *ctx, const struct timeline_worker *w, struct err *err)
{
    struct chrome *c = ctx;
    struct lane *lane = get_lane(c, w->rank, err);
    char *name;

    if (!lane)
        return -1;
    if (lane->is_named)
        return 0;
    lane->is_named = true;
    name = *w->host ? mem_printf("worker %" PRIu32 " (%s)", w->rank, w->host)
                    : mem_printf("worker %" PRIu32, w->rank);
    if (!name)
        return err_nomem(err);
    chrome_name_track(c, FIRST_WORKER + w->rank, name,
                      FIRST_WORKER + 2 * w->rank);
    mem_free(name);
    return 0;
}

static int
on_start(void *ctx, const struct timeline_start *v, struct err *err)
{
    struct chrome *c = ctx;

    (void)err;
    chrome_begin_instant(c, SERVER, "start", v->at_s);
    fputs(",\"args\":{\"policy\":", c->f);
    chrome_put_string(c->f, v->policy);
    fputs("}", c->f);
    chrome_end(c);
    return 0;
}

static void
put_part(struct chrome *c, const struct timeline_work *w, const char *name,
         double *begin_s, double length_s)
{
    if (length_s > 0) {
        chrome_begin_span(c, FIRST_WORKER + w->rank, name, *begin_s, length_s);
        fprintf(c->f, ",\"args\":{\"iteration\":%" PRId64 "}", w->iteration);
        chrome_end(c);
    }
    *begin_s += length_s;
}

static void
put_transfer(struct chrome *c, const struct timeline_work *w, const char *name,
             double begin_s, double end_s, double hidden_s)
{
    struct lane *lane = &c->lane[w->rank];

    begin_s = fmax(begin_s, lane->free_s);
    if (end_s <= begin_s)
        return;
    chrome_begin_span(c, FIRST_NETWORK + w->rank, name, begin_s,
                      end_s - begin_s);
    fprintf(c->f, ",\"args\":{\"iteration\":%" PRId64 ",\"hidden ms\":",
            w->iteration);
    chrome_put_number(c->f, fmin(hidden_s, end_s - begin_s) * 1e3);
    fputs("}", c->f);
    chrome_end(c);
    lane->free_s = end_s;
}

/* Writes the span of the last push when the next push records how much of it
 * was hidden: it began that long before computing ended. */
static void
put_last_push(struct chrome *c, struct lane *lane, double hidden_s)
{
    const struct timeline_work *w = &lane->last;

    if (w->id && lane->has_network)
        put_transfer(c, w, "push", w->end_s - w->push_s - hidden_s, w->end_s,
                     hidden_s);
    lane->last.id = 0;
}

/* Writes the transfer of parameters and contribution.  These never overlap: the
 * last parameters arrive before computing ends, and the first gradient leaves
 * after all of them. */
static int
put_network(struct chrome *c, const struct timeline_work *w, struct err *err)
{
    struct lane *lane = get_lane(c, w->rank, err);
    char *name;

    if (!lane)
        return -1;
    if (!lane->has_network && w->pull_hidden_s + w->last_push_hidden_s > 0) {
        name = mem_printf("worker %" PRIu32 " network", w->rank);
        if (!name)
            return err_nomem(err);
        chrome_name_track(c, FIRST_NETWORK + w->rank, name,
                          FIRST_WORKER + 2 * w->rank + 1);
        mem_free(name);
        lane->has_network = true;
    }
    put_last_push(c, lane, w->last_push_hidden_s);
    if (lane->has_network)
        put_transfer(c, w, "pull", w->begin_s,
                     fmin(w->begin_s + w->pull_s + w->pull_hidden_s,
                          w->end_s - w->push_s),
                     w->pull_hidden_s);
    lane->last = *w;
    return 0;
}

static int
on_work(void *ctx, const struct timeline_work *w, struct err *err)
{
    struct chrome *c = ctx;
    uint32_t track = FIRST_WORKER + w->rank;
    double at_s = w->begin_s, push_s;

    if (w->id == 0) {
        put_part(c, w, "order without a push", &at_s, w->end_s - w->begin_s);
        return 0;
    }
    put_part(c, w, "pull", &at_s, w->pull_s);
    put_part(c, w, "data", &at_s, w->data_s);
    put_part(c, w, "compute", &at_s, w->compute_s);
    push_s = fmax(w->push_s, SHORTEST_S);
    at_s = w->end_s - push_s;
    chrome_begin_span(c, track, "push", at_s, push_s);
    fprintf(c->f, ",\"args\":{\"iteration\":%" PRId64 ",\"samples\":%" PRId64,
            w->iteration, w->samples);
    fputs(",\"loss\":", c->f);
    chrome_put_number(c->f, w->loss);
    fputs(",\"gradient norm\":", c->f);
    chrome_put_number(c->f, w->norm);
    fputs("}", c->f);
    chrome_end(c);
    chrome_arrow(c, 's', track, w->id, at_s);
    chrome_counter(c, "loss", w->end_s, w->loss);
    return put_network(c, w, err);
}

static int
on_wait(void *ctx, const struct timeline_wait *w, struct err *err)
{
    struct chrome *c = ctx;

    (void)err;
    chrome_begin_span(c, FIRST_WORKER + w->rank, "wait", w->begin_s,
                      w->end_s - w->begin_s);
    chrome_end(c);
    return 0;
}

static int
on_update(void *ctx, const struct timeline_update *u, struct err *err)
{
    struct chrome *c = ctx;
    int64_t most = -1;

    (void)err;
    chrome_begin_span(c, SERVER, "apply", u->at_s, SHORTEST_S);
    fprintf(c->f,
            ",\"args\":{\"version\":%" PRId64 ",\"pushes\":%" PRId64
            ",\"samples\":%" PRId64 ",\"learning rate\":",
            u->version, u->pushes, u->samples);
    chrome_put_number(c->f, u->lr);
    fputs("}", c->f);
    chrome_end(c);
    for (size_t i = 0; i < u->n; i++) {
        if (u->part[i].id)
            chrome_arrow(c, 'f', SERVER, u->part[i].id, u->at_s);
        if (u->part[i].staleness > most)
            most = u->part[i].staleness;
    }
    if (u->is_mix)
        return 0;
    if (most >= 0)
        chrome_counter(c, "staleness", u->at_s, (double)most);
    /* An update of several pushes ends a barrier. */
    if (u->pushes > 1 && !c->has_supersteps) {
        chrome_begin_instant(c, SERVER, "barrier", u->at_s);
        chrome_end(c);
    }
    return 0;
}

static int
on_step(void *ctx, const struct timeline_step *v, struct err *err)
{
    (void)err;
    chrome_counter(ctx, "staleness", v->at_s, (double)v->staleness);
    return 0;
}

static int
put_mix(struct chrome *c, const struct timeline_mix *v, uint32_t rank,
        struct err *err)
{
    struct lane *lane = get_lane(c, rank, err);
    char name[32];
    double begin_s;

    if (!lane)
        return -1;
    if (!lane->has_mixes) {
        snprintf(name, sizeof name, "worker %" PRIu32 " mixes", rank);
        chrome_name_track(c, FIRST_MIXES + rank, name,
                          FIRST_WORKER + 2 * rank + 1);
        lane->has_mixes = true;
    }
    begin_s = fmax(v->begin_s, lane->mixed_s);
    chrome_begin_span(c, FIRST_MIXES + rank,
                      mix_effect_is_snapshot(v->effect) ? "snapshot" : "mix",
                      begin_s, v->end_s - begin_s);
    chrome_put_args(c, &v->event->at);
    chrome_end(c);
    lane->mixed_s = v->end_s;
    return 0;
}

static int
on_mix(void *ctx, const struct timeline_mix *v, struct err *err)
{
    const struct mix_effect *m = v->effect;

    for (size_t i = 0; i < m->n; i++)
        if (!m->member[i].is_lost &&
            put_mix(ctx, v, m->member[i].rank, err) != 0)
            return -1;
    if (m->server.is_written)
        chrome_counter(ctx, "consensus distance", v->end_s,
                       v->event->mix.distance);
    return 0;
}

static int
on_eval(void *ctx, const struct timeline_eval *e, struct err *err)
{
    struct chrome *c = ctx;

    (void)err;
    begin_job(c, EVALUATION, "evaluate", e->at_s, e->took_s);
    fprintf(c->f, ",\"args\":{\"samples\":%" PRId64 ",\"loss\":", e->samples);
    chrome_put_number(c->f, e->loss);
    fputs(",\"accuracy\":", c->f);
    chrome_put_number(c->f, e->accuracy);
    fputs("}", c->f);
    chrome_end(c);
    chrome_counter(c, "accuracy", e->at_s, e->accuracy);
    chrome_counter(c, "own accuracy", e->at_s, e->own_accuracy);
    return 0;
}

/* Writes a superstep as a span that ends at the barrier, and the predicted
 * barrier as an instant, so that the difference is visible. */
static void
put_superstep(struct chrome *c, const struct timeline_mark *m)
{
    const struct event_note *n = &m->event->note;
    double begin_s = m->at_s - n->length_s;

    c->has_supersteps = true;
    chrome_begin_span(c, SERVER, "superstep", begin_s, n->length_s);
    chrome_put_args(c, &m->event->at);
    chrome_end(c);
    if (n->predicted_s >= 0) {
        chrome_begin_instant(c, SERVER, "predicted barrier",
                             begin_s + n->predicted_s);
        chrome_end(c);
    }
    chrome_begin_instant(c, SERVER, "barrier", m->at_s);
    chrome_end(c);
}

static int
on_note(void *ctx, const struct timeline_mark *m, struct err *err)
{
    const struct event_note *n = &m->event->note;
    struct chrome *c = ctx;

    (void)err;
    if (!isnan(n->length_s)) {
        put_superstep(c, m);
        return 0;
    }
    c->has_supersteps |= !strcmp(n->name, "plan");
    chrome_begin_instant(c, SERVER, n->name, m->at_s);
    chrome_put_args(c, &m->event->at);
    chrome_end(c);
    return 0;
}

static int
on_mark(void *ctx, const struct timeline_mark *m, struct err *err)
{
    const struct event *e = m->event;
    uint32_t track =
        e->rank == EVENT_NO_RANK ? (uint32_t)SERVER : FIRST_WORKER + e->rank;
    struct chrome *c = ctx;

    (void)err;
    if (e->kind == EVENT_CHECKPOINT)
        begin_job(c, CHECKPOINT, "checkpoint", m->at_s, e->checkpoint_took_s);
    else
        chrome_begin_instant(c, track, e->name, m->at_s);
    chrome_put_args(c, &e->at);
    chrome_end(c);
    return 0;
}

int
chrome_write(const char *run, FILE *f, uint64_t *n_events, struct err *err)
{
    static const struct timeline_handlers handlers = {
        .on_start = on_start,
        .on_worker = on_worker,
        .on_work = on_work,
        .on_wait = on_wait,
        .on_update = on_update,
        .on_eval = on_eval,
        .on_step = on_step,
        .on_mix = on_mix,
        .on_note = on_note,
        .on_mark = on_mark,
    };
    struct chrome c = {.f = f};
    int r;

    fputs("{\"displayTimeUnit\":\"ms\",\"traceEvents\":[", f);
    chrome_name_track(&c, SERVER, "server", SERVER);
    chrome_name_track(&c, EVALUATION, "evaluations", EVALUATION);
    chrome_name_track(&c, CHECKPOINT, "checkpoints", CHECKPOINT);
    r = timeline_read(run, &handlers, &c, NULL, err);
    for (size_t i = 0; i < c.n_lanes; i++)
        put_last_push(&c, &c.lane[i], 0); /* unknown at the end */
    fputs("\n]}\n", f);
    if (n_events)
        *n_events = c.n;
    mem_free(c.lane);
    return r;
}
