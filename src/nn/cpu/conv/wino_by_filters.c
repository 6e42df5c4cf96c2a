/* SPDX-License-Identifier: Apache-2.0 */
/* The order for many channels: a batch of tiles is transformed at once, and the
 * filters pass by it in small parts, each from a slice of the input channels to
 * a panel of the output channels.  So the transformed filters, 38 MB for 512
 * channels, never exist as a whole.  The convolution transforms them again for
 * each batch; the gradient of the filters has all tiles in one batch. */
#include "nn/cpu/conv/wino_order.h"
#include "nn/cpu/conv/wino_tiles.h"
#include "nn/cpu/par.h"

struct job {
    const struct wino *w;
    const float *x;
    struct tiles batch;
    struct strips v; /* its transformed input; scratch of the threads follows */
    /* Computes a panel in the scratch memory of a thread. */
    void (*compute)(const struct job *j, size_t panel, struct spots tiles,
                    struct spots filters);
    /* Only the convolution has filters and output, and only the gradient of the
     * filters has the other two. */
    const float *filters;
    const struct pixel_output *out;
    const float *g;
    float *to_filters;
};

static size_t
thread_floats(const struct wino *w, size_t tiles)
{
    return spots_floats(tiles, 2 * w->lanes) +
           spots_floats(SLICE, 2 * w->lanes);
}

static size_t
scratch_floats(const struct wino *w, size_t tiles)
{
    return strips_floats(strips_of_input(w, NULL, tiles)) +
           (size_t)w->threads * thread_floats(w, tiles);
}

static void
transform_input(void *ctx, size_t begin, size_t end)
{
    const struct job *j = ctx;

    for (size_t p = begin; p < end; p++)
        wino_from_input(j->w, j->x, p, j->batch,
                        strips_find(j->v, p * 2 * j->w->lanes));
}

/* Thread i computes its share of the panels in its part of the scratch
 * memory. */
static void
run_shares(void *ctx, size_t begin, size_t end)
{
    const struct job *j = ctx;
    const struct wino *w = j->w;
    const size_t threads = (size_t)w->threads, n = count_pairs(&w->out);

    for (size_t i = begin; i < end; i++) {
        float *tiles =
            j->v.at + strips_floats(j->v) + i * thread_floats(w, j->batch.n);
        float *filters = tiles + spots_floats(j->batch.n, 2 * w->lanes);

        for (size_t p = n * i / threads; p < n * (i + 1) / threads; p++) {
            const size_t row = pair_groups(&w->out, p) * w->lanes;

            j->compute(j, p, spots_new(tiles, j->batch.n, row),
                       spots_new(filters, SLICE, row));
        }
    }
}

static void
run_batch(struct job *j, struct tiles batch, float *scratch)
{
    j->batch = batch;
    j->v = strips_of_input(j->w, scratch, batch.n);
    par_for(count_pairs(&j->w->in), 1, transform_input, j);
    par_for((size_t)j->w->threads, 1, run_shares, j);
}

/* ---- the convolution ---- */

static void
compute_output(const struct job *j, size_t panel, struct spots m,
               struct spots u)
{
    const struct wino *w = j->w;

    for (size_t c = 0; c < w->in.channels; c += SLICE) {
        const size_t depth = min_size(SLICE, w->in.channels - c);
        const struct spots v = strips_find(j->v, c);

        wino_from_filters(w, j->filters, panel, c, depth, u);
        for (size_t s = 0; s < WINO_SPOTS; s++)
            w->kernels->product(v.at + s * v.stride, v.row, u.at + s * u.stride,
                                m.at + s * m.stride, m.row, j->batch.n, depth,
                                u.row, c == 0);
    }
    wino_to_output(w, j->out, panel, j->batch, m);
}

static size_t
run_floats(const struct wino *w)
{
    return scratch_floats(w, min_size(w->n_tiles, FEW_TILES));
}

static void
run(const struct wino *w, const float *x, const float *filters,
    const struct pixel_output *out, float *scratch)
{
    const size_t n = (w->n_tiles + FEW_TILES - 1) / FEW_TILES;
    struct job j = {w, x, .compute = compute_output, .filters = filters,
                    .out = out};

    for (size_t i = 0; i < n; i++) {
        const size_t first = w->n_tiles * i / n, end = w->n_tiles * (i + 1) / n;

        run_batch(&j, (struct tiles){first, end - first}, scratch);
    }
}

/* ---- the gradient of the filters ---- */

static void
compute_gradient(const struct job *j, size_t panel, struct spots u,
                 struct spots sum)
{
    const struct wino *w = j->w;

    wino_from_grad(w, &w->out, j->g, panel, j->batch, u);
    for (size_t c = 0; c < w->in.channels; c += SLICE) {
        const size_t rows = min_size(SLICE, w->in.channels - c);
        const struct spots v = strips_find(j->v, c);

        for (size_t s = 0; s < WINO_SPOTS; s++)
            w->kernels->product_add(
                v.at + s * v.stride, v.row, u.at + s * u.stride, u.row,
                sum.at + s * sum.stride, rows, j->batch.n, u.row, true);
        wino_to_filters(w, j->to_filters, panel, c, rows, sum);
    }
}

static size_t
grad_floats(const struct wino *w)
{
    return scratch_floats(w, w->n_tiles);
}

static void
filter_grad(const struct wino *w, const float *x, const float *g,
            float *to_filters, float *scratch)
{
    struct job j = {w, x, .compute = compute_gradient, .g = g,
                    .to_filters = to_filters};

    run_batch(&j, (struct tiles){0, w->n_tiles}, scratch);
}

const struct wino_order wino_by_filters = {run_floats, grad_floats, run,
                                           filter_grad};
