/* SPDX-License-Identifier: Apache-2.0 */
/* What the hosts of a run are sent, and where a program runs on each. */
#include "hosts/cluster/cluster.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/program_env.h"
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

    if (!resolve(outer, top) || !resolve(inner, path))
        return NULL;
    n = strlen(top);
    if (strncmp(top, path, n) != 0 || (path[n] && path[n] != '/'))
        return NULL;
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
    char *dir = join_inside(all, r->copy);
    char *claim = mem_printf("%s/" CLAIMS "/%s", r->copy, r->claim);
    char *placed = NULL;

    if (dir && claim)
        placed = program_env_place(env, dir, claim, err);
    else
        err_nomem(err);
    mem_free(dir);
    mem_free(claim);
    return placed;
}

static int
list_folder(struct cluster *c, const struct job *j, struct err *err)
{
    struct remotes *all = c->remotes;
    const struct cluster_options *o = c->options;
    char folder[PATH_MAX], runs[PATH_MAX];
    struct send_limit limit;
    struct send_outputs outputs = {.command = j->program.argv};

    if (!job_is_program(j))
        return err_set(err, ERR_USAGE, "only a program needs a folder");
    if (!resolve(o->send, folder))
        return err_set(err, ERR_CONFIG, "no such folder");
    /* A resumed program may go on from what it has written. */
    if (!o->resumed && resolve("runs", runs))
        outputs.folder = runs;
    all->manifest.max = SEND_MAX_MANIFEST;
    all->fetch_limit = o->fetch_limit ? o->fetch_limit : FETCH_DEFAULT_LIMIT;
    if (send_limit_parse(&limit,
                         o->send_limit ? o->send_limit : SEND_DEFAULT_LIMIT,
                         err) != 0 ||
        send_list(folder, &outputs, limit, &all->manifest, &all->left_out,
                  err) != 0)
        return -1;
    all->inside = cluster_find_inside(folder, j->program.dir);
    if (!all->inside)
        return err_set(
            err, ERR_CONFIG,
            "the program's folder %s does not lie in it; see --chdir",
            j->program.dir);
    all->place = place_program;
    all->folder = mem_strdup(folder);
    return all->folder ? cluster_identify(c, err) : err_nomem(err);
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

    if (o->send && list_folder(c, j, err) != 0)
        return err_wrap(err, "--send %s", o->send);
    if (o->send_ebsp && name_bundle(c->remotes, err) != 0)
        return err_wrap(err, "--send-ebsp");
    c->remotes->needs_client = job_is_program(j);
    for (size_t i = 0; i < c->hosts.n; i++) {
        const struct host *host = &c->hosts.v[i];
        struct remote *r;

        if (!host->dir)
            continue;
        r = remotes_get(c->remotes, host->name);
        if (!r)
            return err_nomem(err);
        r->dir = host->dir;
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
