/* SPDX-License-Identifier: Apache-2.0 */
/* The output of igemm.h, or the gradient of its input.  The rows of the product
 * are positions, its columns output channels, and it sums over taps and input
 * channels.  A block of the input stays in the second-level cache, and the
 * panels of the filters pass through the first. */
#include "nn/cpu/conv/igemm_pixels.h"
#include "nn/cpu/par.h"

/* The most positions of a block.  The next block is prefetched, so the cache
 * has to hold two. */
#define ROWS_PER_BLOCK ((size_t)132)
/* The shares of threads and the blocks are multiples of it. */
#define GRAIN     ((size_t)6)
#define MAX_TERMS (PIXEL_DEPTH / SIMD_MIN_PANEL) /* of a block */

struct job {
    const struct igemm *c;
    const float *x, *filters;
    const struct pixel_output *out;
    float *panels; /* the filters: (output panel, tap, input channel, panel) */
    float *blocks; /* one for each thread */
};

static size_t
filter_floats(const struct igemm *c)
{
    return c->n_taps * c->in.channels * c->out.channels;
}

size_t
igemm_run_floats(const struct igemm *c)
{
    return filter_floats(c) + c->threads * ROWS_PER_BLOCK * PIXEL_ROW;
}

static void
copy_filters(void *ctx, size_t begin, size_t end)
{
    const struct job *j = ctx;
    const struct igemm *c = j->c;
    const size_t depth = c->in.channels, panel = c->simd->panel;
    struct matrix f = {j->filters, c->n_taps, depth * c->n_taps};

    if (c->is_exchanged)
        f = (struct matrix){j->filters, c->out.channels * c->n_taps, c->n_taps};
    f.at += begin * panel * f.column;
    if (c->n_taps == 1) {
        c->simd->copy_panels(j->panels + begin * depth * panel, f, depth,
                             (end - begin) * panel);
        return;
    }
    for (size_t i = begin; i < end; i++, f.at += panel * f.column)
        for (size_t t = 0; t < c->n_taps; t++)
            c->simd->gather_panel(
                j->panels + (i * c->n_taps + t) * depth * panel,
                (struct matrix){f.at + c->tap[t].number, f.row, f.column},
                depth);
}

/* Some terms of a block of positions. */
struct slice {
    const struct pixel_block *block;
    size_t first, n;
    struct panel term[MAX_TERMS];
};

static void
find_slice(const struct job *j, const struct pixel_block *b, struct parts terms,
           size_t first, struct slice *s)
{
    s->block = b;
    s->first = first;
    s->n = b->n > 0 ? part_at(terms, first) : 0;
    for (size_t i = 0; i < s->n; i++)
        s->term[i] = find_term(j->c, j->x, b, first + i);
}

/* Adds the products of a slice to the output, and prefetches `next`. */
static void
run_slice(const struct job *j, const struct igemm_phase *phase,
          const struct slice *s, const struct slice *next, float *rows)
{
    const struct igemm *c = j->c;
    const size_t panel = c->simd->panel, panels = c->out.channels / panel;
    const bool is_last = next->block != s->block;
    const float *filters =
        j->panels +
        (phase->first_tap * c->in.channels + s->first * panel) * panel;
    struct pixel_product p = {.a = rows,
                              .depth = s->n * panel,
                              .ld_b = c->n_taps * c->in.channels * panel,
                              .pixel = s->block->out,
                              .n = s->block->n,
                              .second = channel_at(&c->out, panel / 2),
                              .out.is_added = j->out->is_added || s->first > 0,
                              .out.slope = is_last ? j->out->slope : NULL};

    for (size_t i = 0; i < s->n; i++)
        c->simd->copy_pixels(rows + i * panel, PIXEL_ROW, &s->term[i]);
    for (size_t i = 0; i < panels; i++) {
        const size_t at = channel_at(&c->out, i * panel);

        p.b = filters + i * p.ld_b;
        p.out.y = j->out->y + at;
        if (j->out->bias && s->first == 0)
            p.out.bias = j->out->bias + i * panel;
        if (j->out->mask && is_last)
            p.out.mask = j->out->mask + at;
        p.ahead = next->term + next->n * i / panels;
        p.n_ahead = next->n * (i + 1) / panels - next->n * i / panels;
        c->simd->multiply_pixels(&p);
    }
}

/* A phase without taps has one slice without terms, which writes its zeros. */
static void
run_phase(const struct job *j, const struct igemm_phase *phase,
          struct parts positions, float *rows)
{
    const struct igemm *c = j->c;
    const size_t panel = c->simd->panel;
    const struct parts terms = parts_of(
        0, phase->n_taps * c->in.channels / panel, PIXEL_DEPTH / panel, 1);
    struct pixel_block block[2];
    struct slice now, next;

    igemm_find_pixels(c, phase, positions.first,
                      part_at(positions, positions.first), block);
    find_slice(j, block, terms, 0, &now);
    for (; now.block->n > 0; now = next) {
        if (now.first + now.n < terms.end) {
            find_slice(j, now.block, terms, now.first + now.n, &next);
        } else {
            struct pixel_block *other = &block[now.block == block];
            const size_t first = now.block->first + now.block->n;

            igemm_find_pixels(c, phase, first, part_at(positions, first),
                              other);
            find_slice(j, other, terms, 0, &next);
        }
        run_slice(j, phase, &now, &next, rows);
    }
}

static void
run_share(void *ctx, size_t thread, size_t threads)
{
    const struct job *j = ctx;

    for (size_t i = 0; i < j->c->n_phases; i++) {
        const struct igemm_phase *phase = &j->c->phase[i];
        size_t first, n = par_share(count_positions(j->c, phase), GRAIN, thread,
                                    threads, &first);

        run_phase(j, phase, parts_of(first, n, ROWS_PER_BLOCK, GRAIN),
                  j->blocks + thread * ROWS_PER_BLOCK * PIXEL_ROW);
    }
}

void
igemm_run(const struct igemm *c, const float *x, const float *filters,
          const struct pixel_output *out, float *scratch)
{
    struct job j = {c, x, filters, out, scratch, scratch + filter_floats(c)};

    par_for(c->out.channels / c->simd->panel, 1, copy_filters, &j);
    par_each(run_share, &j);
}
