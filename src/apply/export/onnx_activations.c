/* SPDX-License-Identifier: Apache-2.0 */
/* The activations that our version of ONNX lacks, made of those that it has. */
#include "apply/export/onnx_impl.h"
#include "base/mem.h"

#include <math.h>
#include <string.h>

/* x / 2 * (1 + erf(x / sqrt 2)), or by tanh as in PyTorch. */
static void
put_gelu_as(struct onnx *w, const struct outline *o, const char *x,
            const char *y)
{
    bool by_tanh = o->n_attributes > 0 && o->attribute[0].integer[0];
    struct name half = onnx_inner_name(o, "half"),
                one = onnx_inner_name(o, "one");
    struct name scale = onnx_inner_name(o, "scale"),
                in = onnx_inner_name(o, "in");
    struct name curve = onnx_inner_name(o, "curve"),
                sum = onnx_inner_name(o, "sum");
    struct name part = onnx_inner_name(o, "part"),
                cube = onnx_inner_name(o, "cube");
    struct name factor = onnx_inner_name(o, "factor");
    struct name square = onnx_inner_name(o, "square"),
                bent = onnx_inner_name(o, "bent");

    onnx_put_scalar(w, half.text, 0.5);
    onnx_put_scalar(w, one.text, 1.0);
    onnx_put_scalar(w, scale.text, by_tanh ? sqrt(2 / M_PI) : sqrt(0.5));
    if (by_tanh) {
        onnx_put_scalar(w, factor.text, 0.044715);
        onnx_put_node(w, "Mul", IN(x, x), square.text, NULL);
        onnx_put_node(w, "Mul", IN(square.text, factor.text), cube.text, NULL);
        onnx_put_node(w, "Mul", IN(cube.text, x), part.text, NULL);
        onnx_put_node(w, "Add", IN(x, part.text), bent.text, NULL);
    }
    onnx_put_node(w, "Mul", IN(by_tanh ? bent.text : x, scale.text), in.text,
                  NULL);
    onnx_put_node(w, by_tanh ? "Tanh" : "Erf", IN(in.text), curve.text, NULL);
    onnx_put_node(w, "Add", IN(curve.text, one.text), sum.text, NULL);
    part = onnx_inner_name(o, "halved");
    onnx_put_node(w, "Mul", IN(x, half.text), part.text, NULL);
    onnx_put_node(w, "Mul", IN(part.text, sum.text), y, NULL);
}

static void
put_gelu(struct onnx *w, const struct outline *o, const char **in)
{
    put_gelu_as(w, o, in[0], o->name);
}

static void
put_swish(struct onnx *w, const struct outline *o, const char **in)
{
    struct name alpha = onnx_inner_name(o, "alpha"), x;

    onnx_put_scalar(w, alpha.text, o->attribute[0].real);
    x = onnx_put_step(w, o, "scaled", "Mul", IN(in[0], alpha.text), NULL);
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
    struct name mean = onnx_inner_name(o, "mean"),
                width = onnx_inner_name(o, "width");
    struct name half = onnx_inner_name(o, "half"), x;

    onnx_put_scalar(w, mean.text, 0.707107);
    onnx_put_scalar(w, width.text, 0.282095 * M_SQRT2);
    onnx_put_scalar(w, half.text, 0.5);
    x = onnx_put_step(w, o, "centered", "Sub", IN(in[0], mean.text), NULL);
    x = onnx_put_step(w, o, "scaled", "Div", IN(x.text, width.text), NULL);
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
    };

    for (size_t i = 0; i < ARRAY_LEN(activations); i++)
        if (!strcmp(o->op, activations[i].op)) {
            activations[i].put(w, o, in);
            return true;
        }
    return false;
}
