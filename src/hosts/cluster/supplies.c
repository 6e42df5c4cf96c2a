/* SPDX-License-Identifier: Apache-2.0 */
/* What the hosts of a run are sent, and where a program runs on each. */
#include "hosts/cluster/cluster.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/program_env.h"
#include "hosts/launch/send/environment.h"
#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/send.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

static bool
resolve(const char *path, char to[PATH_MAX])
{
    char *expanded = fs_home(path);
    bool is_found = expanded && realpath(expanded, to);

    mem_free(expanded);
    return is_found;
}

char *
cluster_find_inside(const char *outer, const char *inner)
{
    char top[PATH_MAX], path[PATH_MAX];
    size_t n;

    if (!resolve(outer, top) || !resolve(inner, path) ||
        !fs_is_below(top, path))
        return NULL;
    n = strlen(top);
    return mem_strdup(path + n + (path[n] == '/'));
}

static char *
join_inside(const struct remotes *all, const char *top)
{
    return all->inside && *all->inside ? mem_printf("%s/%s", top, all->inside)
                                       : mem_strdup(top);
}

static char *
place_program(const struct remotes *all, const struct remote *r,
              const char *env, struct err *err)
{
    char *dir = r->copy ? join_inside(all, r->copy) : NULL;
    char *claim =
        dir ? mem_printf("%s/" CLAIMS "/%s", r->copy, r->claim) : NULL;
    struct program_place place = {.dir = dir, .claim = claim, .python = r->env};
    char *placed = NULL;

    if (claim)
        place.copy = json_pack("{s:s, s:o*, s:O, s:O}", "path", r->copy, "top",
                               json_string(all->folder), "names", all->names,
                               "links", all->links);
    if (r->copy && !place.copy)
        err_nomem(err);
    else
        placed = program_env_place(env, &place, err);
    json_decref(place.copy);
    mem_free(dir);
    mem_free(claim);
    return placed;
}

/* A link to a folder keeps its own name, which is the one that a program uses.
 */
static bool
resolve_further(const char *given, char to[PATH_MAX])
{
    char path[PATH_MAX], parent[PATH_MAX], *slash, *base = path;
    size_t n = strlen(given);

    while (n > 1 && given[n - 1] == '/')
        n--;
    if (!resolve(given, to) ||
        !str_printf(path, sizeof path, "%.*s", (int)n, given))
        return false;
    if ((slash = strrchr(path, '/'))) {
        *slash = '\0';
        base = slash + 1;
    }
    if (!fs_is_dir(to) || !base[strspn(base, ".~")] ||
        !resolve(!slash  ? "."
                 : *path ? path
                         : "/",
                 parent))
        return true;
    return str_printf(to, PATH_MAX, "%s/%s", parent[1] ? parent : "", base);
}

/* Sets the paths, and shortens `top` until it holds them all. */
static int
resolve_all(const char *const *given, struct send_paths *to, struct err *err)
{
    for (; given[to->n]; to->n++) {
        char *path = to->v[to->n];

        if (to->n == 0 ? !resolve(*given, path) || !fs_is_dir(path)
                       : !resolve_further(given[to->n], path))
            return err_set(err, ERR_CONFIG, "--send %s: no such %s",
                           given[to->n], to->n ? "file or folder" : "folder");
        if (to->n == 0)
            (void)str_printf(to->top, sizeof to->top, "%s", path);
        while (!fs_is_below(to->top, path))
            *strrchr(to->top, '/') = '\0';
    }
    return 0;
}

static void
add_name(json_t *to, const char *name, const char *place)
{
    (void)json_object_set_new(to, name, json_string(place));
}

/* Lists the names by which a program may know the folders; see
 * job/env/copy.h.  JSON has no place for a name that is not UTF-8. */
static void
name_folders(struct remotes *all, const char *const *given,
             const struct send_paths *paths)
{
    char home[PATH_MAX], name[PATH_MAX];
    bool has_home = resolve("~", home);

    add_name(all->names, paths->top, "");
    for (size_t i = 0; i < paths->n; i++) {
        const char *path = paths->v[i], *place = path + strlen(paths->top);
        bool is_typed = *given[i] == '/' && strcmp(given[i], path) != 0 &&
                        str_printf(name, sizeof name, "%s", given[i]);

        if (is_typed && name[1] && name[strlen(name) - 1] == '/')
            name[strlen(name) - 1] = '\0';
        if (is_typed)
            add_name(all->names, name, place);
        if (fs_is_below(paths->v[0], path))
            continue;
        add_name(all->links, is_typed ? name : path, place);
        if (has_home && fs_is_below(home, path) &&
            str_printf(name, sizeof name, "~%s", path + strlen(home)))
            add_name(all->links, name, place);
    }
}

static int
list_folders(struct cluster *c, const struct job *j,
             const struct send_paths *paths, struct err *err)
{
    struct remotes *all = c->remotes;
    const struct cluster_options *o = c->options;
    char runs[PATH_MAX], *inside;
    struct send_limit limit;
    struct send_outputs outputs = {.command = j->program.argv};
    const char *above = paths->v[0] + strlen(paths->top);

    /* A resumed program may go on from what it has written. */
    if (!o->resumed && resolve("runs", runs))
        outputs.folder = runs;
    all->manifest.max = SEND_MAX_MANIFEST;
    all->fetch_limit = o->fetch_limit ? o->fetch_limit : FETCH_DEFAULT_LIMIT;
    if (send_limit_parse(&limit, all->send_limit, err) != 0 ||
        send_list(paths, &outputs, limit, &all->manifest, &all->left_out,
                  err) != 0)
        return -1;
    inside = cluster_find_inside(paths->v[0], j->program.dir);
    if (!inside)
        return err_set(
            err, ERR_CONFIG,
            "the program's folder %s does not lie in it; see --chdir",
            j->program.dir);
    all->inside = mem_printf("%s%s%s", above + (*above == '/'),
                             *above && *inside ? "/" : "", inside);
    mem_free(inside);
    all->folder = mem_strdup(paths->top);
    all->names = json_object();
    all->links = json_object();
    if (!all->inside || !all->folder || !all->names || !all->links)
        return err_nomem(err);
    name_folders(all, o->send, paths);
    return cluster_identify(c, paths->v[0], err);
}

static int
list_sent(struct cluster *c, const struct job *j, struct err *err)
{
    const char *const *given = c->options->send;
    struct send_paths *paths = mem_alloc(1, sizeof *paths);
    int r = paths ? resolve_all(given, paths, err) : err_nomem(err);

    if (r == 0 && list_folders(c, j, paths, err) != 0)
        r = given[1] ? err_wrap(err, "--send")
                     : err_wrap(err, "--send %s", *given);
    mem_free(paths);
    return r;
}

static int
find_python(struct remotes *all, const struct job *j, struct err *err)
{
    char python[PATH_MAX];

    if (!program_env_find_python(&j->program, python))
        return err_set(err, ERR_CONFIG,
                       "--send-env: this machine has no python3");
    all->python = mem_strdup(python);
    all->cards = environment_name_cards(j->program.gpu_groups, j->program.env);
    return all->python && all->cards ? 0 : err_nomem(err);
}

static int
name_bundle(struct remotes *all, struct err *err)
{
    struct bundle b;
    int r = bundle_init(&b, err);

    memcpy(all->bundle, b.name, sizeof all->bundle);
    bundle_release(&b);
    return r;
}

int
cluster_list_supplies(struct cluster *c, const struct job *j, struct err *err)
{
    const struct cluster_options *o = c->options;

    if (o->send && !job_is_program(j))
        return err_set(err, ERR_USAGE,
                       "--send %s: only a program needs a folder", *o->send);
    if (o->send_env && !job_is_program(j))
        return err_set(err, ERR_USAGE,
                       "--send-env: only a program has an environment");
    c->remotes->place = place_program;
    c->remotes->send_limit = o->send_limit ? o->send_limit : SEND_DEFAULT_LIMIT;
    if ((o->send && list_sent(c, j, err) != 0) ||
        (o->send_env && find_python(c->remotes, j, err) != 0))
        return -1;
    if (o->send_ebsp && name_bundle(c->remotes, err) != 0)
        return err_wrap(err, "--send-ebsp");
    c->remotes->needs_client = job_is_program(j);
    for (size_t i = 0; i < c->hosts.n; i++) {
        const struct host *host = &c->hosts.v[i];
        bool has_cards = o->send_env && host->gpu_groups;
        struct remote *r;

        if (!host->dir && !host->python && !has_cards)
            continue;
        r = remotes_get(c->remotes, host->name);
        if (r && has_cards && !r->cards)
            r->cards = environment_name_cards(host->gpu_groups, j->program.env);
        if (!r || (has_cards && !r->cards))
            return err_nomem(err);
        r->dir = host->dir;
        r->python = host->python;
    }
    return o->send && o->resumed && !o->is_dry
               ? cluster_set_run(c, o->resumed, err)
               : 0;
}

int
cluster_set_run(const struct cluster *c, const char *run, struct err *err)
{
    struct remotes *all = c->remotes;

    mem_free(all->run);
    all->run = mem_strdup(run);
    for (struct remote *r = all->first; r; r = r->next) {
        mem_free(r->program_env);
        mem_free(r->placed_env);
        r->program_env = r->placed_env = NULL;
    }
    if (!all->run)
        return err_nomem(err);
    return all->folder ? cluster_write_identity(c, err) : 0;
}

/* Sets *dir to the program's folder on a host; NULL: that of the job. */
static int
find_folder(const struct remotes *all, const struct remote *r, char **dir,
            struct err *err)
{
    const char *top = remotes_get_folder(all, r);

    *dir = top ? join_inside(all, top) : NULL;
    return top && !*dir ? err_nomem(err) : 0;
}

int
cluster_adapt_program(const struct cluster *c, const struct job *j,
                      const char *host, char **env, struct err *err)
{
    const json_t *at = json_object_get(c->hosts.index, host);
    const char *python = at ? c->hosts.v[json_integer_value(at)].python : NULL;
    struct remote *r;
    char *dir;

    if (!*env || host_is_local(host))
        return 0;
    r = remotes_get(c->remotes, host);
    if (!r)
        return err_nomem(err);
    if (!r->program_env && find_folder(c->remotes, r, &dir, err) == 0) {
        char *witness = c->remotes->run
                            ? fs_join(c->remotes->run, "coordinator.json")
                            : NULL;
        const struct program_host there = {.dir = dir,
                                           .python = python,
                                           .gets_folder =
                                               c->options->send != NULL,
                                           .gets_ebsp = c->options->send_ebsp,
                                           .witness = witness};

        r->program_env = program_env_adapt(*env, &j->program, &there, err);
        mem_free(witness);
        mem_free(dir);
    }
    *env = r->program_env;
    return *env ? 0 : -1;
}
