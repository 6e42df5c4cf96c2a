/* SPDX-License-Identifier: Apache-2.0 */
/* A replica's part of a mix.  Nothing lasts before replica_install, so a mix
 * can be done again with other members. */
#include "core/step/replica.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/vec.h"
#include "core/step/levels.h"

#include <ebsp/policy.h>

#include <float.h>
#include <math.h>
#include <string.h>

#define ADAPTIVE_EPSILON 1e-8f

static bool
is_packed(const struct replica *r)
{
    return r->model && (r->mix.flags & EBSP_MIX_PACKED);
}

uint64_t
replica_get_key(const struct replica *r, uint32_t rank)
{
    return rng_hash(r->job->seed, r->mix.id, rank);
}

/* CHOCO (Koloskova, Stich, Jaggi, 2019): after = before + C(model - before).
 * What compression leaves out stays in that difference, so the codec's own
 * error feedback starts empty each time.  Levels travel as their values. */
static int
pack(struct replica *r, struct err *err)
{
    struct replica_known *k = &r->known;
    uint64_t key = replica_get_key(r, r->rank);
    size_t n = r->t->n_floats;
    struct codec_memory *memory;

    if (vec_need(&k->after, n, err) != 0)
        return -1;
    if (k->id == 0) {
        memcpy(k->after, r->model, n * sizeof *k->after);
        return 0;
    }
    if (!k->bytes && !(k->bytes = mem_alloc(codec_bound(r->codec, 0, n), 1)))
        return err_nomem(err);
    memory = codec_memory_new(r->codec, err);
    if (!memory)
        return -1;
    vec_sub(k->after, r->model, k->before, n);
    levels_copy(r->t, k->after, r->model);
    k->n_bytes = codec_encode(r->codec, memory, key, 0, n, k->after, k->bytes);
    codec_memory_free(memory);
    if (codec_decode(r->codec, key, 0, n, k->bytes, k->n_bytes, k->after,
                     err) != 0)
        return -1;
    vec_add(k->after, k->before, n);
    levels_copy(r->t, k->after, r->model);
    return 0;
}

/* Gradient tracking needs the sum of the tracked gradients to equal that of the
 * workers' last own gradients. A fault breaks this for good, unless every
 * worker starts again from its own gradient. */
static void
restart_tracking(struct replica *r)
{
    size_t n = r->t->n_floats;

    if (r->model && !r->work && r->generation != r->mix.generation)
        memcpy(r->model + n, r->last_gradient, n * sizeof *r->model);
    r->generation = r->mix.generation;
}

int
replica_open(struct replica *r, const struct replica_mix *mix, bool takes,
             struct err *err)
{
    size_t n = r->job->optim.tracking ? r->n_floats : r->t->n_floats;

    if ((mix->flags & EBSP_MIX_PACKED) && (!r->codec || r->job->optim.tracking))
        return err_set(err, ERR_PROTO, "MIX: this job cannot pack models");
    r->mix = *mix;
    if (takes && r->job->optim.tracking)
        restart_tracking(r);
    r->first = (size_t)(mix->begin * (double)n);
    r->end = (size_t)(mix->end * (double)n);
    r->sum = NULL;
    if (takes && !(r->sum = replica_find_spare(r, err)))
        return -1;
    return is_packed(r) ? pack(r, err) : 0;
}

const float *
replica_get_offer(const struct replica *r)
{
    return is_packed(r) ? r->known.after : r->model;
}

void
replica_sum(struct replica *r, const struct replica_term *term, size_t n,
            size_t first, size_t end)
{
    for (size_t at = first; at < end; at += VEC_BLOCK)
        for (size_t i = 0; i < n; i++)
            (i == 0 ? vec_set_scaled
                    : vec_axpy)(r->sum + at, (float)term[i].weight,
                                term[i].v + (at - first), vec_block(at, end));
    levels_keep_equal(r->t, r->sum, term, n, first, end);
}

/* ---- AdaGossip (Aketi, Hashemi, Roy, 2024) ---- */

static bool
is_adaptive(const struct replica *r)
{
    return r->job->optim.adaptive_mix > 0 && is_packed(r);
}

/* Returns how far the mix moves number i, whose rate falls with the root of its
 * mean square difference.  *square: that mean, this mix included. */
static float
get_adaptive_move(const struct replica *r, size_t i, float *square)
{
    double memory = r->job->optim.adaptive_mix;
    float unbias = (float)(1 / (1 - r->adaptive.decay * memory));
    float d = r->sum[i] - r->known.after[i], rate;

    *square =
        (float)memory * r->adaptive.square[i] + (float)(1 - memory) * d * d;
    rate = (float)r->mix.rate / (sqrtf(*square * unbias) + ADAPTIVE_EPSILON);
    return rate < 1 ? rate * d : d;
}

static double
measure_adaptive(const struct replica *r)
{
    double sum = 0;
    float square;

    for (const struct segment *s = r->t->seg; s < r->t->seg + r->t->n; s++) {
        size_t at, n = segment_clip(s, r->first, r->end, &at);

        for (size_t i = at; s->kind != SEGMENT_STAT && i < at + n; i++) {
            double move = get_adaptive_move(r, i, &square);

            sum += move * move;
        }
    }
    return sum;
}

static void
damp_adaptively(struct replica *r, size_t at, size_t n)
{
    for (size_t i = at; i < at + n; i++)
        r->sum[i] =
            r->model[i] + get_adaptive_move(r, i, &r->adaptive.square[i]);
}

/* ---- from the sum to the new model, in place ---- */

double
replica_get_square(const struct replica *r)
{
    if (!r->sum || !r->model)
        return 0;
    if (is_adaptive(r))
        return measure_adaptive(r);
    return r->mix.rate * r->mix.rate *
           optim_square_distance(r->t, r->sum, replica_get_offer(r), r->first,
                                 r->end);
}

static void
keep_old(struct replica *r, size_t first, size_t end)
{
    memcpy(r->sum + first, r->model + first, (end - first) * sizeof *r->sum);
}

/* new = model + rate * (sum - offer) */
static void
damp(struct replica *r, size_t at, size_t n)
{
    const float *offer = replica_get_offer(r);
    float rate = (float)r->mix.rate;

    if (rate == 1 && offer == r->model)
        return;
    for (size_t i = at; i < at + n; i++)
        r->sum[i] = r->model[i] + rate * (r->sum[i] - offer[i]);
}

static void
complete(struct replica *r)
{
    for (const struct segment *s = r->t->seg; s < r->t->seg + r->t->n; s++) {
        size_t at, n = segment_clip(s, r->first, r->end, &at);

        if (s->frozen) /* even a mean of equal numbers is rounded */
            keep_old(r, at, at + n);
        else if (!s->is_level && (s->kind != SEGMENT_STAT || !is_packed(r)))
            (is_adaptive(r) ? damp_adaptively : damp)(r, at, n);
    }
    if (is_adaptive(r) && r->mix.end == 1)
        r->adaptive.decay *= r->job->optim.adaptive_mix;
    if (r->end > r->t->n_floats)
        damp(r, r->t->n_floats, r->end - r->t->n_floats);
    keep_old(r, 0, r->first);
    keep_old(r, r->end, r->n_floats);
}

static float
invert(double rate)
{
    return rate >= FLT_MIN ? (float)(1 / rate) : 0;
}

/* The movement from the base, reversed, is the outer optimizer's gradient. */
static void
move_outer(struct replica *r, const struct optim_step *step, double unit,
           const struct segment *s, size_t at, size_t end)
{
    alignas(64) float g[VEC_BLOCK];

    for (; at < end; at += VEC_BLOCK) {
        size_t n = vec_block(at, end);

        vec_sub(g, r->base + at, r->sum + at, n);
        vec_scale(g, invert(unit), n);
        memcpy(r->sum + at, r->base + at, n * sizeof *g);
        optim_move(r->outer, step, s, at - s->offset, n, r->sum + at, g);
    }
}

/* Quasi-global momentum (Lin et al., 2021). */
static void
follow_movement(struct replica *r, size_t at, size_t n)
{
    float beta = (float)r->job->optim.movement;
    float *momentum = r->sum + r->t->n_floats + at;

    vec_scale(momentum, beta, n);
    vec_add_difference(momentum, (1 - beta) * invert(r->added.sum),
                       r->base + at, r->sum + at, n);
}

/* Momentum-accelerated consensus (Balu et al., 2021): the momentum follows a
 * point between the model and its sum. */
static void
follow_mixes(struct replica *r, size_t at, size_t n)
{
    float beta = (float)r->job->optim.mix_momentum;
    float omega = (float)r->job->optim.omega;

    for (size_t i = at; i < at + n; i++) {
        float point = omega * r->model[i] + (1 - omega) * r->sum[i];

        if (!isnan(r->followed[i]))
            r->sum[i] += beta * (point - r->followed[i]);
        r->followed[i] = point;
    }
}

static int
apply_momentum(struct replica *r, struct err *err)
{
    const struct optim_config *outer = &r->job->outer;
    bool is_outer = outer->lr > 0 && (r->mix.flags & EBSP_MIX_OUTER);
    double unit = outer->scaled ? r->added.sum / (double)r->added.n : 1;
    struct optim_step step;

    if (is_outer && !r->outer && !(r->outer = optim_new(outer, r->t, err)))
        return -1;
    if (is_outer)
        optim_begin(r->outer, outer->lr * unit, 1, &step);
    for (const struct segment *s = r->t->seg; s < r->t->seg + r->t->n; s++) {
        size_t at, n = segment_clip(s, r->first, r->end, &at);

        if (s->frozen || s->kind == SEGMENT_STAT)
            continue;
        if (r->followed)
            follow_mixes(r, at, n);
        if (is_outer)
            move_outer(r, &step, unit, s, at, at + n);
        if (r->job->optim.movement > 0)
            follow_movement(r, at, n);
    }
    return 0;
}

/* Applies the momentum, and makes the sum the new base. A mix with no steps
 * before it gives the momentum no movement to continue. */
static int
rebase(struct replica *r, struct err *err)
{
    size_t end = r->end < r->t->n_floats ? r->end : r->t->n_floats;

    if (r->added.n > 0 && apply_momentum(r, err) != 0)
        return -1;
    if (r->base && r->first < end)
        memcpy(r->base + r->first, r->sum + r->first,
               (end - r->first) * sizeof *r->base);
    if (r->mix.end == 1)
        r->added = (struct replica_rates){0};
    return 0;
}

int
replica_install(struct replica *r, struct err *err)
{
    struct replica_known *k = &r->known;
    float *sum = r->sum, *spare = k->before;

    if (!r->model) {
        r->sum = NULL;
        return sum ? replica_adopt(r, sum, err) : 0;
    }
    if (sum) {
        complete(r);
        if ((r->base || r->followed) && rebase(r, err) != 0)
            return -1;
        r->model = sum;
        r->sum = NULL;
    }
    if (is_packed(r)) {
        k->before = k->after;
        k->after = spare;
        k->id = r->mix.id;
    }
    return 0;
}
