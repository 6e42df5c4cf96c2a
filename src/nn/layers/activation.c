/* SPDX-License-Identifier: Apache-2.0 */
/* Activations, element by element: gelu (by the error function, or its tanh
 * approximation), silu, mish, tanh, sigmoid, and those of layers/formula.h. */
#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "nn/cpu/par.h"
#include "nn/layers/formula.h"
#include "nn/layers/types.h"
#include "nn/outline.h"
#include "nn/plan.h"

struct gelu_options {
    int approximate;
};

static int
read_gelu(const struct layer_reader *r, struct layer *l, struct err *err)
{
    static const char *const names[] = {"none", "tanh", NULL};
    struct gelu_options *o = l->opt;

    layer_same_shape(r, l, 1.0);
    return jcur_enum_or(r->at, "approximate", names, &o->approximate, err);
}

struct silu_options {
    double beta;
};

static int
read_silu(const struct layer_reader *r, struct layer *l, struct err *err)
{
    struct silu_options *o = l->opt;

    o->beta = 1;
    layer_same_shape(r, l, 1.0);
    return jcur_num_or(r->at, "beta", 0, 100, &o->beta, err);
}

static int
read_plain(const struct layer_reader *r, struct layer *l, struct err *err)
{
    (void)err;
    layer_same_shape(r, l, 1.0);
    return 0;
}

/* Is the gradient computed from the output?  True for tanh and sigmoid. */
static bool
from_output(const struct layer *l)
{
    return l->type == &layer_tanh || l->type == &layer_sigmoid;
}

static struct dnn_operation
make_operation(const struct layer *l, const struct dnn_layout *src)
{
    static const struct {
        const struct layer_type *type;
        enum dnn_kind kind;
    } kinds[] = {{&layer_gelu, DNN_GELU},
                 {&layer_silu, DNN_SWISH},
                 {&layer_mish, DNN_MISH},
                 {&layer_tanh, DNN_TANH},
                 {&layer_sigmoid, DNN_SIGMOID}};
    struct dnn_operation o = {.src = src};

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (kinds[i].type == l->type)
            o.kind = kinds[i].kind;
    if (l->type == &layer_silu)
        o.alpha = (float)((const struct silu_options *)l->opt)->beta;
    return o;
}

/* ---- activations with kernels of our own ---- */

#define GRAIN ((size_t)2048) /* floats */

/* Its functions are NULL where oneDNN computes the layer.  oneDNN has the tanh
 * approximation of gelu, too, but is slower. */
static struct formula
find_formula(const struct plan *p, const struct layer *l)
{
    static const struct {
        const struct layer_type *type;
        const struct formula *formula;
    } formulas[] = {{&layer_gelu10, &formula_gelu10},
                    {&layer_relu2, &formula_relu2},
                    {&layer_relu6, &formula_relu6},
                    {&layer_hardswish, &formula_hardswish},
                    {&layer_laplace, &formula_laplace},
                    {&layer_sqrtsoftplus, &formula_sqrtsoftplus}};
    const struct gelu_options *o = l->opt;

    if (l->type == &layer_gelu && o->approximate)
        return (struct formula){p->simd->gelu, p->simd->gelu_grad};
    for (size_t i = 0; i < ARRAY_LEN(formulas); i++)
        if (formulas[i].type == l->type)
            return *formulas[i].formula;
    return (struct formula){NULL, NULL};
}

struct formula_op {
    struct formula formula;
    size_t n; /* floats */
};

struct formula_job {
    const struct formula *formula;
    const float *x, *g; /* g NULL: the forward pass */
    float *to;
};

static void
formula_range(void *ctx, size_t begin, size_t end)
{
    const struct formula_job *j = ctx;

    if (j->g)
        j->formula->gradient(j->to + begin, j->g + begin, j->x + begin,
                             end - begin);
    else
        j->formula->value(j->to + begin, j->x + begin, end - begin);
}

static void
run_formula(const struct plan *p, const struct op *o)
{
    const struct formula_op *op = o->ctx;
    struct formula_job j = {.formula = &op->formula,
                            .x = plan_at(p, o->place[0]),
                            .g = o->n_places > 2 ? plan_at(p, o->place[2])
                                                 : NULL,
                            .to = plan_at(p, o->place[1])};

    par_for(op->n, GRAIN, formula_range, &j);
}

/* to = f(x), or with g the gradient of x. */
static int
append_formula(struct plan *p, const struct layer *l, const struct tensor *x,
               const struct tensor *g, const struct tensor *to, struct err *err)
{
    const struct tensor *const t[] = {x, to, g};
    struct op *o =
        plan_kernel(p, l, g ? "data" : "forward", p->simd->name, run_formula, t,
                    g ? 3 : 2, sizeof(struct formula_op), err);

    if (!o)
        return -1;
    *(struct formula_op *)o->ctx = (struct formula_op){
        find_formula(p, l), x->layout->bytes / sizeof(float)};
    return 0;
}

/* The padding of a layout must stay zero, and our kernels run over it.  So a
 * formula that is not 0 at 0 gets its input in a layout without padding. */
static int
choose_input(struct plan *p, const struct layer *l, struct tensor *x,
             struct err *err)
{
    const struct formula formula = find_formula(p, l);
    const struct tensor *in = &plan_in(p, l, 0)->data;
    const struct dnn_layout *layout = in->layout;
    float at_zero = 0;

    if (formula.value)
        formula.value(&at_zero, &at_zero, 1);
    if (at_zero != 0 && layout->padded[1] > layout->dim[1] &&
        dnn_relayout(p->dnn, &layout, in->layout, DNN_NHWC, err) != 0)
        return -1;
    return plan_as(p, l, in, layout, x, err);
}

/* ---- all ---- */

static int
forward_activation(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct value *out = plan_out(p, l);
    struct tensor x;
    const struct plan_arg args[] = {{DNN_SRC, &x}, {DNN_DST, &out->data}};
    struct dnn_operation o;

    if (choose_input(p, l, &x, err) != 0)
        return -1;
    /* Compute in place only if the input is not needed again. */
    if ((p->training && !from_output(l)
             ? plan_new_tensor(p, x.layout, &out->data, err)
             : plan_out_like(p, l, &x, &out->data, err)) != 0)
        return -1;
    out->kept = p->training && from_output(l);
    if (find_formula(p, l).value)
        return append_formula(p, l, &x, NULL, &out->data, err);
    o = make_operation(l, x.layout);
    if (plan_desc(p, &o, p->forward, NULL, &s->desc, err) != 0)
        return -1;
    return plan_primitive(p, l, "forward", s->desc, args, ARRAY_LEN(args), err);
}

/* Computes src, the gradient of the input, from dst, that of the output. */
static int
append_gradient(struct plan *p, const struct layer *l,
                const struct tensor *data, const struct tensor *dst,
                const struct tensor *src, struct err *err)
{
    const struct plan_arg args[] = {{from_output(l) ? DNN_DST : DNN_SRC, data},
                                    {DNN_DIFF_DST, dst},
                                    {DNN_DIFF_SRC, src}};
    const struct dnn_operation o = make_operation(l, data->layout);
    const struct dnn_desc *desc;

    if (find_formula(p, l).value)
        return append_formula(p, l, data, dst, src, err);
    if (plan_desc(p, &o, DNN_BACKWARD, plan_state(p, l)->desc, &desc, err) != 0)
        return -1;
    return plan_primitive(p, l, "data", desc, args, ARRAY_LEN(args), err);
}

static int
backward_activation(struct plan *p, const struct layer *l, struct err *err)
{
    const struct tensor *data =
        from_output(l) ? &plan_out(p, l)->data : &plan_in(p, l, 0)->data;
    struct tensor g, dst, src;

    if (plan_grad(p, l, &g, err) != 0 ||
        plan_as(p, l, &g, data->layout, &dst, err) != 0 ||
        plan_grad_like(p, &dst, &src, err) != 0 ||
        append_gradient(p, l, data, &dst, &src, err) != 0 ||
        plan_grad_add(p, l, plan_in(p, l, 0), &src, false, err) != 0)
        return -1;
    plan_grad_drop(p, l);
    return 0;
}

static void
outline_gelu(const struct layer *l, struct outline *to)
{
    const struct gelu_options *o = l->opt;

    outline_integer(to, "approximate", o->approximate);
}

static void
outline_silu(const struct layer *l, struct outline *to)
{
    const struct silu_options *o = l->opt;

    outline_real(to, "alpha", o->beta);
}

static const char *const silu_keys[] = {LAYER_KEYS, "beta", NULL};
static const char *const gelu_keys[] = {LAYER_KEYS, "approximate", NULL};
static const char *const plain_keys[] = {LAYER_KEYS, NULL};

const struct layer_type layer_gelu = {
    .name = "gelu",
    .prefix = "gelu",
    .keys = gelu_keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .opt_size = sizeof(struct gelu_options),
    .for_sequences = &layer_gelu,
    .read = read_gelu,
    .forward = forward_activation,
    .backward = backward_activation,
    .op = "Gelu",
    .outline = outline_gelu,
};

const struct layer_type layer_silu = {
    .name = "silu",
    .prefix = "silu",
    .keys = silu_keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .opt_size = sizeof(struct silu_options),
    .for_sequences = &layer_silu,
    .read = read_silu,
    .forward = forward_activation,
    .backward = backward_activation,
    .op = "Swish",
    .outline = outline_silu,
};

/* Defines the type of an activation without options. */
#define PLAIN(type, its_prefix, onnx)                                          \
    const struct layer_type layer_##type = {                                   \
        .name = #type,                                                         \
        .prefix = (its_prefix),                                                \
        .keys = plain_keys,                                                    \
        .min_inputs = 1,                                                       \
        .max_inputs = 1,                                                       \
        .for_sequences = &layer_##type,                                        \
        .read = read_plain,                                                    \
        .forward = forward_activation,                                         \
        .backward = backward_activation,                                       \
        .op = (onnx),                                                          \
    }

PLAIN(mish, "mish", "Mish");
PLAIN(tanh, "tanh", "Tanh");
PLAIN(sigmoid, "sigmoid", "Sigmoid");
PLAIN(gelu10, "gelu", "Gelu10");
PLAIN(relu2, "relu", "Relu2");
PLAIN(relu6, "relu", "Relu6");
PLAIN(hardswish, "hardswish", "HardSwish");
PLAIN(laplace, "laplace", "Laplace");
PLAIN(sqrtsoftplus, "sqrtsoftplus", "SqrtSoftplus");
