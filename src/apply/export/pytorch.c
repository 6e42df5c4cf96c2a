/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/export/pytorch.h"

#include "apply/export/pytorch_template.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/sets/augment.h"
#include "data/sets/photo.h"
#include "nn/outline.h"
#include "nn/tensors.h"

#include <stdio.h>
#include <string.h>

#define MAX_TEXT  ((size_t)64 << 20)
#define MAX_MODEL ((size_t)1 << 40)

enum { WEIGHTS, MODULE };
const char *const pytorch_files[] = {
    [WEIGHTS] = "model.safetensors", [MODULE] = "model.py", NULL};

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
};

static void
put_weights(const struct line *l, size_t first)
{
    for (size_t i = first; i < l->o->n_segments; i++)
        buf_addf(l->to, ", t[\"%s\"]", l->s[i].name);
}

static void
put_conv(const struct line *l)
{
    buf_adds(l->to, "F.conv2d(");
    put_padded(l->to, l->o, l->x, "");
    put_weights(l, 0);
    buf_adds(l->to, l->o->n_segments < 2 ? ", None" : "");
    put_pair(l->to, l->o, "strides");
    buf_adds(l->to, ", 0");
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
    buf_adds(l->to, "F.max_pool2d(");
    put_padded(l->to, l->o, l->x, ", value=-float(\"inf\")");
    put_pair(l->to, l->o, "kernel_shape");
    put_pair(l->to, l->o, "strides");
    buf_adds(l->to, ", 0");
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
    buf_addf(l->to,
             "F.batch_norm(%s, t[\"%s\"], t[\"%s\"], t[\"%s\"], t[\"%s\"], "
             "self.training, eps=%.9g)",
             l->x, l->s[2].name, l->s[3].name, l->s[0].name, l->s[1].name,
             find(l->o, "epsilon")->real);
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
    {"Identity", NULL, "("},
};

/* "x3 = torch.relu(x2)": value i is called xI. */
static int
put_layer(struct buf *to, const struct graph *g, size_t i, struct err *err)
{
    struct outline o = graph_outline(g, i);
    struct line l = {
        .to = to, .o = &o, .s = graph_get_segments(g)->seg + o.segment};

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

/* ---- inputs -------------------------------------------------------------- */

static void
put_list(struct buf *to, const char *name, const float *v, size_t n,
         const struct shape *shape)
{
    buf_addf(to, "        %s = torch.tensor([", name);
    for (size_t i = 0; i < n; i++)
        buf_addf(to, "%s%.9g", i ? ", " : "", (double)v[i]);
    buf_addf(to, "], device=x.device)%s\n",
             shape->n_dims == 3 ? ".reshape(-1, 1, 1)" : "");
}

/* Rows are standardized by the columns of the metadata. NaN is an empty cell.
 */
static const char rows[] =
    "        columns = [(c.get(\"mean\", 0.0), c.get(\"deviation\", 1.0))\n"
    "                   for c in self.told[\"columns\"]\n"
    "                   for _ in c.get(\"words\", [0])]\n"
    "        mean, deviation = x.new_tensor(columns).T\n"
    "        x = ((x - mean) / deviation).masked_fill(x.isnan(), 0)\n";

/* Arrays have a mean and a deviation for each of their equal parts. */
static const char arrays[] =
    "        mean, deviation = x.new_tensor(\n"
    "            [self.told[\"mean\"], self.told[\"deviation\"]])[..., None]\n"
    "        x = ((x.reshape(len(x), len(mean), -1) - mean) / "
    "deviation).reshape(x.shape)\n";

static int
put_input(struct buf *to, const struct model_signature *m,
          const struct augment_config *augment, struct err *err)
{
    const struct dataset data = {.shape = m->shape, .type = m->type};
    struct augment_config plain = *augment;
    struct pixel_map map;
    int r;

    buf_adds(to, "        x = x if x.dtype == torch.float64 else x.float()\n"
                 "        x = x.reshape(len(x)");
    for (int i = 0; i < m->shape.n_dims; i++)
        buf_addf(to, ", %lld", (long long)m->shape.dim[i]);
    buf_adds(to, ")\n");
    if (m->takes_rows)
        buf_adds(to, rows);
    if (m->scale.n > 0)
        buf_adds(to, arrays);
    plain.cut = 0;
    r = pixel_map_init(&map, &data, &plain, err);
    if (r == 0 && !map.identity) {
        put_list(to, "scale", map.scale, (size_t)map.channels, &m->shape);
        put_list(to, "offset", map.offset, (size_t)map.channels, &m->shape);
        buf_adds(to, "        x = x * scale + offset\n");
    }
    pixel_map_release(&map);
    buf_adds(to, "        x0 = x.float()\n");
    return r;
}

/* ---- what it takes and gives --------------------------------------------- */

static json_t *
list_classes(const struct model_signature *m)
{
    json_t *list = json_array();

    for (int64_t i = 0; i < m->n_outputs; i++)
        if (json_array_append_new(list, m->class ? json_text(m->class[i])
                                                 : json_integer(i)) != 0) {
            json_decref(list);
            return NULL;
        }
    return list;
}

/* JSON without true, false and null is Python, too. */
static int
put_signature(struct buf *to, const struct model_signature *m, struct err *err)
{
    static const char *const layouts[] = {
        [NPY_UNKNOWN] = "any", [NPY_CHW] = "chw", [NPY_HWC] = "hwc"};
    const char *numbers = m->type == DATA_U8 ? "uint8" : "float32";
    json_t *v = json_pack("{s:[], s:s, s:s, s:s}", "shape", "numbers",
                          m->scale.n > 0 ? "any" : numbers, "layout",
                          layouts[m->layout], "outputs",
                          m->are_logits ? "logits" : "values");
    int r = 0;

    for (int i = 0; i < m->shape.n_dims; i++)
        r |= json_array_append_new(json_object_get(v, "shape"),
                                   json_integer(m->shape.dim[i]));
    if (m->takes_photos) {
        r |= json_object_set_new(v, "photo", json_object());
        r |= photo_describe(&m->photo, json_object_get(v, "photo"));
    }
    if (m->are_classes)
        r |= json_object_set_new(v, "classes", list_classes(m));
    buf_adds(to, "\n\n# What the network takes, and what its outputs "
                 "mean.\nSIGNATURE = ");
    r = r == 0 ? json_dump(v, 4, to, err) : err_nomem(err);
    buf_adds(to, "\n");
    json_decref(v);
    return r;
}

/* ---- all ----------------------------------------------------------------- */

static int
put_layers(struct buf *to, const struct graph *g, struct err *err)
{
    size_t last = graph_get_layers(g) - 1;

    for (size_t i = 0; i < last; i++)
        if (put_layer(to, g, i, err) != 0)
            return -1;
    buf_addf(to, "        return x%zu", graph_outline(g, last).in[0]);
    return 0;
}

static int
put_language_model(struct buf *to, const struct job *job,
                   const struct model_signature *m, struct err *err)
{
    buf_adds(to, pytorch_begin);
    buf_adds(to, "        x0 = x.long()\n");
    if (put_layers(to, job->graph, err) != 0)
        return -1;
    buf_addf(to, "\n\n\nCONTEXT = %lld  # tokens\n",
             (long long)m->shape.dim[0]);
    buf_adds(to, pytorch_text);
    return buf_ok(to, err);
}

static int
put_module(struct buf *to, const struct job *job,
           const struct model_signature *m, struct err *err)
{
    static const char *const readers[2][3] = {
        {pytorch_resize, pytorch_decode, pytorch_arrays},
        {pytorch_cells, pytorch_dates, pytorch_rows}};

    buf_adds(to, pytorch_begin);
    if (put_input(to, m, &job->augment, err) != 0 ||
        put_layers(to, job->graph, err) != 0)
        return -1;
    buf_adds(to, ".flatten(1)");
    if (m->deviation != 1 || m->mean != 0)
        buf_addf(to, " * %.17g + %.17g", m->deviation, m->mean);
    buf_adds(to, "\n");
    if (put_signature(to, m, err) != 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LEN(readers[0]); i++)
        buf_adds(to, readers[m->takes_rows][i]);
    buf_adds(to, pytorch_main);
    return buf_ok(to, err);
}

static int
write_to(const char *dir, const char *name, const struct buf *what,
         struct err *err)
{
    char *path = fs_join(dir, name);
    int r = path ? fs_write(path, what->data, what->len, err) : err_nomem(err);

    mem_free(path);
    return r;
}

/* Writes a model file without the tensors that no layer reads. */
static int
write_layers(const char *dir, const struct pytorch_model *m, struct err *err)
{
    const struct segtab layers = graph_get_layer_segments(m->job->graph);
    char *path = fs_join(dir, pytorch_files[WEIGHTS]);
    int r = path ? tensors_save(path, &layers, m->params, m->meta->entry,
                                m->meta->n, err)
                 : err_nomem(err);

    mem_free(path);
    return r;
}

static int
write_model(const char *dir, const struct pytorch_model *m, struct err *err)
{
    const struct graph *g = m->job->graph;
    struct buf model = BUF_INIT(MAX_MODEL);
    int r;

    if (!m->file || graph_get_layer_segments(g).n < graph_get_segments(g)->n)
        return write_layers(dir, m, err);
    r = fs_read(m->file, &model, err);
    if (r == 0)
        r = write_to(dir, pytorch_files[WEIGHTS], &model, err);
    buf_release(&model);
    return r;
}

int
pytorch_write(const char *dir, const struct pytorch_model *model,
              const struct model_signature *m, struct err *err)
{
    struct buf module = BUF_INIT(MAX_TEXT);
    int r = (m->takes_tokens ? put_language_model
                             : put_module)(&module, model->job, m, err);

    if (r == 0 &&
        (fs_mkdir(dir, true, err) != 0 || write_model(dir, model, err) != 0 ||
         write_to(dir, pytorch_files[MODULE], &module, err) != 0))
        r = -1;
    buf_release(&module);
    return r;
}
