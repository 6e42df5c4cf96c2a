/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/models/models.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/str.h"
#include "core/job/keys.h"
#include "core/job/policy_fit.h"

#include <ctype.h>
#include <ebsp/policy.h>
#include <math.h>
#include <string.h>

#define NAME_CAP 100 /* bytes of a model's name */

/* A model whose file is read, but not yet understood. */
struct source {
    char *dir;
    bool is_installed;
    char name[NAME_CAP + 16];
};

/* ---- the files ----------------------------------------------------------- */

/* A name means a file beside the job, or else an installed job. */
static int
open_named(const struct job *j, const char *name, struct job *model,
           struct source *s, struct err *err)
{
    char *beside = fs_join(j->dir, name), *path = NULL;
    const char *wanted = name, *slash;
    int r;

    if (!beside)
        return err_nomem(err);
    if (strcmp(j->dir, ".") != 0 && (fs_exists(beside) || strchr(name, '/')))
        wanted = beside;
    path = installed_resolve(INSTALLED_JOBS, wanted, err);
    r = path ? json_doc_load(&model->doc, path, err) : -1;
    if (r == 0) {
        s->is_installed = strcmp(path, wanted) != 0;
        slash = s->is_installed ? NULL : strrchr(path, '/');
        s->dir = slash ? mem_printf("%.*s", (int)(slash - path) + 1, path)
                       : mem_strdup(".");
    }
    mem_free(path);
    mem_free(beside);
    return r;
}

static int
open_inline(const struct job *j, const struct jcur *at, struct job *model,
            struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *name = mem_printf("%s (models[%zu])", j->doc.name, at->index);
    int r = name ? json_dump(at->v, 2, &text, err) : err_nomem(err);

    if (r == 0)
        r = json_doc_parse(&model->doc, name, text.data, text.len, err);
    mem_free(name);
    buf_release(&text);
    return r;
}

static bool
is_taken(const struct source *s, uint32_t m)
{
    for (uint32_t i = 0; i < m; i++)
        if (!strcmp(s[i].name, s[m].name))
            return true;
    return false;
}

/* Makes a name that suits a folder and a path of --set, and that no earlier
 * model has.  A job without one is named after its file. */
static int
choose_name(const struct jcur *at, struct job *model, struct source *s,
            uint32_t m, struct err *err)
{
    const char *file = json_string_value(at->v);
    const char *own =
        json_string_value(json_object_get(model->doc.root, "name"));
    const char *name = own && *own ? own : file ? file : "model";
    size_t len = strlen(name);

    if (name == file) {
        name = strrchr(file, '/') ? strrchr(file, '/') + 1 : file;
        len = 1 + strcspn(name + 1, ".");
    }
    if (len > NAME_CAP)
        return jcur_fail(at, err, "its name has more than %d bytes", NAME_CAP);
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)name[i];

        s[m].name[i] = c > 127 || isalnum(c) || c == '-' ? name[i] : '_';
    }
    for (unsigned k = 2; is_taken(s, m); k++)
        (void)str_printf(s[m].name + len, sizeof s[m].name - len, "-%u", k);
    return json_object_set_new(model->doc.root, "name", json_text(s[m].name)) ==
                   0
               ? 0
               : err_nomem(err);
}

static int
open_model(struct job *j, const struct jcur *at, bool is_saved,
           struct source *s, struct err *err)
{
    uint32_t m = (uint32_t)at->index;
    struct job *model = &j->models->job[m];
    const char *file = json_string_value(at->v);

    if (!file && !json_is_object(at->v))
        return jcur_fail(at, err, "expected a job, or the name of one");
    if ((file ? open_named(j, file, model, &s[m], err)
              : open_inline(j, at, model, err)) != 0)
        return -1;
    if (!json_object_get(model->doc.root, "layers"))
        return jcur_fail(at, err, "expected a job with \"layers\"");
    if (choose_name(at, model, s, m, err) != 0)
        return -1;
    if (!file)
        s[m].dir =
            is_saved ? mem_printf("%s/" MODELS_FOLDER "/%s", j->dir, s[m].name)
                     : mem_strdup(j->dir);
    return s[m].dir ? 0 : err_nomem(err);
}

/* ---- overrides ----------------------------------------------------------- */

static bool
begins_with_key(const char *path, const char *key)
{
    return strcspn(path, ".[") == strlen(key) &&
           !strncmp(path, key, strlen(key));
}

static bool
is_for_one(const char *path)
{
    return begins_with_key(path, "models") && strchr(path, '.');
}

static bool
is_for_run(const char *path)
{
    for (const struct job_key *k = job_keys; k->path; k++)
        if ((k->flags & KEY_MODELS) && begins_with_key(path, k->path))
            return !is_for_one(path);
    return false;
}

/* Returns the rest of "models.NAME.REST" or "models[M].REST", or NULL. */
static char *
find_rest(char *path, const struct source *s, uint32_t m)
{
    char start[2][sizeof s->name + 16];

    (void)str_printf(start[0], sizeof start[0], "models.%s.", s[m].name);
    (void)str_printf(start[1], sizeof start[1], "models[%u].", m);
    for (size_t i = 0; i < ARRAY_LEN(start); i++)
        if (!strncmp(path, start[i], strlen(start[i])))
            return path + strlen(start[i]);
    return NULL;
}

static int
check_override(const struct job *j, const struct job_override *o,
               const struct source *s, struct err *err)
{
    const char *rest = NULL;

    if (!is_for_one(o->path))
        return 0;
    for (uint32_t m = 0; !rest && m < j->models->n; m++)
        rest = find_rest(o->path, s, m);
    if (!rest)
        return err_set(err, ERR_CONFIG,
                       "%s: expected models.NAME.KEY with the name of a model, "
                       "such as \"%s\"",
                       o->origin, s[0].name);
    if (is_for_run(rest) && strcmp(rest, "seed") != 0)
        return err_set(err, ERR_CONFIG,
                       "%s: this key cannot be set for one model", o->origin);
    return 0;
}

/* Returns the number of overrides that concern model m, and puts them into
 * `to`. */
static size_t
select_overrides(const struct job_override *o, size_t n, const struct source *s,
                 uint32_t m, struct job_override *to)
{
    size_t n_selected = 0;

    for (; n > 0; n--, o++) {
        char *path = is_for_one(o->path) ? find_rest(o->path, s, m) : o->path;

        if (path && (!is_for_run(o->path) || !strcmp(path, "seed")))
            to[n_selected++] = (struct job_override){path, o->value, o->origin};
    }
    return n_selected;
}

/* ---- the run's settings and those of a model ----------------------------- */

/* Gives `to` the key of `from`, unless it has one.  Not 0: out of memory. */
static int
inherit(json_t *to, const json_t *from, const char *key)
{
    const json_t *v = json_object_get(from, key);

    return v && !json_object_get(to, key)
               ? json_object_set_new(to, key, json_deep_copy(v))
               : 0;
}

/* The run is named after its models, and has as many workers as the first one
 * would have alone. */
static int
fill_run(struct job *j, const struct source *s, struct err *err)
{
    struct buf name = BUF_INIT(JSON_MAX_BYTES);
    json_t *run = j->doc.root;
    int r = 0;

    for (uint32_t m = 0; m < j->models->n; m++) {
        buf_addf(&name, "%s%s", m ? "-" : "", s[m].name);
        r |= inherit(j->models->job[m].doc.root, run, "seed");
    }
    for (const struct job_key *k = job_keys; k->path; k++)
        if (k->flags & KEY_FROM_FIRST)
            r |= inherit(run, j->models->job[0].doc.root, k->path);
    r = r == 0 ? buf_ok(&name, err) : err_nomem(err);
    if (r == 0 && !json_object_get(run, "name"))
        r = job_set_string(j, "name", name.data, "default", err);
    if (r == 0 && !json_object_get(run, "policy"))
        r = job_set_string(j, "policy", "fedbuff", "default", err);
    buf_release(&name);
    return r;
}

/* A worker reads only the job of a model, so that has the run's settings. */
static int
share_settings(const struct job *j, json_t *model, struct err *err)
{
    json_t *emulate = json_object_get(j->doc.root, "emulate");
    json_t *fixed = json_object_get(emulate, "fixed");
    json_t *lie = json_object_get(emulate, "lie");
    int r = 0;

    for (const struct job_key *k = job_keys; k->path; k++) {
        if (k->flags & (KEY_RUN_ONLY | KEY_FROM_RUN))
            (void)json_object_del(model, k->path);
        if (k->flags & KEY_FROM_RUN)
            r |= inherit(model, j->doc.root, k->path);
    }
    if (fixed || lie)
        r |= json_object_set_new(
            model, "emulate",
            json_pack("{s:O*, s:O*}", "fixed", fixed, "lie", lie));
    return r == 0 ? 0 : err_nomem(err);
}

static int
read_models(struct job *j, const struct job_override *o, size_t n,
            const struct source *s, struct err *err)
{
    struct job_override *own = mem_alloc(n, sizeof *own);
    int r = own ? 0 : err_nomem(err);

    for (uint32_t m = 0; r == 0 && m < j->models->n; m++) {
        struct job *model = &j->models->job[m];

        if (policy_fit_check_own_faults(model, err) != 0 ||
            share_settings(j, model->doc.root, err) != 0 ||
            job_complete(model, s[m].dir, s[m].is_installed, own,
                         select_overrides(o, n, s, m, own), err) != 0 ||
            policy_fit_check_models(model, err) != 0 ||
            policy_fit_check_central(model, err) != 0)
            r = err_wrap(err, "model %s", s[m].name);
    }
    mem_free(own);
    return r;
}

static void
describe_tasks(struct models *all)
{
    double most = 1;

    for (uint32_t m = 0; m < all->n; m++) {
        all->cost[m] = fmax(1, graph_get_flop(all->job[m].graph));
        most = fmax(most, all->cost[m]);
    }
    for (uint32_t m = 0; m < all->n; m++)
        all->cost[m] /= most;
    all->tasks = (struct policy_host_tasks){
        .kind = EBSP_CAN_MODELS, .n = all->n, .cost = all->cost};
}

/* ---- the whole job ------------------------------------------------------- */

static int
open_models(struct job *j, bool is_saved, struct source *s, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), list = jcur_key(&root, "models");
    size_t n = 0;

    if (jcur_object(&root, job_keys_get_names(KEY_MODELS), err) != 0 ||
        jcur_array(&list, 1, &n, err) != 0)
        return -1;
    if (n > MODELS_MAX)
        return jcur_fail(&list, err, "expected at most %d models, got %zu",
                         MODELS_MAX, n);
    j->models = mem_alloc(1, sizeof *j->models);
    if (!j->models)
        return err_nomem(err);
    while (j->models->n < n) {
        struct jcur at = jcur_at(&list, j->models->n++);

        if (open_model(j, &at, is_saved, s, err) != 0)
            return -1;
    }
    return 0;
}

int
models_complete(struct job *j, const struct job_override *o, size_t n,
                bool is_saved, struct err *err)
{
    struct source s[MODELS_MAX] = {0};
    int r = 0;

    for (size_t i = 0; r == 0 && i < n; i++)
        if (is_for_run(o[i].path))
            r = json_doc_set(&j->doc, o[i].path, o[i].value, o[i].origin, err);
    if (r == 0)
        r = open_models(j, is_saved, s, err);
    for (size_t i = 0; r == 0 && i < n; i++)
        r = check_override(j, &o[i], s, err);
    if (r == 0 && (fill_run(j, s, err) != 0 || job_read(j, err) != 0 ||
                   policy_fit_check_models(j, err) != 0 ||
                   read_models(j, o, n, s, err) != 0))
        r = -1;
    if (r == 0)
        describe_tasks(j->models);
    for (size_t m = 0; m < ARRAY_LEN(s); m++)
        mem_free(s[m].dir);
    return r;
}

void
models_free(struct models *all)
{
    for (uint32_t m = 0; all && m < all->n; m++)
        job_release(&all->job[m]);
    mem_free(all);
}

size_t
models_count_params(const struct job *j)
{
    size_t most = 0;

    for (uint32_t m = 0; m < job_count_models(j); m++)
        if (job_get_segments(job_get_model(j, m))->n_params > most)
            most = job_get_segments(job_get_model(j, m))->n_params;
    return most;
}

static int
load_several(struct job *j, const char *const *names, size_t n_names,
             const struct job_override *o, size_t n, struct err *err)
{
    static const char empty[] = "{\"models\": []}";

    memset(j, 0, sizeof *j);
    if (json_doc_parse(&j->doc, "the command line", empty, strlen(empty),
                       err) != 0)
        return -1;
    for (size_t i = 0; i < n_names; i++)
        if (json_array_append_new(json_object_get(j->doc.root, "models"),
                                  json_text(names[i])) != 0) {
            job_release(j);
            return err_nomem(err);
        }
    return job_complete(j, ".", false, o, n, err);
}

int
models_load(struct job *j, const char *const *names, size_t n_names,
            const struct job_override *o, size_t n, struct err *err)
{
    if (n_names > 1)
        return load_several(j, names, n_names, o, n, err);
    if (job_load_any(j, names[0], o, n, err) != 0)
        return -1;
    if (!job_is_program(j))
        return 0;
    program_refuse(j, err);
    job_release(j);
    return -1;
}

int
models_refuse(const struct job *j, struct err *err)
{
    return err_set(err, ERR_CONFIG,
                   "%s has several models, and this command takes one: name "
                   "its job, or of a run its folder, such as "
                   "RUN/" MODELS_FOLDER "/%s",
                   j->doc.name, j->models->job[0].name);
}
