/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/order.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/step/levels.h"

#include <ebsp/policy.h>

#include <string.h>

#define ECHO_RATIO 1e-3f /* of the parameters, as a made-up gradient */

/* One kind of order: what its steps add up to. */
struct step_kind {
    /* Allocates the vectors, and points state->params at the parameters. */
    int (*begin)(struct step_order *s, struct err *err);
    /* Takes s->gradient.  NULL: the computing code writes into state->push. */
    void (*add)(struct step_order *s, uint32_t samples);
    void (*echo)(struct step_order *s);
    int (*end)(struct step_order *s, struct err *err);
};

/* ---- what the kinds share ------------------------------------------------ */

static int
need(const struct step_order *s, float **v, struct err *err)
{
    return vec_need(v, s->tensors->n_floats, err);
}

static void
count_time(struct step_order *s, int64_t since_ns)
{
    s->result.times.compute_ns += clock_now_ns() - since_ns;
}

/* Brings the worker's local model up to date.  An order for a gradient does
 * that, too, because it may carry the verdict on earlier local steps. */
static int
begin_push(struct step_order *s, struct err *err)
{
    struct step_state *w = s->state;

    if (need(s, &w->push, err) != 0)
        return -1;
    return worker_model_begin(&w->model, s->t, s->message, &w->params, err);
}

static int
compress(struct step_order *s, struct err *err)
{
    return compressor_run(&s->compressor, &s->state->residual, s->message,
                          s->state->push, err);
}

static void
tell_lie(const struct step_order *s, float *v, const float *base)
{
    lie_tell(&s->state->lie, s->job->seed, s->message->iteration,
             &(struct lie_subject){s->t, v, base, s->missing});
}

/* The norm is taken last: it is that of what the coordinator will decode.
 * base: where a pushed model has come from, or NULL. */
static int
complete_push(struct step_order *s, const float *base, struct err *err)
{
    memset(s->state->push, 0, s->missing * sizeof(float));
    s->result.missing = s->missing;
    if (s->message->contribution != EBSP_PUSH_LOCAL)
        tell_lie(s, s->state->push, base);
    if (compress(s, err) != 0)
        return -1;
    s->result.norm = optim_norm(s->t, s->state->push);
    return 0;
}

static int
end_push(struct step_order *s, struct err *err)
{
    return complete_push(s, NULL, err);
}

static void
echo_into(struct step_order *s, float *to)
{
    const struct msg_order *o = s->message;
    int64_t start = clock_now_ns();

    vec_set_scaled(to, ECHO_RATIO, s->state->params, s->t->n_floats);
    for (uint32_t i = 0; i < o->n_steps; i++)
        s->result.samples += o->step[i].count;
    s->result.n_steps = o->n_steps;
    s->result.loss = s->result.norm = 1; /* they are unknown, and not used */
    s->is_echo = true;
    count_time(s, start);
}

static void
echo_push(struct step_order *s)
{
    echo_into(s, s->state->push);
}

/* ---- the gradient of one step -------------------------------------------- */

static const struct step_kind one_gradient = {
    .begin = begin_push, .echo = echo_push, .end = end_push};

/* ---- the mean gradient of several steps ---------------------------------- */

static int
begin_mean(struct step_order *s, struct err *err)
{
    return need(s, &s->gradient, err) == 0 ? begin_push(s, err) : -1;
}

static void
add_to_mean(struct step_order *s, uint32_t samples)
{
    float *sum = s->state->push;

    if (s->result.n_steps == 0)
        vec_set_scaled(sum, (float)samples, s->gradient, s->t->n_floats);
    else
        vec_axpy(sum, (float)samples, s->gradient, s->t->n_floats);
}

static int
end_mean(struct step_order *s, struct err *err)
{
    vec_scale(s->state->push, 1.0f / (float)s->result.samples, s->t->n_floats);
    return end_push(s, err);
}

static const struct step_kind mean_gradient = {.begin = begin_mean,
                                               .add = add_to_mean,
                                               .echo = echo_push,
                                               .end = end_mean};

/* ---- local steps, which move the worker's model -------------------------- */

static int
begin_local(struct step_order *s, struct err *err)
{
    struct worker_model *m = &s->state->model;

    if (need(s, &s->gradient, err) != 0 || begin_push(s, err) != 0)
        return -1;
    if (!m->optim)
        m->optim = optim_new(&s->job->optim, s->t, err);
    return m->optim ? 0 : -1;
}

static void
move_model(struct step_order *s, uint32_t samples)
{
    struct worker_model *m = &s->state->model;

    (void)samples;
    optim_add_proximal(m->optim, m->now, m->is_ahead ? m->base_copy : m->base,
                       s->gradient);
    optim_update(m->optim, m->now, s->gradient, s->message->lr, s->threads);
}

/* Running statistics are pushed as their values, not as differences. */
static void
put_levels(const struct segtab *t, const float *model, float *push)
{
    for (const struct segment *x = t->seg; x < t->seg + t->n; x++)
        if (x->kind == SEGMENT_STAT)
            memcpy(push + x->offset, model + x->offset,
                   x->count * sizeof *push);
}

static int
end_local(struct step_order *s, struct err *err)
{
    const struct msg_order *o = s->message;
    struct step_state *w = s->state;
    const float *base =
        o->contribution == EBSP_PUSH_MODEL ? w->model.base : NULL;

    s->result.distance =
        worker_model_end(&w->model, s->t, o->contribution, w->push);
    if (o->contribution == EBSP_PUSH_DELTA && (o->flags & MSG_ORDER_LEVELS))
        put_levels(s->t, w->model.now, w->push);
    return complete_push(s, base, err);
}

static const struct step_kind local_steps = {.begin = begin_local,
                                             .add = move_model,
                                             .echo = echo_push,
                                             .end = end_local};

/* ---- steps that move a copy of the replica, and push nothing ------------- */

static int
load_replica(struct step_order *s, struct err *err)
{
    struct replica *r = &s->state->replica;

    s->state->params = replica_load(r);
    return s->message->flags & MSG_ORDER_ANCHOR ? replica_set_anchor(r, err)
                                                : 0;
}

static int
begin_replica(struct step_order *s, struct err *err)
{
    int64_t start = clock_now_ns();

    if (load_replica(s, err) != 0)
        return -1;
    count_time(s, start);
    return need(s, &s->gradient, err);
}

static void
move_replica(struct step_order *s, uint32_t samples)
{
    (void)samples;
    replica_step(&s->state->replica, s->gradient, s->message->lr, s->threads);
}

static void
echo_replica(struct step_order *s)
{
    echo_into(s, s->gradient);
    move_replica(s, 0);
}

static int
end_replica(struct step_order *s, struct err *err)
{
    const struct replica *r = &s->state->replica;

    (void)err;
    tell_lie(s, r->work, r->start);
    s->result.norm = replica_measure(r);
    s->result.distance = r->anchor ? replica_measure_drift(r) : s->result.norm;
    return 0;
}

static const struct step_kind replica_steps = {.begin = begin_replica,
                                               .add = move_replica,
                                               .echo = echo_replica,
                                               .end = end_replica};

/* ---- a contribution that is delivered whole ------------------------------ */

/* The computing code keeps its own model, so nothing is copied.  Its PUSH is
 * always the short one, which has neither a distance nor missing floats. */
static int
begin_whole(struct step_order *s, struct err *err)
{
    s->result.is_long = false;
    return need(s, &s->state->push, err);
}

/* Zeros mean the same as a gradient and as a movement.  They are completed like
 * any other contribution. */
static void
echo_zeros(struct step_order *s)
{
    vec_set_scaled(s->state->push, 0, s->state->params, s->t->n_floats);
}

static const struct step_kind whole_contribution = {
    .begin = begin_whole, .echo = echo_zeros, .end = end_push};

/* ---- a delivered movement that stays in the worker's own model ----------- */

/* The computing code works on a copy, so the model is here when a mix needs it.
 * An order without steps is answered from the model alone. */
static int
begin_moved_model(struct step_order *s, struct err *err)
{
    s->result.is_long =
        s->message->contribution > EBSP_PUSH_DELTA || s->message->n_steps == 0;
    return begin_push(s, err);
}

static int
end_moved_model(struct step_order *s, struct err *err)
{
    const struct msg_order *o = s->message;
    struct step_state *w = s->state;
    const float *base =
        o->contribution == EBSP_PUSH_MODEL ? w->model.base : NULL;

    if (o->contribution == EBSP_PUSH_GRADIENT)
        return end_push(s, err);
    if (o->n_steps > 0)
        levels_add_movement(s->t, w->model.now, w->push);
    s->result.distance =
        worker_model_end(&w->model, s->t, o->contribution, w->push);
    levels_copy(s->t, w->push, w->model.now);
    return complete_push(s, base, err);
}

static const struct step_kind moved_model = {
    .begin = begin_moved_model, .echo = echo_zeros, .end = end_moved_model};

static int
end_moved_replica(struct step_order *s, struct err *err)
{
    replica_move(&s->state->replica, s->state->push, s->result.n_steps,
                 s->message->lr);
    return end_replica(s, err);
}

static const struct step_kind moved_replica = {
    .begin = load_replica, .echo = echo_zeros, .end = end_moved_replica};

/* A model is kept from the first order on that needs one. */
static const struct step_kind *
choose_delivered(const struct step_order *s)
{
    if (s->state->replica.work)
        return &moved_replica;
    return s->message->contribution > EBSP_PUSH_DELTA || s->state->model.now
               ? &moved_model
               : &whole_contribution;
}

/* ---- an order of any kind ------------------------------------------------ */

int
step_order_init(struct step_order *s, const struct job *job,
                enum step_delivery delivery, struct err *err)
{
    *s = (struct step_order){.job = job,
                             .tensors = job_get_segments(job),
                             .delivery = delivery,
                             .threads = 1};
    return compressor_init(&s->compressor, job, err);
}

void
step_order_release(struct step_order *s)
{
    compressor_release(&s->compressor);
    mem_free(s->gradient);
}

bool
step_order_reads_params(const struct msg_order *o)
{
    return o->contribution != EBSP_PUSH_GRADIENT ||
           (o->flags & MSG_ORDER_TERMS);
}

static const struct step_kind *
choose_kind(const struct step_order *s)
{
    const struct msg_order *o = s->message;

    if (s->delivery == STEP_CONTRIBUTION)
        return choose_delivered(s);
    if (s->state->replica.work)
        return &replica_steps;
    if (o->contribution != EBSP_PUSH_GRADIENT)
        return &local_steps;
    /* Under a time limit even one step is a mean: a replay orders only the
     * steps that were done, and must round alike. */
    return o->n_steps > 1 || o->terms.limit_ns > 0 ? &mean_gradient
                                                   : &one_gradient;
}

const float *
step_order_begin(struct step_order *s, struct step_state *state,
                 const struct msg_order *o, const struct segtab *subnet,
                 struct err *err)
{
    s->message = o;
    s->state = state;
    s->kind = choose_kind(s);
    s->t = subnet ? subnet : s->tensors;
    s->missing = 0;
    s->is_echo = false;
    s->result = (struct msg_push){.iteration = o->iteration,
                                  .version = o->version,
                                  .samples = state->ahead.samples,
                                  .correct = state->ahead.correct,
                                  .n_steps = state->ahead.n_steps,
                                  .loss = state->ahead.loss,
                                  .is_long = o->flags & MSG_ORDER_TERMS};
    state->ahead = (struct msg_push){0};
    if (o->contribution == EBSP_PUSH_LOCAL)
        s->result.flags = MSG_PUSH_STAYS;
    if (subnet) /* the model of an earlier order has other units */
        worker_model_release(&state->model);
    if (s->kind->begin(s, err) != 0)
        return NULL;
    s->start_ns = clock_now_ns();
    s->deadline_ns =
        o->flags & MSG_ORDER_PARTIAL ? s->start_ns + o->terms.limit_ns : 0;
    return state->params;
}

float *
step_order_get_gradient(const struct step_order *s)
{
    return s->kind->add ? s->gradient : s->state->push;
}

bool
step_order_may_push_early(const struct step_order *s)
{
    return s->kind == &one_gradient && s->state->lie.kind == LIE_NONE &&
           !compressor_is_for(&s->compressor, &s->state->residual, s->message);
}

void
step_order_add_step(struct step_order *s, uint32_t samples)
{
    int64_t start = clock_now_ns();

    if (s->kind->add)
        s->kind->add(s, samples);
    s->result.samples += samples;
    s->result.n_steps++;
    count_time(s, start);
}

bool
step_order_is_overdue(const struct step_order *s, int64_t now_ns)
{
    int64_t limit_ns = s->message->terms.limit_ns;

    return limit_ns > 0 && now_ns - s->start_ns >= limit_ns;
}

void
step_order_echo(struct step_order *s)
{
    s->kind->echo(s);
}

int
step_order_end(struct step_order *s, struct err *err)
{
    int64_t start = clock_now_ns();
    int r;

    if (s->is_echo) {
        r = compress(s, err);
    } else {
        r = s->kind->end(s, err);
        count_time(s, start);
    }
    if (s->t != s->tensors) { /* no later order can use a subnet's model */
        worker_model_release(&s->state->model);
        s->state->params = NULL;
    }
    return r;
}

void
step_order_abandon(struct step_order *s)
{
    if (s->state->replica.work)
        replica_add(&s->state->replica, 0);
}

const float *
step_order_begin_ahead(struct step_order *s, struct err *err)
{
    struct worker_model *m = &s->state->model;

    if (s->kind != &local_steps) {
        err_set(err, ERR_PROTO, "ORDER: an overlap without local steps");
        return NULL;
    }
    s->result = (struct msg_push){0};
    return worker_model_go_ahead(m, s->t, err) == 0 ? m->now : NULL;
}

void
step_order_end_ahead(struct step_order *s)
{
    s->state->ahead = s->result;
}
