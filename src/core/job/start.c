/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/start.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/cache.h"
#include "base/os/installed.h"
#include "base/str.h"
#include "core/job/job.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static int
set(struct json_doc *doc, const char *path, struct err *err)
{
    json_t *v = json_text(path);

    return v && json_object_set_new(doc->root, "init_from", v) == 0
               ? 0
               : err_nomem(err);
}

/* ---- models of the hub ---- */

#define HUB_PREFIX "hf:"

bool
start_is_of_hub(const char *named)
{
    return !strncmp(named, HUB_PREFIX, strlen(HUB_PREFIX)) && !fs_exists(named);
}

/* The length of the name of an owner or model at p, or 0. */
static size_t
measure_name(const char *p)
{
    size_t n = 0;

    while (isalnum((unsigned char)p[n]) ||
           (n > 0 && p[n] && strchr("._-", p[n])) || p[n] == '_')
        n++;
    return n;
}

/* The length of the name of a branch, tag or commit at p, or 0. */
static size_t
measure_revision(const char *p)
{
    size_t n = measure_name(p);

    while (n > 0 && strchr("/+", p[n]) && p[n] && measure_name(p + n + 1) > 0)
        n += 1 + measure_name(p + n + 1);
    return n;
}

static bool
is_hub_name(const char *p)
{
    size_t n = measure_name(p);

    if (n > 0 && p[n] == '/')
        n = measure_name(p += n + 1);
    if (n > 0 && p[n] == '@')
        n = measure_revision(p += n + 1);
    return n > 0 && !p[n];
}

/* Returns what follows the hub's host in an address, or NULL. */
static const char *
pass_host(const char *p)
{
    static const char *const hosts[] = {"huggingface.co/", "hf.co/"};

    p = strstr(p, "://") ? strstr(p, "://") + strlen("://") : p;
    p += strncmp(p, "www.", strlen("www.")) == 0 ? strlen("www.") : 0;
    for (size_t i = 0; i < ARRAY_LEN(hosts); i++)
        if (!strncmp(p, hosts[i], strlen(hosts[i])))
            return p + strlen(hosts[i]);
    return NULL;
}

/* Returns the length of OWNER/NAME at p, or of NAME if no other follows. */
static size_t
measure_id(const char *p)
{
    const size_t n = measure_name(p);

    return n > 0 && p[n] == '/' && measure_name(p + n + 1) > 0
               ? n + 1 + measure_name(p + n + 1)
               : n;
}

/* A path whose folder exists, or that names a file of a model, has a typo. */
static bool
looks_like_id(const char *named)
{
    char owner[STR_SHOWN];

    return is_hub_name(named) && named[measure_name(named)] == '/' &&
           fnmatch("@(runs/*|*.@(safetensors|onnx|npz|json))", named,
                   FNM_EXTMATCH) != 0 &&
           str_printf(owner, sizeof owner, "%.*s", (int)measure_name(named),
                      named) &&
           !fs_exists(owner);
}

int
start_refuse_without_prefix(const char *named, enum err_code code,
                            struct err *err)
{
    const char *page = pass_host(named);

    if (fs_exists(named))
        return 0;
    if (page && measure_id(page) > 0)
        return err_set(err, code,
                       "expected hf:%.*s in place of the address of its page",
                       (int)measure_id(page), page);
    if (looks_like_id(named))
        return err_set(err, code,
                       "%s: no such file or folder; a model of the Hugging "
                       "Face hub is named hf:%s",
                       named, named);
    return 0;
}

/* The oldest models have no owner.  Their folders lie in "-", which cannot be
 * the name of one. */
char *
start_hub_folder(const char *model, struct err *err)
{
    const size_t n_id = strcspn(model, "@");
    char *hub, *folder, shown[STR_SHOWN];

    if (pass_host(model) &&
        start_refuse_without_prefix(model, ERR_CONFIG, err) != 0)
        return NULL;
    if (!is_hub_name(model)) {
        err_set(
            err, ERR_CONFIG,
            "expected hf:OWNER/NAME or hf:OWNER/NAME@REVISION, got \"hf:%s\"",
            str_show(shown, model));
        return NULL;
    }
    hub = cache_folder("hub", err);
    folder = hub ? mem_printf("%s/%s%s", hub,
                              memchr(model, '/', n_id) ? "" : "-/", model)
                 : NULL;
    if (hub && !folder)
        err_nomem(err);
    mem_free(hub);
    if (!folder)
        return NULL;
    /* The revision refs/pr/1 is one folder. */
    for (char *p = folder + strlen(folder) - strlen(model + n_id);
         (p = strchr(p, '/'));)
        *p = '~';
    return folder;
}

char *
start_find_hub_model(const char *job, const struct job_override *o, size_t n)
{
    char *path = installed_resolve(INSTALLED_JOBS, job, NULL), *model = NULL;
    struct json_doc doc = {0};
    const char *named = NULL;
    struct stat file;

    /* A pipe can be read only once. */
    if (path && stat(path, &file) == 0 && S_ISREG(file.st_mode) &&
        json_doc_load(&doc, path, NULL) == 0)
        named = json_string_value(json_object_get(doc.root, "init_from"));
    for (size_t i = 0; i < n; i++)
        if (!strcmp(o[i].path, "init_from"))
            named = o[i].value;
    if (named && start_is_of_hub(named))
        model = mem_strdup(named + strlen(HUB_PREFIX));
    json_doc_release(&doc);
    mem_free(path);
    return model;
}

/* ---- any model ---- */

int
start_resolve(const struct json_doc *doc, const char *job_dir, char **path,
              struct err *err)
{
    struct jcur root = jcur_root(doc);
    const char *named = NULL;
    char *full;

    *path = NULL;
    if (jcur_str_or(&root, "init_from", &named, err) != 0)
        return -1;
    if (!named || strstr(named, "://")) /* refused when it is read */
        return 0;
    *path =
        start_is_of_hub(named)
            ? start_hub_folder(named + strlen(HUB_PREFIX), err)
            : fs_join(json_doc_origin(doc, "init_from") ? "" : job_dir, named);
    full = *path ? realpath(*path, NULL) : NULL;
    if (full) {
        mem_free(*path);
        *path = mem_strdup(full);
    }
    free(full);
    return *path ? 0 : err_nomem(err);
}

int
start_find(struct json_doc *doc, const char *job_dir, struct err *err)
{
    char *path;
    int r = start_resolve(doc, job_dir, &path, err);

    if (path)
        r = set(doc, path, err);
    mem_free(path);
    return r;
}

/* The job will name only the copy.  Its "origin" keeps the place of the model,
 * so that no export replaces that.  A resumed run has this place in its earlier
 * job.json, beside the copy. */
static int
keep_origin(struct job *j, const char *copy, struct err *err)
{
    const char *slash = strrchr(copy, '/'), *known;
    struct json_doc earlier = {.root = NULL};
    char *path, *origin;
    int r;

    if (json_doc_origin(&j->doc, "init_from"))
        return 0;
    path =
        mem_printf("%.*sjob.json", slash ? (int)(slash + 1 - copy) : 0, copy);
    if (path && fs_exists(path))
        (void)json_doc_load(&earlier, path, NULL);
    known = json_get_text(json_object_get(earlier.root, "origin"), "init_from");
    origin =
        *known ? mem_strdup(known) : mem_printf("init_from=%s", j->init_from);
    r = path && origin
            ? json_doc_set(&j->doc, "init_from", START_COPY, origin, err)
            : err_nomem(err);
    json_doc_release(&earlier);
    mem_free(origin);
    mem_free(path);
    return r;
}

int
start_set_copy(struct job *j, const char *path, struct err *err)
{
    if (!j->init_from)
        return 0;
    if (keep_origin(j, path, err) != 0 || set(&j->doc, START_COPY, err) != 0)
        return -1;
    mem_free(j->start_copy);
    j->init_from = j->start_copy = mem_strdup(path);
    return j->init_from ? 0 : err_nomem(err);
}
