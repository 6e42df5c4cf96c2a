/* SPDX-License-Identifier: Apache-2.0 */
/* The maximum over windows, on images (units, height, width, lanes) of float32
 * (dnn_get_pixels).  Our own code, because that of oneDNN 2.6 takes a quarter
 * of a training step of LeNet on a machine with AVX2. */
#include "base/err.h"
#include "base/mem.h"
#include "nn/cpu/par.h"
#include "nn/cpu/simd.h"
#include "nn/layers/pool.h"
#include "nn/plan.h"

#include <string.h>

/* The constants of an operation. */
struct maxpool {
    const struct simd *simd;
    struct dnn_pixels in, out;
    struct pool_rows rows;
    struct pool_span *covers; /* input rows of each output row */
    struct pool_span spans[];
};

/* The arrays at run time: x and dx have the shape of the input; y, g and from
 * that of the output. */
struct maxpool_job {
    const struct maxpool *m;
    const float *x, *g;
    float *y, *dx;
    float *from; /* NULL in evaluation */
};

static size_t
image_size(const struct dnn_pixels *px)
{
    return px->height * px->width * px->lanes;
}

static void
forward_images(void *ctx, size_t begin, size_t end)
{
    const struct maxpool_job *j = ctx;
    const struct maxpool *m = j->m;
    const size_t row = m->out.width * m->out.lanes;

    for (size_t u = begin; u < end; u++)
        for (size_t h = 0; h < m->out.height; h++) {
            size_t at = u * image_size(&m->out) + h * row;

            m->simd->maxpool(&m->rows, j->x + u * image_size(&m->in),
                             m->covers[h], j->y + at,
                             j->from ? j->from + at : NULL);
        }
}

static void
run_forward(const struct plan *p, const struct op *o)
{
    struct maxpool_job j = {.m = o->ctx,
                            .x = plan_at(p, o->place[0]),
                            .y = plan_at(p, o->place[1])};

    if (o->n_places > 2)
        j.from = plan_at(p, o->place[2]);
    par_for(j.m->in.units, 1, forward_images, &j);
}

static void
backward_images(void *ctx, size_t begin, size_t end)
{
    const struct maxpool_job *j = ctx;
    const struct maxpool *m = j->m;
    const size_t row = m->out.width * m->out.lanes;
    const size_t in_row = m->in.width * m->in.lanes;

    for (size_t u = begin; u < end; u++) {
        float *dx = j->dx + u * image_size(&m->in);
        size_t cleared = 0;

        for (size_t h = 0; h < m->out.height; h++) {
            const size_t at = u * image_size(&m->out) + h * row;
            const size_t due =
                h + 1 < m->out.height ? m->covers[h].last : m->in.height;

            /* Rows are cleared just before their use, to be in the cache. */
            if (!m->rows.is_halving)
                memset(dx + cleared * in_row, 0,
                       (due - cleared) * in_row * sizeof *dx);
            cleared = due;
            m->simd->maxpool_grad(&m->rows, j->g + at, j->from + at,
                                  m->covers[h], dx);
        }
    }
}

static void
run_backward(const struct plan *p, const struct op *o)
{
    struct maxpool_job j = {.m = o->ctx,
                            .g = plan_at(p, o->place[0]),
                            .from = plan_at(p, o->place[1]),
                            .dx = plan_at(p, o->place[2])};

    par_for(j.m->in.units, 1, backward_images, &j);
}

/* Finds the inputs that each output covers, along one axis. */
static void
fill_spans(const struct window *w, int axis, size_t in, size_t out,
           struct pool_span *covers)
{
    for (size_t i = 0; i < out; i++) {
        int64_t begin = (int64_t)i * w->stride[axis] - w->pad[axis];
        int64_t end = begin + w->kernel[axis];

        covers[i].first = (uint32_t)(begin > 0 ? begin : 0);
        covers[i].last = (uint32_t)(end < (int64_t)in ? end : (int64_t)in);
    }
}

static bool
halves(const struct window *w, int axis, size_t in, size_t out)
{
    return w->kernel[axis] == 2 && w->stride[axis] == 2 && w->pad[axis] == 0 &&
           in == 2 * out;
}

static int
append(struct plan *p, const struct layer *l, const char *what,
       void (*run)(const struct plan *, const struct op *),
       const struct tensor *const *t, size_t n_tensors,
       const struct dnn_layout *in, const struct dnn_layout *out,
       struct err *err)
{
    const struct pool_options *o = l->opt;
    struct dnn_pixels a, b;
    struct maxpool *m;
    struct op *op;

    if (!dnn_get_pixels(in, &a) || !dnn_get_pixels(out, &b))
        return err_set(err, ERR_BUG, "maxpool: layout %s", dnn_layout_name(in));
    op =
        plan_kernel(p, l, what, "own", run, t, n_tensors,
                    sizeof *m + (b.height + b.width) * sizeof m->spans[0], err);
    if (!op)
        return -1;
    m = op->ctx;
    m->simd = p->simd;
    m->in = a;
    m->out = b;
    m->covers = m->spans;
    m->rows = (struct pool_rows){
        .in_width = a.width,
        .out_width = b.width,
        .channels = a.lanes,
        .covers = m->spans + b.height,
        .is_halving = halves(&o->window, 0, a.height, b.height) &&
                      halves(&o->window, 1, a.width, b.width),
        .is_rectified =
            plan_in(p, l, 0)->rectified && plan_in(p, l, 0)->slope == 0.0f};
    fill_spans(&o->window, 0, a.height, b.height, m->spans);
    fill_spans(&o->window, 1, a.width, b.width, m->spans + b.height);
    return 0;
}

/* Finds the layout of the output: the order of `like`, the extent of l. */
static int
out_layout(struct plan *p, const struct layer *l, const struct dnn_layout *like,
           const struct dnn_layout **layout, struct err *err)
{
    const int64_t dim[4] = {like->dim[0], l->out.dim[0], l->out.dim[1],
                            l->out.dim[2]};
    struct dnn_pixels px;

    if (!dnn_get_pixels(like, &px))
        return err_set(err, ERR_BUG, "maxpool: layout %s",
                       dnn_layout_name(like));
    return dnn_layout(p->dnn, layout, 4, dim,
                      like->n_blocks == 0 ? DNN_NHWC
                      : px.lanes == 8     ? DNN_NCHW8C
                                          : DNN_NCHW16C,
                      err);
}

int
forward_maxpool(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    const struct value *in = plan_in(p, l, 0);
    struct value *out = plan_out(p, l);
    struct tensor *from = &s->work[0];
    const struct tensor *const t[] = {&s->src, &out->data, from};
    bool train = p->training && in->wants_grad;
    const struct dnn_layout *layout;
    struct dnn_pixels px;

    s->src = in->data;
    if (!dnn_get_pixels(in->data.layout, &px) &&
        (dnn_relayout(p->dnn, &layout, in->data.layout, DNN_NHWC, err) != 0 ||
         plan_as(p, l, &in->data, layout, &s->src, err) != 0))
        return -1;
    if (out_layout(p, l, s->src.layout, &layout, err) != 0 ||
        plan_new_tensor(p, layout, &out->data, err) != 0)
        return -1;
    if (train) {
        /* `from` has int32 pixel numbers, as large as the maxima. */
        if (plan_new_tensor(p, layout, from, err) != 0)
            return -1;
    }
    return append(p, l, "forward", run_forward, t, train ? 3 : 2, s->src.layout,
                  layout, err);
}

int
backward_maxpool(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct value *in = plan_in(p, l, 0);
    const struct dnn_layout *layout = plan_out(p, l)->data.layout;
    struct tensor g, dst, src;
    const struct tensor *const t[] = {&dst, &s->work[0], &src};

    if (plan_grad(p, l, &g, err) != 0 ||
        plan_as(p, l, &g, layout, &dst, err) != 0 ||
        plan_new_tensor(p, s->src.layout, &src, err) != 0 ||
        append(p, l, "data", run_backward, t, ARRAY_LEN(t), s->src.layout,
               layout, err) != 0 ||
        plan_grad_add(p, l, in, &src, in->rectified && in->slope == 0.0f,
                      err) != 0)
        return -1;
    plan_grad_drop(p, l);
    return 0;
}
