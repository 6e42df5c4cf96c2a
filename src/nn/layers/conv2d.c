/* SPDX-License-Identifier: Apache-2.0 */
/* 2-D convolution (cross-correlation), as PyTorch's Conv2d: x (N, C, H, W),
 * weight (O, C/groups, kh, kw), bias (O), y (N, O, H', W'), float32. */
#include "nn/layers/conv2d.h"
#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "nn/layers/types.h"
#include "nn/outline.h"

static int
read_conv2d(const struct layer_reader *r, struct layer *l, struct err *err)
{
    struct conv_options *o = l->opt;
    struct window *w = &o->window;
    struct init init = {.kind = INIT_HE}, bias_init = {.kind = INIT_CONSTANT};
    struct jcur groups = jcur_key(r->at, "groups");
    int64_t dim[4];
    double area;

    w->stride[0] = w->stride[1] = 1;
    o->groups = 1;
    o->bias = true;
    if (window_read(w, r, err) != 0 ||
        jcur_int(r->at, "filters", 1, GRAPH_MAX_DIM, &o->filters, err) != 0 ||
        jcur_int_or(r->at, "groups", 1, GRAPH_MAX_DIM, &o->groups, err) != 0 ||
        jcur_bool_or(r->at, "bias", &o->bias, err) != 0 ||
        init_read(&init, r->at, "init", err) != 0 ||
        init_read(&bias_init, r->at, "bias_init", err) != 0)
        return -1;
    o->channels = r->in[0]->dim[0];
    if (o->channels % o->groups != 0 || o->filters % o->groups != 0)
        return jcur_fail(&groups, err,
                         "%lld groups do not divide %lld channels and %lld "
                         "filters",
                         (long long)o->groups, (long long)o->channels,
                         (long long)o->filters);
    l->out = (struct shape){3, {o->filters, w->out[0], w->out[1]}};
    dim[0] = o->filters;
    dim[1] = o->channels / o->groups;
    dim[2] = w->kernel[0];
    dim[3] = w->kernel[1];
    area = (double)dim[2] * (double)dim[3];
    init.fan_in = bias_init.fan_in = (double)dim[1] * area;
    init.fan_out = bias_init.fan_out = (double)dim[0] * area;
    l->flop = 2.0 * init.fan_in * (double)shape_count(&l->out);
    if (layer_add_segment(r, l, "weight", SEGMENT_WEIGHT, 4, dim, &init, err) !=
        0)
        return -1;
    return o->bias ? layer_add_segment(r, l, "bias", SEGMENT_BIAS, 1, dim,
                                       &bias_init, err)
                   : 0;
}

/* A convolution for oneDNN. */
struct conv {
    struct dnn_operation o;
    /* Dimensions of the weights: (O, I, kh, kw), or with G groups (G, O/G, I/G,
     * kh, kw).  The data are the same. */
    int64_t dim[5];
    int n_dims;
};

static int
conv_init(struct conv *c, struct plan *p, const struct layer *l,
          const struct dnn_layout *src, struct err *err)
{
    const struct conv_options *o = l->opt;
    const struct window *w = &o->window;
    const int64_t dst[4] = {src->dim[0], o->filters, w->out[0], w->out[1]};
    int n = 0;

    if (o->groups > 1)
        c->dim[n++] = o->groups;
    c->dim[n++] = o->filters / o->groups;
    c->dim[n++] = o->channels / o->groups;
    c->dim[n++] = w->kernel[0];
    c->dim[n++] = w->kernel[1];
    c->n_dims = n;
    c->o = (struct dnn_operation){.window = w};
    if (o->bias &&
        dnn_layout(p->dnn, &c->o.bias, 1, &o->filters, DNN_PLAIN, err) != 0)
        return -1;
    if (dnn_relayout(p->dnn, &c->o.src, src, p->images, err) != 0 ||
        dnn_layout(p->dnn, &c->o.dst, 4, dst, p->images, err) != 0)
        return -1;
    return dnn_layout(p->dnn, &c->o.weights, n, c->dim, DNN_ANY, err);
}

/* Describes the convolution by the chosen algorithm, or by the direct one if
 * oneDNN does not have it. */
static int
conv_desc(struct plan *p, const struct layer *l, struct conv *c,
          enum dnn_pass pass, const struct dnn_desc **desc, struct err *err)
{
    const struct dnn_desc *forward = plan_state(p, l)->desc;

    if (plan_choose_conv(p, l, p->pass) == WAY_WINOGRAD) {
        struct err none = ERR_INIT;

        c->o.kind = DNN_WINOGRAD;
        if (plan_desc(p, &c->o, pass, forward, desc, &none) == 0)
            return 0;
    }
    c->o.kind = DNN_CONVOLUTION;
    return plan_desc(p, &c->o, pass, forward, desc, err);
}

static int
forward_conv2d(struct plan *p, const struct layer *l, struct err *err)
{
    const struct conv_options *o = l->opt;
    struct layer_state *s = plan_state(p, l);
    struct value *out = plan_out(p, l);
    const struct tensor *x = &plan_in(p, l, 0)->data;
    struct tensor weights, bias = {.mem = NULL};
    const struct tensor *has_bias = o->bias ? &bias : NULL;
    const struct plan_arg args[] = {{DNN_SRC, &s->src},
                                    {DNN_WEIGHTS, &s->weights},
                                    {DNN_BIAS, has_bias},
                                    {DNN_DST, &out->data}};
    const struct conv_algorithm *own;
    float slope, *rectifier;
    struct conv c;

    p->pass = PASS_FORWARD;
    s->relu_done = plan_next_relu(p, l, &slope) != NULL;
    rectifier = s->relu_done ? &slope : NULL;
    if (conv_init(&c, p, l, x->layout, err) != 0)
        return -1;
    c.o.rectifier = rectifier;
    if (conv_desc(p, l, &c, p->forward, &s->desc, err) != 0 ||
        plan_as(p, l, x, s->desc->layout[DNN_SRC], &s->src, err) != 0 ||
        plan_segment(p, l, SEG_WEIGHT, PLACE_PARAMS, c.n_dims, c.dim, &weights,
                     err) != 0 ||
        plan_new_tensor(p, s->desc->layout[DNN_DST], &out->data, err) != 0)
        return -1;
    if (o->bias && plan_segment(p, l, SEG_BIAS, PLACE_PARAMS, 1, &o->filters,
                                &bias, err) != 0)
        return -1;
    own = conv_find_own(p, l, s->src.layout, out->data.layout);
    if (own) {
        s->weights = weights;
        return conv_own_forward(p, l, own, &weights, has_bias, rectifier, err);
    }
    if (plan_as(p, l, &weights, s->desc->layout[DNN_WEIGHTS], &s->weights,
                err) != 0)
        return -1;
    return plan_primitive(p, l, "forward", s->desc, args, ARRAY_LEN(args), err);
}

/* Appends the gradient of the weights, computed by oneDNN. */
static int
primitive_weights(struct plan *p, const struct layer *l, struct conv *c,
                  const struct tensor *g, const struct tensor *end,
                  const struct tensor *bias, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct tensor src, dst, weights;
    const struct plan_arg args[] = {{DNN_SRC, &src},
                                    {DNN_DIFF_DST, &dst},
                                    {DNN_DIFF_WEIGHTS, &weights},
                                    {DNN_DIFF_BIAS, bias}};
    const struct dnn_desc *desc;

    if (conv_desc(p, l, c, DNN_BACKWARD_WEIGHTS, &desc, err) != 0 ||
        plan_as(p, l, &s->src, desc->layout[DNN_SRC], &src, err) != 0 ||
        plan_as(p, l, g, desc->layout[DNN_DIFF_DST], &dst, err) != 0 ||
        plan_result(p, end, desc->layout[DNN_DIFF_WEIGHTS], &weights, err) !=
            0 ||
        plan_primitive(p, l, "weights", desc, args, ARRAY_LEN(args), err) != 0)
        return -1;
    return plan_store(p, l, &weights, end, err);
}

static int
backward_weights(struct plan *p, const struct layer *l, struct conv *c,
                 const struct tensor *g, struct err *err)
{
    const struct conv_options *o = l->opt;
    struct layer_state *s = plan_state(p, l);
    const struct dnn_layout *layout = plan_out(p, l)->data.layout;
    struct tensor dst, end, bias = {.mem = NULL};
    const struct tensor *has_bias = o->bias ? &bias : NULL;
    const struct conv_algorithm *own;

    p->pass = PASS_WEIGHTS;
    if (plan_segment(p, l, SEG_WEIGHT, PLACE_GRADS, c->n_dims, c->dim, &end,
                     err) != 0)
        return -1;
    if (o->bias && plan_segment(p, l, SEG_BIAS, PLACE_GRADS, 1, &o->filters,
                                &bias, err) != 0)
        return -1;
    own = conv_find_own(p, l, s->src.layout, layout);
    if (!own) {
        if (primitive_weights(p, l, c, g, &end, has_bias, err) != 0)
            return -1;
    } else if (plan_as(p, l, g, layout, &dst, err) != 0 ||
               conv_own_weights(p, l, own, &dst, &end, has_bias, err) != 0) {
        return -1;
    }
    plan_done(p, l, 0, l->n_seg);
    return 0;
}

/* Appends the gradient of the input, computed by oneDNN.  `plain`: the weights
 * as a segment. */
static int
primitive_data(struct plan *p, const struct layer *l, struct conv *c,
               const struct tensor *g, const struct tensor *plain,
               struct tensor *src, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct tensor dst, weights;
    const struct plan_arg args[] = {
        {DNN_DIFF_DST, &dst}, {DNN_WEIGHTS, &weights}, {DNN_DIFF_SRC, src}};
    const struct dnn_layout *want;
    const struct dnn_desc *desc;

    if (conv_desc(p, l, c, DNN_BACKWARD_DATA, &desc, err) != 0 ||
        plan_as(p, l, g, desc->layout[DNN_DIFF_DST], &dst, err) != 0)
        return -1;
    /* Use the reordered weights of the forward primitive if they fit. */
    want = desc->layout[DNN_WEIGHTS];
    if (plan_as(p, l, want == s->weights.layout ? &s->weights : plain, want,
                &weights, err) != 0 ||
        plan_new_tensor(p, desc->layout[DNN_DIFF_SRC], src, err) != 0)
        return -1;
    return plan_primitive(p, l, "data", desc, args, ARRAY_LEN(args), err);
}

static int
backward_data(struct plan *p, const struct layer *l, struct conv *c,
              const struct tensor *g, struct err *err)
{
    const struct dnn_layout *x_md = plan_state(p, l)->src.layout;
    const struct dnn_layout *y_md = plan_out(p, l)->data.layout;
    struct tensor dst, plain, src = {.mem = NULL};
    const struct conv_algorithm *own;

    p->pass = PASS_DATA;
    if (plan_segment(p, l, SEG_WEIGHT, PLACE_PARAMS, c->n_dims, c->dim, &plain,
                     err) != 0)
        return -1;
    own = conv_find_own(p, l, x_md, y_md);
    if (own)
        return plan_as(p, l, g, y_md, &dst, err) != 0
                   ? -1
                   : conv_own_data(p, l, own, &dst, &plain, err);
    if (primitive_data(p, l, c, g, &plain, &src, err) != 0)
        return -1;
    return plan_grad_add(p, l, plan_in(p, l, 0), &src, false, err);
}

/* The weights come first, so that their gradient can be sent while the rest is
 * computed. */
static int
backward_conv2d(struct plan *p, const struct layer *l, struct err *err)
{
    struct conv c;
    struct tensor g;

    if (conv_init(&c, p, l, plan_in(p, l, 0)->data.layout, err) != 0 ||
        plan_grad(p, l, &g, err) != 0 ||
        (!l->frozen && backward_weights(p, l, &c, &g, err) != 0))
        return -1;
    if (plan_in(p, l, 0)->wants_grad && backward_data(p, l, &c, &g, err) != 0)
        return -1;
    plan_grad_drop(p, l);
    return 0;
}

static void
outline_conv2d(const struct layer *l, struct outline *to)
{
    const struct conv_options *o = l->opt;

    window_outline(&o->window, to);
    outline_integers(to, "dilations", 2, o->window.dilation);
    outline_integer(to, "group", o->groups);
}

static const char *const keys[] = {LAYER_KEYS, "filters",   "kernel", "stride",
                                   "padding",  "dilation",  "groups", "bias",
                                   "init",     "bias_init", NULL};

const struct layer_type layer_conv2d = {
    .name = "conv2d",
    .prefix = "conv",
    .keys = keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .opt_size = sizeof(struct conv_options),
    .read = read_conv2d,
    .forward = forward_conv2d,
    .backward = backward_conv2d,
    .op = "Conv",
    .outline = outline_conv2d,
};
