/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/share.h"

#include "base/buf.h"
#include "base/compose.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/policy/spec.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* True if a path leads out of the folder of the data or the job. */
static bool
leads_out(const char *path)
{
    return *path == '/' || *path == '~' || strstr(path, "../");
}

static int
shorten(json_t *object, const char *key, const char *from, struct err *err)
{
    json_t *v = json_string(from);

    return v && json_object_set_new(object, key, v) == 0 ? 0 : err_nomem(err);
}

/* Keeps the last part of each path; no other string of data has a '/'. */
static int
shorten_data(json_t *data, struct err *err)
{
    const char *key;
    json_t *v;
    void *next;

    json_object_foreach_safe(data, next, key, v)
    {
        const char *path = json_string_value(v);

        if (path && leads_out(path) &&
            shorten(data, key, strrchr(path, '/') ? strrchr(path, '/') + 1 : "",
                    err) != 0)
            return -1;
    }
    return 0;
}

static int
shorten_policy(json_t *job, struct err *err)
{
    const char *policy = json_string_value(json_object_get(job, "policy"));
    const char *options, *name = policy;
    size_t n = policy ? spec_split(policy, &options) : 0;

    for (size_t i = 0; i < n; i++)
        if (policy[i] == '/')
            name = policy + i + 1;
    return name == policy ? 0 : shorten(job, "policy", name, err);
}

static int
forget_folders(json_t *job, struct err *err)
{
    static const char *const keys[] = {"data_dir", "origin", "$schema"};

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        json_object_del(job, keys[i]);
    return shorten_data(json_object_get(job, "data"), err) == 0 &&
                   distill_forget_folder(job, err) == 0
               ? shorten_policy(job, err)
               : -1;
}

int
job_forget_folders(json_t *job, struct err *err)
{
    json_t *model;
    size_t i;

    json_array_foreach(json_object_get(job, "models"), i, model)
    {
        if (forget_folders(model, err) != 0)
            return -1;
    }
    return forget_folders(job, err);
}

int
job_dump_shared(const struct job *j, struct buf *to, struct err *err)
{
    json_t *job = json_deep_copy(j->doc.root);
    int r = job ? job_forget_folders(job, err) : err_nomem(err);

    json_object_del(job, "hosts");
    json_object_del(job, "init_from");
    json_object_del(job, "distill");
    if (r == 0)
        r = program_forget_folders(job, err);
    if (r == 0)
        r = json_dump(job, 2, to, err);
    json_decref(job);
    return r;
}

int
job_take_data_from(struct job *j, const char *dir, struct err *err)
{
    char *copy;

    if (!fs_is_dir(dir))
        return err_set(err, ERR_CONFIG, "data folder %s: %s", dir,
                       fs_exists(dir) ? strerror(ENOTDIR) : strerror(errno));
    copy = mem_strdup(dir);
    if (!copy)
        return err_nomem(err);
    mem_free(j->dir);
    j->dir = copy;
    j->data_dir = NULL;
    return shorten_data(json_object_get(j->doc.root, "data"), err);
}

int
job_take_data_at(struct job *j, const char *path, struct err *err)
{
    char *home = fs_home(path), *found = home ? compose_find(home) : NULL;
    char *full = found ? realpath(found, NULL) : NULL;
    int r;

    if (!home)
        r = err_nomem(err);
    else if (!full)
        r = err_set(err, ERR_CONFIG, "no data at \"%s\"", path);
    else
        r = shorten(json_object_get(j->doc.root, "data"), "path", full, err);
    free(full);
    mem_free(found);
    mem_free(home);
    return r;
}

/* "RUN/job.json" of "RUN/checkpoint-5/model.safetensors" or of
 * "RUN/best.safetensors"; NULL: no memory. */
static char *
job_of(const char *model)
{
    const char *slash = strrchr(model, '/');
    int n = slash ? (int)(slash - model) + 1 : 0;
    char *beside = mem_printf("%.*sjob.json", n, model);

    if (!beside || fs_exists(beside))
        return beside;
    mem_free(beside);
    return mem_printf("%.*s../job.json", n, model);
}

static int
take_data(struct job *j, const json_t *run, struct err *err)
{
    static const char *const same[] = {"name", "input", "layers"};
    json_t *data = json_object_get(run, "data");
    json_t *dir = json_object_get(run, "data_dir");

    for (size_t i = 0; i < ARRAY_LEN(same); i++) {
        const json_t *a = json_object_get(run, same[i]);
        const json_t *b = json_object_get(j->doc.root, same[i]);

        if ((a || b) && !json_equal(a, b)) /* both may lack the key */
            return 0;
    }
    if (!json_is_object(data) || !json_is_string(dir))
        return 0;
    if (json_object_set(j->doc.root, "data", data) != 0 ||
        json_object_set(j->doc.root, "data_dir", dir) != 0)
        return err_nomem(err);
    j->data_dir = json_string_value(dir);
    return 0;
}

int
job_find_data(struct job *j, const char *model, struct err *err)
{
    char *path = job_of(model);
    struct json_doc run = {0};
    int r = 0;

    if (!path)
        return err_nomem(err);
    if (!j->data_dir && fs_exists(path) &&
        json_doc_load(&run, path, NULL) == 0) {
        r = take_data(j, run.root, err);
        json_doc_release(&run);
    }
    mem_free(path);
    return r;
}
