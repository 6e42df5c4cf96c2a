/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/conv/wino.h"

#include "nn/cpu/conv/wino_order.h"
#include "nn/cpu/conv/wino_tiles.h"
#include "nn/cpu/par.h"

#include <string.h>

/* Fewer channels would leave registers empty. */
#define MIN_CHANNELS 8

#define MANY_FILTERS      ((size_t)128 * 128) /* 2.4 MB when transformed */
#define VERY_MANY_FILTERS ((size_t)256 * 256) /* 9.4 MB */

bool
wino_has_kernels(void)
{
#if defined(__x86_64__)
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma");
#else
    return false;
#endif
}

/* The kernels with the widest registers that the processor has and the channels
 * of both images fill: blocks of 8 are too short for 16 lanes.  With gcc 12's
 * address sanitizer, stack frames are aligned for 8 lanes only when it detects
 * uses after a return. */
static const struct wino_kernels *
find_kernels(const struct wino_image *a, const struct wino_image *b)
{
#if defined(__x86_64__) && !defined(__SANITIZE_ADDRESS__)
    if (__builtin_cpu_supports("avx512f") && a->px.lanes != 8 &&
        b->px.lanes != 8)
        return &wino_avx512;
#else
    (void)a;
    (void)b;
#endif
    return &wino_avx2;
}

bool
wino_fits(const struct dnn_layout *src, const struct dnn_layout *dst,
          const int64_t *kernel, const int64_t *stride, const int64_t *dilation,
          int64_t groups)
{
    struct dnn_pixels px;

    return wino_has_kernels() && kernel[0] == kernel[1] &&
           (kernel[0] == 3 || kernel[0] == 5) && stride[0] == 1 &&
           stride[1] == 1 && dilation[0] == 1 && dilation[1] == 1 &&
           groups == 1 && src->dim[1] >= MIN_CHANNELS &&
           dst->dim[1] >= MIN_CHANNELS && dnn_get_pixels(src, &px) &&
           dnn_get_pixels(dst, &px);
}

static void
set_image(struct wino_image *m, const struct dnn_layout *layout)
{
    (void)dnn_get_pixels(layout, &m->px);
    m->channels = (size_t)layout->dim[1];
    m->padded = (size_t)layout->padded[1];
    m->floats = m->px.units / (size_t)layout->dim[0] * m->px.height *
                m->px.width * m->px.lanes;
}

static void
set_lanes(struct wino_image *m, size_t lanes)
{
    m->lanes = lanes;
    m->groups = (m->padded + lanes - 1) / lanes;
}

/* Transformed filters that exceed the second-level cache by far are better not
 * stored if only few tiles use them.  Those that crowd the third are better
 * transformed again than read again. */
static void
choose_orders(struct wino *w)
{
    const size_t filters = w->in.channels * w->out.channels;
    const bool is_few = filters >= MANY_FILTERS && w->n_tiles <= FEW_TILES;

    w->grad_order = is_few ? &wino_by_filters : &wino_by_tiles;
    w->run_order =
        filters >= VERY_MANY_FILTERS ? &wino_by_filters : w->grad_order;
}

/* Computes the members that follow from the others. */
static void
divide(struct wino *w)
{
    size_t edge = (size_t)w->edge;

    w->tiles[0] = (w->out.px.height + edge - 1) / edge;
    w->tiles[1] = (w->out.px.width + edge - 1) / edge;
    w->n_tiles = w->n * w->tiles[0] * w->tiles[1];
    choose_orders(w);
}

void
wino_init(struct wino *w, const struct dnn_layout *src,
          const struct dnn_layout *dst, int taps, const int64_t *pad,
          int threads)
{
    memset(w, 0, sizeof *w);
    w->n = (size_t)src->dim[0];
    set_image(&w->in, src);
    set_image(&w->out, dst);
    w->kernels = find_kernels(&w->in, &w->out);
    w->lanes = w->kernels->lanes;
    set_lanes(&w->in, w->lanes);
    set_lanes(&w->out, w->lanes);
    w->taps = taps;
    w->edge = WINO_EDGE + 1 - taps;
    w->pad[0] = (long)pad[0];
    w->pad[1] = (long)pad[1];
    w->threads = threads;
    divide(w);
}

/* The gradient of the input is a convolution with the rotated filters, whose
 * tiles cover the input.  Without padding they can be many more than those of
 * the output: 36 for 16 in LeNet.  Then the adjoint order is faster. */
void
wino_init_data(struct wino *d, const struct wino *w)
{
    struct wino rotated;

    *d = *w;
    d->is_exchanged = true;
    d->in = w->out;
    d->out = w->in;
    rotated = *d;
    rotated.pad[0] = w->taps - 1 - w->pad[0];
    rotated.pad[1] = w->taps - 1 - w->pad[1];
    divide(&rotated);
    if (rotated.run_order == &wino_by_tiles &&
        3 * w->n_tiles <= 2 * rotated.n_tiles)
        d->run_order = &wino_adjoint;
    else
        *d = rotated;
}

size_t
wino_run_floats(const struct wino *w)
{
    return w->run_order->run_floats(w);
}

size_t
wino_grad_floats(const struct wino *w)
{
    return w->grad_order->grad_floats(w);
}

bool
wino_can_add(const struct wino *w)
{
    return !wino_is_adjoint(w);
}

void
wino_run(const struct wino *w, const float *x, const float *filters,
         const struct pixel_output *out, float *scratch)
{
    w->run_order->run(w, x, filters, out, scratch);
}

struct bias_job {
    const struct wino *w;
    const float *g;
    float *bias;
};

static void
sum_groups(void *ctx, size_t begin, size_t end)
{
    const struct bias_job *j = ctx;

    for (size_t g = begin; g < end; g++)
        wino_to_bias(j->w, j->g, g, j->bias);
}

void
wino_filter_grad(const struct wino *w, const float *x, const float *g,
                 float *to_filters, float *to_bias, float *scratch)
{
    w->grad_order->filter_grad(w, x, g, to_filters, scratch);
    if (to_bias)
        par_for(w->out.groups, 1, sum_groups,
                &(struct bias_job){w, g, to_bias});
}
