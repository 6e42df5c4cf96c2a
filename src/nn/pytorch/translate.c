/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/pytorch/translate.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "nn/outline.h"

#include <stdio.h>
#include <string.h>

/* clang-format off */
const char pytorch_functions[] =
    "\n"
    "\n"
    "def attend(x, heads, scale):\n"
    "    \"\"\"Causal attention; x has queries, keys and values side by side.\"\"\"\n"
    "    q, k, v = (part.unflatten(2, (heads, -1)).transpose(1, 2)\n"
    "               for part in x.chunk(3, 2))\n"
    "    y = F.scaled_dot_product_attention(q, k, v, is_causal=True, scale=scale)\n"
    "    return y.transpose(1, 2).flatten(2)\n";
/* clang-format on */

/* ---- attributes ---------------------------------------------------------- */

static const struct outline_attribute *
find(const struct outline *o, const char *name)
{
    for (size_t i = 0; i < o->n_attributes; i++)
        if (!strcmp(o->attribute[i].name, name))
            return &o->attribute[i];
    return NULL;
}

static void
put_pair(struct buf *to, const struct outline *o, const char *name)
{
    const int64_t *v = find(o, name)->integer;

    buf_addf(to, ", (%lld, %lld)", (long long)v[0], (long long)v[1]);
}

/* Value x with the padding that ONNX gives as top, left, bottom, right. */
static void
put_padded(struct buf *to, const struct outline *o, const char *x,
           const char *with)
{
    const int64_t *v = find(o, "pads")->integer;

    if (v[0] || v[1] || v[2] || v[3])
        buf_addf(to, "F.pad(%s, (%lld, %lld, %lld, %lld)%s)", x,
                 (long long)v[1], (long long)v[3], (long long)v[0],
                 (long long)v[2], with);
    else
        buf_adds(to, x);
}

/* ---- layers -------------------------------------------------------------- */

struct line {
    struct buf *to;
    const struct outline *o;
    const struct segment *s; /* of the layer */
    char x[32];              /* its input */
    size_t index;
    enum pytorch_use use;
};

static void
put_weights(const struct line *l, size_t first)
{
    for (size_t i = first; i < l->o->n_segments; i++)
        buf_addf(l->to, ", t[\"%s\"]", l->s[i].name);
}

/* PyTorch pads without a copy, but only by the same on both sides, and for a
 * pooling by at most half of the window. */
static bool
pads_itself(const struct outline *o, bool is_pooling)
{
    const int64_t *v = find(o, "pads")->integer;
    const int64_t *window = find(o, "kernel_shape")->integer;

    return v[0] == v[2] && v[1] == v[3] &&
           (!is_pooling || (2 * v[0] <= window[0] && 2 * v[1] <= window[1]));
}

static void
put_padding(const struct line *l, bool is_own)
{
    if (is_own)
        put_pair(l->to, l->o, "pads");
    else
        buf_adds(l->to, ", 0");
}

static void
put_conv(const struct line *l)
{
    bool pads = pads_itself(l->o, false);

    buf_adds(l->to, "F.conv2d(");
    if (pads)
        buf_adds(l->to, l->x);
    else
        put_padded(l->to, l->o, l->x, "");
    put_weights(l, 0);
    buf_adds(l->to, l->o->n_segments < 2 ? ", None" : "");
    put_pair(l->to, l->o, "strides");
    put_padding(l, pads);
    put_pair(l->to, l->o, "dilations");
    buf_addf(l->to, ", %lld)", (long long)find(l->o, "group")->integer[0]);
}

static void
put_dense(const struct line *l)
{
    buf_addf(l->to, "F.linear(%s.flatten(1)", l->x);
    put_weights(l, 0);
    buf_adds(l->to, ")");
}

static void
put_max(const struct line *l)
{
    bool pads = pads_itself(l->o, true);

    buf_adds(l->to, "F.max_pool2d(");
    if (pads)
        buf_adds(l->to, l->x);
    else
        put_padded(l->to, l->o, l->x, ", value=-float(\"inf\")");
    put_pair(l->to, l->o, "kernel_shape");
    put_pair(l->to, l->o, "strides");
    put_padding(l, pads);
    put_pair(l->to, l->o, "dilations");
    buf_adds(l->to, ")");
}

static void
put_mean(const struct line *l, const char *x)
{
    buf_adds(l->to, "F.avg_pool2d(");
    put_padded(l->to, l->o, x, "");
    put_pair(l->to, l->o, "kernel_shape");
    put_pair(l->to, l->o, "strides");
    buf_adds(l->to, ")");
}

/* Without the padding: the mean, over the share of the window that is none. */
static void
put_average(const struct line *l)
{
    char ones[64];

    put_mean(l, l->x);
    if (find(l->o, "count_include_pad")->integer[0])
        return;
    snprintf(ones, sizeof ones, "torch.ones_like(%s)", l->x);
    buf_adds(l->to, " / ");
    put_mean(l, ones);
}

static void
put_global(const struct line *l)
{
    buf_addf(l->to, "%s.mean((2, 3))", l->x);
}

static void
put_batchnorm(const struct line *l)
{
    bool is_export = l->use == PYTORCH_FOR_EXPORT;
    bool is_trained = !is_export && !l->s[0].frozen;

    buf_addf(l->to,
             "%s(%s, t[\"%s\"], t[\"%s\"], t[\"%s\"], t[\"%s\"], %seps=%.9g)",
             is_trained ? "self.normalize" : "F.batch_norm", l->x, l->s[2].name,
             l->s[3].name, l->s[0].name, l->s[1].name,
             is_export ? "self.training, " : "", find(l->o, "epsilon")->real);
}

static void
put_identity(const struct line *l)
{
    if (l->use == PYTORCH_FOR_STEPS && l->o->dropout > 0)
        buf_addf(l->to, "self.drop(%s, %zu, %.17g)", l->x, l->index,
                 l->o->dropout);
    else
        buf_adds(l->to, l->x);
}

static void
put_groupnorm(const struct line *l)
{
    buf_addf(l->to, "F.group_norm(%s, %lld", l->x,
             (long long)find(l->o, "num_groups")->integer[0]);
    put_weights(l, 0);
    buf_addf(l->to, ", %.9g)", find(l->o, "epsilon")->real);
}

static void
put_lrn(const struct line *l)
{
    buf_addf(l->to, "F.local_response_norm(%s, %lld, %.9g, %.9g, %.9g)", l->x,
             (long long)find(l->o, "size")->integer[0],
             find(l->o, "alpha")->real, find(l->o, "beta")->real,
             find(l->o, "bias")->real);
}

static void
put_leaky_relu(const struct line *l)
{
    buf_addf(l->to, "F.leaky_relu(%s, %.9g)", l->x, find(l->o, "alpha")->real);
}

static void
put_gelu(const struct line *l)
{
    buf_addf(l->to, "F.gelu(%s, approximate=\"%s\")", l->x,
             find(l->o, "approximate")->integer[0] ? "tanh" : "none");
}

static void
put_swish(const struct line *l)
{
    buf_addf(l->to, "%s * torch.sigmoid(%.9g * %s)", l->x,
             find(l->o, "alpha")->real, l->x);
}

static void
put_sum(const struct line *l)
{
    for (size_t i = 0; i < l->o->n_in; i++)
        buf_addf(l->to, "%sx%zu", i ? " + " : "", l->o->in[i]);
}

static void
put_embedding(const struct line *l)
{
    buf_addf(l->to, "F.embedding(%s, t[\"%s\"]) + t[\"%s\"][:%s.shape[1]]",
             l->x, l->s[0].name, l->s[1].name, l->x);
}

static void
put_linear(const struct line *l)
{
    buf_addf(l->to, "F.linear(%s, t[\"%s\"]%s", l->x, l->s[0].name,
             find(l->o, "transposed")->integer[0] ? ".T" : "");
    put_weights(l, 1);
    buf_adds(l->to, ")");
}

/* The table of the embedding is the network's first segment. */
static void
put_unembedding(const struct line *l)
{
    buf_addf(l->to, "F.linear(%s, t[\"%s\"])", l->x,
             (l->s - l->o->segment)->name);
}

static void
put_layernorm(const struct line *l)
{
    buf_addf(l->to, "F.layer_norm(%s, %s.shape[-1:]", l->x, l->x);
    put_weights(l, 0);
    buf_addf(l->to, ", %.9g)", find(l->o, "epsilon")->real);
}

static void
put_attention(const struct line *l)
{
    buf_addf(l->to, "attend(%s, %lld, %.17g)", l->x,
             (long long)find(l->o, "heads")->integer[0],
             find(l->o, "scale")->real);
}

static void
put_gelu10(const struct line *l)
{
    buf_addf(l->to, "F.gelu(%s).clamp(max=10)", l->x);
}

static void
put_relu2(const struct line *l)
{
    buf_addf(l->to, "torch.relu(%s).square()", l->x);
}

static void
put_laplace(const struct line *l)
{
    buf_addf(l->to, "torch.special.ndtr((%s - 0.707107) / 0.282095)", l->x);
}

static void
put_sqrtsoftplus(const struct line *l)
{
    buf_addf(l->to, "F.softplus(%s).sqrt()", l->x);
}

static void
put_prelu(const struct line *l)
{
    buf_addf(l->to, "F.prelu(%s", l->x);
    put_weights(l, 0);
    buf_adds(l->to, ")");
}

static void
put_xielu(const struct line *l)
{
    buf_addf(l->to, "%g * %s + torch.where(%s > 0, ", XIELU_BETA, l->x, l->x);
    buf_addf(l->to, "F.softplus(t[\"%s\"]) * %s.square(), ", l->s[0].name,
             l->x);
    buf_addf(l->to,
             "(%g + F.softplus(t[\"%s\"])) * (%s.clamp(max=%g).expm1() - %s))",
             XIELU_BETA, l->s[1].name, l->x, XIELU_EPS, l->x);
}

static const struct {
    const char *op;
    void (*put)(const struct line *l);
    const char *simple; /* a format for the input, in place of `put` */
} ops[] = {
    {"Conv", put_conv, NULL},
    {"Gemm", put_dense, NULL},
    {"MaxPool", put_max, NULL},
    {"AveragePool", put_average, NULL},
    {"GlobalAveragePool", put_global, NULL},
    {"BatchNormalization", put_batchnorm, NULL},
    {"GroupNormalization", put_groupnorm, NULL},
    {"LRN", put_lrn, NULL},
    {"LeakyRelu", put_leaky_relu, NULL},
    {"Gelu", put_gelu, NULL},
    {"Swish", put_swish, NULL},
    {"Sum", put_sum, NULL},
    {"Embedding", put_embedding, NULL},
    {"Linear", put_linear, NULL},
    {"Unembedding", put_unembedding, NULL},
    {"LayerNormalization", put_layernorm, NULL},
    {"Attention", put_attention, NULL},
    {"Relu", NULL, "torch.relu("},
    {"Mish", NULL, "F.mish("},
    {"Gelu10", put_gelu10, NULL},
    {"Relu2", put_relu2, NULL},
    {"Relu6", NULL, "F.relu6("},
    {"HardSwish", NULL, "F.hardswish("},
    {"Laplace", put_laplace, NULL},
    {"SqrtSoftplus", put_sqrtsoftplus, NULL},
    {"PRelu", put_prelu, NULL},
    {"Xielu", put_xielu, NULL},
    {"Tanh", NULL, "torch.tanh("},
    {"Sigmoid", NULL, "torch.sigmoid("},
    {"Flatten", NULL, "torch.flatten(start_dim=1, input="},
    {"Identity", put_identity, NULL},
};

/* "x3 = torch.relu(x2)": value i is called xI. */
static int
put_layer(struct buf *to, const struct graph *g, size_t i, enum pytorch_use use,
          struct err *err)
{
    struct outline o = graph_outline(g, i);
    struct line l = {.to = to,
                     .o = &o,
                     .s = graph_get_segments(g)->seg + o.segment,
                     .index = i,
                     .use = use};

    snprintf(l.x, sizeof l.x, "x%zu", o.in[0]);
    buf_addf(to, "        x%zu = ", i + 1);
    for (size_t k = 0; k < ARRAY_LEN(ops); k++) {
        if (strcmp(ops[k].op, o.op) != 0)
            continue;
        if (ops[k].put)
            ops[k].put(&l);
        else
            buf_addf(to, "%s%s)", ops[k].simple, l.x);
        buf_addf(to, "  # %s\n", o.name);
        return 0;
    }
    return err_set(err, ERR_BUG, "no PyTorch for the operator %s", o.op);
}

/* Frees the values whose last reader is layer i. */
static void
put_deletions(struct buf *to, const struct graph *g, size_t i,
              const size_t *last_reader)
{
    struct outline o = graph_outline(g, i);

    for (size_t k = 0; k < o.n_in; k++)
        if (last_reader[o.in[k]] == i)
            buf_addf(to, "        x%zu = None\n", o.in[k]);
}

int
pytorch_translate(struct buf *to, const struct graph *g, enum pytorch_use use,
                  struct err *err)
{
    size_t loss = graph_get_layers(g) - 1;
    size_t *last_reader = mem_alloc(loss + 1, sizeof *last_reader);
    int r = 0;

    if (!last_reader)
        return err_nomem(err);
    for (size_t i = 0; i <= loss; i++) {
        struct outline o = graph_outline(g, i);

        for (size_t k = 0; k < o.n_in; k++)
            last_reader[o.in[k]] = i;
    }
    for (size_t i = 0; r == 0 && i < loss; i++) {
        r = put_layer(to, g, i, use, err);
        if (use == PYTORCH_FOR_STEPS)
            put_deletions(to, g, i, last_reader);
    }
    buf_addf(to, "        return x%zu", graph_outline(g, loss).in[0]);
    mem_free(last_reader);
    return r;
}
