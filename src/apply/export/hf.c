/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/export/hf.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json/python.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/pretrained/gpt2.h"
#include "data/text/folder.h"
#include "nn/outline.h"
#include "nn/tensors.h"

#include <fnmatch.h>
#include <math.h>
#include <string.h>

#define SHARD_INDEX "model.safetensors.index.json"
#define SHARD       "model-+([0-9])-of-+([0-9]).safetensors"

#define LAYER_TENSORS 4 /* the most that a layer is written as */

enum { CONFIG, GENERATION, WEIGHTS, TOKENIZER, TOKENIZER_CONFIG };
const char *const hf_files[] = {[CONFIG] = "config.json",
                                [GENERATION] = "generation_config.json",
                                [WEIGHTS] = "model.safetensors",
                                [TOKENIZER] = "tokenizer.json",
                                [TOKENIZER_CONFIG] = "tokenizer_config.json",
                                NULL};
const char *const hf_stale_files[] = {
    "special_tokens_map.json", "added_tokens.json", "chat_template.jinja",
    "chat_template.json",      SHARD_INDEX,         NULL};

/* Walks along the layers, and copies their tensors as GPT-2 has them. */
struct gpt {
    const struct graph *graph;
    const float *params;
    size_t next;      /* the layer to look at */
    struct outline o; /* the one before it */
    size_t value;     /* what the next layer must read */
    char prefix[48];  /* "transformer.h.3." */
    struct segtab tensors;
    struct buf numbers;
    json_t *config;
    unsigned ruled_out; /* bit k: a block does not have the gpt2_scaling k */
    struct err *err;
};

/* ---- layers ---- */

static bool
is_dropout(const struct gpt *w, size_t layer)
{
    const char *op = graph_outline(w->graph, layer).op;

    return op && !strcmp(op, "Identity");
}

/* The value that input i of the current layer is, without dropout. */
static size_t
get_input(const struct gpt *w, size_t i)
{
    size_t value = w->o.in[i];

    while (value > 0 && is_dropout(w, value - 1))
        value = graph_outline(w->graph, value - 1).in[0];
    return value;
}

static void
skip_dropout(struct gpt *w)
{
    while (is_dropout(w, w->next))
        w->next++;
}

static bool
comes(struct gpt *w, const char *op)
{
    const char *next;

    skip_dropout(w);
    next = graph_outline(w->graph, w->next).op;
    return !strcmp(next ? next : "loss", op);
}

static int
refuse(const struct gpt *w, const char *expected)
{
    return err_set(w->err, ERR_CONFIG,
                   "the network is no GPT-2: expected %s at the layer \"%s\"",
                   expected, w->o.name);
}

/* Moves to the next layer, which must read the one before it.  `what` is the
 * operator in the words of a job. */
static int
take(struct gpt *w, const char *op, const char *what)
{
    bool is_op = comes(w, op);

    w->o = graph_outline(w->graph, w->next);
    if (!is_op)
        return refuse(w, what);
    if (get_input(w, 0) != w->value &&
        (w->o.n_in < 2 || get_input(w, 1) != w->value))
        return refuse(w, "the layer before as the input");
    w->value = ++w->next;
    return 0;
}

/* Takes the value.  All blocks of GPT-2 share their settings. */
static int
configure(struct gpt *w, const char *key, json_t *v)
{
    const json_t *was = json_object_get(w->config, key);
    char what[64];

    if (v && was && !json_equal(was, v)) {
        json_decref(v);
        str_printf(what, sizeof what, "the same %s as before", key);
        return refuse(w, what);
    }
    return json_object_set_new(w->config, key, v) == 0 ? 0 : err_nomem(w->err);
}

/* ---- tensors ---- */

/* Appends a tensor of zeros, (rows) or (rows, columns); NULL: no memory. */
static float *
add_tensor(struct gpt *w, const char *name, const char *suffix, int64_t rows,
           int64_t columns)
{
    struct segment *s = &w->tensors.seg[w->tensors.n++];
    float *v;

    *s = (struct segment){.n_dims = columns ? 2 : 1,
                          .dim = {rows, columns},
                          .count = (size_t)(columns ? rows * columns : rows),
                          .offset = w->tensors.n_floats};
    str_printf(s->name, sizeof s->name, "%s%s.%s", w->prefix, name, suffix);
    w->tensors.n_floats += s->count;
    v = buf_grow(&w->numbers, s->count * sizeof *v);
    return v ? memset(v, 0, s->count * sizeof *v) : NULL;
}

static const struct segment *
get_segment(const struct gpt *w, size_t i)
{
    return &graph_get_segments(w->graph)->seg[w->o.segment + i];
}

/* Copies segment i of the current layer. */
static void
copy(struct gpt *w, size_t i, const char *name, const char *suffix,
     bool transposes)
{
    const struct segment *s = get_segment(w, i);
    const float *from = w->params + s->offset;
    int64_t rows = s->dim[0], columns = s->n_dims > 1 ? s->dim[1] : 0;
    float *to = add_tensor(w, name, suffix, transposes ? columns : rows,
                           transposes ? rows : columns);

    if (to && !transposes)
        memcpy(to, from, s->count * sizeof *to);
    for (int64_t k = 0; to && transposes && k < rows * columns; k++)
        to[k % columns * rows + k / columns] = from[k];
}

/* Appends a tensor without dimensions. */
static void
add_scalar(struct gpt *w, const char *name, const char *suffix, double v)
{
    float *to = add_tensor(w, name, suffix, 1, 0);

    w->tensors.seg[w->tensors.n - 1].n_dims = 0;
    if (to)
        *to = (float)v;
}

/* ---- the parts of GPT-2 ---- */

static int
take_norm(struct gpt *w, const char *name)
{
    if (take(w, "LayerNormalization", "layernorm") != 0)
        return -1;
    copy(w, 0, name, "weight", false);
    copy(w, 1, name, "bias", false);
    return configure(w, "layer_norm_epsilon",
                     json_real(w->o.attribute[0].real));
}

/* GPT-2 has the weights as (inputs, units), and always a bias. */
static int
take_dense(struct gpt *w, const char *name)
{
    if (take(w, "Linear", "dense") != 0)
        return -1;
    copy(w, 0, name, "weight", !w->o.attribute[0].integer[0]);
    if (w->o.n_segments > 1)
        copy(w, 1, name, "bias", false);
    else
        add_tensor(w, name, "bias", w->o.out.dim[1], 0);
    return 0;
}

static int
take_sum(struct gpt *w, size_t shortcut)
{
    if (take(w, "Sum", "add") != 0)
        return -1;
    if (w->o.n_in != 2 ||
        (get_input(w, 0) != shortcut && get_input(w, 1) != shortcut))
        return refuse(w, "the sum with the input of the last layernorm");
    return 0;
}

static int
take_activation(struct gpt *w)
{
    struct layer_info layer;
    struct outline next;
    const char *name;

    skip_dropout(w);
    graph_get_layer(w->graph, w->next, &layer);
    next = graph_outline(w->graph, w->next);
    name = gpt2_name_activation(
        layer.type, next.attribute[0].n ? (double)next.attribute[0].integer[0]
                                        : next.attribute[0].real);
    if (take(w, name ? next.op : "none",
             "an activation that transformers has") != 0)
        return -1;
    for (size_t i = 0; i < w->o.n_segments; i++)
        copy(w, i, "mlp.act", strrchr(get_segment(w, i)->name, '.') + 1, false);
    if (!strcmp(w->o.op, "Xielu")) {
        add_scalar(w, "mlp.act", "beta", XIELU_BETA);
        add_scalar(w, "mlp.act", "eps", XIELU_EPS);
    }
    return configure(w, "activation_function", json_string(name));
}

static int
take_attention(struct gpt *w, size_t block)
{
    int64_t heads;

    if (take(w, "Attention", "attention") != 0)
        return -1;
    heads = w->o.attribute[0].integer[0];
    for (unsigned k = 0; k < GPT2_SCALINGS; k++) {
        const double scale = gpt2_get_scale(k, w->o.out.dim[1] / heads, block);

        if (fabs(w->o.attribute[1].real / scale - 1) > 1e-6)
            w->ruled_out |= 1U << k;
    }
    if (w->ruled_out == (1U << GPT2_SCALINGS) - 1)
        return refuse(w, "a scale that transformers has");
    if (configure(w, "n_embd", json_integer(w->o.out.dim[1])) != 0)
        return -1;
    return configure(w, "n_head", json_integer(heads));
}

/* Names the first scaling that fits all blocks. */
static int
configure_scaling(struct gpt *w)
{
    unsigned k = 0;

    while (w->ruled_out & 1U << k)
        k++;
    if (configure(w, "scale_attn_weights",
                  json_boolean(!(k & GPT2_NOT_BY_SIZE))) != 0)
        return -1;
    return configure(w, "scale_attn_by_inverse_layer_idx",
                     json_boolean(k & GPT2_BY_BLOCK));
}

/* The attention and the MLP of a block whose first layernorm is taken. */
static int
take_block(struct gpt *w, size_t block, size_t input)
{
    if (take_dense(w, "attn.c_attn") != 0 || take_attention(w, block) != 0 ||
        take_dense(w, "attn.c_proj") != 0 || take_sum(w, input) != 0)
        return -1;
    input = w->value;
    if (take_norm(w, "ln_2") != 0 || take_dense(w, "mlp.c_fc") != 0 ||
        configure(w, "n_inner", json_integer(w->o.out.dim[1])) != 0 ||
        take_activation(w) != 0 || take_dense(w, "mlp.c_proj") != 0)
        return -1;
    return take_sum(w, input);
}

static int
take_head(struct gpt *w)
{
    bool is_tied = !comes(w, "Linear");

    if (take(w, is_tied ? "Unembedding" : "Linear", "unembedding") != 0)
        return -1;
    if (w->o.n_segments > 1)
        return refuse(w, "no bias");
    w->prefix[0] = '\0';
    if (!is_tied)
        copy(w, 0, "lm_head", "weight", w->o.attribute[0].integer[0]);
    if (configure(w, "tie_word_embeddings", json_boolean(is_tied)) != 0)
        return -1;
    return take(w, "loss", "the loss");
}

static int
take_all(struct gpt *w)
{
    size_t n_blocks = 0;

    for (size_t i = 0; i + 1 < graph_get_layers(w->graph); i++)
        n_blocks += !strcmp(graph_outline(w->graph, i).op, "Attention");
    if (take(w, "Embedding", "an embedding") != 0 ||
        configure(w, "vocab_size", json_integer(get_segment(w, 0)->dim[0])) !=
            0 ||
        configure(w, "n_positions", json_integer(get_segment(w, 1)->dim[0])) !=
            0 ||
        configure(w, "n_embd", json_integer(w->o.out.dim[1])) != 0 ||
        configure(w, "n_layer", json_integer((json_int_t)n_blocks)) != 0)
        return -1;
    copy(w, 0, "transformer.wte", "weight", false);
    copy(w, 1, "transformer.wpe", "weight", false);
    for (size_t i = 0; i < n_blocks; i++) {
        size_t input = w->value;

        str_printf(w->prefix, sizeof w->prefix, "transformer.h.%zu.", i);
        if (take_norm(w, "ln_1") != 0 || take_block(w, i, input) != 0)
            return -1;
    }
    str_printf(w->prefix, sizeof w->prefix, "transformer.");
    if (take_norm(w, "ln_f") != 0 || take_head(w) != 0 ||
        configure_scaling(w) != 0)
        return -1;
    return buf_ok(&w->numbers, w->err);
}

/* ---- files ---- */

/* Takes the value; NULL: there was no memory for it.  With more digits than it
 * wrote, `tokenizers` would read other scores of a Unigram. */
static int
write_json(const char *dir, size_t file, json_t *v, struct err *err)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    char *path = fs_join(dir, hf_files[file]);
    int r = path && v ? json_python_dump(v, 1, &text, err) : err_nomem(err);

    if (r == 0)
        r = fs_write(path, text.data, text.len, err);
    buf_release(&text);
    mem_free(path);
    json_decref(v);
    return r;
}

static int
remove_in(const char *dir, const char *name, struct err *err)
{
    char *path = fs_join(dir, name);
    int r = path ? fs_remove(path, err) : err_nomem(err);

    mem_free(path);
    return r;
}

static int
remove_stale(const char *dir, struct err *err)
{
    char **names = NULL;
    size_t n = 0;
    int r = fs_has(dir, SHARD_INDEX) ? fs_list(dir, &names, &n, err) : 0;

    for (size_t i = 0; r == 0 && i < n; i++)
        if (fnmatch(SHARD, names[i], FNM_EXTMATCH) == 0)
            r = remove_in(dir, names[i], err);
    fs_names_free(names, n);
    for (size_t i = 0; r == 0 && hf_stale_files[i]; i++)
        r = remove_in(dir, hf_stale_files[i], err);
    return r;
}

/* The generation_config.json of an earlier model in the folder would take
 * precedence over config.json, so there always is one. */
static int
write_settings(struct gpt *w, const char *dir, const struct tokenizer *t)
{
    if (json_object_update_new(w->config, tokenizer_describe_ids(t)) != 0)
        return err_nomem(w->err);
    if (remove_stale(dir, w->err) != 0 ||
        write_json(dir, TOKENIZER, tokenizer_describe(t), w->err) != 0 ||
        write_json(dir, TOKENIZER_CONFIG, tokenizer_describe_config(t),
                   w->err) != 0 ||
        write_json(dir, GENERATION, tokenizer_describe_ids(t), w->err) != 0)
        return -1;
    return write_json(dir, CONFIG, json_incref(w->config), w->err);
}

static int
write_files(struct gpt *w, const char *dir, const char *encoding)
{
    static const struct tensors_meta format = {"format", "pt"};
    struct tokenizer *t = tokenizer_of_encoding(encoding, "the model", w->err);
    char *path = fs_join(dir, hf_files[WEIGHTS]);
    int r = -1;

    if (!path)
        err_nomem(w->err);
    else if (t && fs_mkdir(dir, true, w->err) == 0 &&
             tensors_save(path, &w->tensors, (const void *)w->numbers.data,
                          &format, 1, w->err) == 0)
        r = write_settings(w, dir, t);
    tokenizer_free(t);
    mem_free(path);
    return r;
}

int
hf_write(const char *dir, const struct graph *g, const float *params,
         const char *encoding, struct err *err)
{
    struct gpt w = {.graph = g,
                    .params = params,
                    .numbers = BUF_INIT(SIZE_MAX),
                    .err = err};
    int r;

    w.tensors.seg =
        mem_alloc(LAYER_TENSORS * graph_get_layers(g), sizeof *w.tensors.seg);
    w.config = json_pack("{s:s, s:[s], s:f, s:f, s:f}", "model_type", "gpt2",
                         "architectures", "GPT2LMHeadModel", "embd_pdrop", 0.0,
                         "attn_pdrop", 0.0, "resid_pdrop", 0.0);
    r = w.tensors.seg && w.config ? take_all(&w) : err_nomem(err);
    if (r == 0)
        r = write_files(&w, dir, encoding);
    json_decref(w.config);
    mem_free(w.tensors.seg);
    buf_release(&w.numbers);
    return r;
}
