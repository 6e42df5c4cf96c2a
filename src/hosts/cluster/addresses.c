/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses how the workers of each host reach the coordinator: by the loopback,
 * by one other address of this machine, or through a tunnel. */
#include "hosts/cluster/cluster.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/os/ticker.h"
#include "base/str.h"
#include "hosts/launch/ssh_path.h"

#include <string.h>

/* source: the address of this machine that the host connects to; "" for a
 * loopback address, which has a listener of its own. */
static int
find_source(const struct cluster *c, const char *host, char source[ROUTE_CAP],
            struct err *err)
{
    char address[HOST_MAX_NAME + 1];
    bool is_loopback;

    if (c->srun)
        return cluster_find_source(host, source, err);
    host_address(address, host);
    if (route_source(address, source, &is_loopback, err) != 0)
        return -1;
    if (is_loopback)
        source[0] = '\0';
    return 0;
}

static int
give_tunnel(const struct cluster *c, const char *host, struct err *err)
{
    struct remote *r = remotes_get(c->remotes, host);

    if (!r)
        return err_nomem(err);
    r->is_tunneled = true;
    return 0;
}

/* ---- the hosts of a run -------------------------------------------------- */

/* A missing host file looks like the name of a host. */
static bool
is_absent_file(const struct cluster *c, const char *host)
{
    const struct cluster_options *o = c->options;

    return o->hosts && strcmp(o->hosts, host) == 0 && !fs_exists(host) &&
           !cluster_is_known(c, host);
}

/* Fails, except in a dry run, which only keeps the reason. */
static int
ask_for_listen(struct cluster *c, const char *host, const struct err *why,
               struct err *err)
{
    bool is_file = is_absent_file(c, host);
    bool fails = is_file || !c->options->is_dry;

    err_set(fails ? err : &c->no_address, why->code,
            "host \"%s\": %s; which address of this machine are its workers to "
            "connect to: --listen ADDRESS",
            host, why->text);
    if (is_file)
        return err_wrap(err, "--hosts %s: no such file", host);
    return fails ? -1 : 0;
}

static void
on_path(void *ctx, const struct ssh_path_found *found)
{
    *(struct ssh_path_found *)ctx = *found;
}

/* Asks ssh about a name that does not resolve, and writes the HostName of its
 * configuration; "" if ssh has a way of its own, such as a jump host.  False:
 * ssh does not know the name either. */
static bool
resolve_alias(const struct cluster *c, const char *host,
              char name[GATEWAY_CAP_NAME])
{
    struct ssh_path_found found = {0};
    char address[HOST_MAX_NAME + 1], *port;
    uv_loop_t loop;

    if (uv_loop_init(&loop) == 0) {
        (void)ssh_path_query(&loop, c->ssh, host, on_path, &found);
        uv_run(&loop, UV_RUN_DEFAULT);
        uv_loop_close(&loop);
    }
    port = strrchr(found.gateway, ':');
    if (port)
        *port = '\0';
    (void)str_printf(name, GATEWAY_CAP_NAME, "%s",
                     found.proxied ? "" : found.gateway);
    host_address(address, host);
    return strcasecmp(name, address) != 0;
}

/* Names the host while its name is resolved, which blocks.  `text` must outlive
 * the ticker. */
static struct ticker *
tell_of_lookup(const char *host, char text[STR_SHOWN])
{
    (void)str_printf(text, STR_SHOWN,
                     "%s: its address is being looked up: does a name server, "
                     "or \"ssh -G\", not answer",
                     host);
    return ticker_start(&(struct ticker_task){.what = text, .is_idle = true});
}

/* `first` is the first host that connects to c->remote, or NULL. */
static int
find_address(struct cluster *c, size_t i, const char **first, struct err *err)
{
    const char *host = c->hosts.v[i].name;
    bool may_tunnel = c->remotes->tunnel == TUNNEL_AUTO;
    char source[ROUTE_CAP], name[GATEWAY_CAP_NAME];
    struct err why = ERR_INIT;

    if (find_source(c, host, source, &why) != 0) {
        bool is_alias = may_tunnel && resolve_alias(c, host, name);
        bool is_found =
            is_alias && *name && find_source(c, name, source, NULL) == 0;
        bool is_known = cluster_is_known(c, host);

        if (is_known) /* it is an outage, so --supervise tries again */
            why.code = ERR_SYS;
        if (!is_found && !cluster_recall_source(c, host, source))
            return is_alias || (may_tunnel && is_known)
                       ? give_tunnel(c, host, err)
                       : ask_for_listen(c, host, &why, err);
    }
    if (!*source)
        return 0;
    if (!*first) {
        *first = host;
        memcpy(c->remote, source, sizeof c->remote);
    }
    c->is_remote[i] = strcmp(c->remote, source) == 0;
    if (c->is_remote[i])
        return 0;
    if (may_tunnel)
        return give_tunnel(c, host, err);
    err_set(&why, ERR_CONFIG, "the way there begins at %s, the one to %s at %s",
            source, *first, c->remote);
    return ask_for_listen(c, host, &why, err);
}

int
cluster_find_addresses(struct cluster *c, struct err *err)
{
    const char *first = NULL;
    int r = 0;

    for (size_t i = 0; r == 0 && i < c->hosts.n && !c->no_address.code; i++) {
        char text[STR_SHOWN];
        struct ticker *ticker;

        if (host_is_local(c->hosts.v[i].name))
            continue;
        ticker = tell_of_lookup(c->hosts.v[i].name, text);
        if (c->remotes->tunnel == TUNNEL_ALWAYS)
            r = give_tunnel(c, c->hosts.v[i].name, err);
        else if (c->options->listen) /* only ssh resolves the name */
            c->is_remote[i] = true;
        else
            r = find_address(c, i, &first, err);
        ticker_stop(ticker);
    }
    return r;
}

bool
cluster_has_lost_address(const struct cluster *c)
{
    return *c->remote && !c->roster && c->remotes->tunnel == TUNNEL_AUTO &&
           route_try_listen(c->remote, 0, NULL) != 0;
}

int
cluster_tunnel_all(struct cluster *c, struct err *err)
{
    *c->remote = '\0';
    for (size_t i = 0; i < c->hosts.n; i++) {
        if (c->is_remote[i] && give_tunnel(c, c->hosts.v[i].name, err) != 0)
            return -1;
        c->is_remote[i] = false;
    }
    return 0;
}

/* ---- a host that is added ------------------------------------------------ */

static int
find_direct_way(const struct cluster *c, const char *host, bool *is_remote,
                struct err *err)
{
    char source[ROUTE_CAP];
    struct err why = ERR_INIT;

    if (!c->options->listen) {
        if (find_source(c, host, source, &why) != 0)
            return err_set(err, why.code, "host \"%s\": %s", host, why.text);
        if (source[0] == '\0')
            return 0;
        if (strcmp(source, c->remote) != 0)
            return err_set(err, ERR_CONFIG,
                           "host \"%s\": the way there begins at %s, where "
                           "this run does not listen: start it with --listen "
                           "%s",
                           host, source, source);
    }
    *is_remote = true;
    return 0;
}

int
cluster_find(const struct cluster *c, const char *host, bool *is_remote,
             struct err *err)
{
    struct remotes *all = c->remotes;
    const char *tunneled = remotes_find_tunneled(all);
    char source[ROUTE_CAP], name[GATEWAY_CAP_NAME];
    struct err why = ERR_INIT;

    *is_remote = false;
    if (remotes_is_tunneled(all, host))
        return 0;
    if (all->links_for && tunneled)
        return remotes_refuse_tunnel(all, tunneled, err);
    if (host_is_local(host))
        return 0;
    if (all->tunnel == TUNNEL_ALWAYS)
        return all->links_for ? remotes_refuse_tunnel(all, host, err) : 0;
    if (find_direct_way(c, host, is_remote, &why) == 0)
        return 0;
    if (all->tunnel == TUNNEL_NEVER || all->links_for ||
        (find_source(c, host, source, NULL) != 0 &&
         !resolve_alias(c, host, name)))
        return err_set(err, why.code, "%s", why.text);
    remotes_note_tunnel(all, host);
    return give_tunnel(c, host, err);
}

/* ---- links between hosts ------------------------------------------------- */

void
cluster_find_number(const struct cluster *c, size_t i, char to[ROUTE_CAP])
{
    const char *host = c->hosts.v[i].name;
    char address[HOST_MAX_NAME + 1], name[GATEWAY_CAP_NAME], text[STR_SHOWN];
    struct ticker *ticker;

    if (!c->is_remote[i]) {
        memcpy(to, c->remote, ROUTE_CAP);
        return;
    }
    ticker = tell_of_lookup(host, text);
    host_address(address, host);
    if (!route_resolve(address, to) &&
        !(!c->srun && resolve_alias(c, host, name) && route_resolve(name, to)))
        *to = '\0';
    ticker_stop(ticker);
}

const char *
cluster_name_links(const struct job *j, bool has_peers)
{
    if (has_peers)
        return "a policy without a server";
    return j->program.is_ddp ? "--ddp" : NULL;
}

/* A joiner counts as a further host. */
bool
cluster_has_several_hosts(const struct cluster *c, const struct job *j)
{
    return c->hosts.takes_joiners || (c->hosts.n > 1 && j->workers > 1);
}
