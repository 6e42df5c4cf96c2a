/* SPDX-License-Identifier: Apache-2.0 */
#include "data/fetch/hub.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/rng.h"
#include "data/fetch/download.h"
#include "data/fetch/http.h"
#include "data/fetch/sums.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define ENDPOINT "https://huggingface.co"

struct hub {
    const char *model;
    char *endpoint; /* without a slash at its end */
    char *parent;   /* the folder in which that of the model lies */
    struct fetch_options options;
    struct json_doc list; /* of the model's files */
};

static int
read_environment(struct hub *h, struct err *err)
{
    const char *endpoint = getenv("HF_ENDPOINT"), *token = getenv("HF_TOKEN");
    size_t n;

    if (!endpoint || !*endpoint)
        endpoint = ENDPOINT;
    /* The sums come from there, and the token goes there. */
    if (strncasecmp(endpoint, "https://", 8) != 0)
        return err_set(err, ERR_CONFIG,
                       "HF_ENDPOINT: expected an address with https://");
    for (const char *p = token; p && *p; p++)
        if (!isgraph((unsigned char)*p))
            return err_set(err, ERR_CONFIG,
                           "HF_TOKEN has a space or a line break in it");
    h->options.token = token && *token ? token : NULL;
    h->options.mirror = NULL;
    for (n = strlen(endpoint); endpoint[n - 1] == '/';)
        n--;
    h->endpoint = mem_printf("%.*s", (int)n, endpoint);
    return h->endpoint ? 0 : err_nomem(err);
}

/* The hub gives the same answer for a model that does not exist and for one
 * that the user may not see. */
static int
explain(const struct err *why, struct err *err)
{
    return err_set(err, why->code, "%s%s", why->text,
                   strstr(why->text, "answered \"40")
                       ? "; check the name, and HF_TOKEN if the model is "
                         "private or gated"
                       : "");
}

static int
load_list(struct hub *h, const char *url, const char *path, const char *part,
          struct err *err)
{
    const struct download d = {.name = h->model,
                               .url = &url,
                               .n_urls = 1,
                               .path = path,
                               .part = part,
                               .token = h->options.token,
                               .max_bytes = JSON_MAX_BYTES,
                               .timeout_s = h->options.timeout_s,
                               .warn = h->options.say};
    int r = download(&d, err);

    if (r == 0 && json_doc_load(&h->list, path, NULL) != 0)
        r = err_set(err, ERR_SYS, "%s: expected a list of files", url);
    http_forget(part);
    (void)fs_remove(path, NULL);
    return r;
}

/* Other processes may ask at the same time, so each uses a file of its own. */
static int
get_list(struct hub *h, struct err *err)
{
    char *url, *path, *part;
    uint64_t unique;
    int r;

    if (rng_secret(&unique, sizeof unique) != 0)
        return err_errno(err, "random numbers");
    url = mem_printf("%s/api/models/%s/tree/main", h->endpoint, h->model);
    path = mem_printf("%s/.list-%" PRIx64, h->parent, unique);
    part = path ? mem_printf("%s.part", path) : NULL;
    r = url && part ? load_list(h, url, path, part, err) : err_nomem(err);
    mem_free(url);
    mem_free(path);
    mem_free(part);
    return r;
}

static const char *
get_text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* Git keeps small files itself, and large ones by their SHA-256 ("lfs"). */
static bool
find_file(const struct hub *h, const char *name, struct set_file *file)
{
    const json_t *entry;
    size_t i;

    json_array_foreach(h->list.root, i, entry)
    {
        const char *path = get_text(entry, "path");
        const char *sha256 = get_text(json_object_get(entry, "lfs"), "oid");
        json_int_t size = json_integer_value(json_object_get(entry, "size"));

        if (!path || strcmp(path, name) != 0 || size <= 0 ||
            !get_text(entry, "oid"))
            continue;
        *file =
            (struct set_file){.name = name,
                              .n_bytes = (uint64_t)size,
                              .sha256 = sha256,
                              .git_id = sha256 ? NULL : get_text(entry, "oid")};
        return true;
    }
    return false;
}

static int
get_files(const struct hub *h, const char *name, struct err *err)
{
    struct data_set set = {.name = name};
    char *address;
    int r;

    if (!find_file(h, "model.safetensors", &set.file[0]))
        return err_set(err, ERR_CONFIG,
                       "it has no model.safetensors; weights in other formats "
                       "or in several files are not read");
    if (!find_file(h, "config.json", &set.file[1]))
        return err_set(err, ERR_CONFIG, "it has no config.json");
    (void)find_file(h, "tokenizer.json", &set.file[2]);
    address = mem_printf("%s/%s/resolve/main/", h->endpoint, h->model);
    set.address[0] = address;
    r = address ? fetch_set_into(&set, h->parent, &h->options, err)
                : err_nomem(err);
    mem_free(address);
    return r;
}

int
hub_fetch(const char *model, const char *folder, const struct fetch_options *o,
          struct err *err)
{
    const char *name = strrchr(folder, '/') + 1;
    struct hub h = {.model = model, .options = *o};
    struct err why = ERR_INIT;
    size_t n_files;

    if (fs_exists(folder) && sums_check(folder, &n_files, NULL) == 0)
        return 0;
    h.parent = mem_printf("%.*s", (int)(name - 1 - folder), folder);
    if (!h.parent)
        err_nomem(&why);
    else if (read_environment(&h, &why) == 0 &&
             fs_mkdir(h.parent, true, &why) == 0 && get_list(&h, &why) == 0)
        get_files(&h, name, &why);
    json_doc_release(&h.list);
    mem_free(h.endpoint);
    mem_free(h.parent);
    return why.code == ERR_OK ? 0 : explain(&why, err);
}
