/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/pretrained/gpt2.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/pretrained/timm.h"
#include "nn/tensors_list.h"

#include <math.h>
#include <string.h>

#define MAX_BLOCKS 4096
#define CHUNK      16384 /* bytes that are compared at a time */

/* An export takes the first name of each function. */
static const struct activation {
    const char *name, *type;
    double option; /* as in gpt2_name_activation */
} activations[] = {
    {"gelu_new", "gelu", 1},
    {"gelu_pytorch_tanh", "gelu", 1},
    {"gelu_fast", "gelu", 1},
    {"gelu_python_tanh", "gelu", 1},
    {"gelu_accurate", "gelu", 1},
    {"gelu", "gelu", 0},
    {"gelu_python", "gelu", 0},
    {"gelu_10", "gelu10", 0},
    {"quick_gelu", "silu", 1.702},
    {"silu", "silu", 1},
    {"swish", "silu", 1},
    {"mish", "mish", 0},
    {"relu", "relu", 0},
    {"relu2", "relu2", 0},
    {"relu6", "relu6", 0},
    {"hardswish", "hardswish", 0},
    {"laplace", "laplace", 0},
    {"sqrtsoftplus", "sqrtsoftplus", 0},
    {"leaky_relu", "leaky_relu", 0.01},
    {"linear", "leaky_relu", 1},
    {"prelu", "prelu", 0},
    {"xielu", "xielu", 0},
    {"tanh", "tanh", 0},
    {"sigmoid", "sigmoid", 0},
};

struct gpt2 {
    int64_t tokens, positions, width, inner, depth, heads;
    double epsilon;
    const struct activation *activation;
    unsigned scaling; /* bits of enum gpt2_scaling */
    bool is_tied;
};

bool
gpt2_is_activation(const char *type)
{
    for (size_t i = 0; i < ARRAY_LEN(activations); i++)
        if (!strcmp(activations[i].type, type))
            return true;
    return false;
}

const char *
gpt2_name_activation(const char *type, double option)
{
    for (size_t i = 0; i < ARRAY_LEN(activations); i++)
        if (!strcmp(activations[i].type, type) &&
            activations[i].option == option)
            return activations[i].name;
    return NULL;
}

double
gpt2_get_scale(unsigned scaling, int64_t head_size, size_t block)
{
    const double scale =
        scaling & GPT2_NOT_BY_SIZE ? 1 : 1 / sqrt((double)head_size);

    return scaling & GPT2_BY_BLOCK ? scale / (double)(block + 1) : scale;
}

/* ---- the output layer ---- */

static const struct stored_tensor *
find_tensor(const struct tensors_list *l, const char *name)
{
    size_t n;
    const struct stored_tensor *x = tensors_list_get(l, &n);

    while (n-- > 0)
        if (!strcmp(x[n].name, name))
            return &x[n];
    return NULL;
}

static bool
differ(const struct tensors_list *l, const struct stored_tensor *a,
       const struct stored_tensor *b)
{
    char x[CHUNK], y[CHUNK];
    bool is_same = a->n_bytes == b->n_bytes;

    for (uint64_t at = 0; is_same && at < a->n_bytes; at += CHUNK) {
        size_t n = a->n_bytes - at < CHUNK ? (size_t)(a->n_bytes - at) : CHUNK;

        is_same = tensors_list_read(l, a, at, x, n, NULL) == 0 &&
                  tensors_list_read(l, b, at, y, n, NULL) == 0 &&
                  !memcmp(x, y, n);
    }
    return !is_same;
}

/* `transformers` ties no tables that differ, whatever the settings say.  Errors
 * of the weights are left to their reader. */
static bool
has_own_head(const char *folder)
{
    char *file = pretrained_find_weights(folder, NULL);
    struct tensors_list *l = file ? tensors_list_open(file, NULL) : NULL;
    const struct stored_tensor *head =
        l ? find_tensor(l, "lm_head.weight") : NULL;
    const struct stored_tensor *table =
        head ? find_tensor(l, "transformer.wte.weight") : NULL;
    const bool has = table && differ(l, head, table);

    tensors_list_close(l);
    mem_free(file);
    return has;
}

/* ---- config.json ---- */

/* A size may have the name that other models of `transformers` use. */
static int
read_size(const struct jcur *config, const char *key, const char *alias,
          int64_t max, int64_t *size, struct err *err)
{
    return jcur_int_or(config, jcur_has(config, alias) ? alias : key, 0, max,
                       size, err);
}

int
gpt2_read_positions(const struct pretrained *p, int64_t *n, struct err *err)
{
    const struct jcur config = jcur_root(&p->config);

    *n = 1024;
    return read_size(&config, "n_positions", "max_position_embeddings",
                     INT32_MAX, n, err);
}

/* A name that is not in the table is rarely a typing error. */
static int
read_activation(struct gpt2 *g, const struct jcur *config, struct err *err)
{
    const struct jcur at = jcur_key(config, "activation_function");
    const char *name = activations[0].name;
    char shown[STR_SHOWN];

    if (jcur_str_or(config, at.key, &name, err) != 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LEN(activations); i++)
        if (!strcmp(activations[i].name, name)) {
            g->activation = &activations[i];
            return 0;
        }
    jcur_fail(&at, err,
              "\"%s\" is not supported; ebsp-layers(5) lists the activations",
              str_show(shown, name));
    return -1;
}

/* "reorder_and_upcast_attn" changes nothing in float32. */
static int
read_functions(struct gpt2 *g, const struct jcur *config, struct err *err)
{
    bool by_size = true, by_block = false;

    if (jcur_bool_or(config, "scale_attn_weights", &by_size, err) != 0 ||
        jcur_bool_or(config, "scale_attn_by_inverse_layer_idx", &by_block,
                     err) != 0)
        return -1;
    g->scaling =
        (by_size ? 0 : GPT2_NOT_BY_SIZE) | (by_block ? GPT2_BY_BLOCK : 0);
    if (read_activation(g, config, err) != 0)
        return -1;
    return jcur_num_or(config, "layer_norm_epsilon", 0, 1, &g->epsilon, err);
}

static int
read_config(struct gpt2 *g, const struct pretrained *p, struct err *err)
{
    static const char *const types[] = {"gpt2", NULL};
    const struct jcur config = jcur_root(&p->config);
    int type;

    *g = (struct gpt2){.tokens = 50257,
                       .width = 768,
                       .depth = 12,
                       .heads = 12,
                       .epsilon = 1e-5,
                       .is_tied = true};
    if (jcur_enum_or(&config, "model_type", types, &type, err) != 0 ||
        read_functions(g, &config, err) != 0 ||
        gpt2_read_positions(p, &g->positions, err) != 0 ||
        jcur_int_or(&config, "vocab_size", 1, INT32_MAX, &g->tokens, err) !=
            0 ||
        read_size(&config, "n_embd", "hidden_size", INT32_MAX, &g->width,
                  err) != 0 ||
        read_size(&config, "n_layer", "num_hidden_layers", MAX_BLOCKS,
                  &g->depth, err) != 0 ||
        read_size(&config, "n_head", "num_attention_heads", INT32_MAX,
                  &g->heads, err) != 0 ||
        jcur_bool_or(&config, "tie_word_embeddings", &g->is_tied, err) != 0)
        return -1;
    g->inner = json_integer_value(json_object_get(config.v, "n_inner"));
    g->inner = g->inner > 0 ? g->inner : 4 * g->width;
    g->is_tied = g->is_tied && !has_own_head(p->folder);
    return 0;
}

/* ---- layers ---- */

static json_t *
make_norm(const struct gpt2 *g)
{
    return json_pack("{s:s, s:f}", "type", "layernorm", "epsilon", g->epsilon);
}

static json_t *
make_dense(int64_t units)
{
    return json_pack("{s:s, s:I, s:b}", "type", "dense", "units",
                     (json_int_t)units, "transposed", true);
}

/* Sizes that do not fit are left to the reader of the layer. */
static json_t *
make_attention(const struct gpt2 *g, size_t block)
{
    if (g->scaling == 0 || g->heads == 0 || g->width < g->heads)
        return json_pack("{s:s, s:I}", "type", "attention", "heads",
                         (json_int_t)g->heads);
    return json_pack("{s:s, s:I, s:f}", "type", "attention", "heads",
                     (json_int_t)g->heads, "scale",
                     gpt2_get_scale(g->scaling, g->width / g->heads, block));
}

static json_t *
make_activation(const struct activation *a)
{
    if (!strcmp(a->type, "silu"))
        return json_pack("{s:s, s:f}", "type", a->type, "beta", a->option);
    if (!strcmp(a->type, "leaky_relu"))
        return json_pack("{s:s, s:f}", "type", a->type, "slope", a->option);
    if (!strcmp(a->type, "gelu") && a->option > 0)
        return json_pack("{s:s, s:s}", "type", a->type, "approximate", "tanh");
    return json_pack("{s:s}", "type", a->type);
}

/* Takes the name and the layer.  -1: out of memory. */
static int
append(json_t *layers, json_t *name, json_t *layer)
{
    int r = json_object_set_new(layer, "name", name);

    return r | json_array_append_new(layers, layer);
}

static int
append_block(json_t *layers, const struct gpt2 *g, int i)
{
    const struct {
        const char *name;
        json_t *layer;
    } block[] = {
        {"ln_1", make_norm(g)},
        {"attn.c_attn", make_dense(3 * g->width)},
        {"attn.heads", make_attention(g, (size_t)i)},
        {"attn.c_proj", make_dense(g->width)},
        {"ln_2", make_norm(g)},
        {"mlp.c_fc", make_dense(g->inner)},
        {"mlp.act", make_activation(g->activation)},
        {"mlp.c_proj", make_dense(g->width)},
    };
    int r = 0;

    for (size_t k = 0; k < ARRAY_LEN(block); k++)
        r |= append(layers, json_sprintf("h.%d.%s", i, block[k].name),
                    block[k].layer);
    return r;
}

static int
append_all(json_t *layers, const struct gpt2 *g)
{
    int r =
        append(layers, json_string("wte"),
               json_pack("{s:s, s:I, s:I, s:I}", "type", "embedding", "tokens",
                         (json_int_t)g->tokens, "units", (json_int_t)g->width,
                         "positions", (json_int_t)g->positions));

    for (int i = 0; r == 0 && i < g->depth; i++)
        r = append_block(layers, g, i);
    r |= append(layers, json_string("ln_f"), make_norm(g));
    r |= append(layers, json_string("lm_head"),
                g->is_tied
                    ? json_pack("{s:s}", "type", "unembedding")
                    : json_pack("{s:s, s:b}", "type", "dense", "bias", false));
    return r | append(layers, json_string("loss"),
                      json_pack("{s:s}", "type", "softmax_cross_entropy"));
}

json_t *
gpt2_read_layers(const struct pretrained *p, struct err *err)
{
    struct gpt2 g;
    json_t *layers;

    if (timm_is_model(p)) {
        err_set(err, ERR_CONFIG,
                "%s describes a network of timm for photos, but this job needs "
                "a GPT-2; see the jobs resnet18 and resnet50",
                p->config.name);
        return NULL;
    }
    if (read_config(&g, p, err) != 0)
        return NULL;
    layers = json_array();
    if (append_all(layers, &g) == 0)
        return layers;
    json_decref(layers);
    err_nomem(err);
    return NULL;
}
