/* SPDX-License-Identifier: Apache-2.0 */
/* The module before oneDNN: layouts, copies between them, implementations. */
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "nn/cpu/dnn.h"
#include "nn/cpu/reorder.h"
#include "nn/layers/window.h"
#include "tap.h"

#include <string.h>

static struct err e = ERR_INIT;

static void *
need(void *p)
{
    if (!p) {
        printf("Bail out! %s\n", e.text[0] ? e.text : "memory");
        exit(1);
    }
    return p;
}

static const struct dnn_layout *
layout(struct dnn *d, int n_dims, const int64_t *dim, enum dnn_order order)
{
    const struct dnn_layout *l = NULL;

    (void)dnn_layout(d, &l, n_dims, dim, order, &e);
    return need((void *)(uintptr_t)l);
}

/* ---- layouts ---- */

static void
layouts(struct dnn *d)
{
    const int64_t image[] = {2, 20, 5, 7}, gray[] = {2, 1, 5, 7};
    const struct dnn_layout *nhwc = layout(d, 4, image, DNN_NHWC);
    const struct dnn_layout *blocked = layout(d, 4, image, DNN_NCHW8C);
    const struct dnn_layout *plain = layout(d, 4, gray, DNN_PLAIN);
    struct dnn_pixels px;

    ok(nhwc == layout(d, 4, image, DNN_NHWC) && nhwc != blocked,
       "equal layouts are one");
    is_str(dnn_layout_name(nhwc), "nhwc", "nhwc by name");
    is_str(dnn_layout_name(blocked), "nChw8c", "nChw8c by name");
    ok(blocked->padded[1] == 24 && blocked->bytes == (size_t)2 * 24 * 35 * 4,
       "20 channels fill three blocks of 8");
    ok(dnn_get_pixels(blocked, &px) && px.units == 6 && px.lanes == 8 &&
           px.height == 5 && px.width == 7,
       "which are 6 images of 8 channels");
    ok(!dnn_get_pixels(layout(d, 4, image, DNN_PLAIN), &px),
       "neighbours in nchw are no channels");
    ok(plain != layout(d, 4, gray, DNN_NHWC) &&
           dnn_same_bytes(plain, layout(d, 4, gray, DNN_NHWC)),
       "with one channel nchw and nhwc are the same bytes, but two layouts");
}

/* ---- copies ---- */

/* Where element i (in plain order) lies, by division only. */
static size_t
place(const struct dnn_layout *l, size_t i)
{
    int64_t at = 0, index[DNN_DIMS], step = 1;

    for (int d = l->n_dims; d-- > 0; i /= (size_t)l->dim[d])
        index[d] = (int64_t)i % l->dim[d];
    for (int k = l->n_blocks; k-- > 0; step *= l->block[k].size) {
        at += index[l->block[k].dim] % l->block[k].size * step;
        index[l->block[k].dim] /= l->block[k].size;
    }
    for (int d = 0; d < l->n_dims; d++)
        at += index[d] * l->stride[d];
    return (size_t)at;
}

static struct dnnl_memory *
bind(struct dnn *d, const struct dnn_layout *l, float *at)
{
    struct dnnl_memory *m = NULL;

    if (dnn_memory_new(d, l, &m, &e) != 0 || dnn_memory_set(m, at, &e) != 0)
        need(NULL);
    return m;
}

/* By oneDNN. */
static void
reorder_dnn(struct dnn *d, const struct dnn_layout *from, float *x,
            const struct dnn_layout *to, float *y)
{
    struct dnn_desc *desc = need(dnn_describe_reorder(d, from, to, &e));
    struct dnnl_memory *a = bind(d, from, x), *b = bind(d, to, y);
    const struct dnn_bound bound[] = {{DNN_SRC, a}, {DNN_DST, b}};
    struct dnnl_primitive *p = NULL;

    if (dnn_primitive_new(desc, &p, &e) != 0 ||
        dnn_check(dnn_run(d, p, bound, 2), "reorder", &e) != 0)
        need(NULL);
    dnn_primitive_free(p);
    dnn_memory_free(a);
    dnn_memory_free(b);
    dnn_desc_free(desc);
}

static void
reorder_own(const struct dnn_layout *from, const float *x,
            const struct dnn_layout *to, float *y)
{
    struct reorder *r = need(mem_alloc(1, reorder_bytes(to)));

    reorder_init(r, from, to);
    reorder_run(r, x, y);
    mem_free(r);
}

/* Elements that are wrong, or not zero where a block is filled. */
static size_t
wrong(const struct dnn_layout *from, const float *x,
      const struct dnn_layout *to, float *y)
{
    size_t n = 1, bad = 0;

    for (int d = 0; d < to->n_dims; d++)
        n *= (size_t)to->dim[d];
    for (size_t i = 0; i < n; i++) {
        bad += y[place(to, i)] != x[place(from, i)];
        y[place(to, i)] = 0;
    }
    for (size_t i = 0; i < to->bytes / sizeof *y; i++)
        bad += y[i] != 0;
    return bad;
}

/* A layout of these dimensions: an order of ours, or for weights what a
 * convolution wants. */
static const struct dnn_layout *
some_layout(struct dnn *d, const int64_t dim[4], struct rng *rng)
{
    static const enum dnn_order orders[] = {DNN_PLAIN, DNN_NHWC, DNN_NCHW8C,
                                            DNN_NCHW16C};
    const int64_t src[] = {2, dim[1], dim[2] + 3, dim[3] + 3};
    const int64_t dst[] = {2, dim[0], 4, 4};
    const struct window w = {
        .kernel = {dim[2], dim[3]}, .stride = {1, 1}, .dilation = {1, 1}};
    struct dnn_operation o = {.kind = DNN_CONVOLUTION, .window = &w};
    const struct dnn_layout *weights;
    struct dnn_desc *desc;
    size_t which = rng_below(rng, 6);

    if (which < 4)
        return layout(d, 4, dim, orders[which]);
    o.src = layout(d, 4, src, which == 4 ? DNN_ANY : DNN_NHWC);
    o.dst = layout(d, 4, dst, which == 4 ? DNN_ANY : DNN_NHWC);
    o.weights = layout(d, 4, dim, DNN_ANY);
    desc = need(dnn_describe(d, &o, DNN_TRAINING, NULL, &e));
    weights = desc->layout[DNN_WEIGHTS];
    dnn_desc_free(desc);
    return weights->opaque ? layout(d, 4, dim, DNN_PLAIN) : weights;
}

static void
copies(struct dnn *d)
{
    size_t bad_own = 0, bad_dnn = 0, by_dnn = 0;
    struct rng rng;

    rng_init(&rng, tap_seed(1));
    for (int i = 0; i < 200; i++) {
        int64_t dim[4];
        const struct dnn_layout *from, *to;
        float *x, *y;

        for (int k = 0; k < 4; k++)
            dim[k] = 1 + (int64_t)rng_below(&rng, k < 2 ? 40 : 6);
        from = some_layout(d, dim, &rng);
        to = some_layout(d, dim, &rng);
        x = need(mem_alloc_aligned(from->bytes));
        y = need(mem_alloc_aligned(to->bytes));
        for (size_t k = 0; k < from->bytes / sizeof *x; k++)
            x[k] = 1 + (float)rng_below(&rng, 1000);
        memset(y, 0xff, to->bytes);
        reorder_own(from, x, to, y);
        bad_own += wrong(from, x, to, y) > 0;
        if (dnn_can_reorder(from, to)) {
            memset(y, 0xff, to->bytes);
            reorder_dnn(d, from, x, to, y);
            bad_dnn += wrong(from, x, to, y) > 0;
            by_dnn++;
        }
        mem_free(x);
        mem_free(y);
    }
    is_int(bad_own, 0, "our copies between random layouts are right");
    ok(bad_dnn == 0 && by_dnn > 0,
       "and those that are left to oneDNN (%zu of 200, %zu wrong)", by_dnn,
       bad_dnn);
}

/* ---- implementations ---- */

/* The first convolution of LeNet: fast kernels are found by the strides of the
 * only channel. */
static void
first_convolution(struct dnn *d)
{
    const int64_t src[] = {8, 1, 28, 28}, dst[] = {8, 20, 24, 24};
    const int64_t weights[] = {20, 1, 5, 5};
    const struct window w = {
        .kernel = {5, 5}, .stride = {1, 1}, .dilation = {1, 1}};
    struct dnn_operation o = {.kind = DNN_CONVOLUTION, .window = &w};
    struct dnnl_primitive *p = NULL;
    struct dnn_desc *desc;

    (void)layout(d, 4, src, DNN_PLAIN);
    o.src = layout(d, 4, src, DNN_NHWC);
    o.dst = layout(d, 4, dst, DNN_NHWC);
    o.weights = layout(d, 4, weights, DNN_ANY);
    desc = need(dnn_describe(d, &o, DNN_TRAINING, NULL, &e));
    if (dnn_primitive_new(desc, &p, &e) != 0)
        need(NULL);
#if defined(__x86_64__)
    ok(strncmp(dnn_primitive_name(p), "ref", 3) != 0,
       "a convolution of one channel is no reference implementation (%s)",
       dnn_primitive_name(p));
#else
    skip("oneDNN has its fast kernels for x86-64");
#endif
    dnn_primitive_free(p);
    dnn_desc_free(desc);
}

/* Where the processor does not report the sizes of its caches, planning this
 * ended the process. */
static void
many_channels(struct dnn *d)
{
    static const enum dnn_order orders[] = {DNN_ANY, DNN_NHWC};
    static const enum dnn_pass passes[] = {DNN_BACKWARD_DATA,
                                           DNN_BACKWARD_WEIGHTS};
    const int64_t src[] = {8, 1024, 8, 8}, dst[] = {8, 2048, 4, 4};
    const int64_t weights[] = {2048, 1024, 1, 1};
    const struct window w = {.kernel = {1, 1},
                             .stride = {2, 2},
                             .dilation = {1, 1},
                             .pad_end = {-1, -1}};
    struct dnn_operation o = {.kind = DNN_CONVOLUTION, .window = &w};
    int made = 0;

    o.weights = layout(d, 4, weights, DNN_ANY);
    for (size_t i = 0; i < 2; i++) {
        struct dnn_desc *forward;

        o.src = layout(d, 4, src, orders[i]);
        o.dst = layout(d, 4, dst, orders[i]);
        forward = need(dnn_describe(d, &o, DNN_TRAINING, NULL, &e));
        for (size_t k = 0; k < 2; k++) {
            struct dnn_desc *desc = dnn_describe(d, &o, passes[k], forward, &e);

            made += desc != NULL;
            dnn_desc_free(desc);
        }
        dnn_desc_free(forward);
    }
    is_int(made, 4, "1x1 convolutions of thousands of channels are planned");
}

int
main(void)
{
    struct dnn d;

    if (dnn_open(&d, &e) != 0)
        need(NULL);
    layouts(&d);
    first_convolution(&d);
    many_channels(&d);
    copies(&d);
    dnn_close(&d);
    return done();
}
