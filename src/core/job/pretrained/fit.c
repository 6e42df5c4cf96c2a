/* SPDX-License-Identifier: Apache-2.0 */
/* What a language model takes from the one that it starts from, besides the
 * parameters.  These mean nothing with other tokens or in other layers. */
#include "core/job/fit.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/pretrained/changes.h"
#include "core/job/pretrained/gpt2.h"
#include "core/job/start.h"
#include "data/text/tokenizer.h"
#include "nn/repeat.h"

#include <string.h>

#define ORIGIN "init_from"
#define BLOCKS "h" /* the group that the job gpt2 repeats */

struct fit {
    struct json_doc *doc; /* the job */
    const char *job_dir;
    const struct job_override *override;
    size_t n_overrides;
    struct pretrained model;
    json_t *layers;    /* of the model, unrolled; or NULL */
    uint32_t n_tokens; /* of the model's tokenizer if the job has it, else 0 */
    bool is_gpt2;      /* both have the layers of GPT-2, of whatever size */
    struct changes changes;
    struct err *err;
};

static json_t *
get_layers(const struct fit *f)
{
    return json_object_get(f->doc->root, "layers");
}

/* Returns the index of the layer, or the size of the list. */
static size_t
find_layer(const json_t *layers, const char *name)
{
    size_t i = 0;

    while (i < json_array_size(layers) &&
           strcmp(json_get_text(json_array_get(layers, i), "name"), name) != 0)
        i++;
    return i;
}

/* Sets the whole number at a path of the job, where it has `was`. */
static int
set_count(struct fit *f, const char *path, const char *shown, const json_t *was,
          uint64_t count)
{
    json_t *value = json_integer((json_int_t)count);

    changes_add(&f->changes, NULL, shown, was, value);
    json_decref(value);
    return json_doc_set_count(f->doc, path, count, ORIGIN, f->err);
}

/* ---- the tokenizer ---- */

/* A model whose tokenizer cannot be read may still be trained with another. */
static int
take_ends(struct fit *f)
{
    struct tokenizer *t = pretrained_open_tokenizer(&f->model, NULL);
    int r = fit_tokenizer(f->doc, f->job_dir, t, f->err);

    tokenizer_free(t);
    return r;
}

/* The job gets the tokenizer itself and not its path, because workers on other
 * hosts and later sessions may not have the model. */
static int
take_tokenizer(struct fit *f)
{
    struct tokenizer *t;
    int r;

    if (!pretrained_has_tokenizer(&f->model))
        return 0;
    if (json_doc_origin(f->doc, "data.tokenizer"))
        return take_ends(f);
    t = pretrained_open_tokenizer(&f->model, f->err);
    if (!t)
        return -1;
    f->n_tokens = tokenizer_get_count(t);
    r = json_object_set_new(json_object_get(f->doc->root, "data"), "tokenizer",
                            tokenizer_store(t));
    tokenizer_free(t);
    return r == 0 ? 0 : err_nomem(f->err);
}

/* ---- the number of blocks ---- */

static uint64_t
count_blocks(const json_t *layers)
{
    uint64_t n = 0;
    char prefix[32];

    for (size_t i = 0; i < json_array_size(layers); i++) {
        str_printf(prefix, sizeof prefix, BLOCKS ".%llu.",
                   (unsigned long long)n);
        n += !strncmp(json_get_text(json_array_get(layers, i), "name"), prefix,
                      strlen(prefix));
    }
    return n;
}

static int
read_layers(struct fit *f)
{
    const bool has_blocks =
        repeat_has_path(f->doc->root, "layers." BLOCKS ".repeat");

    if (has_blocks && f->model.folder) {
        f->is_gpt2 = true;
        f->layers = gpt2_read_layers(&f->model, f->err);
        return f->layers ? 0 : -1;
    }
    f->layers = json_incref(json_object_get(f->model.job.root, "layers"));
    f->is_gpt2 = has_blocks && count_blocks(f->layers) > 0;
    return 0;
}

static int
take_depth(struct fit *f)
{
    const size_t group = find_layer(get_layers(f), BLOCKS);
    const json_t *was =
        json_object_get(json_array_get(get_layers(f), group), "repeat");
    const uint64_t depth = count_blocks(f->layers);
    char path[48];

    str_printf(path, sizeof path, "layers[%zu].repeat", group);
    if (json_doc_origin(f->doc, path))
        return 0;
    return depth > 0 ? set_count(f, path, BLOCKS ".repeat", was, depth)
                     : json_array_remove(get_layers(f), group);
}

/* ---- single layers, once the groups are unrolled ---- */

/* Has an option set this key where layer i was written? */
static bool
is_set(const struct fit *f, size_t i, const char *key)
{
    char path[512];
    const json_t *steps;

    str_printf(path, sizeof path, "layers[%zu]", i);
    steps = json_object_get(f->doc->sources, path);
    if (steps)
        *path = '\0';
    for (size_t k = 1; k < json_array_size(steps); k += 2)
        str_printf(path + strlen(path), sizeof path - strlen(path),
                   "%slayers[%lld]", k > 1 ? "." : "",
                   json_integer_value(json_array_get(steps, k)));
    str_printf(path + strlen(path), sizeof path - strlen(path), ".%s", key);
    return json_doc_origin(f->doc, path);
}

/* Sets a key of layer i, unless an option has; NULL gives it its default. */
static int
set(struct fit *f, size_t i, const char *key, json_t *value)
{
    json_t *layer = json_array_get(get_layers(f), i);

    if (is_set(f, i, key))
        return 0;
    if (strcmp(key, "init") != 0)
        changes_add(&f->changes, json_get_text(layer, "name"), key,
                    json_object_get(layer, key), value);
    if (value)
        return json_object_set(layer, key, value) == 0 ? 0 : err_nomem(f->err);
    (void)json_object_del(layer, key);
    return 0;
}

static int
set_new(struct fit *f, size_t i, const char *key, json_t *value)
{
    int r = value ? set(f, i, key, value) : err_nomem(f->err);

    json_decref(value);
    return r;
}

/* Options for single layers are applied later.  Will one give layer i another
 * type than that of `from`?  Then the keys of `from` do not fit. */
static bool
will_differ(const struct fit *f, size_t i, const json_t *from)
{
    char by_name[512], by_index[48];
    bool differs = false;

    str_printf(by_name, sizeof by_name, "layers.%s.type",
               json_get_text(json_array_get(get_layers(f), i), "name"));
    str_printf(by_index, sizeof by_index, "layers[%zu].type", i);
    for (size_t k = 0; k < f->n_overrides; k++)
        if (!strcmp(f->override[k].path, by_name) ||
            !strcmp(f->override[k].path, by_index))
            differs = !json_is_type(from, f->override[k].value);
    return differs;
}

/* Takes the keys that decide what a layer computes. */
static int
take_keys(struct fit *f, size_t i, const json_t *from)
{
    static const char *const keys[] = {
        "type",    "units",       "bias", "transposed", "heads",
        "epsilon", "approximate", "beta", "slope",      "scale"};

    if (is_set(f, i, "type") || will_differ(f, i, from))
        return 0;
    for (size_t k = 0; k < ARRAY_LEN(keys); k++)
        if (set(f, i, keys[k], json_object_get(from, keys[k])) != 0)
            return -1;
    return 0;
}

static bool
is_activation(const json_t *layer)
{
    return gpt2_is_activation(json_get_text(layer, "type"));
}

/* A block that the model does not have is like its first. */
static const json_t *
find_namesake(const struct fit *f, const char *name)
{
    const json_t *found =
        json_array_get(f->layers, find_layer(f->layers, name));
    const size_t n = strlen(BLOCKS ".");
    char first[256];

    if (found || strncmp(name, BLOCKS ".", n) != 0)
        return found;
    str_printf(first, sizeof first, BLOCKS ".0%s",
               name + n + strspn(name + n, "0123456789"));
    return json_array_get(f->layers, find_layer(f->layers, first));
}

static int
take_namesakes(struct fit *f)
{
    json_t *layer;
    size_t i;

    json_array_foreach(get_layers(f), i, layer)
    {
        const json_t *from = find_namesake(f, json_get_text(layer, "name"));

        if (from &&
            (json_is_type(layer, json_get_text(from, "type")) ||
             (is_activation(layer) && is_activation(from))) &&
            take_keys(f, i, from) != 0)
            return -1;
    }
    return 0;
}

/* An output layer with a table of its own stays apart from the embedding, in
 * the model or in the job.  It has a unit for each row of the embedding. */
static int
take_head(struct fit *f)
{
    const size_t i = json_array_size(get_layers(f)) - 2;
    const json_t *head = json_array_get(get_layers(f), i);
    const json_t *from =
        json_array_get(f->layers, json_array_size(f->layers) - 2);
    const bool was_tied = json_is_type(head, "unembedding");

    if ((was_tied || json_is_type(head, "dense")) &&
        json_is_type(from, "dense") &&
        (set(f, i, "name", json_object_get(from, "name")) != 0 ||
         take_keys(f, i, from) != 0))
        return -1;
    if (was_tied && json_is_type(head, "dense") &&
        set_new(f, i, "init",
                json_pack("{s:s, s:f}", "type", "normal", "std", 0.02)) != 0)
        return -1;
    return json_is_type(head, "dense")
               ? set_new(f, i, "units", json_string("classes"))
               : 0;
}

/* ---- the tables of the embedding ---- */

/* The table keeps its spare rows as long as it keeps its tokenizer. */
static int
take_tokens(struct fit *f, const json_t *embedding, const json_t *from)
{
    const bool is_open = !strcmp(json_get_text(embedding, "tokens"), "classes");
    json_t *rows = json_object_get(from, "tokens");

    if (f->n_tokens == 0 && pretrained_has_tokenizer(&f->model))
        return f->is_gpt2 ? set_new(f, 0, "tokens", json_string("classes")) : 0;
    if (is_open && json_get_whole(rows) == f->n_tokens)
        return 0;
    return f->is_gpt2 || (is_open && f->n_tokens > 0)
               ? set(f, 0, "tokens", rows)
               : 0;
}

static json_int_t
get_context(const json_t *job)
{
    return json_get_whole(json_array_get(json_object_get(job, "input"), 0));
}

/* The table keeps its size in a shorter context, and grows for a longer one
 * that has been asked for. */
static int
take_positions(struct fit *f, const json_t *embedding, const json_t *from)
{
    const json_t *given = json_object_get(from, "positions");
    const json_int_t rows =
        given ? json_get_whole(given) : get_context(f->model.job.root);
    json_int_t context = get_context(f->doc->root);

    if (f->is_gpt2 && context > rows && !json_doc_origin(f->doc, "input[0]")) {
        context = rows;
        if (set_count(f, "input[0]", "input",
                      json_array_get(json_object_get(f->doc->root, "input"), 0),
                      (uint64_t)rows) != 0)
            return -1;
    }
    if (json_object_get(embedding, "positions") ? !f->is_gpt2 : rows <= context)
        return 0;
    return set_new(f, 0, "positions",
                   json_integer(rows > context ? rows : context));
}

/* ---- all ---- */

static int
take_all(struct fit *f)
{
    const json_t *embedding, *from;

    if (take_tokenizer(f) != 0 || read_layers(f) != 0 ||
        (f->is_gpt2 && take_depth(f) != 0) ||
        repeat_unroll(f->doc, f->err) != 0)
        return -1;
    embedding = json_array_get(get_layers(f), 0);
    from = json_array_get(f->layers, 0);
    if (!json_is_type(embedding, "embedding") ||
        !json_is_type(from, "embedding"))
        return 0;
    if (f->is_gpt2 && (take_namesakes(f) != 0 || take_head(f) != 0))
        return -1;
    return take_tokens(f, embedding, from) == 0
               ? take_positions(f, embedding, from)
               : -1;
}

int
fit_to_pretrained(struct json_doc *doc, const char *job_dir,
                  const struct job_override *o, size_t n, char **note,
                  struct err *err)
{
    struct fit f = {.doc = doc,
                    .job_dir = job_dir,
                    .override = o,
                    .n_overrides = n,
                    .changes = CHANGES_INIT,
                    .err = err};
    char *path = NULL;
    int r = 0;

    if (json_is_type(json_object_get(doc->root, "data"), "text"))
        r = start_resolve(doc, job_dir, &path, err);
    if (path)
        r = pretrained_open(&f.model, path, err) == 0 ? take_all(&f) : -1;
    if (r == 0 && note)
        r = changes_describe(&f.changes, note, err);
    changes_release(&f.changes);
    pretrained_release(&f.model);
    json_decref(f.layers);
    mem_free(path);
    return r;
}
