/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/lie.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/vec.h"
#include "nn/net.h"

#include <math.h>

/* Returns how many floats of a tensor a lie changes, from *at on. */
static size_t
clip(const struct lie_subject *s, const struct segment *x, size_t *at)
{
    size_t n = segment_clip(x, s->first, SIZE_MAX, at);

    return x->frozen || x->kind == SEGMENT_STAT ? 0 : n;
}

/* Makes v its difference to the base, and returns the norm of that. */
static double
take_truth(const struct lie_subject *s)
{
    double square = 0;

    for (const struct segment *x = s->t->seg; x < s->t->seg + s->t->n; x++) {
        size_t at, n = clip(s, x, &at);

        if (n > 0 && s->base)
            vec_sub(s->v + at, s->v + at, s->base + at, n);
        square += n > 0 ? vec_sumsq(s->v + at, n) : 0;
    }
    return sqrt(square);
}

/* Fills v with standard normal numbers, and returns their norm. */
static double
draw_noise(const struct lie_subject *s, struct rng *rng)
{
    double square = 0;

    for (const struct segment *x = s->t->seg; x < s->t->seg + s->t->n; x++) {
        size_t at, n = clip(s, x, &at);

        for (float *v = s->v + at; n > 0; n--, v++) {
            *v = (float)rng_normal(rng);
            square += (double)*v * (double)*v;
        }
    }
    return sqrt(square);
}

/* Makes v the base plus so many times v. */
static void
put_back(const struct lie_subject *s, double factor)
{
    for (const struct segment *x = s->t->seg; x < s->t->seg + s->t->n; x++) {
        size_t at, n = clip(s, x, &at);

        if (n > 0)
            vec_scale(s->v + at, (float)factor, n);
        if (n > 0 && s->base)
            vec_add(s->v + at, s->base + at, n);
    }
}

void
lie_tell(const struct lie *l, uint64_t seed, uint64_t iteration,
         const struct lie_subject *s)
{
    double truth, noise;
    struct rng rng;

    if (l->kind != LIE_FLIP && l->kind != LIE_NOISE)
        return;
    rng_init_key(&rng, seed, RNG_LIE, l->rank, iteration);
    if (rng_unit(&rng) >= l->share)
        return;
    truth = take_truth(s);
    if (l->kind == LIE_FLIP) {
        put_back(s, -l->factor);
        return;
    }
    noise = draw_noise(s, &rng);
    put_back(s, noise > 0 ? l->factor * truth / noise : 0);
}

int
lie_change_labels(const struct lie *l, struct net_batch *b, size_t n,
                  int64_t n_classes, struct lie_labels *memory, struct err *err)
{
    if (l->kind != LIE_LABELS)
        return 0;
    if (n > memory->cap) {
        int32_t *more = mem_resize(memory->v, memory->cap, n, sizeof *more);

        if (!more)
            return err_nomem(err);
        *memory = (struct lie_labels){more, n};
    }
    for (size_t i = 0; i < n; i++)
        memory->v[i] = (int32_t)(n_classes - 1 - b->label[i]);
    b->label = memory->v;
    return 0;
}
