/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/servers.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/policy/lib.h"
#include "hosts/check/reach.h"
#include "hosts/cluster/cluster.h"
#include "nn/range.h"

#include <string.h>

static bool
has_other_hosts(const struct cluster *c)
{
    for (size_t i = 0; i < c->hosts.n; i++)
        if (!host_is_local(c->hosts.v[i].name))
            return true;
    return false;
}

/* A setting that servers do not work with. */
struct obstacle {
    const char *key, *needs;
};

/* NULL: nothing. */
static const struct obstacle *
find_obstacle(const struct job *j)
{
    static const struct obstacle net = {"emulate.net",
                                        "all of a worker's traffic"},
                                 ddp = {"ddp", "all gradients"},
                                 shared = {"shared", "all parameters"},
                                 aggregate = {"aggregate", "all of each push"},
                                 verify = {"faults.verify", "all of each push"};

    if (j->aggregate.type != AGGREGATE_MEAN)
        return &aggregate;
    if (j->faults.verify > 0)
        return &verify;
    if (j->shared.n > 0)
        return &shared;
    return j->emulation.net ? &net : j->program.is_ddp ? &ddp : NULL;
}

static size_t
most_of(const struct job *j)
{
    size_t most = range_most(job_get_segments(j)->n_floats);

    return most > JOB_MAX_SERVERS ? JOB_MAX_SERVERS : most;
}

/* Such a policy sends little, and may order what servers cannot do. */
static bool
lets_work_stay(const char *policy)
{
    struct policy_lib lib;
    bool stays;

    if (policy_lib_open(&lib, policy, NULL) != 0)
        return false;
    stays = lib.p.needs &
            (EBSP_CAN_STAY | EBSP_CAN_MIX | EBSP_CAN_PARTS | EBSP_CAN_BITS);
    policy_lib_close(&lib);
    return stays;
}

/* The number for "auto" if there is no obstacle.  The size of a program's model
 * is not known yet. */
static uint32_t
choose_auto(const struct cluster *c, const struct job *j)
{
    size_t n_floats = job_get_segments(j)->n_floats;
    size_t most = most_of(j);

    /* A joiner may reach nothing but the coordinator's port. */
    if (job_is_program(j) || j->pipeline.n_stages > 0 || !has_other_hosts(c) ||
        c->hosts.takes_joiners || n_floats * sizeof(float) <= SERVERS_WORTH ||
        lets_work_stay(j->policy))
        return 0;
    return (uint32_t)(c->hosts.n < most ? c->hosts.n : most);
}

static int
choose(const struct cluster *c, const struct job *j, uint32_t *n,
       struct err *err)
{
    const struct obstacle *obstacle = find_obstacle(j);
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "servers");
    size_t hosts = c->hosts.n ? c->hosts.n : 1;

    if (j->servers == JOB_AUTO)
        *n = obstacle ? 0 : choose_auto(c, j);
    else if (j->servers == JOB_PER_HOST)
        *n = hosts < JOB_MAX_SERVERS ? (uint32_t)hosts : JOB_MAX_SERVERS;
    else
        *n = (uint32_t)j->servers;
    if (*n == 0 || !obstacle)
        return 0;
    return jcur_fail(&at, err,
                     "parameter servers do not work with \"%s\": leave one of "
                     "the two out (--servers 0)",
                     obstacle->key);
}

int
servers_choose(const struct cluster *c, struct job *j, uint32_t *n,
               struct err *err)
{
    if (choose(c, j, n, err) != 0)
        return -1;
    j->n_servers = *n;
    return job_is_program(j) ? 0 : job_check_ranges(j, err);
}

bool
servers_print_obstacle(FILE *to, const char *before, const struct cluster *c,
                       const struct job *j)
{
    const struct obstacle *obstacle = find_obstacle(j);

    if (!obstacle || j->servers != JOB_AUTO || choose_auto(c, j) == 0)
        return false;
    fprintf(to, "%snone: \"%s\" needs %s in one place\n", before, obstacle->key,
            obstacle->needs);
    return true;
}

/* ---- hosts that fail ----------------------------------------------------- */

static size_t
get_index(const struct cluster *c, uint32_t k)
{
    return c->n_serving > 0 ? c->serving[k % c->n_serving] : k % c->hosts.n;
}

static bool
is_down(const struct cluster *c, const char *host)
{
    const struct remote *r = remotes_find(c->remotes, host);

    return r && r->is_unreachable;
}

/* The number of servers for the hosts in c->serving. */
static uint32_t
count_again(const struct cluster *c, const struct job *j)
{
    if (j->servers == JOB_AUTO) /* one would be a more distant coordinator */
        return c->n_serving < 2 ? 0 : (uint32_t)c->n_serving;
    if (j->servers == JOB_PER_HOST || c->n_serving == 0)
        return (uint32_t)c->n_serving;
    return (uint32_t)j->servers;
}

int
servers_leave_out(struct cluster *c, struct job *j, const char *lost,
                  uint32_t *n, struct err *err)
{
    size_t n_hosts = c->n_serving > 0 ? c->n_serving : c->hosts.n, n_kept = 0;
    size_t *kept = mem_alloc(*n, sizeof *kept);

    if (!kept)
        return err_nomem(err);
    for (uint32_t k = 0; k < *n && k < n_hosts; k++) {
        const char *host = servers_get_host(c, k);

        if (strcmp(host, lost) != 0 && !is_down(c, host))
            kept[n_kept++] = get_index(c, k);
    }
    mem_free(c->serving);
    c->serving = kept;
    c->n_serving = n_kept;
    j->n_servers = *n = count_again(c, j);
    if (*n == 0)
        c->remotes->links_for = NULL;
    return 0;
}

static int
leave_out_down(struct cluster *c, struct job *j, uint32_t *n,
               char note[SERVERS_CAP_NOTE], struct err *err)
{
    size_t len = strlen(note);

    for (uint32_t k = 0; k < *n; k++) {
        const char *host = servers_get_host(c, k);

        if (!is_down(c, host))
            continue;
        (void)str_printf(note + len, SERVERS_CAP_NOTE - len,
                         "%snone on %.100s, which does not answer",
                         len ? "; " : "", host);
        return servers_leave_out(c, j, host, n, err);
    }
    return 0;
}

/* ---- links --------------------------------------------------------------- */

static void
describe_closed(const struct cluster *c, const struct reach_host *to,
                char text[SERVERS_CAP_NOTE])
{
    (void)str_printf(
        text, SERVERS_CAP_NOTE, "%.100s cannot connect to %.100s: %s",
        c->hosts.v[to->from].name, c->hosts.v[to->host].name, to->why);
}

/* Restricts servers to hosts that all workers can reach. */
static int
leave_out_closed(struct cluster *c, const struct job *j, const struct reach *r,
                 uint32_t *n, struct err *err)
{
    c->serving = mem_alloc(r->n, sizeof *c->serving);
    if (!c->serving)
        return err_nomem(err);
    for (size_t k = 0; k < r->n; k++)
        if (r->v[k].n_closed == 0)
            c->serving[c->n_serving++] = r->v[k].host;
    *n = count_again(c, j);
    return 0;
}

/* Every worker connects to every server, so one tunnel rules them all out. */
static int
give_way_to_tunnel(const struct cluster *c, const struct job *j, uint32_t *n,
                   char note[SERVERS_CAP_NOTE], struct err *err)
{
    const char *host = remotes_find_tunneled(c->remotes);

    if (host && j->servers == JOB_AUTO) {
        *n = 0;
        (void)str_printf(note, SERVERS_CAP_NOTE,
                         "none, because %.100s has a tunnel", host);
        return 0;
    }
    c->remotes->links_for = CLUSTER_SERVERS;
    return host ? remotes_refuse_tunnel(c->remotes, host, err) : 0;
}

int
servers_try_links(struct cluster *c, struct job *j, uint32_t *n,
                  char note[SERVERS_CAP_NOTE], struct err *err)
{
    const struct reach_host *closed;
    struct reach reach = REACH_INIT;
    char why[SERVERS_CAP_NOTE];
    int r = reach_try(&reach, c, j, *n, err);

    note[0] = '\0';
    closed = r == 0 ? reach_find_closed(&reach) : NULL;
    if (closed) {
        describe_closed(c, closed, why);
        if (j->servers != JOB_AUTO)
            r = err_set(err, ERR_SYS,
                        "%u parameter servers: %s; let the hosts connect to "
                        "each other on all TCP ports, or leave the parameters "
                        "with the coordinator: --servers 0",
                        *n, why);
        else if ((r = leave_out_closed(c, j, &reach, n, err)) == 0)
            (void)str_printf(note, SERVERS_CAP_NOTE, "%zu of %zu hosts: %s",
                             *n ? c->n_serving : 0, reach.n, why);
    }
    if (r == 0)
        r = leave_out_down(c, j, n, note, err);
    if (r == 0 && *n > 0)
        r = give_way_to_tunnel(c, j, n, note, err);
    j->n_servers = *n;
    reach_release(&reach);
    return r;
}

/* ---- where --------------------------------------------------------------- */

const char *
servers_get_host(const struct cluster *c, uint32_t k)
{
    return c->hosts.n ? c->hosts.v[get_index(c, k)].name : HOST_LOCAL;
}

bool
servers_is_remote(const struct cluster *c, uint32_t k)
{
    return c->hosts.n > 0 && c->is_remote[get_index(c, k)];
}

void
servers_print(FILE *to, const struct cluster *c, const struct job *j,
              uint32_t n)
{
    size_t n_floats = job_get_segments(j)->n_floats;
    char bytes[32];

    fputs("\nservers     ", to);
    if (n == 0) {
        if (!servers_print_obstacle(to, "", c, j))
            fputs("none: the coordinator holds the parameters\n", to);
        return;
    }
    fprintf(to, "%u\n", n);
    for (uint32_t k = 0; k < n; k++) {
        struct range r = job_get_range(j, k);

        fprintf(to, "server %-4u %-16s %10s  %6.2f%%\n", k,
                servers_get_host(c, k),
                str_bytes(bytes, (double)r.count * sizeof(float)),
                100.0 * (double)r.count / (double)n_floats);
    }
}
