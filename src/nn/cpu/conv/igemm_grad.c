/* SPDX-License-Identifier: Apache-2.0 */
/* The gradients of the filters and the bias of igemm.h.  The rows of the
 * product are output channels, its columns taps and input channels, and it sums
 * over positions.  For a block of positions, the panels of the narrower factor
 * stay in the second-level cache, and those of the other pass through the
 * first. */
#include "base/vec.h"
#include "nn/cpu/conv/igemm_pixels.h"
#include "nn/cpu/par.h"

#include <string.h>

#define KEPT          ((size_t)256) /* the most channels that stay */
#define THREAD_FLOATS (PIXEL_DEPTH * (KEPT + SIMD_MAX_PANEL))

enum side { GRADIENT, INPUT };

struct job {
    const struct igemm *c;
    const float *x, *g;
    float *to_filters, *to_bias;
    float *sum;    /* (O, tap, I); to_filters itself if there is one tap */
    float *blocks; /* one for each thread */
    enum side kept, passing;
};

static size_t
sum_floats(const struct igemm *c)
{
    return c->n_taps > 1 ? c->n_taps * c->in.channels * c->out.channels : 0;
}

size_t
igemm_grad_floats(const struct igemm *c)
{
    return sum_floats(c) + c->threads * THREAD_FLOATS;
}

static size_t
count_panels(const struct igemm *c, enum side side)
{
    return (side == INPUT ? c->n_taps * c->in.channels : c->out.channels) /
           c->simd->panel;
}

static struct panel
find_factor(const struct job *j, enum side side, const struct pixel_block *b,
            size_t i)
{
    return side == INPUT ? find_term(j->c, j->x, b, i)
                         : find_panel(j->c, &j->c->out, j->g, i, b->out, b->n);
}

/* The panels of both factors that a thread multiplies at a time. */
struct share {
    size_t first[2], end[2]; /* by side */
    float *kept, *passing;   /* its scratch memory */
};

/* Multiplies passing panel i with all kept ones, and prefetches `ahead`. */
static void
multiply(const struct job *j, const struct share *s,
         const struct pixel_block *b, size_t i, const struct panel *ahead)
{
    const size_t panel = j->c->simd->panel;
    const size_t n = s->end[j->kept] - s->first[j->kept];
    struct panel_product p = {.depth = b->n,
                              .ldc = count_panels(j->c, INPUT) * panel,
                              .is_added = b->first > 0};

    for (size_t k = 0; k < n; k++) {
        const float *factor[2];
        size_t number[2];

        factor[j->passing] = s->passing;
        number[j->passing] = i;
        factor[j->kept] = s->kept + k * b->n * panel;
        number[j->kept] = s->first[j->kept] + k;
        p.a = factor[GRADIENT];
        p.b = factor[INPUT];
        p.c = j->sum + (number[GRADIENT] * p.ldc + number[INPUT]) * panel;
        p.ahead = *ahead;
        p.ahead.pixel += ahead->n * k / n;
        p.ahead.n = ahead->n * (k + 1) / n - ahead->n * k / n;
        j->c->simd->multiply_panels(&p);
    }
}

static void
add_block(const struct job *j, const struct share *s,
          const struct pixel_block *b, const struct pixel_block *next)
{
    const struct simd *simd = j->c->simd;
    const size_t first = s->first[j->passing], end = s->end[j->passing];
    float *to = s->kept;
    struct panel from;

    for (size_t k = s->first[j->kept]; k < s->end[j->kept]; k++) {
        from = find_factor(j, j->kept, b, k);
        simd->copy_pixels(to, simd->panel, &from);
        to += b->n * simd->panel;
    }
    from = find_factor(j, j->passing, b, first);
    for (size_t i = first; i < end; i++) {
        simd->copy_pixels(s->passing, simd->panel, &from);
        from = i + 1 < end ? find_factor(j, j->passing, b, i + 1)
                           : find_factor(j, j->passing, next, first);
        multiply(j, s, b, i, &from);
    }
}

static void
add_blocks(const struct job *j, const struct share *s)
{
    const struct igemm *c = j->c;
    const struct parts positions =
        parts_of(0, count_positions(c, c->phase), PIXEL_DEPTH, 4);
    struct pixel_block block[2];

    igemm_find_pixels(c, c->phase, 0, part_at(positions, 0), block);
    for (size_t i = 0; block[i].n > 0; i = !i) {
        const size_t first = block[i].first + block[i].n;

        igemm_find_pixels(c, c->phase, first, part_at(positions, first),
                          &block[!i]);
        add_block(j, s, &block[i], &block[!i]);
    }
}

/* The threads divide the passing panels among them. */
static void
run_share(void *ctx, size_t thread, size_t threads)
{
    const struct job *j = ctx;
    const struct parts kept =
        parts_of(0, count_panels(j->c, j->kept), KEPT / j->c->simd->panel, 1);
    struct share s = {.kept = j->blocks + thread * THREAD_FLOATS};
    const size_t n = par_share(count_panels(j->c, j->passing), 1, thread,
                               threads, &s.first[j->passing]);

    s.passing = s.kept + PIXEL_DEPTH * KEPT;
    s.end[j->passing] = s.first[j->passing] + n;
    for (size_t k = 0; n > 0 && k < kept.end; k += kept.length) {
        s.first[j->kept] = k;
        s.end[j->kept] = k + part_at(kept, k);
        add_blocks(j, &s);
    }
}

static void
store_filters(void *ctx, size_t begin, size_t end)
{
    const struct job *j = ctx;
    const size_t taps = j->c->n_taps, inputs = j->c->in.channels;

    for (size_t o = begin; o < end; o++)
        for (size_t t = 0; t < taps; t++) {
            const float *from = j->sum + (o * taps + t) * inputs;
            float *to = j->to_filters + o * taps * inputs + t;

            for (size_t i = 0; i < inputs; i++)
                to[i * taps] = from[i];
        }
}

/* Sums each block, then the blocks: errors of a long sum stay small. */
static void
sum_bias(void *ctx, size_t thread, size_t threads)
{
    const struct job *j = ctx;
    const struct igemm *c = j->c;
    const size_t panel = c->simd->panel, total = count_positions(c, c->phase);
    float *rows = j->blocks + thread * THREAD_FLOATS;
    struct pixel_block b;
    size_t first,
        n = par_share(count_panels(c, GRADIENT), 1, thread, threads, &first);

    memset(j->to_bias + first * panel, 0, n * panel * sizeof(float));
    for (size_t at = 0; n > 0 && at < total; at += b.n) {
        igemm_find_pixels(c, c->phase, at, min_size(PIXEL_DEPTH, total - at),
                          &b);
        for (size_t i = first; i < first + n; i++) {
            const struct panel from = find_factor(j, GRADIENT, &b, i);
            float sum[SIMD_MAX_PANEL] = {0};

            c->simd->copy_pixels(rows, panel, &from);
            c->simd->sum_rows(sum, rows, b.n, panel, panel);
            vec_add(j->to_bias + i * panel, sum, panel);
        }
    }
}

void
igemm_filter_grad(const struct igemm *c, const float *x, const float *g,
                  float *to_filters, float *to_bias, float *scratch)
{
    const bool is_wide = count_panels(c, INPUT) > count_panels(c, GRADIENT);
    struct job j = {.c = c,
                    .x = x,
                    .g = g,
                    .to_filters = to_filters,
                    .to_bias = to_bias,
                    .sum = c->n_taps > 1 ? scratch : to_filters,
                    .blocks = scratch + sum_floats(c),
                    .kept = is_wide ? GRADIENT : INPUT,
                    .passing = is_wide ? INPUT : GRADIENT};

    par_each(run_share, &j);
    if (c->n_taps > 1)
        par_for(c->out.channels, 1, store_filters, &j);
    if (to_bias)
        par_each(sum_bias, &j);
}
