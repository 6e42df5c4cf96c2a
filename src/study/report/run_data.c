/* SPDX-License-Identifier: Apache-2.0 */
#include "study/report/run_data.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/share.h"
#include "core/rundir/rundir.h"
#include "study/report/run_data_impl.h"
#include "study/report/run_timeline.h"

#include <math.h>
#include <string.h>

const char *const part_names[N_PARTS] = {
    [PART_COMPUTE] = "compute", [PART_DATA] = "data", [PART_PULL] = "pull",
    [PART_PUSH] = "push",       [PART_WAIT] = "wait", [PART_OTHER] = "other",
};

/* ---- handlers of the timeline -------------------------------------------- */

static int
on_start(void *ctx, const struct timeline_start *v, struct err *err)
{
    struct run_data *a = ctx;
    double samples = (double)v->samples;

    (void)err;
    /* Updates after the checkpoint that the run resumed from were lost. */
    curve_cut(&a->train_loss, 1, samples);
    curve_cut(&a->test_loss, 1, samples);
    curve_cut(&a->accuracy, 1, samples);
    curve_cut(&a->error, 1, samples);
    curve_cut(&a->superstep, 0, v->at_s - v->zero_s);
    curve_cut(&a->predicted, 0, v->at_s - v->zero_s);
    run_data_peers_start(&a->peers, v->at_s - v->zero_s);
    gauge_cut(&a->waiting, v->at_s - v->zero_s);
    a->n_supersteps =
        a->superstep.n ? (uint64_t)a->superstep.point[a->superstep.n - 1].x[1]
                       : 0;
    a->earlier_s = run_data_sum(a, &a->earlier_wait_s);
    a->n_started = v->workers;
    a->zero_s = v->zero_s;
    a->samples = v->samples;
    a->began_s = v->at_s;
    return 0;
}

static struct run_data_worker *
get_worker(struct run_data *a, uint32_t rank, struct err *err)
{
    struct run_data_worker *more;

    if (rank >= a->n_workers) {
        more = mem_resize(a->worker, a->n_workers, rank + 1, sizeof *more);
        if (!more) {
            err_nomem(err);
            return NULL;
        }
        a->worker = more;
        a->n_workers = rank + 1;
    }
    if (!a->worker[rank].is_used) {
        a->worker[rank].is_used = true;
        a->n_used++;
    }
    return &a->worker[rank];
}

static int
on_worker(void *ctx, const struct timeline_worker *v, struct err *err)
{
    struct run_data_worker *w = get_worker(ctx, v->rank, err);

    if (!w)
        return -1;
    if (!w->host && !(w->host = mem_strdup(v->host)))
        return err_nomem(err);
    return 0;
}

static void
add_span(struct run_data *a, enum part part, uint32_t rank, double begin_s,
         double end_s)
{
    if (end_s <= begin_s)
        return;
    a->span[a->n_spans++ % ACCOUNT_SPANS] = (struct run_data_span){
        .part = part, .rank = rank, .begin_s = begin_s, .end_s = end_s};
}

static int
on_work(void *ctx, const struct timeline_work *v, struct err *err)
{
    struct run_data *a = ctx;
    struct run_data_worker *w = get_worker(a, v->rank, err);
    const struct {
        enum part part;
        double length_s;
    } parts[] = {{PART_PULL, v->pull_s},
                 {PART_DATA, v->data_s},
                 {PART_COMPUTE, v->compute_s},
                 {PART_PUSH, v->push_s}};
    double at_s = v->begin_s;

    if (!w)
        return -1;
    if (v->id == 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        add_span(a, parts[i].part, v->rank, at_s, at_s + parts[i].length_s);
        w->part_s[parts[i].part] += parts[i].length_s;
        at_s += parts[i].length_s;
    }
    w->hidden_s += v->pull_hidden_s + v->last_push_hidden_s;
    w->iterations++;
    w->samples += (double)v->samples;
    w->span_s = v->end_s - v->begin_s;
    a->n_pushes++;
    return curve_add(&a->train_loss, v->end_s - a->zero_s, (double)a->samples,
                     v->loss, err);
}

static int
on_wait(void *ctx, const struct timeline_wait *v, struct err *err)
{
    struct run_data *a = ctx;
    struct run_data_worker *w = get_worker(a, v->rank, err);

    if (!w)
        return -1;
    w->part_s[PART_WAIT] += v->end_s - v->begin_s;
    add_span(a, PART_WAIT, v->rank, v->begin_s, v->end_s);
    w->part_s[PART_PUSH] += v->mixing_s;
    add_span(a, PART_PUSH, v->rank, v->end_s, v->end_s + v->mixing_s);
    gauge_add(&a->waiting, v->begin_s - a->zero_s, v->end_s - a->zero_s);
    return 0;
}

static int
add_superstep(struct run_data *a, const struct run_data_superstep *s,
              struct err *err)
{
    double x0 = s->end_s - a->zero_s, x1 = (double)++a->n_supersteps;

    a->last[a->n_last++ % ACCOUNT_SUPERSTEPS] = *s;
    if (curve_add(&a->superstep, x0, x1, s->end_s - s->begin_s, err) != 0)
        return -1;
    return curve_add(&a->predicted, x0, x1, s->predicted_s - s->begin_s, err);
}

static void
add_staleness(struct run_data *a, int64_t age)
{
    if (age < 0)
        return;
    a->staleness[age < ACCOUNT_BINS ? age : ACCOUNT_BINS - 1]++;
    a->sum_staleness += (double)age;
    a->n_staleness++;
    if (age > a->max_staleness)
        a->max_staleness = age;
}

static int
on_step(void *ctx, const struct timeline_step *v, struct err *err)
{
    (void)err;
    add_staleness(ctx, v->staleness);
    return 0;
}

static int
on_update(void *ctx, const struct timeline_update *v, struct err *err)
{
    struct run_data *a = ctx;
    struct run_data_superstep s = {
        .begin_s = a->began_s, .end_s = v->at_s, .predicted_s = NAN};

    a->updates = (uint64_t)v->version;
    a->samples += (uint64_t)v->samples;
    if (v->is_mix)
        return 0;
    for (size_t i = 0; i < v->n; i++)
        add_staleness(a, v->part[i].staleness);
    if (a->notes_supersteps || v->pushes < 2)
        return 0;
    a->began_s = v->at_s;
    return add_superstep(a, &s, err);
}

static int
on_eval(void *ctx, const struct timeline_eval *v, struct err *err)
{
    struct run_data *a = ctx;
    double samples = (double)v->samples;

    a->is_validated = v->is_validation;
    if (curve_add(&a->test_loss, v->trained_s, samples, v->loss, err) != 0 ||
        curve_add(&a->error, v->trained_s, samples, v->error, err) != 0 ||
        run_data_peers_evaluated(&a->peers, v, err) != 0)
        return -1;
    return curve_add(&a->accuracy, v->trained_s, samples, v->accuracy, err);
}

static void
forget_supersteps(struct run_data *a)
{
    curve_release(&a->superstep);
    curve_release(&a->predicted);
    a->n_supersteps = 0;
    a->n_last = 0;
    a->notes_supersteps = true;
}

/* Supersteps that the policy notes replace those guessed from updates. */
static int
on_note(void *ctx, const struct timeline_mark *v, struct err *err)
{
    const struct event_note *n = &v->event->note;
    struct run_data *a = ctx;
    struct run_data_superstep s = {.begin_s = v->at_s - n->length_s,
                                   .end_s = v->at_s};

    if (!a->notes_supersteps &&
        (!strcmp(n->name, "plan") || !strcmp(n->name, "superstep")))
        forget_supersteps(a);
    if (isnan(n->length_s))
        return 0;
    s.predicted_s = s.begin_s + n->predicted_s;
    return add_superstep(a, &s, err);
}

static int
on_mark(void *ctx, const struct timeline_mark *v, struct err *err)
{
    struct run_data *a = ctx;

    (void)err;
    a->samples = event_undo(v->event, a->samples);
    if (v->event->kind == EVENT_RUN)
        a->gain = (struct gain){0};
    if (v->event->kind == EVENT_GAIN)
        a->gain = v->event->gain;
    return 0;
}

static const struct timeline_handlers handlers = {
    .on_start = on_start,
    .on_worker = on_worker,
    .on_work = on_work,
    .on_wait = on_wait,
    .on_update = on_update,
    .on_eval = on_eval,
    .on_note = on_note,
    .on_own_eval = run_data_on_own_eval,
    .on_step = on_step,
    .on_mix = run_data_on_mix,
    .on_mark = on_mark,
};

/* ---- reading a run ------------------------------------------------------- */

static int
load(struct json_doc *d, const char *run, const char *name, struct err *err)
{
    char *path = fs_join(run, name);
    int r = path ? json_doc_load(d, path, err) : err_nomem(err);

    if (r == 0 && !json_is_object(d->root)) {
        json_doc_release(d);
        r = err_set(err, ERR_CONFIG, "%s: expected an object", path);
    }
    mem_free(path);
    return r;
}

int
run_data_read(struct run_data *a, const char *run, struct err *err)
{
    memset(a, 0, sizeof *a);
    if (rundir_check_any(run, err) != 0)
        return -1;
    a->run = mem_strdup(run);
    a->span = mem_alloc(ACCOUNT_SPANS, sizeof *a->span);
    if (!a->run || !a->span) {
        run_data_release(a);
        return err_nomem(err);
    }
    a->has_summary = rundir_has_ended(run);
    if (load(&a->job, run, "job.json", err) != 0 ||
        job_forget_folders(a->job.root, err) != 0 || /* users share pages */
        (a->has_summary && load(&a->summary, run, "summary.json", err) != 0) ||
        timeline_read(run, &handlers, a, &a->end_s, err) != 0 ||
        run_data_conclude(a, err) != 0) {
        run_data_release(a);
        return -1;
    }
    return 0;
}

void
run_data_release(struct run_data *a)
{
    for (size_t i = 0; i < a->n_workers; i++)
        mem_free(a->worker[i].host);
    mem_free(a->worker);
    mem_free(a->span);
    mem_free(a->run);
    mem_free(a->label);
    curve_release(&a->train_loss);
    curve_release(&a->test_loss);
    curve_release(&a->accuracy);
    curve_release(&a->error);
    curve_release(&a->superstep);
    curve_release(&a->predicted);
    run_data_peers_release(&a->peers);
    json_doc_release(&a->job);
    json_doc_release(&a->summary);
    memset(a, 0, sizeof *a);
}
