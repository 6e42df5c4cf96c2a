/* SPDX-License-Identifier: Apache-2.0 */
/* A replica's vectors and orders. */
#include "core/step/replica.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/step/levels.h"

#include <math.h>
#include <string.h>

void
replica_init(struct replica *r, const struct job *job,
             const struct codec *codec, uint32_t rank)
{
    const struct segtab *t = job_get_segments(job);
    bool has_halves = job->optim.tracking || job->optim.movement > 0;

    *r = (struct replica){.job = job,
                          .t = t,
                          .codec = codec,
                          .rank = rank,
                          .n_floats = t->n_floats * (has_halves ? 2 : 1)};
}

void
replica_lend(struct replica *r, char *memory, size_t stride)
{
    for (size_t i = 0; i < REPLICA_VECTORS; i++)
        r->vector[i] = (float *)(void *)(memory + i * stride);
    r->is_lent = true;
}

void
replica_reset(struct replica *r)
{
    optim_free(r->optim);
    optim_free(r->outer);
    r->optim = r->outer = NULL;
    mem_free(r->anchor);
    r->model = r->start = r->work = r->sum = r->anchor = NULL;
}

void
replica_release(struct replica *r)
{
    replica_reset(r);
    for (size_t i = 0; !r->is_lent && i < REPLICA_VECTORS; i++)
        mem_free(r->vector[i]);
    mem_free(r->last_gradient);
    mem_free(r->base);
    mem_free(r->followed);
    mem_free(r->adaptive.square);
    mem_free(r->known.before);
    mem_free(r->known.after);
    mem_free(r->known.bytes);
}

float *
replica_find_spare(struct replica *r, struct err *err)
{
    float **v = r->vector;

    while (*v &&
           (*v == r->model || *v == r->start || *v == r->work || *v == r->sum))
        v++; /* the role to fill has no vector, so one is free */
    return vec_need(v, r->n_floats, err) == 0 ? *v : NULL;
}

/* Fills a vector of the model's size, which it allocates if need be. */
static int
fill(const struct replica *r, float **v, float value, struct err *err)
{
    if (vec_need(v, r->t->n_floats, err) != 0)
        return -1;
    for (size_t i = 0; i < r->t->n_floats; i++)
        (*v)[i] = value;
    return 0;
}

int
replica_adopt(struct replica *r, float *model, struct err *err)
{
    const struct optim_config *c = &r->job->optim;
    size_t n = r->t->n_floats;

    r->model = model;
    r->known.id = 0;
    r->added = (struct replica_rates){0};
    memset(model + n, 0, (r->n_floats - n) * sizeof *model);
    r->adaptive.decay = 1;
    if ((c->tracking && fill(r, &r->last_gradient, 0, err) != 0) ||
        (c->mix_momentum > 0 && fill(r, &r->followed, NAN, err) != 0) ||
        (c->adaptive_mix > 0 && fill(r, &r->adaptive.square, 0, err) != 0))
        return -1;
    if (r->job->outer.lr == 0 && c->movement == 0)
        return 0;
    if (vec_need(&r->base, n, err) != 0)
        return -1;
    memcpy(r->base, model, n * sizeof *model);
    return 0;
}

static int
pull(struct replica *r, const float *pulled, struct err *err)
{
    float *model = r->model ? r->model : replica_find_spare(r, err);

    if (!model)
        return -1;
    memcpy(model, pulled, r->t->n_floats * sizeof *model);
    return replica_adopt(r, model, err);
}

int
replica_begin(struct replica *r, const float *pulled, bool is_fresh,
              struct err *err)
{
    if (r->work || (!pulled && !r->model))
        return err_set(err, ERR_PROTO, "ORDER: %s",
                       r->work ? "the last one is not settled"
                               : "there is no model to keep");
    if (pulled && pull(r, pulled, err) != 0)
        return -1;
    if (!job_is_program(r->job) && (is_fresh || !r->optim)) {
        optim_free(r->optim);
        r->optim = optim_new(&r->job->optim, r->t, err);
        if (!r->optim)
            return -1;
    }
    r->ordered = (struct replica_rates){0};
    r->start = r->model;
    r->work = replica_find_spare(r, err);
    return r->work ? 0 : -1;
}

const float *
replica_load(struct replica *r)
{
    return memcpy(r->work, r->start, r->n_floats * sizeof *r->work);
}

/* Adds the change of the worker's own gradient to the tracked gradient, and
 * replaces the own one by the result. */
static void
track(float *restrict tracked, float *restrict last, float *restrict g,
      size_t n)
{
    for (size_t i = 0; i < n; i++) {
        tracked[i] += g[i] - last[i];
        last[i] = g[i];
        g[i] = tracked[i];
    }
}

void
replica_step(struct replica *r, float *gradient, double lr, int threads)
{
    const struct optim_config *c = &r->job->optim;
    float *half = r->work + r->t->n_floats;

    optim_add_proximal(r->optim, r->work, r->start, gradient);
    for (const struct segment *s = r->t->seg; s < r->t->seg + r->t->n; s++) {
        size_t at = s->offset;

        if (s->kind == SEGMENT_STAT)
            continue;
        if (c->tracking)
            track(half + at, r->last_gradient + at, gradient + at, s->count);
        else if (c->movement > 0)
            vec_axpy(gradient + at, (float)c->movement, half + at, s->count);
    }
    optim_update(r->optim, r->work, gradient, lr, threads);
    r->ordered.sum += lr;
    r->ordered.n++;
}

void
replica_move(struct replica *r, const float *movement, uint32_t steps,
             double lr)
{
    levels_add_movement(r->t, r->work, movement);
    r->ordered.sum += lr * steps;
    r->ordered.n += steps;
}

double
replica_measure(const struct replica *r)
{
    return sqrt(
        optim_square_distance(r->t, r->work, r->start, 0, r->t->n_floats));
}

int
replica_set_anchor(struct replica *r, struct err *err)
{
    if (vec_need(&r->anchor, r->t->n_floats, err) != 0)
        return -1;
    memcpy(r->anchor, r->start, r->t->n_floats * sizeof *r->anchor);
    return 0;
}

double
replica_measure_drift(const struct replica *r)
{
    return sqrt(
        optim_square_distance(r->t, r->work, r->anchor, 0, r->t->n_floats));
}

/* Adds an order's movement to a model that was mixed meanwhile. Running
 * statistics move towards the order's values instead, because they are not a
 * sum of steps: adding their change could make a variance negative. */
static void
add_on_top(struct replica *r, float weight)
{
    for (const struct segment *s = r->t->seg; s < r->t->seg + r->t->n; s++) {
        const float *from = s->kind == SEGMENT_STAT ? r->model : r->start;
        const void *before = r->start + s->offset, *after = r->work + s->offset;

        if (!s->is_level)
            vec_add_difference(r->model + s->offset, weight, after,
                               from + s->offset, s->count);
        else if (memcmp(before, after, s->count * sizeof(float)) != 0)
            levels_approach(s, r->model, r->work, weight);
    }
}

void
replica_add(struct replica *r, double weight)
{
    size_t n = r->t->n_floats;

    if (weight == 1 && r->model == r->start) {
        r->model = r->work;
    } else {
        if (weight != 0)
            add_on_top(r, (float)weight);
        if (r->job->optim.tracking) /* last_gradient has moved in any case */
            vec_add_difference(r->model + n, 1, r->work + n, r->start + n, n);
    }
    if (weight != 0) {
        r->added.sum += r->ordered.sum;
        r->added.n += r->ordered.n;
    }
    r->start = r->work = NULL;
}
