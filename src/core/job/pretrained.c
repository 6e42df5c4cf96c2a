/* SPDX-License-Identifier: Apache-2.0 */
/* What a language model takes from the one that it starts from, besides the
 * parameters.  These mean nothing with other tokens. */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/fit.h"
#include "core/job/start.h"
#include "data/text/tokenizer.h"
#include "nn/repeat.h"
#include "nn/tensors.h"

#include <string.h>

#define ORIGIN "init_from"
#define BLOCK  "layers.h.layers." /* the layers that the job gpt2 repeats */

/* ---- the tokenizer ---- */

/* The metadata "ebsp_data" of a model file, a checkpoint or a run; or NULL. */
static char *
load_encoding(const char *path, bool may_be_run)
{
    char *file =
        fs_is_dir(path) ? fs_join(path, "model.safetensors") : mem_strdup(path);
    char *text = file ? tensors_load_meta(file, "ebsp_data", NULL) : NULL;
    char **names = NULL;
    size_t n = 0;

    mem_free(file);
    if (!text && may_be_run)
        (void)fs_list(path, &names, &n, NULL);
    for (size_t i = 0; !text && i < n; i++) {
        char *inner = fs_join(path, names[i]);

        text = inner ? load_encoding(inner, false) : NULL;
        mem_free(inner);
    }
    fs_names_free(names, n);
    return text;
}

/* A new reference to the tokenizer in a model of ebsp; or NULL. */
static json_t *
find_stored(const char *model)
{
    char *text = load_encoding(model, true);
    json_t *encoding = text ? json_loads(text, 0, NULL) : NULL;
    json_t *stored = json_incref(json_object_get(encoding, "tokenizer"));

    json_decref(encoding);
    mem_free(text);
    return stored;
}

static int
read_file(const char *file, json_t **stored, struct err *err)
{
    struct tokenizer *t = tokenizer_open(file, err);

    if (!t)
        return -1;
    *stored = tokenizer_store(t);
    tokenizer_free(t);
    return *stored ? 0 : err_nomem(err);
}

/* The job gets the tokenizer itself and not its path, because workers on other
 * hosts and later sessions may not have the model. */
static int
take_tokenizer(struct json_doc *doc, const char *model, struct err *err)
{
    char *file = fs_join(model, "tokenizer.json");
    json_t *stored = NULL;
    int r = 0;

    if (!file)
        return err_nomem(err);
    if (fs_exists(file))
        r = read_file(file, &stored, err);
    else
        stored = find_stored(model);
    if (stored && json_object_set_new(json_object_get(doc->root, "data"),
                                      "tokenizer", stored) != 0)
        r = err_nomem(err);
    mem_free(file);
    return r;
}

/* ---- config.json of a GPT-2 ---- */

/* Settings with which `transformers` would compute something else. */
static int
check_config(const struct jcur *config, struct err *err)
{
    static const char *const tanh_gelu[] = {"gelu_new", "gelu_pytorch_tanh",
                                            "gelu_fast", NULL};
    static const struct {
        const char *key;
        bool value;
    } fixed[] = {{"scale_attn_weights", true},
                 {"scale_attn_by_inverse_layer_idx", false},
                 {"tie_word_embeddings", true},
                 {"add_cross_attention", false}};
    int activation = 0;

    for (size_t i = 0; i < ARRAY_LEN(fixed); i++) {
        struct jcur at = jcur_key(config, fixed[i].key);

        if (json_is_boolean(at.v) && json_is_true(at.v) != fixed[i].value)
            return jcur_fail(&at, err, "expected %s, as GPT-2 has it",
                             fixed[i].value ? "true" : "false");
    }
    return jcur_enum_or(config, "activation_function", tanh_gelu, &activation,
                        err);
}

static int
set_size(struct json_doc *doc, const char *path, int64_t size, struct err *err)
{
    return json_doc_origin(doc, path)
               ? 0
               : json_doc_set_count(doc, path, (uint64_t)size, ORIGIN, err);
}

static int
take_sizes(struct json_doc *doc, const struct jcur *config, struct err *err)
{
    int64_t tokens = 50257, positions = 1024, width = 768, depth = 12,
            heads = 12;
    const json_int_t inner =
        json_integer_value(json_object_get(config->v, "n_inner"));
    const json_t *context =
        json_array_get(json_object_get(doc->root, "input"), 0);
    int r = 0;

    if (jcur_int_or(config, "vocab_size", 1, INT32_MAX, &tokens, err) != 0 ||
        jcur_int_or(config, "n_positions", 1, INT32_MAX, &positions, err) !=
            0 ||
        jcur_int_or(config, "n_embd", 1, INT32_MAX, &width, err) != 0 ||
        jcur_int_or(config, "n_layer", 1, INT32_MAX, &depth, err) != 0 ||
        jcur_int_or(config, "n_head", 1, INT32_MAX, &heads, err) != 0)
        return -1;
    if (json_integer_value(context) > positions &&
        !json_doc_origin(doc, "input"))
        r |= set_size(doc, "input[0]", positions, err);
    r |= set_size(doc, "layers.wte.tokens", tokens, err);
    r |= set_size(doc, "layers.wte.positions", positions, err);
    r |= set_size(doc, "layers.wte.units", width, err);
    r |= set_size(doc, "layers.h.repeat", depth, err);
    r |= set_size(doc, BLOCK "attn.c_attn.units", 3 * width, err);
    r |= set_size(doc, BLOCK "attn.heads.heads", heads, err);
    r |= set_size(doc, BLOCK "attn.c_proj.units", width, err);
    r |= set_size(doc, BLOCK "mlp.c_fc.units", inner > 0 ? inner : 4 * width,
                  err);
    r |= set_size(doc, BLOCK "mlp.c_proj.units", width, err);
    return r;
}

static int
take_epsilon(struct json_doc *doc, const struct jcur *config, struct err *err)
{
    static const char *const paths[] = {
        BLOCK "ln_1.epsilon", BLOCK "ln_2.epsilon", "layers.ln_f.epsilon"};
    double epsilon = 1e-5;
    char text[32];

    if (jcur_num_or(config, "layer_norm_epsilon", 0, 1, &epsilon, err) != 0)
        return -1;
    (void)str_printf(text, sizeof text, "%.9g", epsilon);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        if (!json_doc_origin(doc, paths[i]) &&
            json_doc_set(doc, paths[i], text, ORIGIN, err) != 0)
            return -1;
    return 0;
}

static int
take_config(struct json_doc *doc, const char *model, struct err *err)
{
    static const char *const gpt2[] = {"gpt2", NULL};
    char *path = fs_join(model, "config.json");
    struct json_doc config = {0};
    int r = path ? 0 : err_nomem(err), type;

    if (path && fs_exists(path) &&
        (r = json_doc_load(&config, path, err)) == 0) {
        struct jcur root = jcur_root(&config);

        if (jcur_enum_or(&root, "model_type", gpt2, &type, err) != 0 ||
            check_config(&root, err) != 0 || take_sizes(doc, &root, err) != 0 ||
            take_epsilon(doc, &root, err) != 0)
            r = -1;
    }
    json_doc_release(&config);
    mem_free(path);
    return r;
}

/* ---- all ---- */

int
fit_to_pretrained(struct json_doc *doc, const char *job_dir, struct err *err)
{
    const json_t *data = json_object_get(doc->root, "data");
    const char *type = json_string_value(json_object_get(data, "type"));
    char *model = NULL;
    int r = 0;

    if (type && !strcmp(type, "text"))
        r = start_resolve(doc, job_dir, &model, err);
    if (model && !json_doc_origin(doc, "data.tokenizer"))
        r = take_tokenizer(doc, model, err);
    if (model && r == 0 && repeat_has_path(doc->root, "layers.h.repeat"))
        r = take_config(doc, model, err);
    mem_free(model);
    return r;
}
