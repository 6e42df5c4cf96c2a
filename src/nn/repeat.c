/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/repeat.h"

#include "base/err.h"
#include "base/str.h"
#include "nn/layer.h"

#include <ctype.h>
#include <string.h>

struct unroller {
    json_t *layers;  /* the result so far */
    json_t *sources; /* for json_doc.sources */
    size_t n_named;  /* the first layers, which have their names */
    json_t *counts;  /* of these, for graph_name_further_layers */
    /* The name of what the next layer reads by default, or NULL if that is the
     * last of `layers`.  It is set behind a layer that was left out. */
    const char *before;
    struct err *err;
};

/* One repetition of a group, or the job's own list. */
struct scope {
    const struct scope *outer;
    char prefix[LAYER_NAME];  /* "block.2." */
    json_t *names;            /* a name as it is written -> the full name */
    const json_t *only_first; /* NULL in the first repetition */
};

static int add_list(struct unroller *u, const struct scope *s,
                    const struct jcur *list);

static const char *
get_name(const json_t *layer)
{
    return json_string_value(json_object_get(layer, "name"));
}

static bool
is_group(const json_t *v)
{
    return !json_object_get(v, "type") &&
           (json_object_get(v, "repeat") || json_object_get(v, "layers"));
}

/* What follows "NAME." in the text; "" if it is the name, else NULL. */
static const char *
skip_name(const char *text, const char *name)
{
    size_t n = name ? strlen(name) : 0;

    if (n == 0 || !text || strncmp(text, name, n) != 0)
        return NULL;
    return text[n] == '.' ? text + n + 1 : text[n] ? NULL : "";
}

/* ---- names ---- */

/* The full name of a layer that is written in this scope or around it. */
static json_t *
resolve(const struct scope *s, json_t *name)
{
    for (; s && json_is_string(name); s = s->outer) {
        json_t *full = json_object_get(s->names, json_string_value(name));

        if (full)
            return full;
    }
    return name;
}

static int
resolve_inputs(const struct scope *s, json_t *layer)
{
    json_t *input = json_object_get(layer, "input");
    int r = 0;

    if (input && !json_is_array(input))
        return json_object_set(layer, "input", resolve(s, input));
    for (size_t i = 0; r == 0 && i < json_array_size(input); i++)
        r = json_array_set(input, i, resolve(s, json_array_get(input, i)));
    return r;
}

/* The name of what the next layer reads by default; NULL: out of memory. */
static const char *
find_before(struct unroller *u)
{
    json_t *last = json_array_get(u->layers, json_array_size(u->layers) - 1);

    if (u->before)
        return u->before;
    if (get_name(last))
        return get_name(last);
    if (graph_name_further_layers(u->layers, u->n_named, u->counts, u->err) !=
        0)
        return NULL;
    u->n_named = json_array_size(u->layers);
    /* A malformed layer has no name; graph_new will refuse it. */
    return get_name(last) ? get_name(last) : "input";
}

/* ---- layers ---- */

/* Removes the keys that only the first repetition has.  Returns false if only
 * that has the layer at all. */
static bool
trim(const struct scope *s, const char *name, json_t *layer)
{
    for (size_t i = 0; i < json_array_size(s->only_first); i++) {
        const char *key = skip_name(
            json_string_value(json_array_get(s->only_first, i)), name);

        if (key && !*key)
            return false;
        if (key)
            (void)json_object_del(layer, key);
    }
    return true;
}

/* A layer that is left out passes on its (first) input. */
static int
leave_out(struct unroller *u, const struct scope *s, const char *name,
          const json_t *layer)
{
    const json_t *input = json_object_get(layer, "input");
    const char *source = json_string_value(
        json_is_array(input) ? json_array_get(input, 0) : input);

    if (json_object_set_new(s->names, name,
                            json_string(source ? source : find_before(u))) != 0)
        return -1;
    u->before = json_string_value(json_object_get(s->names, name));
    return 0;
}

/* `layer` is a copy of the one at `at`.  -1: out of memory. */
static int
place_layer(struct unroller *u, const struct scope *s, const struct jcur *at,
            json_t *layer)
{
    const char *name = get_name(at->v);
    bool stays = trim(s, name, layer);
    char path[32];

    if (resolve_inputs(s, layer) != 0)
        return -1;
    if (!stays)
        return leave_out(u, s, name, layer);
    if (u->before && json_is_object(layer) &&
        !json_object_get(layer, "input") &&
        json_object_set_new(layer, "input", json_string(u->before)) != 0)
        return -1;
    u->before = NULL;
    if (name && s->outer &&
        (json_object_set_new(layer, "name",
                             json_sprintf("%s%s", s->prefix, name)) != 0 ||
         json_object_set(s->names, name, json_object_get(layer, "name")) != 0))
        return -1;
    str_printf(path, sizeof path, "layers[%zu]", json_array_size(u->layers));
    return json_array_append(u->layers, layer) != 0
               ? -1
               : json_object_set_new(u->sources, path, jcur_steps(at));
}

static int
add_layer(struct unroller *u, const struct scope *s, const struct jcur *at)
{
    json_t *layer;
    int r;

    if (json_array_size(u->layers) == GRAPH_MAX_LAYERS)
        return jcur_fail(at, u->err, "more than %d layers up to this one",
                         GRAPH_MAX_LAYERS);
    layer = json_deep_copy(at->v);
    r = layer ? place_layer(u, s, at, layer) : -1;
    json_decref(layer);
    return r == 0 ? 0 : err_nomem(u->err);
}

/* ---- groups ---- */

/* Is the text the name of one of the layers, or "NAME.KEY" with one of its
 * options? */
static bool
is_part(const json_t *layers, const char *text)
{
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const json_t *layer = json_array_get(layers, i);
        const char *key = skip_name(text, get_name(layer));

        if (key && !is_group(layer) && (!*key || json_object_get(layer, key)))
            return true;
    }
    return false;
}

static int
check_only_first(const struct jcur *group, struct err *err)
{
    struct jcur list = jcur_key(group, "only_first");
    size_t n = 0;

    if (list.v && jcur_array(&list, 0, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++) {
        struct jcur at = jcur_at(&list, i);

        if (!is_part(json_object_get(group->v, "layers"),
                     json_string_value(at.v)))
            return jcur_fail(&at, err,
                             "expected the name of a layer of this group, or "
                             "one of its keys, such as \"conv1.stride\"");
    }
    return 0;
}

static int
add_repetition(struct unroller *u, struct scope *s, const struct jcur *group)
{
    struct jcur list = jcur_key(group, "layers");
    size_t n = json_array_size(u->layers);

    s->names = json_pack("{s:s}", "input", find_before(u));
    if (!s->names)
        return err_nomem(u->err);
    if (add_list(u, s, &list) != 0)
        return -1;
    if (json_array_size(u->layers) == n || u->before)
        return jcur_fail(group, u->err,
                         "the last layer of a group must be in every "
                         "repetition");
    return 0;
}

static int
add_group(struct unroller *u, const struct scope *outer, const struct jcur *at)
{
    static const char *const keys[] = {"name", "repeat", "only_first", "layers",
                                       NULL};
    struct jcur list = jcur_key(at, "layers");
    const char *name;
    int64_t count;
    size_t n;
    int r = 0;

    if (jcur_object(at, keys, u->err) != 0 ||
        jcur_str(at, "name", &name, u->err) != 0 ||
        jcur_int(at, "repeat", 1, GRAPH_MAX_LAYERS, &count, u->err) != 0 ||
        jcur_array(&list, 1, &n, u->err) != 0 ||
        check_only_first(at, u->err) != 0)
        return -1;
    for (int i = 0; r == 0 && i < count; i++) {
        struct scope s = {.outer = outer};

        if (!str_printf(s.prefix, sizeof s.prefix, "%s%s.%d.", outer->prefix,
                        name, i))
            return jcur_fail(at, u->err,
                             "the names of the layers would have more than %d "
                             "characters",
                             LAYER_NAME - 1);
        s.only_first = i > 0 ? json_object_get(at->v, "only_first") : NULL;
        r = add_repetition(u, &s, at);
        json_decref(s.names);
    }
    return r;
}

static int
add_list(struct unroller *u, const struct scope *s, const struct jcur *list)
{
    for (size_t i = 0; i < json_array_size(list->v); i++) {
        struct jcur at = jcur_at(list, i);

        if ((is_group(at.v) ? add_group : add_layer)(u, s, &at) != 0)
            return -1;
    }
    return 0;
}

int
repeat_unroll(struct json_doc *job, struct err *err)
{
    struct jcur root = jcur_root(job), list = jcur_key(&root, "layers");
    struct unroller u = {.err = err};
    const struct scope top = {0};
    bool has_group = false;
    int r;

    for (size_t i = 0; i < json_array_size(list.v); i++)
        has_group |= is_group(json_array_get(list.v, i));
    if (!has_group)
        return 0;
    u.layers = json_array();
    u.sources = json_object();
    u.counts = json_object();
    r = u.layers && u.sources && u.counts ? add_list(&u, &top, &list)
                                          : err_nomem(err);
    if (r == 0 && json_object_set(job->root, "layers", u.layers) != 0)
        r = err_nomem(err);
    json_decref(u.layers);
    json_decref(u.counts);
    job->sources = u.sources;
    return r;
}

bool
repeat_has_path(const json_t *job, const char *path)
{
    const json_t *layers = json_object_get(job, "layers");

    for (size_t i = 0; i < json_array_size(layers); i++) {
        const json_t *v = json_array_get(layers, i);
        const char *key = skip_name(skip_name(path, "layers"), get_name(v));

        if (key && is_group(v) && !isdigit((unsigned char)*key))
            return true;
    }
    return false;
}
