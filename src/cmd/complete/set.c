/* SPDX-License-Identifier: Apache-2.0 */
/* Completes keys of a job and their values, "optimizer.lr=", from the schema
 * in the folder of the installed jobs. */
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/str.h"
#include "cmd/complete/complete.h"

#include <string.h>

#define SCHEMA    "ebsp-job.schema.json"
#define MAX_KEY   64
#define MAX_DEPTH 16 /* for references inside the schema */

/* Keys whose values the schema describes only as text. */
static const struct {
    const char *key, *kind; /* as in kind.c */
} texts[] = {
    {"compress", "CODEC"},
    {"compress_back", "CODEC"},
    {"data_dir", "DIR"},
    {"policy", "SPEC"},
};

static const json_t *
resolve(const json_t *schema, const json_t *node)
{
    static const char begin[] = "#/$defs/";
    const char *ref = json_string_value(json_object_get(node, "$ref"));

    if (!ref || strncmp(ref, begin, sizeof begin - 1) != 0)
        return node;
    return json_object_get(json_object_get(schema, "$defs"),
                           ref + sizeof begin - 1);
}

/* True if the node has keys of its own. */
static bool
is_object(const json_t *schema, const json_t *node, int depth)
{
    const json_t *all, *one;
    size_t i;

    node = resolve(schema, node);
    if (json_object_get(node, "properties"))
        return true;
    all = json_object_get(node, "oneOf");
    json_array_foreach(all, i,
                       one) if (depth < MAX_DEPTH &&
                                is_object(schema, one, depth + 1)) return true;
    return false;
}

static void
offer_keys(struct completion *c, const json_t *schema, json_t *keys)
{
    for (void *at = json_object_iter(keys); at;
         at = json_object_iter_next(keys, at)) {
        const char *key = json_object_iter_key(at);
        const json_t *node = json_object_iter_value(at);
        const json_t *about = json_object_get(node, "description");
        char *text =
            mem_printf("%s%s", key, is_object(schema, node, 0) ? "." : "=");

        if (!about)
            about = json_object_get(resolve(schema, node), "description");
        if (text && *key != '$')
            complete_offer(c, text, json_string_value(about));
        mem_free(text);
    }
}

static void
offer_values(struct completion *c, const json_t *node)
{
    const json_t *all = json_object_get(node, "enum"), *one;
    const char *type = json_string_value(json_object_get(node, "type"));
    const char *only = json_string_value(json_object_get(node, "const"));
    size_t i;

    json_array_foreach(all, i, one) if (json_is_string(one))
        complete_offer(c, json_string_value(one), NULL);
    if (only)
        complete_offer(c, only, NULL);
    if (type && !strcmp(type, "boolean"))
        complete_kind(c, "true|false");
}

/* Follows `path` from this node of the schema, and makes the offers. `path` is
 * the rest of what was typed, such as "optimizer.lr=". */
static void
follow(struct completion *c, const json_t *schema, const json_t *node,
       const char *path, int depth)
{
    const json_t *all, *one;
    json_t *keys;
    char key[MAX_KEY];
    size_t i, n = strcspn(path, ".=");

    node = resolve(schema, node);
    all = json_object_get(node, "oneOf");
    json_array_foreach(all, i, one) if (depth < MAX_DEPTH)
        follow(c, schema, one, path, depth + 1);
    keys = json_object_get(node, "properties");
    if (path == c->value) {
        offer_keys(c, schema, keys);
        return;
    }
    node = str_printf(key, sizeof key, "%.*s", (int)n, path)
               ? json_object_get(keys, key)
               : NULL;
    if (!node)
        return;
    if (path[n] == '=')
        offer_values(c, resolve(schema, node));
    else if (depth < MAX_DEPTH)
        follow(c, schema, node, path + n + 1, depth + 1);
}

static bool
complete_text(struct completion *c, const char *path)
{
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        size_t n = strlen(texts[i].key);

        if (strncmp(path, texts[i].key, n) != 0 || path[n] != '=')
            continue;
        complete_kind(c, texts[i].kind);
        return true;
    }
    return false;
}

/* Loads the schema from the first folder that has it. */
static int
load_schema(struct json_doc *doc)
{
    struct err err = ERR_INIT;
    char **folders;
    size_t n;
    int r = -1;

    if (installed_folders(INSTALLED_JOBS, &folders, &n, &err) != 0)
        return -1;
    for (size_t i = 0; i < n && r != 0; i++) {
        char *path = fs_join(folders[i], SCHEMA);

        r = path && fs_exists(path) ? json_doc_load(doc, path, &err) : -1;
        mem_free(path);
    }
    fs_names_free(folders, n);
    return r;
}

void
complete_set(struct completion *c)
{
    const char *path = c->value, *equals = strchr(path, '=');
    const char *dot = strrchr(path, '.');
    struct json_doc doc = {0};

    c->value = equals ? equals + 1 : dot ? dot + 1 : path;
    if ((equals && complete_text(c, path)) || load_schema(&doc) != 0)
        return;
    follow(c, doc.root, doc.root, path, 0);
    json_doc_release(&doc);
}
