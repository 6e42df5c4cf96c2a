/* SPDX-License-Identifier: Apache-2.0 */
/* Batch normalization (Ioffe, Szegedy 2015), as PyTorch's BatchNorm1d and
 * BatchNorm2d: x (N, C, H, W) or (N, C), float32, is normalized per channel;
 * weight, bias and statistics are (C).
 *
 * Training normalizes with the biased variance of the mini-batch, but the
 * running variance uses the unbiased one.  The statistics of the mini-batch are
 * sent with the gradients, and an update moves the running ones towards them by
 * `momentum` (segment.h).  A frozen layer always uses the running ones. */
#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "nn/layers/types.h"
#include "nn/outline.h"
#include "nn/plan.h"

#include <string.h>

struct batchnorm_options {
    double epsilon;
};

enum { SEG_WEIGHT, SEG_BIAS, SEG_MEAN, SEG_VAR };

static int
read_batchnorm(const struct layer_reader *r, struct layer *l, struct err *err)
{
    struct batchnorm_options *o = l->opt;
    struct segtab *t = &r->graph->segments;
    const int64_t *channels = &r->in[0]->dim[0];
    const struct init zero = {.kind = INIT_CONSTANT},
                      one = {.kind = INIT_CONSTANT, .arg = 1.0};
    double momentum = 0.1;

    o->epsilon = 1e-5;
    if (jcur_num_or(r->at, "epsilon", 1e-12, 1.0, &o->epsilon, err) != 0 ||
        jcur_num_or(r->at, "momentum", 0.0, 1.0, &momentum, err) != 0 ||
        layer_add_affine(r, l, *channels, err) != 0 ||
        layer_add_segment(r, l, "running_mean", SEGMENT_STAT, 1, channels,
                          &zero, err) != 0 ||
        layer_add_segment(r, l, "running_var", SEGMENT_STAT, 1, channels, &one,
                          err) != 0)
        return -1;
    t->seg[l->seg + SEG_MEAN].momentum = momentum;
    t->seg[l->seg + SEG_VAR].momentum = momentum;
    layer_same_shape(r, l, 2.0);
    return 0;
}

enum { WORK_MEAN, WORK_VAR, WORK_RELU };

/* Finds the input: rows (N, C), or an image in its own layout. */
static int
find_input(struct plan *p, const struct layer *l, struct err *err)
{
    const struct tensor *x = &plan_in(p, l, 0)->data;
    struct layer_state *s = plan_state(p, l);

    if (l->out.n_dims == 1)
        return plan_as_rows(p, l, x, &s->src, err);
    s->src = *x;
    return 0;
}

/* Finds the statistics: buffers for those of the mini-batch in training, the
 * parameters in evaluation and in a frozen layer.  Adds the workspace of a
 * fused relu. */
static int
find_work(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    const struct dnn_layout *relu = s->desc->layout[DNN_WORKSPACE];
    const struct dnn_layout *layout;

    if (!p->training || l->frozen) {
        if (plan_segment(p, l, SEG_MEAN, PLACE_PARAMS, 1, &l->out.dim[0],
                         &s->work[WORK_MEAN], err) != 0 ||
            plan_segment(p, l, SEG_VAR, PLACE_PARAMS, 1, &l->out.dim[0],
                         &s->work[WORK_VAR], err) != 0)
            return -1;
    } else if (dnn_layout(p->dnn, &layout, 1, &l->out.dim[0], DNN_PLAIN, err) !=
                   0 ||
               plan_new_tensor(p, layout, &s->work[WORK_MEAN], err) != 0 ||
               plan_new_tensor(p, layout, &s->work[WORK_VAR], err) != 0) {
        return -1;
    }
    return relu && p->training
               ? plan_new_tensor(p, relu, &s->work[WORK_RELU], err)
               : 0;
}

static struct dnn_operation
operation(struct plan *p, const struct layer *l)
{
    static const float slope = 0.0f;
    const struct batchnorm_options *o = l->opt;
    const struct layer_state *s = plan_state(p, l);

    return (struct dnn_operation){.kind = DNN_BATCH_NORMALIZATION,
                                  .src = s->src.layout,
                                  .epsilon = (float)o->epsilon,
                                  .has_statistics = l->frozen,
                                  .rectifier = s->relu_done ? &slope : NULL};
}

static int
forward_batchnorm(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct value *out = plan_out(p, l);
    struct tensor scale, shift;
    struct plan_arg args[] = {{DNN_SRC, &s->src},
                              {DNN_DST, &out->data},
                              {DNN_SCALE, &scale},
                              {DNN_SHIFT, &shift},
                              {DNN_MEAN, &s->work[WORK_MEAN]},
                              {DNN_VARIANCE, &s->work[WORK_VAR]},
                              {DNN_WORKSPACE, NULL}};
    struct dnn_operation o;
    float slope;

    s->relu_done = plan_next_relu(p, l, &slope) && slope == 0.0f;
    s->relu_grad_done = s->relu_done;
    if (find_input(p, l, err) != 0)
        return -1;
    o = operation(p, l);
    if (plan_desc(p, &o, p->forward, NULL, &s->desc, err) != 0 ||
        find_work(p, l, err) != 0 ||
        plan_new_tensor(p, s->src.layout, &out->data, err) != 0 ||
        plan_segment(p, l, SEG_WEIGHT, PLACE_PARAMS, 1, &l->out.dim[0], &scale,
                     err) != 0 ||
        plan_segment(p, l, SEG_BIAS, PLACE_PARAMS, 1, &l->out.dim[0], &shift,
                     err) != 0)
        return -1;
    if (s->work[WORK_RELU].mem)
        args[6].t = &s->work[WORK_RELU];
    return plan_primitive(p, l, "forward", s->desc, args, ARRAY_LEN(args), err);
}

/* Copies the statistics of the mini-batch to the gradients. */
struct statistics {
    size_t channels;
    float unbiased; /* m / (m - 1) over m numbers per channel */
};

static void
run_statistics(const struct plan *p, const struct op *o)
{
    const struct statistics *s = o->ctx;
    const float *mean = plan_at(p, o->place[0]);
    const float *var = plan_at(p, o->place[1]);
    float *to_mean = plan_at(p, o->place[2]);
    float *to_var = plan_at(p, o->place[3]);

    memcpy(to_mean, mean, s->channels * sizeof *mean);
    for (size_t c = 0; c < s->channels; c++)
        to_var[c] = var[c] * s->unbiased;
}

static int
append_statistics(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    const struct dnn_layout *layout = s->src.layout;
    struct tensor mean, var;
    const struct tensor *const t[] = {&s->work[WORK_MEAN], &s->work[WORK_VAR],
                                      &mean, &var};
    struct statistics *x;
    double m = 1.0;
    struct op *op;

    for (int i = 0; i < layout->n_dims; i++)
        if (i != 1)
            m *= (double)layout->dim[i];
    if (plan_segment(p, l, SEG_MEAN, PLACE_GRADS, 1, &l->out.dim[0], &mean,
                     err) != 0 ||
        plan_segment(p, l, SEG_VAR, PLACE_GRADS, 1, &l->out.dim[0], &var,
                     err) != 0)
        return -1;
    op = plan_kernel(p, l, "statistics", "copy", run_statistics, t,
                     ARRAY_LEN(t), sizeof *x, err);
    if (!op)
        return -1;
    x = op->ctx;
    x->channels = (size_t)l->out.dim[0];
    x->unbiased = (float)(m > 1.0 ? m / (m - 1.0) : 1.0);
    return 0;
}

static int
backward_batchnorm(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct tensor g, dst, src, scale, shift, to_scale, to_shift;
    const struct plan_arg args[] = {
        {DNN_SRC, &s->src},
        {DNN_MEAN, &s->work[WORK_MEAN]},
        {DNN_VARIANCE, &s->work[WORK_VAR]},
        {DNN_DIFF_DST, &dst},
        {DNN_SCALE, &scale},
        {DNN_SHIFT, &shift}, /* demanded by oneDNN 2, but not read */
        {DNN_WORKSPACE, s->work[WORK_RELU].mem ? &s->work[WORK_RELU] : NULL},
        {DNN_DIFF_SRC, &src},
        {DNN_DIFF_SCALE, &to_scale},
        {DNN_DIFF_SHIFT, &to_shift}};
    const struct dnn_operation o = operation(p, l);
    const struct dnn_desc *desc;

    if (plan_grad(p, l, &g, err) != 0 ||
        plan_as(p, l, &g, s->src.layout, &dst, err) != 0 ||
        plan_grad_like(p, &dst, &src, err) != 0 ||
        plan_segment(p, l, SEG_WEIGHT, PLACE_PARAMS, 1, &l->out.dim[0], &scale,
                     err) != 0 ||
        plan_segment(p, l, SEG_BIAS, PLACE_PARAMS, 1, &l->out.dim[0], &shift,
                     err) != 0 ||
        plan_segment(p, l, SEG_WEIGHT, PLACE_GRADS, 1, &l->out.dim[0],
                     &to_scale, err) != 0 ||
        plan_segment(p, l, SEG_BIAS, PLACE_GRADS, 1, &l->out.dim[0], &to_shift,
                     err) != 0 ||
        plan_desc(p, &o, DNN_BACKWARD, s->desc, &desc, err) != 0 ||
        plan_primitive(p, l, "gradients", desc, args, ARRAY_LEN(args), err) !=
            0 ||
        (!l->frozen && append_statistics(p, l, err) != 0))
        return -1;
    plan_done(p, l, 0, l->n_seg);
    if (plan_grad_add(p, l, plan_in(p, l, 0), &src, false, err) != 0)
        return -1;
    plan_grad_drop(p, l);
    return 0;
}

static void
outline_batchnorm(const struct layer *l, struct outline *to)
{
    const struct batchnorm_options *o = l->opt;

    outline_real(to, "epsilon", o->epsilon);
}

static const char *const keys[] = {LAYER_KEYS, "epsilon",   "momentum",
                                   "init",     "bias_init", NULL};

const struct layer_type layer_batchnorm = {
    .name = "batchnorm",
    .prefix = "bn",
    .keys = keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .opt_size = sizeof(struct batchnorm_options),
    .read = read_batchnorm,
    .forward = forward_batchnorm,
    .backward = backward_batchnorm,
    .op = "BatchNormalization",
    .outline = outline_batchnorm,
};
