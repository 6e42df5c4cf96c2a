/* SPDX-License-Identifier: Apache-2.0 */
/* Which files of a model are fetched, from where, and in which order. */
#include "data/fetch/hub/hub.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rd.h"
#include "base/str.h"
#include "data/fetch/http.h"
#include "data/fetch/hub/hub_impl.h"
#include "data/fetch/sums.h"
#include "nn/tensors_list.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

#define WEIGHTS "model.safetensors"
#define INDEX   WEIGHTS TENSORS_INDEX /* of weights in several files */

/* The small files that are fetched where a model has them. */
static const char *const descriptions[] = {"config.json",
                                           "generation_config.json",
                                           "tokenizer.json",
                                           "tokenizer_config.json",
                                           "special_tokens_map.json",
                                           "added_tokens.json",
                                           "chat_template.jinja",
                                           "vocab.json",
                                           "merges.txt",
                                           "vocab.txt"};

/* ---- the list of files ---- */

bool
hub_is_hex(const char *text, size_t n)
{
    return text && strlen(text) == n &&
           strspn(text, "0123456789abcdefABCDEF") == n;
}

/* The name becomes a part of paths and addresses. */
static bool
is_plain_name(const char *name)
{
    size_t n = 0;

    while (isalnum((unsigned char)name[n]) ||
           (n > 0 && name[n] && strchr("._-", name[n])))
        n++;
    return n > 0 && !name[n];
}

int
hub_add_file(struct hub *h, const char *name, json_int_t size, const char *sum,
             struct err *err)
{
    if (size <= 0 || !is_plain_name(name))
        return 0;
    return json_object_set_new(
               h->files, name,
               json_pack("{s:I, s:s*}", "size", size, "sum", sum)) == 0
               ? 0
               : err_nomem(err);
}

static bool
has(const struct hub *h, const char *name)
{
    return json_object_get(h->files, name);
}

static bool
has_model(const struct hub *h)
{
    return has(h, "config.json") && (has(h, WEIGHTS) || has(h, INDEX));
}

static bool
find_in_caches(struct hub *h)
{
    if (hub_cache_list_own(h, NULL) == 0 && h->twin)
        return true;
    return !h->twin && hub_cache_list(h, NULL) == 0 && has_model(h);
}

/* As in huggingface_hub, a cache stands in for a hub that does not answer. */
static int
list_files(struct hub *h, struct err *err)
{
    struct err why = ERR_INIT;

    if (h->account.is_offline)
        err_set(&why, ERR_CONFIG,
                "HF_HUB_OFFLINE is set, and neither the cache of ebsp nor %s "
                "has the model",
                h->account.cache);
    else if (hub_api_list(h, &why) == 0)
        return 0;
    if (hub_is_refusal(&h->head) || why.code == ERR_NOMEM || !find_in_caches(h))
        return err_set(err, why.code, "%s", why.text);
    if (!h->account.is_offline) {
        h->options->say(why.text);
        h->options->say(
            h->twin ? "taking the model from the cache of ebsp"
                    : "taking the model from the cache of huggingface_hub");
    }
    h->account.is_offline = true;
    return 0;
}

/* ---- one file ---- */

struct file {
    char *path, *part;
    struct download d;
};

/* `ending` is that of the part.  Release f after a failure, too. */
static int
file_init(struct file *f, const struct hub *h, const char *name,
          const char *ending, struct err *err)
{
    const json_t *entry = json_object_get(h->files, name);
    const char *sum = json_string_value(json_object_get(entry, "sum"));

    f->path = fs_join(h->done, name);
    f->part = mem_printf("%s/%s.%s", h->part, name, ending);
    f->d = (struct download){
        .name = name,
        .path = f->path,
        .part = f->part,
        .n_bytes = (uint64_t)json_integer_value(json_object_get(entry, "size")),
        .sha256 = hub_is_hex(sum, 64) ? sum : NULL,
        .git_id = hub_is_hex(sum, 40) ? sum : NULL};
    return f->path && f->part ? 0 : err_nomem(err);
}

static void
file_release(struct file *f)
{
    mem_free(f->path);
    mem_free(f->part);
}

/* Finds the file without a request: an earlier call has left it, or the cache
 * has it. */
static bool
find_here(const struct hub *h, const struct file *f)
{
    return ((f->d.sha256 || f->d.git_id) && fs_exists(f->path) &&
            download_check(&f->d, f->path, NULL) == 0) ||
           hub_cache_get(h, &f->d);
}

static int
download_file(struct hub *h, struct download d, struct err *err)
{
    if (h->account.is_offline)
        return err_set(err, ERR_CONFIG,
                       "its %s in %s is damaged, and the hub is not asked",
                       d.name, h->account.cache);
    return hub_api_get(h, d, err);
}

static int
get_file(struct hub *h, const char *name, struct err *err)
{
    struct file f;
    int r = file_init(&f, h, name, "part", err);

    if (r == 0 && !find_here(h, &f))
        r = download_file(h, f.d, err);
    file_release(&f);
    return r;
}

/* A safetensors file begins with the length of its header. */
static bool
has_header(int part, uint64_t n)
{
    unsigned char bytes[8] = {0};
    struct rd length;

    rd_init(&length, bytes, sizeof bytes);
    return pread(part, bytes, sizeof bytes, 0) == sizeof bytes &&
           n - sizeof bytes >= rd_u64(&length);
}

/* Downloads the header of a file of weights, and puts zeros behind it, which
 * take no space.  A small file may arrive whole. */
static int
download_header(struct hub *h, const struct file *f, bool *is_whole,
                struct err *err)
{
    const struct download d = {.name = f->d.name,
                               .path = f->path,
                               .part = f->part,
                               .is_enough = has_header};
    uint64_t n_bytes;
    int r = download_file(h, d, err);

    http_forget(f->part);
    if (r != 0 || fs_size(f->path, &n_bytes, err) != 0)
        return -1;
    *is_whole = n_bytes >= f->d.n_bytes;
    if (*is_whole)
        return download_check(&f->d, f->path, err) == 0
                   ? 0
                   : err_wrap(err, "%s", d.name);
    return truncate(f->path, (off_t)f->d.n_bytes) == 0
               ? 0
               : err_errno(err, "%s", f->path);
}

/* Gets at least the header of a file of weights. */
static int
get_header(struct hub *h, const char *name, bool *is_whole, struct err *err)
{
    struct file f;
    int r = file_init(&f, h, name, "head", err);

    *is_whole = r == 0 && find_here(h, &f);
    if (r == 0 && !*is_whole)
        r = download_header(h, &f, is_whole, err);
    file_release(&f);
    return r;
}

static void
remove_file(const struct hub *h, const char *name)
{
    char *path = fs_join(h->done, name);

    if (path)
        (void)fs_remove(path, NULL);
    mem_free(path);
}

/* ---- the model ---- */

/* `weights` gets a key for each file that the index names. */
static int
read_index(const struct hub *h, json_t *weights, struct err *err)
{
    char *path = fs_join(h->done, INDEX), shown[STR_SHOWN];
    struct json_doc index = {.root = NULL};
    int r = path ? json_doc_load(&index, path, err) : err_nomem(err);
    const char *tensor;
    json_t *file;

    json_object_foreach(json_object_get(index.root, "weight_map"), tensor, file)
    {
        const char *name = json_is_string(file) ? json_string_value(file) : "";

        if (r == 0 && (!has(h, name) || !strstr(name, ".safetensors")))
            r = err_set(err, ERR_CONFIG,
                        "it has no file of weights \"%s\", which " INDEX
                        " names",
                        str_show(shown, name));
        if (r == 0 && json_object_set_new(weights, name, json_false()) != 0)
            r = err_nomem(err);
    }
    if (r == 0 && json_object_size(weights) == 0)
        r = err_set(err, ERR_CONFIG, INDEX " names no files");
    json_doc_release(&index);
    mem_free(path);
    return r;
}

/* Fetches the small files.  `weights` gets the name of each large one as a key.
 */
static int
get_descriptions(struct hub *h, json_t *weights, struct err *err)
{
    if (!has(h, WEIGHTS) && !has(h, INDEX))
        return err_set(err, ERR_CONFIG,
                       "it has no " WEIGHTS "; " TENSORS_OTHER_FORMATS);
    if (!has(h, "config.json"))
        return err_set(err, ERR_CONFIG, "it has no config.json");
    for (size_t i = 0; i < ARRAY_LEN(descriptions); i++)
        if (has(h, descriptions[i]) && get_file(h, descriptions[i], err) != 0)
            return -1;
    if (!has(h, WEIGHTS))
        return get_file(h, INDEX, err) == 0 ? read_index(h, weights, err) : -1;
    return json_object_set_new(weights, WEIGHTS, json_false()) == 0
               ? 0
               : err_nomem(err);
}

/* An interrupted call may have left files of another commit. */
static int
remove_others(const struct hub *h, struct err *err)
{
    char **names = NULL;
    size_t n = 0;
    int r = fs_list(h->done, &names, &n, err);

    for (size_t i = 0; i < n; i++)
        if (!has(h, names[i]))
            remove_file(h, names[i]);
    fs_names_free(names, n);
    return r;
}

/* The folder will be gone, so a message names its files without it. */
static int
ask_caller(const struct hub *h, bool has_tensors, struct err *err)
{
    const size_t n = strlen(h->done);
    struct err why = ERR_INIT;

    if (h->check.fits(h->check.ctx, h->done, has_tensors, &why) == 0)
        return 0;
    for (char *p = why.text; (p = strstr(p, h->done)); p++)
        if (p[n] == '/')
            memmove(p, p + n + 1, strlen(p + n));
    return err_set(err, why.code, "%s", why.text);
}

/* Sets the values in `weights` to true for the files that are whole, and
 * removes the files that are not.  Those that a failure has left unexamined get
 * null, and stay. */
static int
try_tensors(struct hub *h, json_t *weights, struct err *err)
{
    const char *name;
    json_t *is_done;
    int r = 0;

    json_object_foreach(weights, name, is_done)
    {
        bool is_whole = false;

        if (r != 0) {
            (void)json_object_set_new(weights, name, json_null());
            continue;
        }
        r = get_header(h, name, &is_whole, err);
        (void)json_object_set_new(weights, name,
                                  json_boolean(r == 0 && is_whole));
    }
    if (r == 0)
        r = ask_caller(h, true, err);
    json_object_foreach(weights, name, is_done)
    {
        if (json_is_false(is_done))
            remove_file(h, name);
    }
    return r;
}

static int
get_weights(struct hub *h, json_t *weights, struct err *err)
{
    const char *name;
    json_t *is_done;

    json_object_foreach(weights, name, is_done)
    {
        if (json_is_false(is_done) && get_file(h, name, err) != 0)
            return -1;
    }
    return 0;
}

static int
get_model(struct hub *h, json_t *weights, struct err *err)
{
    if (hub_account_read(&h->account, h->options->say, err) != 0 ||
        list_files(h, err) != 0 || remove_others(h, err) != 0 ||
        get_descriptions(h, weights, err) != 0)
        return -1;
    if (h->check.fits &&
        (ask_caller(h, false, err) != 0 || try_tensors(h, weights, err) != 0))
        return -1;
    return get_weights(h, weights, err) == 0 ? hub_cache_keep_commit(h, err)
                                             : -1;
}

/* After a failure only weights are worth keeping for the next call. */
static int
fill(void *hub, const char *part, const char *done, struct err *err)
{
    struct hub *h = hub;
    json_t *weights = json_object();
    int r;

    h->part = part;
    h->done = done;
    r = weights ? get_model(h, weights, err) : err_nomem(err);
    for (size_t i = 0; r != 0 && i < ARRAY_LEN(descriptions); i++)
        remove_file(h, descriptions[i]);
    if (r != 0)
        remove_file(h, INDEX);
    json_decref(weights);
    return r;
}

int
hub_fetch(const char *model, const char *folder, const struct fetch_options *o,
          struct hub_check check, struct err *err)
{
    const char *name = strrchr(folder, '/') + 1, *at = strchr(model, '@');
    struct hub h = {.revision = at ? at + 1 : "main",
                    .options = o,
                    .check = check,
                    .folder = folder};
    size_t n_files;
    char *parent;
    int r;

    if (fs_exists(folder) && sums_check(folder, &n_files, NULL) == 0)
        return 0;
    parent = mem_printf("%.*s", (int)(name - 1 - folder), folder);
    h.id = mem_printf("%.*s", (int)strcspn(model, "@"), model);
    h.files = json_object();
    r = parent && h.id && h.files ? fetch_folder(parent, name, fill, &h, o, err)
                                  : err_nomem(err);
    hub_account_release(&h.account);
    json_decref(h.files);
    mem_free(h.twin);
    mem_free(h.id);
    mem_free(parent);
    return r;
}
