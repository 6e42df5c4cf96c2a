/* SPDX-License-Identifier: Apache-2.0 */
/* Fully connected, as PyTorch's Linear: y = W x + b with x (N, K), W (units,
 * K), b (units), y (N, units), float32.  An image (C, H, W) is read as one
 * vector in that order. */
#include "nn/layers/dense.h"

#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "nn/layers/types.h"

enum { SEG_WEIGHT, SEG_BIAS };

int
dense_read(const struct layer_reader *r, struct layer *l, int64_t inputs,
           struct err *err)
{
    struct dense_options *o = l->opt;
    struct init init = {.kind = INIT_HE}, bias_init = {.kind = INIT_CONSTANT};
    int64_t dim[2];

    o->bias = true;
    o->owner = l->index;
    if (jcur_int(r->at, "units", 1, GRAPH_MAX_DIM, &o->units, err) != 0 ||
        jcur_bool_or(r->at, "bias", &o->bias, err) != 0 ||
        jcur_bool_or(r->at, "transposed", &o->transposed, err) != 0 ||
        init_read(&init, r->at, "init", err) != 0 ||
        init_read(&bias_init, r->at, "bias_init", err) != 0)
        return -1;
    dim[o->transposed] = o->units;
    dim[!o->transposed] = inputs;
    l->flop = 2.0 * (double)o->units * (double)inputs;
    init.fan_in = bias_init.fan_in = (double)inputs;
    init.fan_out = bias_init.fan_out = (double)o->units;
    if (layer_add_segment(r, l, "weight", SEGMENT_WEIGHT, 2, dim, &init, err) !=
        0)
        return -1;
    return o->bias ? layer_add_segment(r, l, "bias", SEGMENT_BIAS, 1, &o->units,
                                       &bias_init, err)
                   : 0;
}

static int
read_dense(const struct layer_reader *r, struct layer *l, struct err *err)
{
    const struct dense_options *o = l->opt;
    struct jcur transposed = jcur_key(r->at, "transposed");

    if (dense_read(r, l, (int64_t)shape_count(r->in[0]), err) != 0)
        return -1;
    l->out = (struct shape){1, {o->units}};
    return o->transposed
               ? jcur_fail(&transposed, err, "needs a sequence as the input")
               : 0;
}

/* An inner product for oneDNN.  src is (N, K) and weights (units, K), or src is
 * an image (N, C, H, W) and weights (units, C, H, W). */
struct product {
    struct dnn_operation o;
    int64_t dim[4]; /* of the weights */
    int n_dims;
};

static int
product_init(struct product *q, struct plan *p, const struct layer *l,
             const struct dnn_layout *src, struct err *err)
{
    const struct dense_options *o = l->opt;
    const int64_t dst[2] = {src->dim[0], o->units};

    q->o = (struct dnn_operation){.kind = DNN_INNER_PRODUCT, .src = src};
    q->n_dims = src->n_dims;
    q->dim[0] = o->units;
    for (int i = 1; i < src->n_dims; i++)
        q->dim[i] = src->dim[i];
    if (o->bias &&
        dnn_layout(p->dnn, &q->o.bias, 1, &o->units, DNN_PLAIN, err) != 0)
        return -1;
    if (dnn_layout(p->dnn, &q->o.dst, 2, dst, DNN_PLAIN, err) != 0)
        return -1;
    return dnn_layout(p->dnn, &q->o.weights, q->n_dims, q->dim,
                      plan_choose_dense_weights(q->n_dims > 2), err);
}

static int
forward_dense(struct plan *p, const struct layer *l, struct err *err)
{
    const struct dense_options *o = l->opt;
    struct layer_state *s = plan_state(p, l);
    struct value *out = plan_out(p, l);
    const struct tensor *x = &plan_in(p, l, 0)->data;
    struct tensor weights, bias;
    const struct plan_arg args[] = {{DNN_SRC, &s->src},
                                    {DNN_WEIGHTS, &s->weights},
                                    {DNN_BIAS, o->bias ? &bias : NULL},
                                    {DNN_DST, &out->data}};
    struct product q;
    float slope;

    s->src = *x;
    if (!plan_choose_dense_image(p, o->units) &&
        plan_as_rows(p, l, x, &s->src, err) != 0)
        return -1;
    s->relu_done = plan_next_relu(p, l, &slope) != NULL;
    if (product_init(&q, p, l, s->src.layout, err) != 0)
        return -1;
    q.o.rectifier = s->relu_done ? &slope : NULL;
    if (plan_desc(p, &q.o, p->forward, NULL, &s->desc, err) != 0 ||
        plan_segment(p, l, SEG_WEIGHT, PLACE_PARAMS, q.n_dims, q.dim, &weights,
                     err) != 0 ||
        plan_as(p, l, &weights, s->desc->layout[DNN_WEIGHTS], &s->weights,
                err) != 0 ||
        plan_new_tensor(p, q.o.dst, &out->data, err) != 0)
        return -1;
    if (o->bias && plan_segment(p, l, SEG_BIAS, PLACE_PARAMS, 1, &o->units,
                                &bias, err) != 0)
        return -1;
    return plan_primitive(p, l, "forward", s->desc, args, ARRAY_LEN(args), err);
}

static int
backward_weights(struct plan *p, const struct layer *l, struct product *q,
                 const struct tensor *dst, struct err *err)
{
    const struct dense_options *o = l->opt;
    struct layer_state *s = plan_state(p, l);
    struct tensor weights, end, bias;
    const struct plan_arg args[] = {{DNN_SRC, &s->src},
                                    {DNN_DIFF_DST, dst},
                                    {DNN_DIFF_WEIGHTS, &weights},
                                    {DNN_DIFF_BIAS, o->bias ? &bias : NULL}};
    const struct dnn_desc *desc;

    if (plan_segment(p, l, SEG_WEIGHT, PLACE_GRADS, q->n_dims, q->dim, &end,
                     err) != 0)
        return -1;
    if (o->bias && plan_segment(p, l, SEG_BIAS, PLACE_GRADS, 1, &o->units,
                                &bias, err) != 0)
        return -1;
    if (q->n_dims == 2 && plan_choose_padded_weights(q->dim[1], o->units)) {
        if (dense_padded_weights(p, l, &s->src, dst, &end,
                                 o->bias ? &bias : NULL, err) != 0)
            return -1;
        plan_done(p, l, 0, l->n_seg);
        return 0;
    }
    if (plan_desc(p, &q->o, DNN_BACKWARD_WEIGHTS, s->desc, &desc, err) != 0 ||
        plan_result(p, &end, desc->layout[DNN_DIFF_WEIGHTS], &weights, err) !=
            0 ||
        plan_primitive(p, l, "weights", desc, args, ARRAY_LEN(args), err) !=
            0 ||
        plan_store(p, l, &weights, &end, err) != 0)
        return -1;
    plan_done(p, l, 0, l->n_seg);
    return 0;
}

static int
backward_data(struct plan *p, const struct layer *l, struct product *q,
              const struct tensor *dst, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct tensor weights, plain, src;
    const struct plan_arg args[] = {
        {DNN_DIFF_DST, dst}, {DNN_WEIGHTS, &weights}, {DNN_DIFF_SRC, &src}};
    const struct dnn_layout *want;
    const struct dnn_desc *desc;

    if (plan_segment(p, l, SEG_WEIGHT, PLACE_PARAMS, q->n_dims, q->dim, &plain,
                     err) != 0)
        return -1;
    if (q->n_dims == 2 && plan_choose_padded_data(p, q->dim[1], q->dim[0])) {
        if (plan_new_tensor(p, q->o.src, &src, err) != 0 ||
            dense_padded_data(p, l, dst, &plain, &src, err) != 0)
            return -1;
        return plan_grad_add(p, l, plan_in(p, l, 0), &src, false, err);
    }
    if (plan_desc(p, &q->o, DNN_BACKWARD_DATA, s->desc, &desc, err) != 0)
        return -1;
    want = desc->layout[DNN_WEIGHTS];
    if (plan_as(p, l, want == s->weights.layout ? &s->weights : &plain, want,
                &weights, err) != 0 ||
        plan_new_tensor(p, q->o.src, &src, err) != 0 ||
        plan_primitive(p, l, "data", desc, args, ARRAY_LEN(args), err) != 0)
        return -1;
    return plan_grad_add(p, l, plan_in(p, l, 0), &src, false, err);
}

/* The weights come first, so that their gradient can be sent while the rest is
 * computed. */
static int
backward_dense(struct plan *p, const struct layer *l, struct err *err)
{
    struct product q;
    struct tensor g, dst;

    if (product_init(&q, p, l, plan_state(p, l)->src.layout, err) != 0 ||
        plan_grad(p, l, &g, err) != 0 ||
        plan_as(p, l, &g, q.o.dst, &dst, err) != 0 ||
        (!l->frozen && backward_weights(p, l, &q, &dst, err) != 0))
        return -1;
    if (plan_in(p, l, 0)->wants_grad && backward_data(p, l, &q, &dst, err) != 0)
        return -1;
    plan_grad_drop(p, l);
    return 0;
}

static const char *const keys[] = {
    LAYER_KEYS, "units", "bias", "transposed", "init", "bias_init", NULL};

const struct layer_type layer_dense = {
    .name = "dense",
    .prefix = "fc",
    .keys = keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .opt_size = sizeof(struct dense_options),
    .for_sequences = &layer_dense_sequence,
    .read = read_dense,
    .forward = forward_dense,
    .backward = backward_dense,
    .op = "Gemm",
};
