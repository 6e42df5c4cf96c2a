/* SPDX-License-Identifier: Apache-2.0 */
/* The input of a band is copied with its padding, channels last.  What one row
 * of a filter meets is then contiguous, and serves as the rows of a product.
 * Its columns are output channels, and it sums over the pixels of the band. */
#include "nn/cpu/conv/stem.h"

#include "base/vec.h"
#include "nn/cpu/par.h"
#include "nn/cpu/sizes.h"
#include "nn/layers/window.h"

#include <string.h>

#define MAX_CHANNELS 4
#define BAND_PIXELS  ((size_t)1024) /* these stay in the second-level cache */
#define MAX_PARTS    ((size_t)32)

/* ---- sizes ---- */

/* The input pixels that n outputs meet along an axis, with the padding. */
static size_t
count_inputs(const struct window *w, int axis, size_t n)
{
    return (n - 1) * (size_t)w->stride[axis] + (size_t)w->kernel[axis];
}

/* The floats of a row of the copied input. */
static size_t
row_floats(const struct stem *c)
{
    return count_inputs(c->window, 1, c->out.width) * (size_t)c->src->dim[1];
}

static size_t
filter_floats(const struct stem *c)
{
    return (size_t)(c->window->kernel[0] * c->window->kernel[1] *
                    c->src->dim[1]);
}

/* The sum of a part is (kh, kw, I, O), and then the bias (O). */
static size_t
sum_floats(const struct stem *c)
{
    return (filter_floats(c) + 1) * (size_t)c->dst->padded[1];
}

/* A thread needs a row of the gradient, and the copied input. */
static size_t
thread_floats(const struct stem *c)
{
    return c->out.width * c->out.lanes +
           count_inputs(c->window, 0, c->band_rows) * row_floats(c);
}

bool
stem_fits(const struct simd *simd, const struct dnn_layout *src,
          const struct dnn_layout *dst, const struct window *w)
{
    struct dnn_pixels px;

    return src->dim[1] <= MAX_CHANNELS && src->n_blocks == 0 && !src->opaque &&
           w->dilation[0] == 1 && w->dilation[1] == 1 &&
           dnn_get_pixels(dst, &px) && px.lanes >= simd->panel / 2;
}

void
stem_init(struct stem *c, const struct simd *simd, const struct dnn_layout *src,
          const struct dnn_layout *dst, const struct window *w, int threads)
{
    *c = (struct stem){simd, src, dst, w, .threads = (size_t)threads};
    (void)dnn_get_pixels(dst, &c->out);
    c->band_rows = even_part(c->out.height, 1 + BAND_PIXELS / c->out.width, 1);
    c->bands = (c->out.height + c->band_rows - 1) / c->band_rows;
    c->n_parts = min_size((size_t)src->dim[0] * c->bands, MAX_PARTS);
}

size_t
stem_grad_floats(const struct stem *c)
{
    return c->n_parts * sum_floats(c) + c->threads * thread_floats(c);
}

/* ---- one band ---- */

struct band {
    const float *x; /* its image */
    const float *g; /* its first pixel */
    size_t top, rows;
};

/* Returns the gradient of a channel in the band's first pixel. */
static const float *
find_channel(const struct stem *c, const struct band *b, size_t channel)
{
    return b->g + channel / c->out.lanes * (size_t)c->dst->stride[1] +
           channel % c->out.lanes;
}

static void
copy_input(const struct stem *c, const struct band *b, float *to)
{
    const struct window *w = c->window;
    const int64_t *dim = c->src->dim, *apart = c->src->stride;
    const size_t rows = count_inputs(w, 0, b->rows);
    const int64_t room = (int64_t)count_inputs(w, 1, c->out.width) - w->pad[1];
    const int64_t width = room < dim[3] ? room : dim[3];
    int64_t y = (int64_t)b->top * w->stride[0] - w->pad[0];

    memset(to, 0, rows * row_floats(c) * sizeof *to);
    for (size_t row = 0; row < rows; row++, y++, to += row_floats(c))
        for (int64_t i = 0; y >= 0 && y < dim[2] && i < dim[1]; i++)
            for (int64_t x = 0; x < width; x++)
                to[(w->pad[1] + x) * dim[1] + i] =
                    b->x[i * apart[1] + y * apart[2] + x * apart[3]];
}

static void
add_to_bias(const struct stem *c, const struct band *b, float *row, float *sum)
{
    const size_t lanes = c->out.lanes, n = c->out.width * lanes;

    for (size_t o = 0; o < (size_t)c->dst->padded[1]; o += lanes) {
        memset(row, 0, n * sizeof *row);
        c->simd->sum_rows(row, find_channel(c, b, o), b->rows, n, n);
        c->simd->sum_rows(sum + o, row, c->out.width, lanes, lanes);
    }
}

/* If the channels do not fill the last register, that begins earlier, and skips
 * those which the one before it has. */
static void
add_to_filters(const struct stem *c, const struct band *b, const float *input,
               float *sum)
{
    const struct window *w = c->window;
    const size_t lanes = c->simd->panel / 2, n = (size_t)c->dst->padded[1];
    struct band_product p = {.rows = (size_t)(w->kernel[1] * c->src->dim[1]),
                             .height = b->rows,
                             .width = c->out.width,
                             .a_down = (size_t)w->stride[0] * row_floats(c),
                             .a_right = (size_t)(w->stride[1] * c->src->dim[1]),
                             .b_right = c->out.lanes,
                             .ldc = n};

    for (size_t o = 0; o < n; o += p.wide * lanes) {
        const size_t first = min_size(o, n - lanes);

        p.skipped = o - first;
        p.wide = n - first >= 2 * lanes ? 2 : 1;
        for (size_t j = 0; j < p.wide; j++)
            p.b[j] = find_channel(c, b, first + j * lanes);
        for (size_t y = 0; y < (size_t)w->kernel[0]; y++) {
            p.a = input + y * row_floats(c);
            p.c = sum + y * p.rows * n + first;
            c->simd->multiply_band(&p);
        }
    }
}

/* ---- all bands ---- */

struct job {
    const struct stem *c;
    const float *x, *g;
    float *scratch;
    bool has_bias;
};

static void
sum_part(const struct job *j, size_t part, float *own)
{
    const struct stem *c = j->c;
    const size_t n = (size_t)c->src->dim[0] * c->bands;
    const size_t row = c->out.width * c->out.lanes;
    float *sum = j->scratch + part * sum_floats(c);

    memset(sum, 0, sum_floats(c) * sizeof *sum);
    for (size_t i = n * part / c->n_parts; i < n * (part + 1) / c->n_parts;
         i++) {
        const size_t image = i / c->bands, top = i % c->bands * c->band_rows;
        const struct band b = {
            .x = j->x + image * (size_t)c->src->stride[0],
            .g = j->g + image * (size_t)c->dst->stride[0] + top * row,
            .top = top,
            .rows = min_size(c->band_rows, c->out.height - top)};

        copy_input(c, &b, own + row);
        add_to_filters(c, &b, own + row, sum);
        if (j->has_bias)
            add_to_bias(c, &b, own, sum + sum_floats(c) - c->dst->padded[1]);
    }
}

static void
run_share(void *ctx, size_t thread, size_t threads)
{
    const struct job *j = ctx;
    const struct stem *c = j->c;
    float *own =
        j->scratch + c->n_parts * sum_floats(c) + thread * thread_floats(c);
    size_t first, n = par_share(c->n_parts, 1, thread, threads, &first);

    for (size_t part = first; part < first + n; part++)
        sum_part(j, part, own);
}

void
stem_filter_grad(const struct stem *c, const float *x, const float *g,
                 float *to_filters, float *to_bias, float *scratch)
{
    const size_t inputs = (size_t)c->src->dim[1];
    const size_t outputs = (size_t)c->dst->dim[1];
    const size_t taps = filter_floats(c) / inputs;
    const float *sum = scratch;

    par_each(run_share, &(struct job){c, x, g, scratch, to_bias != NULL});
    for (size_t part = 1; part < c->n_parts; part++)
        vec_add(scratch, scratch + part * sum_floats(c), sum_floats(c));
    for (size_t t = 0; t < taps; t++)
        for (size_t i = 0; i < inputs; i++, sum += c->dst->padded[1])
            for (size_t o = 0; o < outputs; o++)
                to_filters[(o * inputs + i) * taps + t] = sum[o];
    if (to_bias)
        memcpy(to_bias, sum, outputs * sizeof *sum);
}
