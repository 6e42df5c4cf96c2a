/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/outputs.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/named_data.h"
#include "core/rundir/rundir.h"
#include "data/sets/kind.h"
#include "data/sets/written.h"

#include <fnmatch.h>
#include <fts.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_LINKS 40 /* as in Linux */

/* ---- where a path leads ---- */

/* Goes along a path from the absolute one in `at`, which is "" for the root.
 * Unlike realpath(3) this passes what does not exist yet, and links to it.
 * False: the path is too long, or its links go round. */
static bool
walk(char at[PATH_MAX], const char *path, bool follows_last, int *n_links)
{
    if (*path == '/')
        *at = '\0';
    for (size_t n; *(path += strspn(path, "/")); path += n) {
        char *end = at + strlen(at), target[PATH_MAX];
        ssize_t len;

        n = strcspn(path, "/");
        if (n <= 2 && !strncmp(path, "..", n)) {
            if (n == 2 && *at)
                *strrchr(at, '/') = '\0';
            continue;
        }
        if (!str_printf(end, PATH_MAX - (size_t)(end - at), "/%.*s", (int)n,
                        path))
            return false;
        len = readlink(at, target, sizeof target - 1);
        if (len <= 0 || (!path[n] && !follows_last))
            continue;
        target[len] = *end = '\0';
        if (++*n_links > MAX_LINKS || !walk(at, target, true, n_links))
            return false;
    }
    return true;
}

static bool
resolve(char to[PATH_MAX], const char *path, bool follows_last)
{
    int n_links = 0;

    if (*path != '/' && !getcwd(to, PATH_MAX))
        return false;
    if (*path == '/' || !strcmp(to, "/"))
        *to = '\0';
    return walk(to, path, follows_last, &n_links);
}

/* ---- folders in which certain names have a meaning ---- */

struct layout {
    const char *what;
    const char *marks[2];     /* the files by which it is recognized */
    const char *const *names; /* patterns of fnmatch(3); the last is NULL */
};

#define CHECKPOINT_FILES "@(*.safetensors|@(manifest|state|config).json|timed)"
#define IN_RUN(pattern)  pattern, "models/*/" pattern

/* A run has no model.safetensors and no config.json, but with them other
 * programs would take it for a model that never changes. */
static const char *const of_run[] = {
    IN_RUN("@(job|job-+([0-9])|summary|coordinator|joiners|seeds|config).json"),
    IN_RUN("@(init|best|model|teacher-*).safetensors"),
    IN_RUN("checkpoint-+([0-9])"),
    IN_RUN("checkpoint-+([0-9])/" CHECKPOINT_FILES),
    IN_RUN("tensorboard"),
    IN_RUN("tensorboard/events.out.*"),
    "@(events.@(jsonl|jsonl.new|pack)|@(stats|hosts).json)",
    "@(log|ctl|models|files)",
    "models/*",
    NULL};
static const char *const of_checkpoint[] = {CHECKPOINT_FILES, NULL};
static const char *const of_benchmark[] = {
    "@(settings.json|bench.json|bench.csv|lock)", "cells/*", NULL};
static const char *const of_pretrained[] = {"@(*.json|*.safetensors)",
                                            "merges.txt", NULL};

static const struct layout layouts[] = {
    {"run", {"job.json", "events.jsonl"}, of_run},
    {"checkpoint", {"manifest.json", "state.json"}, of_checkpoint},
    {"benchmark", {"settings.json", "cells"}, of_benchmark},
};
/* These matter only to a command that reads them.  So an export may replace an
 * earlier one. */
static const struct layout only_read[] = {
    {"model", {"config.json"}, of_pretrained},
    {"model of a run", {"job.json", "../../events.jsonl"}, of_run},
    {"benchmark", {"bench.json"}, of_benchmark},
};

/* `dir` has n bytes. */
static bool
has_layout(const char *dir, size_t n, const struct layout *l)
{
    char path[PATH_MAX];

    for (size_t i = 0; i < ARRAY_LEN(l->marks) && l->marks[i]; i++)
        if (!str_printf(path, sizeof path, "%.*s/%s", (int)n, dir,
                        l->marks[i]) ||
            !fs_exists(path))
            return false;
    return true;
}

static bool
has_name(const struct layout *l, const char *name)
{
    for (const char *const *p = l->names; *p; p++)
        if (fnmatch(*p, name, FNM_PATHNAME | FNM_EXTMATCH) == 0)
            return true;
    return false;
}

/* Looks at each folder above `full`, which is the resolved `path`. */
static int
check_owners(const struct outputs *o, const char *path, const char *full,
             struct err *err)
{
    for (const char *p = full; (p = strchr(p, '/')); p++)
        for (size_t i = 0; i < ARRAY_LEN(layouts); i++)
            if (!(o->is_benchmark && layouts[i].names == of_benchmark) &&
                has_name(&layouts[i], p + 1) &&
                has_layout(full, (size_t)(p - full), &layouts[i]))
                return err_set(err, ERR_USAGE,
                               "%s: writing there would damage the %s in %.*s; "
                               "name another place",
                               path, layouts[i].what, (int)(p - full), full);
    return 0;
}

/* ---- inputs ---- */

/* Returns the layout of a folder, or NULL if all its files may be read. */
static const struct layout *
find_layout(const char *dir)
{
    for (size_t i = 0; i < ARRAY_LEN(layouts); i++)
        if (has_layout(dir, strlen(dir), &layouts[i]))
            return &layouts[i];
    for (size_t i = 0; i < ARRAY_LEN(only_read); i++)
        if (has_layout(dir, strlen(dir), &only_read[i]))
            return &only_read[i];
    return NULL;
}

/* Is this file the input, or one that is read in or below it?  Links may lead
 * from there to any place, so the files are compared and not their paths. */
static bool
holds(char *input, const struct layout *l, const struct stat *file)
{
    FTS *tree =
        fts_open((char *[]){input, NULL}, FTS_LOGICAL | FTS_NOCHDIR, NULL);
    bool is_found = false;

    for (const FTSENT *e; tree && !is_found && (e = fts_read(tree));)
        is_found = e->fts_info == FTS_F &&
                   e->fts_statp->st_dev == file->st_dev &&
                   e->fts_statp->st_ino == file->st_ino &&
                   (!l || has_name(l, e->fts_path + strlen(input) + 1));
    if (tree)
        fts_close(tree);
    return is_found;
}

/* A new file counts, too, if it would be read in place of an old one. */
static bool
is_read(char *input, const char *full)
{
    const struct layout *l = find_layout(input);
    const size_t n = strlen(input);
    struct stat file;

    if (l && !strncmp(full, input, n) && full[n] == '/' &&
        has_name(l, full + n + 1))
        return true;
    return stat(full, &file) == 0 && holds(input, l, &file);
}

static int
check_inputs(const struct outputs *o, const char *path, const char *full,
             struct err *err)
{
    for (size_t i = 0; i < o->inputs.len; i += strlen(o->inputs.data + i) + 1)
        if (is_read(o->inputs.data + i, full))
            return err_set(err, ERR_USAGE,
                           "%s: writing there would damage %s, which is an "
                           "input; name another place",
                           path, o->inputs.data + i);
    return buf_ok(&o->inputs, err);
}

/* ---- the data of a run ---- */

/* Nothing is lost with an empty file, such as mktemp(1) makes. */
static int
check_data(const struct outputs *o, const char *path, const char *full,
           struct err *err)
{
    struct stat file;

    if (o->data.len == 0 || stat(full, &file) != 0 || file.st_size == 0 ||
        written_is_replaceable(full))
        return buf_ok(&o->data, err);
    for (size_t i = 0; i < o->data.len; i += strlen(o->data.data + i) + 1)
        if (holds(o->data.data + i, NULL, &file))
            return err_set(err, ERR_USAGE,
                           "%s: writing there would damage the data in %s; "
                           "name another place",
                           path, o->data.data + i);
    return buf_ok(&o->data, err);
}

void
outputs_add_data(struct outputs *o, const struct json_doc *job,
                 const char *job_dir)
{
    const struct data_request r = {
        .data_dir = json_string_value(json_object_get(job->root, "data_dir")),
        .job_dir = job_dir};
    json_t *data = json_object_get(job->root, "data"), *paths = json_array();
    const char *tokenizer = json_get_text(data, "tokenizer");
    char *found = *tokenizer ? data_find(&r, tokenizer, NULL) : NULL;

    if (found)
        outputs_add_input(o, found);
    o->data.bad |= named_data_list_paths(data, &r, paths) != 0;
    for (size_t i = 0; i < json_array_size(paths); i++) {
        const char *path = json_string_value(json_array_get(paths, i));

        if (fs_is_dir(path))
            buf_add(&o->data, path, strlen(path) + 1);
        else
            outputs_add_input(o, path);
    }
    json_decref(paths);
    mem_free(found);
}

static void
add_stored_job(struct outputs *o, const char *dir)
{
    char *path = dir ? fs_join(dir, "job.json") : NULL;
    struct json_doc job = {.root = NULL};

    o->data.bad |= !path;
    if (path && json_doc_load(&job, path, NULL) == 0)
        outputs_add_data(o, &job, dir);
    json_doc_release(&job);
    mem_free(path);
}

void
outputs_add_run(struct outputs *o, const char *run)
{
    char *models = rundir_model(run, ""), **name = NULL;
    size_t n = 0;

    outputs_add_input(o, run);
    add_stored_job(o, run);
    if (models && fs_is_dir(models) && fs_list(models, &name, &n, NULL) == 0)
        for (size_t i = 0; i < n; i++) {
            char *model = rundir_model(run, name[i]);

            add_stored_job(o, model);
            mem_free(model);
        }
    fs_names_free(name, n);
    mem_free(models);
}

/* ---- all ---- */

void
outputs_release(struct outputs *o)
{
    buf_release(&o->inputs);
    buf_release(&o->checked);
    buf_release(&o->data);
}

void
outputs_add_input(struct outputs *o, const char *path)
{
    char full[PATH_MAX];

    if (fs_exists(path) && resolve(full, path, true))
        buf_add(&o->inputs, full, strlen(full) + 1);
}

static int
add_checked(struct outputs *o, const char *path, const char *full,
            struct err *err)
{
    for (size_t i = 0; i < o->checked.len; i += strlen(o->checked.data + i) + 1)
        if (!strcmp(o->checked.data + i, full))
            return err_set(err, ERR_USAGE,
                           "%s: two outputs would be written to this file",
                           path);
    buf_add(&o->checked, full, strlen(full) + 1);
    return buf_ok(&o->checked, err);
}

/* The folders that are made for a file take names, too. */
static int
check_new_folders(const struct outputs *o, const char *path, char *full,
                  struct err *err)
{
    int r = 0;

    for (char *p = full; r == 0 && *p && (p = strchr(p + 1, '/'));) {
        *p = '\0';
        if (!fs_is_dir(full) && (check_owners(o, path, full, err) != 0 ||
                                 check_inputs(o, path, full, err) != 0))
            r = -1;
        *p = '/';
    }
    return r;
}

/* If the file is a link, some writers replace the link and others its target.
 * Writing fails by itself where a path cannot be resolved. */
int
outputs_check(struct outputs *o, const char *path, struct err *err)
{
    char full[PATH_MAX];

    if (resolve(full, path, false) && check_owners(o, path, full, err) != 0)
        return -1;
    if (!resolve(full, path, true))
        return 0;
    if (check_owners(o, path, full, err) != 0 ||
        check_inputs(o, path, full, err) != 0 ||
        check_data(o, path, full, err) != 0 ||
        check_new_folders(o, path, full, err) != 0)
        return -1;
    return add_checked(o, path, full, err);
}

int
outputs_check_in(struct outputs *o, const char *dir, const char *const *names,
                 struct err *err)
{
    int r = 0;

    for (; r == 0 && *names; names++) {
        char *path = fs_join(dir, *names);

        r = path ? outputs_check(o, path, err) : err_nomem(err);
        mem_free(path);
    }
    return r;
}

int
outputs_check_one(const char *path, const char *run, struct err *err)
{
    struct outputs o = OUTPUTS_INIT;
    int r;

    if (run)
        outputs_add_run(&o, run);
    r = outputs_check(&o, path, err);
    outputs_release(&o);
    return r;
}
