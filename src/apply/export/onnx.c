/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/export/onnx.h"

#include "apply/export/onnx_impl.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/proto.h"
#include "base/str.h"
#include "data/sets/augment.h"
#include "nn/containers/onnx_fields.h"
#include "nn/outline.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#ifdef HAVE_CONFIG_H
#    include "config.h"
#endif

#define IR_VERSION 7                       /* the one of opset 13 */
#define MAX_BYTES  (((size_t)1 << 31) - 1) /* of a message */
#define MAX_IN     16

struct onnx {
    const struct graph *graph;
    const struct segtab *segments;
    const float *params;
    const struct model_signature *m;
    struct name *value; /* of the input, then of the output of each layer */
    struct buf to;      /* the message of the graph */
    struct buf node, inner;
};

/* ---- nodes --------------------------------------------------------------- */

static void
put_attribute(struct onnx *w, const struct outline_attribute *a)
{
    struct buf *to = &w->inner;
    bool has_many = a->n > 1 || !strcmp(a->name, "axes");

    proto_text(to, ATTRIBUTE_NAME, a->name);
    for (size_t i = 0; i < a->n; i++)
        proto_integer(to, has_many ? ATTRIBUTE_INTEGERS : ATTRIBUTE_INTEGER,
                      a->integer[i]);
    if (a->n == 0)
        proto_real(to, ATTRIBUTE_REAL, (float)a->real);
    proto_integer(to, ATTRIBUTE_TYPE,
                  a->n == 0  ? TYPE_REAL
                  : has_many ? TYPE_INTEGERS
                             : TYPE_INTEGER);
    proto_message(&w->node, NODE_ATTRIBUTE, to);
}

void
onnx_put_node(struct onnx *w, const char *op, const char *const *in,
              const char *out, const struct outline *with)
{
    for (; *in; in++)
        proto_text(&w->node, NODE_INPUT, *in);
    proto_text(&w->node, NODE_OUTPUT, out);
    proto_text(&w->node, NODE_NAME, out);
    proto_text(&w->node, NODE_OP, op);
    for (size_t i = 0; with && i < with->n_attributes; i++)
        put_attribute(w, &with->attribute[i]);
    proto_message(&w->to, GRAPH_NODE, &w->node);
}

/* ---- constants ----------------------------------------------------------- */

static void
put_tensor(struct onnx *w, const char *name, enum element type, int n_dims,
           const int64_t *dim, const void *v, size_t bytes)
{
    for (int i = 0; i < n_dims; i++)
        /* NOLINTNEXTLINE(*CallAndMessage): dim has n_dims entries. */
        proto_integer(&w->inner, TENSOR_DIM, dim[i]);
    proto_integer(&w->inner, TENSOR_TYPE, type);
    proto_text(&w->inner, TENSOR_NAME, name);
    proto_bytes(&w->inner, TENSOR_RAW, v, bytes);
    proto_message(&w->to, GRAPH_INITIALIZER, &w->inner);
}

void
onnx_put_scalar(struct onnx *w, const char *name, double v)
{
    float f = (float)v;

    put_tensor(w, name, ELEMENT_FLOAT, 0, NULL, &f, sizeof f);
}

static void
put_segment(struct onnx *w, const struct segment *s)
{
    put_tensor(w, s->name, ELEMENT_FLOAT, s->n_dims, s->dim,
               w->params + s->offset, s->count * sizeof(float));
}

/* One number for each channel of a sample of this shape. */
static void
put_channels(struct onnx *w, const char *name, const struct shape *shape,
             const float *v)
{
    const int64_t dim[3] = {shape->dim[0], 1, 1};

    put_tensor(w, name, ELEMENT_FLOAT, shape->n_dims, dim, v,
               (size_t)shape->dim[0] * sizeof *v);
}

/* ---- layers that ONNX has no operator for, in this version --------------- */

struct name
onnx_inner_name(const struct outline *o, const char *what)
{
    struct name n;

    (void)str_printf(n.text, sizeof n.text, "%s:%s", o->name, what);
    return n;
}

struct name
onnx_put_step(struct onnx *w, const struct outline *o, const char *what,
              const char *op, const char *const *in, const struct outline *with)
{
    struct name out = onnx_inner_name(o, what);

    onnx_put_node(w, op, in, out.text, with);
    return out;
}

/* A list of n whole numbers, or with n = 0 a single one. */
static struct name
put_integers(struct onnx *w, const struct outline *o, const char *what,
             int64_t n, const int64_t *v)
{
    struct name name = onnx_inner_name(o, what);

    put_tensor(w, name.text, ELEMENT_INT64, n > 0, &n, v,
               (size_t)(n > 0 ? n : 1) * sizeof *v);
    return name;
}

/* A list of n times the same number. */
static struct name
put_repeated(struct onnx *w, const struct outline *o, const char *what,
             int64_t n, float v)
{
    struct name name = onnx_inner_name(o, what);
    struct buf list = BUF_INIT(MAX_BYTES);

    for (int64_t i = 0; i < n; i++)
        buf_add(&list, &v, sizeof v);
    put_tensor(w, name.text, ELEMENT_FLOAT, 1, &n, list.data, list.len);
    w->to.bad |= list.bad;
    buf_release(&list);
    return name;
}

/* Each group is normalized as if it were a channel. */
static void
put_groupnorm(struct onnx *w, const struct outline *o, const char **in)
{
    const struct outline epsilon = {.attribute = {o->attribute[0]},
                                    .n_attributes = 1};
    const int64_t groups = o->attribute[1].integer[0], *dim = o->out.dim;
    struct name grouped =
        put_integers(w, o, "groups", 3, (int64_t[]){0, groups, -1});
    struct name shape = put_integers(w, o, "shape", 1 + o->out.n_dims,
                                     (int64_t[]){0, dim[0], dim[1], dim[2]});
    struct name column =
        put_integers(w, o, "column", o->out.n_dims, (int64_t[]){-1, 1, 1});
    struct name ones = put_repeated(w, o, "ones", groups, 1);
    struct name zeros = put_repeated(w, o, "zeros", groups, 0), x, by;

    x = onnx_put_step(w, o, "flat", "Reshape", IN(in[0], grouped.text), NULL);
    x = onnx_put_step(w, o, "normal", "InstanceNormalization",
                      IN(x.text, ones.text, zeros.text), &epsilon);
    x = onnx_put_step(w, o, "whole", "Reshape", IN(x.text, shape.text), NULL);
    by = onnx_put_step(w, o, "gain", "Reshape", IN(in[1], column.text), NULL);
    x = onnx_put_step(w, o, "scaled", "Mul", IN(x.text, by.text), NULL);
    by = onnx_put_step(w, o, "shift", "Reshape", IN(in[2], column.text), NULL);
    onnx_put_node(w, "Add", IN(x.text, by.text), o->name, NULL);
}

/* ONNX Runtime refuses an alpha or beta of 0. With either, the layer only
 * multiplies by bias^-beta. */
static void
put_lrn(struct onnx *w, const struct outline *o, const char *x)
{
    float alpha = (float)o->attribute[1].real,
          beta = (float)o->attribute[2].real;
    struct name factor = onnx_inner_name(o, "factor");

    if (alpha > 0 && beta > 0) {
        onnx_put_node(w, o->op, IN(x), o->name, o);
        return;
    }
    onnx_put_scalar(w, factor.text, pow(o->attribute[3].real, -(double)beta));
    onnx_put_node(w, "Mul", IN(x, factor.text), o->name, NULL);
}

/* ---- sequences ----------------------------------------------------------- */

/* It also makes "input:future" for attention: is the key behind the query? */
static void
put_embedding(struct onnx *w, const struct outline *o, const char **in)
{
    struct name zero = put_integers(w, o, "zero", 0, (int64_t[]){0});
    struct name one = put_integers(w, o, "one", 0, (int64_t[]){1});
    struct name tall = put_integers(w, o, "tall", 2, (int64_t[]){-1, 1});
    struct name shape = onnx_put_step(w, o, "shape", "Shape", IN(in[0]), NULL);
    struct name n =
        onnx_put_step(w, o, "length", "Gather", IN(shape.text, one.text), NULL);
    struct name at = onnx_put_step(w, o, "at", "Range",
                                   IN(zero.text, n.text, one.text), NULL);
    struct name query =
        onnx_put_step(w, o, "query", "Reshape", IN(at.text, tall.text), NULL);
    struct name tokens =
        onnx_put_step(w, o, "tokens", "Gather", IN(in[1], in[0]), NULL);
    struct name places =
        onnx_put_step(w, o, "places", "Gather", IN(in[2], at.text), NULL);

    onnx_put_node(w, "Less", IN(query.text, at.text), "input:future", NULL);
    onnx_put_node(w, "Add", IN(tokens.text, places.text), o->name, NULL);
}

/* in: the input, the weights, and the bias or NULL. */
static void
put_linear(struct onnx *w, const struct outline *o, const char **in)
{
    bool is_transposed = o->n_attributes > 0 && o->attribute[0].integer[0];
    struct name turned = onnx_inner_name(o, "weights"),
                product = onnx_inner_name(o, "product");

    if (!is_transposed)
        onnx_put_node(w, "Transpose", IN(in[1]), turned.text, NULL);
    onnx_put_node(w, "MatMul", IN(in[0], is_transposed ? in[1] : turned.text),
                  in[2] ? product.text : o->name, NULL);
    if (in[2])
        onnx_put_node(w, "Add", IN(product.text, in[2]), o->name, NULL);
}

static void
put_unembedding(struct onnx *w, const struct outline *o, const char **in)
{
    in[1] = w->segments->seg[0].name;
    put_linear(w, o, in);
}

static void
put_layernorm(struct onnx *w, const struct outline *o, const char **in)
{
    const struct outline last = {.attribute = {{"axes", 1, {-1}, 0}},
                                 .n_attributes = 1};
    struct name epsilon = onnx_inner_name(o, "epsilon"), centred, x;

    onnx_put_scalar(w, epsilon.text, o->attribute[0].real);
    x = onnx_put_step(w, o, "mean", "ReduceMean", IN(in[0]), &last);
    centred = onnx_put_step(w, o, "centred", "Sub", IN(in[0], x.text), NULL);
    x = onnx_put_step(w, o, "square", "Mul", IN(centred.text, centred.text),
                      NULL);
    x = onnx_put_step(w, o, "variance", "ReduceMean", IN(x.text), &last);
    x = onnx_put_step(w, o, "safe", "Add", IN(x.text, epsilon.text), NULL);
    x = onnx_put_step(w, o, "deviation", "Sqrt", IN(x.text), NULL);
    x = onnx_put_step(w, o, "normal", "Div", IN(centred.text, x.text), NULL);
    x = onnx_put_step(w, o, "scaled", "Mul", IN(x.text, in[1]), NULL);
    onnx_put_node(w, "Add", IN(x.text, in[2]), o->name, NULL);
}

/* Queries, keys and values become (samples, heads, positions, width). */
static void
put_attention(struct onnx *w, const struct outline *o, const char **in)
{
    static const char *const parts[3][2] = {
        {"q", "q_end"}, {"k", "k_end"}, {"v", "v_end"}};
    const struct outline by_head = {.attribute = {{"perm", 4, {0, 2, 1, 3}, 0}},
                                    .n_attributes = 1};
    const struct outline turn = {.attribute = {{"perm", 4, {0, 1, 3, 2}, 0}},
                                 .n_attributes = 1};
    int64_t heads = o->attribute[0].integer[0], width = o->out.dim[1] / heads;
    struct name split =
        put_integers(w, o, "split", 4, (int64_t[]){0, 0, 3 * heads, width});
    struct name joined = put_integers(w, o, "joined", 3, (int64_t[]){0, 0, -1});
    struct name axis = put_integers(w, o, "axis", 1, (int64_t[]){1});
    struct name start = put_integers(w, o, "start", 1, (int64_t[]){0});
    struct name scale = onnx_inner_name(o, "scale"),
                never = onnx_inner_name(o, "never");
    struct name part[3], x;

    onnx_put_scalar(w, scale.text, o->attribute[1].real);
    onnx_put_scalar(w, never.text, -INFINITY);
    x = onnx_put_step(w, o, "parts", "Reshape", IN(in[0], split.text), NULL);
    x = onnx_put_step(w, o, "heads", "Transpose", IN(x.text), &by_head);
    for (int i = 0; i < 3; i++) {
        struct name end =
            put_integers(w, o, parts[i][1], 1, (int64_t[]){(i + 1) * heads});

        part[i] =
            onnx_put_step(w, o, parts[i][0], "Slice",
                          IN(x.text, start.text, end.text, axis.text), NULL);
        start = end;
    }
    x = onnx_put_step(w, o, "keys", "Transpose", IN(part[1].text), &turn);
    x = onnx_put_step(w, o, "products", "MatMul", IN(part[0].text, x.text),
                      NULL);
    x = onnx_put_step(w, o, "scores", "Mul", IN(x.text, scale.text), NULL);
    x = onnx_put_step(w, o, "causal", "Where",
                      IN("input:future", never.text, x.text), NULL);
    x = onnx_put_step(w, o, "weights", "Softmax", IN(x.text), NULL);
    x = onnx_put_step(w, o, "mixed", "MatMul", IN(x.text, part[2].text), NULL);
    x = onnx_put_step(w, o, "positions", "Transpose", IN(x.text), &by_head);
    onnx_put_node(w, "Reshape", IN(x.text, joined.text), o->name, NULL);
}

/* ---- layers -------------------------------------------------------------- */

/* `in` has the inputs of the layer, then its tensors. */
static const struct {
    const char *op;
    void (*put)(struct onnx *w, const struct outline *o, const char **in);
} composed_ops[] = {
    {"Embedding", put_embedding},     {"Linear", put_linear},
    {"Unembedding", put_unembedding}, {"LayerNormalization", put_layernorm},
    {"Attention", put_attention},     {"GroupNormalization", put_groupnorm},
};

static const char input_name[] = "input:numbers";

/* Is the name of a layer needed for something else? */
static bool
is_taken(const struct onnx *w, const char *name)
{
    static const char *const own[] = {"logits", "probabilities", "values"};

    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        if (!strcmp(name, own[i]))
            return true;
    for (size_t i = 0; i < w->segments->n; i++)
        if (!strcmp(name, w->segments->seg[i].name))
            return true;
    return false;
}

/* Each value needs a name of its own. That of a layer has no colon. */
static int
name_values(struct onnx *w, struct err *err)
{
    size_t n = graph_get_layers(w->graph);

    w->value = mem_alloc(n, sizeof *w->value);
    if (!w->value)
        return err_nomem(err);
    (void)str_printf(w->value[0].text, MAX_NAME, "%s", input_name);
    for (size_t i = 1; i < n; i++) {
        const char *name = graph_outline(w->graph, i - 1).name;

        (void)str_printf(w->value[i].text, MAX_NAME, "%s%s", name,
                         is_taken(w, name) ? ":layer" : "");
    }
    return 0;
}

static int
value_dims(const struct onnx *w, size_t value)
{
    return value ? graph_outline(w->graph, value - 1).out.n_dims
                 : graph_get_input(w->graph)->n_dims;
}

/* Weights are (out, in), as in PyTorch; images are rows of numbers. */
static void
put_dense(struct onnx *w, struct outline *o, const char **in)
{
    struct name flat = onnx_inner_name(o, "in");

    outline_integer(o, "transB", 1);
    if (value_dims(w, o->in[0]) > 1) {
        onnx_put_node(w, "Flatten", IN(in[0]), flat.text, NULL);
        in[0] = flat.text;
    }
    onnx_put_node(w, "Gemm", in, o->name, o);
}

static void
put_layer(struct onnx *w, struct outline *o)
{
    const struct segment *s = w->segments->seg + o->segment;
    const char *in[MAX_IN + 1] = {NULL};
    struct name pooled;
    size_t n = 0;

    while (n < o->n_in) {
        in[n] = w->value[o->in[n]].text;
        n++;
    }
    for (size_t i = 0; i < o->n_segments; i++) {
        put_segment(w, &s[i]);
        in[n++] = s[i].name;
    }
    for (size_t i = 0; i < ARRAY_LEN(composed_ops); i++)
        if (!strcmp(o->op, composed_ops[i].op)) {
            composed_ops[i].put(w, o, in);
            return;
        }
    if (onnx_put_activation(w, o, in))
        return;
    if (!strcmp(o->op, "LRN")) {
        put_lrn(w, o, in[0]);
    } else if (!strcmp(o->op, "Gemm")) {
        put_dense(w, o, in);
    } else if (!strcmp(o->op, "GlobalAveragePool")) {
        pooled = onnx_inner_name(o, "pooled");
        onnx_put_node(w, o->op, in, pooled.text, NULL);
        onnx_put_node(w, "Flatten", IN(pooled.text), o->name, NULL);
    } else {
        onnx_put_node(w, o->op, in, o->name, o);
    }
}

/* ---- inputs and outputs -------------------------------------------------- */

static void
put_value(struct onnx *w, enum graph_field field, const char *name,
          enum element type, const struct shape *shape)
{
    struct buf dim = BUF_INIT(MAX_NAME), dims = BUF_INIT(4096);
    struct buf tensor = BUF_INIT(8192);

    proto_text(&dim, 2, "samples");
    proto_message(&dims, 1, &dim);
    for (int i = 0; i < shape->n_dims; i++) {
        if (i == 0 && w->m->takes_tokens)
            proto_text(&dim, 2, "positions");
        else
            proto_integer(&dim, 1, shape->dim[i]);
        proto_message(&dims, 1, &dim);
    }
    proto_integer(&tensor, 1, type);
    proto_message(&tensor, 2, &dims);
    proto_message(&w->inner, 1, &tensor); /* the type is a tensor */
    proto_text(&w->node, 1, name);
    proto_message(&w->node, 2, &w->inner);
    proto_message(&w->to, (int)field, &w->node);
    buf_release(&dim);
    buf_release(&dims);
    buf_release(&tensor);
}

/* Columns of numbers are standardized; words are ones and zeros. */
static void
get_row_scale(const struct row_code *c, float *mean, float *deviation)
{
    size_t at = 0;

    for (size_t i = 0; i < c->n_columns; i++) {
        const struct code_column *from = &c->column[i];

        for (size_t k = 0; from->has_words && k < from->words.n; k++)
            deviation[at++] = 1;
        if (!from->has_words) {
            mean[at] = (float)from->mean;
            deviation[at++] = (float)from->deviation;
        }
    }
}

/* Standardizes the rows of a table or the samples of an array. NaN stands for
 * an empty cell, and becomes the mean. */
static int
put_standardize(struct onnx *w, const char *in, const char *out,
                struct err *err)
{
    const struct model_signature *m = w->m;
    size_t n = shape_count(&m->shape);
    float *mean = mem_alloc(n, 2 * sizeof *mean), *deviation;

    if (!mean)
        return err_nomem(err);
    deviation = mean + n;
    if (m->takes_rows)
        get_row_scale(&m->row, mean, deviation);
    for (size_t i = 0; m->scale.n > 0 && i < n; i++) {
        mean[i] = (float)m->scale.mean[i / (n / m->scale.n)];
        deviation[i] = (float)m->scale.deviation[i / (n / m->scale.n)];
    }
    put_tensor(w, "input:mean", ELEMENT_FLOAT, m->shape.n_dims, m->shape.dim,
               mean, n * sizeof *mean);
    put_tensor(w, "input:deviation", ELEMENT_FLOAT, m->shape.n_dims,
               m->shape.dim, deviation, n * sizeof *mean);
    mem_free(mean);
    onnx_put_node(w, "Sub", IN(in, "input:mean"), "input:centred", NULL);
    onnx_put_node(w, "Div", IN("input:centred", "input:deviation"),
                  "input:standard", NULL);
    onnx_put_scalar(w, "input:zero", 0);
    onnx_put_node(w, "IsNaN", IN(in), "input:empty", NULL);
    onnx_put_node(w, "Where", IN("input:empty", "input:zero", "input:standard"),
                  out, NULL);
    return 0;
}

/* What the loader does with samples. */
static int
put_scale(struct onnx *w, const struct augment_config *augment, const char *in,
          struct err *err)
{
    const struct dataset data = {.shape = w->m->shape, .type = w->m->type};
    struct augment_config plain = *augment;
    struct pixel_map map;
    struct shape shape = data.shape;

    plain.cut = 0;
    if (pixel_map_init(&map, &data, &plain, err) != 0) {
        pixel_map_release(&map);
        return -1;
    }
    if (map.identity) {
        onnx_put_node(w, "Identity", IN(in), input_name, NULL);
    } else {
        shape.dim[0] = map.channels;
        put_channels(w, "input:scale", &shape, map.scale);
        put_channels(w, "input:offset", &shape, map.offset);
        onnx_put_node(w, "Mul", IN(in, "input:scale"), "input:scaled", NULL);
        onnx_put_node(w, "Add", IN("input:scaled", "input:offset"), input_name,
                      NULL);
    }
    pixel_map_release(&map);
    return 0;
}

static int
put_input(struct onnx *w, const struct augment_config *augment, struct err *err)
{
    struct outline cast = {.n_attributes = 0};
    bool are_bytes = w->m->type == DATA_U8;
    const char *from = "input";

    if (w->m->takes_tokens) {
        put_value(w, GRAPH_INPUT, from, ELEMENT_INT64, &w->m->shape);
        onnx_put_node(w, "Identity", IN(from), input_name, NULL);
        return 0;
    }
    put_value(w, GRAPH_INPUT, from, are_bytes ? ELEMENT_UINT8 : ELEMENT_FLOAT,
              &w->m->shape);
    if (are_bytes) {
        outline_integer(&cast, "to", ELEMENT_FLOAT);
        onnx_put_node(w, "Cast", IN(from), "input:real", &cast);
        from = "input:real";
    }
    if (w->m->takes_rows || w->m->scale.n > 0) {
        if (put_standardize(w, from, "input:row", err) != 0)
            return -1;
        from = "input:row";
    }
    return put_scale(w, augment, from, err);
}

/* `last` is the output of the last layer. */
static void
put_outputs(struct onnx *w, const char *last)
{
    const struct model_signature *m = w->m;
    const struct shape shape =
        m->takes_tokens ? (struct shape){2, {m->shape.dim[0], m->n_outputs}}
                        : (struct shape){1, {m->n_outputs}};
    const char *name = m->are_logits ? "logits" : "values";

    if (m->are_logits) {
        onnx_put_node(w, m->takes_tokens ? "Identity" : "Flatten", IN(last),
                      name, NULL);
        onnx_put_node(w, "Softmax", IN(name), "probabilities", NULL);
    } else {
        onnx_put_scalar(w, "values:mean", m->mean);
        onnx_put_scalar(w, "values:deviation", m->deviation);
        onnx_put_node(w, "Flatten", IN(last), "values:plain", NULL);
        onnx_put_node(w, "Mul", IN("values:plain", "values:deviation"),
                      "values:scaled", NULL);
        onnx_put_node(w, "Add", IN("values:scaled", "values:mean"), name, NULL);
    }
    put_value(w, GRAPH_OUTPUT, name, ELEMENT_FLOAT, &shape);
    if (m->are_logits)
        put_value(w, GRAPH_OUTPUT, "probabilities", ELEMENT_FLOAT, &shape);
}

/* ---- all ----------------------------------------------------------------- */

static int
put_graph(struct onnx *w, const struct job *job, struct err *err)
{
    size_t last = graph_get_layers(w->graph) - 1;

    proto_text(&w->to, GRAPH_NAME, job->name);
    if (name_values(w, err) != 0 || put_input(w, &job->augment, err) != 0)
        return -1;
    for (size_t i = 0; i < last; i++) {
        struct outline o = graph_outline(w->graph, i);

        o.name = w->value[i + 1].text;
        put_layer(w, &o);
    }
    put_outputs(w, w->value[graph_outline(w->graph, last).in[0]].text);
    return 0;
}

/* All fields but the graph itself, of which only the head is written: the graph
 * follows. */
static void
put_model(struct buf *to, const struct buf *graph,
          const struct export_meta *meta)
{
    struct buf inner = BUF_INIT(MAX_BYTES);

    proto_integer(to, MODEL_IR_VERSION, IR_VERSION);
    proto_text(to, MODEL_PRODUCER, "ebsp");
    proto_text(to, MODEL_PRODUCER_VERSION, PACKAGE_VERSION);
    proto_integer(&inner, 2, ONNX_OPSET);
    proto_message(to, MODEL_OPSET, &inner);
    for (size_t i = 0; i < meta->n; i++) {
        proto_text(&inner, METADATA_KEY, meta->entry[i].key);
        proto_text(&inner, METADATA_VALUE, meta->entry[i].value);
        proto_message(to, MODEL_METADATA, &inner);
    }
    proto_begin(to, MODEL_GRAPH, graph->len);
    buf_release(&inner);
}

int
onnx_write(const char *path, const struct job *job, const float *params,
           const struct model_signature *m, const struct export_meta *meta,
           struct err *err)
{
    struct onnx w = {.graph = job->graph,
                     .segments = graph_get_segments(job->graph),
                     .params = params,
                     .m = m,
                     .to = BUF_INIT(MAX_BYTES),
                     .node = BUF_INIT(MAX_BYTES),
                     .inner = BUF_INIT(MAX_BYTES)};
    struct buf head = BUF_INIT(MAX_BYTES);
    int r = -1;

    if (w.segments->n_floats > MAX_BYTES / sizeof(float))
        err_set(err, ERR_CONFIG, "%s: ONNX has no room for more than 2 GB",
                path);
    else
        r = put_graph(&w, job, err);
    if (r == 0)
        r = buf_ok(&w.to, err);
    if (r == 0) {
        put_model(&head, &w.to, meta);
        r = buf_ok(&head, err);
    }
    if (r == 0)
        r = fs_write_parts(
            path,
            (struct fs_part[]){{head.data, head.len}, {w.to.data, w.to.len}}, 2,
            err);
    mem_free(w.value);
    buf_release(&head);
    buf_release(&w.to);
    buf_release(&w.node);
    buf_release(&w.inner);
    return r;
}
