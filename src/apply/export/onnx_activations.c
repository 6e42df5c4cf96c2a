/* SPDX-License-Identifier: Apache-2.0 */
/* The activations that our version of ONNX lacks, made of those that it has. */
#include "apply/export/onnx_impl.h"
#include "base/mem.h"
#include "base/str.h"

#include <math.h>
#include <string.h>

/* Adds a step whose second input is a constant. */
static struct name
put_with(struct onnx *w, const struct outline *o, const char *what,
         const char *op, const char *x, double constant)
{
    struct name c;

    (void)str_printf(c.text, sizeof c.text, "%s:%s:by", o->name, what);
    onnx_put_scalar(w, c.text, constant);
    return onnx_put_step(w, o, what, op, IN(x, c.text), NULL);
}

/* x + 0.044715 x^3 */
static struct name
put_bent(struct onnx *w, const struct outline *o, const char *x)
{
    struct name v = onnx_put_step(w, o, "square", "Mul", IN(x, x), NULL);

    v = put_with(w, o, "small", "Mul", v.text, 0.044715);
    v = onnx_put_step(w, o, "cube", "Mul", IN(v.text, x), NULL);
    return onnx_put_step(w, o, "bent", "Add", IN(x, v.text), NULL);
}

/* x / 2 * (1 + erf(x / sqrt 2)), or by tanh as in PyTorch. */
static void
put_gelu_as(struct onnx *w, const struct outline *o, const char *x,
            const char *y)
{
    const bool by_tanh = o->n_attributes > 0 && o->attribute[0].integer[0];
    struct name half = put_with(w, o, "halved", "Mul", x, 0.5), v;

    if (by_tanh) {
        v = put_bent(w, o, x);
        v = put_with(w, o, "scaled", "Mul", v.text, sqrt(2 / M_PI));
    } else {
        v = put_with(w, o, "scaled", "Mul", x, sqrt(0.5));
    }
    v = onnx_put_step(w, o, "curve", by_tanh ? "Tanh" : "Erf", IN(v.text),
                      NULL);
    v = put_with(w, o, "sum", "Add", v.text, 1);
    onnx_put_node(w, "Mul", IN(half.text, v.text), y, NULL);
}

static void
put_gelu(struct onnx *w, const struct outline *o, const char **in)
{
    put_gelu_as(w, o, in[0], o->name);
}

static void
put_swish(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x =
        put_with(w, o, "scaled", "Mul", in[0], o->attribute[0].real);

    x = onnx_put_step(w, o, "gate", "Sigmoid", IN(x.text), NULL);
    onnx_put_node(w, "Mul", IN(in[0], x.text), o->name, NULL);
}

static void
put_mish(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x = onnx_put_step(w, o, "soft", "Softplus", IN(in[0]), NULL);

    x = onnx_put_step(w, o, "gate", "Tanh", IN(x.text), NULL);
    onnx_put_node(w, "Mul", IN(in[0], x.text), o->name, NULL);
}

static void
put_at_most(struct onnx *w, const struct outline *o, const char *x, double most)
{
    struct name limit = onnx_inner_name(o, "limit");

    onnx_put_scalar(w, limit.text, most);
    onnx_put_node(w, "Min", IN(x, limit.text), o->name, NULL);
}

static void
put_gelu10(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x = onnx_inner_name(o, "gelu");

    put_gelu_as(w, o, in[0], x.text);
    put_at_most(w, o, x.text, 10);
}

static void
put_relu2(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x = onnx_put_step(w, o, "relu", "Relu", IN(in[0]), NULL);

    onnx_put_node(w, "Mul", IN(x.text, x.text), o->name, NULL);
}

static void
put_relu6(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x = onnx_put_step(w, o, "relu", "Relu", IN(in[0]), NULL);

    put_at_most(w, o, x.text, 6);
}

static void
put_hardswish(struct onnx *w, const struct outline *o, const char **in)
{
    const struct outline sixth = {.attribute = {{"alpha", 0, {0}, 1.0 / 6}},
                                  .n_attributes = 1};
    struct name x =
        onnx_put_step(w, o, "gate", "HardSigmoid", IN(in[0]), &sixth);

    onnx_put_node(w, "Mul", IN(in[0], x.text), o->name, NULL);
}

static void
put_laplace(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x = put_with(w, o, "centered", "Sub", in[0], 0.707107);
    struct name half = onnx_inner_name(o, "half");

    onnx_put_scalar(w, half.text, 0.5);
    x = put_with(w, o, "scaled", "Div", x.text, 0.282095 * M_SQRT2);
    x = onnx_put_step(w, o, "curve", "Erf", IN(x.text), NULL);
    x = onnx_put_step(w, o, "halved", "Mul", IN(x.text, half.text), NULL);
    onnx_put_node(w, "Add", IN(x.text, half.text), o->name, NULL);
}

static void
put_sqrtsoftplus(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x = onnx_put_step(w, o, "soft", "Softplus", IN(in[0]), NULL);

    onnx_put_node(w, "Sqrt", IN(x.text), o->name, NULL);
}

/* Returns the factor of the negative side, times exp(x) - 1 - x. */
static struct name
put_xielu_below(struct onnx *w, const struct outline *o, const char **in)
{
    struct name x = put_with(w, o, "negative", "Min", in[0], 0), v, factor;

    v = put_with(w, o, "safe", "Min", in[0], XIELU_EPS);
    v = onnx_put_step(w, o, "elu", "Elu", IN(v.text), NULL);
    v = onnx_put_step(w, o, "bend", "Sub", IN(v.text, x.text), NULL);
    factor = onnx_put_step(w, o, "soft", "Softplus", IN(in[2]), NULL);
    factor = put_with(w, o, "alpha_n", "Add", factor.text, XIELU_BETA);
    return onnx_put_step(w, o, "below", "Mul", IN(v.text, factor.text), NULL);
}

/* Each side is 0 on the other one, but for XIELU_EPS. */
static void
put_xielu(struct onnx *w, const struct outline *o, const char **in)
{
    struct name below = put_xielu_below(w, o, in), v, by;

    v = onnx_put_step(w, o, "positive", "Relu", IN(in[0]), NULL);
    v = onnx_put_step(w, o, "square", "Mul", IN(v.text, v.text), NULL);
    by = onnx_put_step(w, o, "alpha_p", "Softplus", IN(in[1]), NULL);
    v = onnx_put_step(w, o, "above", "Mul", IN(v.text, by.text), NULL);
    by = put_with(w, o, "line", "Mul", in[0], XIELU_BETA);
    onnx_put_node(w, "Sum", IN(below.text, v.text, by.text), o->name, NULL);
}

bool
onnx_put_activation(struct onnx *w, const struct outline *o, const char **in)
{
    static const struct {
        const char *op;
        void (*put)(struct onnx *w, const struct outline *o, const char **in);
    } activations[] = {
        {"Gelu", put_gelu},
        {"Swish", put_swish},
        {"Mish", put_mish},
        {"Gelu10", put_gelu10},
        {"Relu2", put_relu2},
        {"Relu6", put_relu6},
        {"HardSwish", put_hardswish},
        {"Laplace", put_laplace},
        {"SqrtSoftplus", put_sqrtsoftplus},
        {"Xielu", put_xielu},
    };

    for (size_t i = 0; i < ARRAY_LEN(activations); i++)
        if (!strcmp(o->op, activations[i].op)) {
            activations[i].put(w, o, in);
            return true;
        }
    return false;
}
