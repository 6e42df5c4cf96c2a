/* SPDX-License-Identifier: Apache-2.0 */
#include "study/report/run_timeline.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/job/models/models.h"
#include "core/rundir/events_read.h"
#include "core/rundir/rundir.h"

#include <math.h>
#include <string.h>

#define MAX_PARTS     JOB_MAX_WORKERS /* of an update: one per worker */
#define PAST_VERSIONS 64 /* kept, as a run resumes from one of the newest */

/* State of a rank. */
struct state {
    bool busy;    /* has an order that it has not answered */
    bool is_held; /* has pushed, and the policy has not released it since */
    double since_s;
    int64_t iteration;
    uint64_t push; /* id of its last push; 0: none */
    int64_t base;  /* version of the parameters it was computed on */
    int64_t mixed; /* mixes that wrote its model since its release */
    double pushed_s, mixing_s;    /* its last push; in mixes since then */
    struct timeline_part carried; /* the last push in its model */
};

struct past_version {
    int64_t version;
    double trained_s;
};

struct run_timeline {
    const struct timeline_handlers *h;
    void *ctx;
    double shift_s;  /* at_s at the begin of this session */
    double now_s;    /* at_s of the current event */
    double end_s;    /* the latest */
    double zero_s;   /* at_s - zero_s: seconds of training */
    double before_s; /* seconds of training before this session */
    bool started;    /* a session has started */
    /* The version of each model's parameters; a run with one has the first. */
    int64_t version[MODELS_MAX];
    bool has_models;
    char only[RUNDIR_SAFE_CAP]; /* the one model that is wanted; "": all */
    uint32_t only_task;         /* its number, or UINT32_MAX before its start */
    uint64_t n_pushes;          /* so far */
    struct state *state;
    size_t n_states;
    struct timeline_part *part; /* of the next update */
    size_t n_parts, cap_parts;
    struct past_version past[PAST_VERSIONS];
    uint64_t n_past;
    bool has_peers;
    struct mix_effect mix;
};

#define CALL(s, handler, v, err)                                               \
    ((s)->h->handler ? (s)->h->handler((s)->ctx, v, err) : 0)

static struct state *
get_state(struct run_timeline *s, uint32_t rank, struct err *err)
{
    struct state *more;

    if (rank >= s->n_states) {
        more = mem_resize(s->state, s->n_states, rank + 1, sizeof *more);
        if (!more) {
            err_nomem(err);
            return NULL;
        }
        s->state = more;
        s->n_states = rank + 1;
    }
    return &s->state[rank];
}

/* ---- events -------------------------------------------------------------- */

static int
report_mark(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct timeline_mark m = {.at_s = s->now_s, .event = e};

    return CALL(s, on_mark, &m, err);
}

/* Reports an order without a push. */
static int
end_work(struct run_timeline *s, uint32_t rank, double at_s, struct err *err)
{
    struct state *state = &s->state[rank];
    struct timeline_work w = {.rank = rank,
                              .iteration = state->iteration,
                              .begin_s = state->since_s,
                              .end_s = at_s,
                              .loss = NAN,
                              .norm = NAN};

    state->carried.id = 0;
    state->mixing_s = 0;
    state->is_held = false;
    if (!state->busy)
        return 0;
    state->busy = false;
    return CALL(s, on_work, &w, err);
}

static int
end_all_work(struct run_timeline *s, double at_s, struct err *err)
{
    for (uint32_t i = 0; i < s->n_states; i++)
        if (end_work(s, i, at_s, err) != 0)
            return -1;
    return 0;
}

/* Begins another session: its clock starts at 0, its workers are new. */
static int
on_run(struct run_timeline *s, const struct event *e, struct err *err)
{
    if (end_all_work(s, s->end_s, err) != 0)
        return -1;
    s->before_s = s->started ? s->end_s - s->zero_s : 0;
    s->shift_s = s->end_s;
    s->now_s = s->end_s;
    s->n_parts = 0;
    s->has_peers = false;
    return report_mark(s, e, err);
}

static int
on_ready(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct timeline_worker w = {.rank = e->rank, .host = e->hello.alias};

    return CALL(s, on_worker, &w, err);
}

static int
on_policy(struct run_timeline *s, const struct event *e, struct err *err)
{
    s->has_peers = e->policy.has_peers;
    return report_mark(s, e, err);
}

static int
on_start(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct timeline_start v = {.at_s = s->now_s,
                               .samples = (uint64_t)e->start.samples,
                               .workers = e->start.workers,
                               .policy = e->start.policy};

    if (!s->has_models)
        s->version[0] = e->start.version;
    if (e->start.version == 0)
        s->before_s = 0;
    for (uint64_t i = 0; i < s->n_past && i < PAST_VERSIONS; i++)
        if (!s->has_models && s->past[i].version == e->start.version)
            s->before_s = s->past[i].trained_s;
    s->started = true;
    s->zero_s = s->now_s - s->before_s;
    v.zero_s = s->zero_s;
    return CALL(s, on_start, &v, err);
}

static int
on_model_start(struct run_timeline *s, const struct event *e, struct err *err)
{
    s->has_models = true;
    s->version[e->task] = e->start.version;
    return report_mark(s, e, err);
}

static uint32_t
get_model(const struct run_timeline *s, const struct event *e)
{
    return s->has_models && e->task < MODELS_MAX ? e->task : 0;
}

static int
on_snapshot(struct run_timeline *s, const struct event *e, struct err *err)
{
    s->past[s->n_past++ % PAST_VERSIONS] = (struct past_version){
        .version = e->snapshot.version, .trained_s = s->now_s - s->zero_s};
    return report_mark(s, e, err);
}

/* The policy lets a worker go, after `held_s` besides its time in mixes. */
static int
end_wait(struct run_timeline *s, uint32_t rank, double held_s, struct err *err)
{
    struct state *state = &s->state[rank];
    struct timeline_wait w = {.rank = rank,
                              .begin_s = s->now_s - held_s - state->mixing_s,
                              .end_s = s->now_s - state->mixing_s,
                              .mixing_s = state->mixing_s};

    state->mixing_s = 0;
    state->is_held = false;
    return held_s + w.mixing_s > 0 ? CALL(s, on_wait, &w, err) : 0;
}

static int
on_release(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct state *state = get_state(s, e->rank, err);

    if (!state)
        return -1;
    state->iteration = e->release.iteration;
    state->busy = true;
    state->mixed = 0;
    state->since_s = s->now_s;
    return end_wait(s, e->rank, e->release.held_s, err);
}

/* No mini-batch is left.  The event does not say how long the worker was held.
 */
static int
on_idle(struct run_timeline *s, const struct event *e, struct err *err)
{
    const struct state *state = get_state(s, e->rank, err);
    double held_s;

    if (!state)
        return -1;
    held_s = fmax(0, s->now_s - state->pushed_s - state->mixing_s);
    if (state->is_held && end_wait(s, e->rank, held_s, err) != 0)
        return -1;
    return report_mark(s, e, err);
}

/* The time that the parts leave counts as push: it passes in queues on the
 * way.  The waits in the calls of a step in lockstep are shown as one, before
 * its work. */
static int
on_push(struct run_timeline *s, const struct event *e, struct err *err)
{
    const struct event_push *v = &e->push;
    double known_s = v->pull_s + v->data_s + v->compute_s;
    struct state *state = get_state(s, e->rank, err);
    struct timeline_work w = {.rank = e->rank,
                              .iteration = v->iteration,
                              .end_s = s->now_s,
                              .pull_s = v->pull_s,
                              .data_s = v->data_s,
                              .compute_s = v->compute_s,
                              .pull_hidden_s = v->pull_hidden_s,
                              .last_push_hidden_s = v->push_hidden_s,
                              .loss = v->loss,
                              .norm = v->norm,
                              .samples = v->samples};
    struct timeline_wait wait = {.rank = e->rank};

    if (!state)
        return -1;
    if (e->kind == EVENT_PASSED) { /* these count with the worker's sum */
        w.samples = 0;
        w.loss = w.norm = NAN;
    }
    w.begin_s = state->busy ? state->since_s : s->now_s - known_s;
    wait.begin_s = w.begin_s;
    wait.end_s = w.begin_s = fmin(w.begin_s + v->waited_s, w.end_s);
    if (v->waited_s > 0 && CALL(s, on_wait, &wait, err) != 0)
        return -1;
    w.push_s = fmax(0, w.end_s - w.begin_s - known_s);
    w.id = ++s->n_pushes;
    state->busy = false;
    state->is_held = true;
    state->push = w.id;
    state->pushed_s = s->now_s;
    state->base = v->base;
    return CALL(s, on_work, &w, err);
}

static int
add_part(struct run_timeline *s, const struct event *e, struct timeline_part p,
         struct err *err)
{
    if (s->n_parts == MAX_PARTS)
        return jcur_fail(&e->at, err, "more than %d pushes in one update",
                         MAX_PARTS);
    if (s->n_parts == s->cap_parts) {
        size_t cap = s->cap_parts ? s->cap_parts * 2 : 64;
        struct timeline_part *more =
            mem_resize(s->part, s->cap_parts, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        s->part = more;
        s->cap_parts = cap;
    }
    s->part[s->n_parts++] = p;
    return 0;
}

static int
add_step(struct run_timeline *s, uint32_t rank, struct err *err)
{
    struct state *state = &s->state[rank];
    struct timeline_step v = {.at_s = s->now_s, .staleness = state->mixed};

    state->carried = (struct timeline_part){
        .id = state->push, .rank = rank, .staleness = v.staleness};
    return CALL(s, on_step, &v, err);
}

static int
on_add(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct timeline_part p = {
        .rank = e->rank, .model = get_model(s, e), .staleness = -1};
    struct state *state = get_state(s, e->rank, err);

    if (!state)
        return -1;
    if (e->add.is_local)
        return s->has_peers ? add_step(s, e->rank, err) : 0;
    p.id = state->push;
    if (state->push && state->base >= 0 && state->base <= s->version[p.model])
        p.staleness = s->version[p.model] - state->base;
    state->push = 0;
    return add_part(s, e, p, err);
}

static int
take_role(struct run_timeline *s, const struct timeline_mix *v,
          const struct mix_role *x, struct err *err)
{
    struct state *state = get_state(s, x->rank, err);
    struct timeline_part carried;

    if (!state)
        return -1;
    state->mixed += x->is_written;
    if (!state->busy && !x->is_lost)
        state->mixing_s += v->end_s - fmax(v->begin_s, state->pushed_s);
    carried = state->carried;
    if (x->has_flowed || x->is_replaced)
        state->carried.id = 0;
    return x->has_flowed && carried.id ? add_part(s, v->event, carried, err)
                                       : 0;
}

static int
on_mix(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct timeline_mix v = {.begin_s = s->now_s - e->mix.took_s,
                             .end_s = s->now_s,
                             .event = e,
                             .effect = &s->mix};

    if (!s->has_peers)
        return report_mark(s, e, err);
    if (mix_effect_read(&s->mix, e, err) != 0)
        return -1;
    for (size_t i = 0; i < s->mix.n; i++)
        if (take_role(s, &v, &s->mix.member[i], err) != 0)
            return -1;
    return CALL(s, on_mix, &v, err);
}

/* Moves the parts of this model to the end, in their order, and returns their
 * number. */
static size_t
gather_parts(struct run_timeline *s, uint32_t model)
{
    size_t n = 0;

    for (size_t i = s->n_parts; i-- > 0;)
        if (s->part[i].model == model) {
            struct timeline_part own = s->part[i];

            s->part[i] = s->part[s->n_parts - ++n];
            s->part[s->n_parts - n] = own;
        }
    return n;
}

static int
on_commit(struct run_timeline *s, const struct event *e, struct err *err)
{
    size_t n = gather_parts(s, get_model(s, e));
    struct timeline_update u = {.at_s = s->now_s,
                                .version = e->commit.version,
                                .pushes = e->commit.pushes,
                                .samples = e->commit.samples,
                                .lr = e->commit.lr,
                                .part = n ? s->part + s->n_parts - n : NULL,
                                .n = n,
                                .is_mix = s->has_peers};

    s->n_parts -= n;
    s->version[get_model(s, e)] = u.version;
    return CALL(s, on_update, &u, err);
}

static int
on_eval(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct timeline_eval v = {.at_s = s->now_s,
                              .took_s = e->eval.took_s,
                              .trained_s = s->before_s + e->eval.at_s,
                              .samples = e->eval.samples,
                              .loss = e->eval.loss,
                              .accuracy = e->eval.accuracy,
                              .error = e->eval.error,
                              .is_validation = e->eval.is_validation,
                              .own_accuracy = e->eval.own_accuracy,
                              .rank = e->rank};

    if (e->kind == EVENT_OWN_EVAL)
        return CALL(s, on_own_eval, &v, err);
    return CALL(s, on_eval, &v, err);
}

static int
on_note(struct run_timeline *s, const struct event *e, struct err *err)
{
    struct timeline_mark n = {.at_s = s->now_s, .event = e};

    return CALL(s, on_note, &n, err);
}

/* A disconnected or lost worker does not answer its order. */
static int
on_leave(struct run_timeline *s, const struct event *e, struct err *err)
{
    if (!get_state(s, e->rank, err) || end_work(s, e->rank, s->now_s, err) != 0)
        return -1;
    return report_mark(s, e, err);
}

typedef int handle_fn(struct run_timeline *s, const struct event *e,
                      struct err *err);

static handle_fn *const handlers[EVENT_KINDS] = {
    [EVENT_PASSED] = on_push,     [EVENT_PUSH] = on_push,
    [EVENT_RELEASE] = on_release, [EVENT_ADD] = on_add,
    [EVENT_COMMIT] = on_commit,   [EVENT_NOTE] = on_note,
    [EVENT_EVAL] = on_eval,       [EVENT_LEAVE] = on_leave,
    [EVENT_LOST] = on_leave,      [EVENT_READY] = on_ready,
    [EVENT_START] = on_start,     [EVENT_SNAPSHOT] = on_snapshot,
    [EVENT_RUN] = on_run,         [EVENT_POLICY] = on_policy,
    [EVENT_MIX] = on_mix,         [EVENT_OWN_EVAL] = on_eval,
    [EVENT_MODEL_EVAL] = on_eval, [EVENT_MODEL_START] = on_model_start,
    [EVENT_IDLE] = on_idle,
};

static int
handle_event(struct run_timeline *s, const struct event *e, struct err *err)
{
    handle_fn *handle = handlers[e->kind] ? handlers[e->kind] : report_mark;

    if (!jcur_has(&e->at, "t"))
        return jcur_fail(&e->at, err, "an event without its time (t)");
    s->now_s = s->shift_s + e->t_s;
    if (handle(s, e, err) != 0)
        return -1;
    s->end_s = fmax(s->end_s, s->now_s);
    return 0;
}

/* Does the event belong to the model that is wanted?  Then it becomes one of a
 * run with only this model. */
static bool
narrow(struct run_timeline *s, struct event *e)
{
    if (e->kind == EVENT_MODEL_START && !strcmp(e->start.name, s->only))
        s->only_task = e->task;
    return event_narrow(e, s->only_task);
}

int
timeline_read(const char *run, const struct timeline_handlers *h, void *ctx,
              double *end_s, struct err *err)
{
    struct run_timeline s = {.h = h, .ctx = ctx, .only_task = UINT32_MAX};
    char *owner = rundir_find_owner(run, s.only);
    char *path = fs_join(owner ? owner : run, "events.jsonl");
    struct events_reader in;
    struct event e;
    int r = path ? events_reader_open(&in, path, err) : err_nomem(err);

    mem_free(path);
    mem_free(owner);
    if (r != 0)
        return -1;
    while ((r = events_reader_next(&in, &e, err)) == 1)
        if ((!*s.only || narrow(&s, &e)) && handle_event(&s, &e, err) != 0) {
            r = -1;
            break;
        }
    if (r == 0)
        r = end_all_work(&s, s.end_s, err);
    events_reader_close(&in);
    if (end_s)
        *end_s = s.end_s;
    mem_free(s.state);
    mem_free(s.part);
    mix_effect_release(&s.mix);
    return r;
}
