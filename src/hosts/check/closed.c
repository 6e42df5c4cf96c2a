/* SPDX-License-Identifier: Apache-2.0 */
/* Turns links that workers find closed into findings. */
#include "base/mem.h"
#include "hosts/check/check.h"
#include "hosts/check/reach.h"

static struct check_node *
find_node(const struct check *c, size_t host)
{
    const char *name = c->cluster.hosts.v[host].name;

    for (size_t i = 1; i < c->n_nodes; i++)
        if (c->node[i].name == name)
            return &c->node[i];
    return c->node;
}

/* Makes it an error if a host has a tunnel though `what` needs links. */
static void
refuse_tunnel(struct check *c, const char *subject, const char *what)
{
    struct remotes *all = c->cluster.remotes;
    struct err why = ERR_INIT;

    all->links_for = what;
    for (struct check_node *n = c->node; n < c->node + c->n_nodes; n++)
        if (n->tunnel_port != 0 && remotes_refuse_tunnel(all, "it", &why) != 0)
            check_note(&n->findings, CHECK_ERROR, why.code, subject, "", "%s",
                       why.text);
    all->links_for = NULL;
}

int
check_servers(struct check *c, uint32_t n, struct err *err)
{
    bool is_auto = c->job.servers == JOB_AUTO;
    struct reach reach = REACH_INIT;
    int r = reach_try(&reach, &c->cluster, &c->job, n, err);

    if (n > 0 && !is_auto)
        refuse_tunnel(c, "servers", CLUSTER_SERVERS);
    for (size_t k = 0; r == 0 && k < reach.n; k++) {
        const struct reach_host *to = &reach.v[k];

        if (to->n_closed > 0)
            check_note(&find_node(c, to->from)->findings,
                       is_auto ? CHECK_WARNING : CHECK_ERROR,
                       is_auto ? ERR_OK : ERR_SYS, "servers",
                       is_auto
                           ? "the run does without a parameter server there; "
                             "with one it may be faster"
                           : "let the hosts connect to each other on all "
                             "TCP ports, or take --servers 0",
                       "workers cannot connect to a parameter server on %s: %s",
                       c->cluster.hosts.v[to->host].name, to->why);
    }
    reach_release(&reach);
    return r;
}

static void
note_peers(struct check *c, const struct reach_host *to)
{
    check_note(&find_node(c, to->host)->findings,
               c->has_peers ? CHECK_ERROR : CHECK_WARNING,
               c->has_peers ? ERR_SYS : ERR_OK, "peers",
               c->has_peers ? "let the hosts connect to each other on all TCP "
                              "ports, or take a policy with a server"
                            : "only decentralized policies need that",
               "workers on %s cannot connect to those on %s: %s", to->names,
               c->cluster.hosts.v[to->host].name, to->why);
}

int
check_peers(struct check *c, struct err *err)
{
    uint32_t *workers = mem_alloc(c->cluster.hosts.n, sizeof *workers);
    const char *links_for = cluster_name_links(&c->job, c->has_peers);
    struct reach reach = REACH_INIT;
    int r;

    if (!workers)
        return err_nomem(err);
    if (links_for && cluster_has_several_hosts(&c->cluster, &c->job))
        refuse_tunnel(c, "peers", links_for);
    for (size_t i = 0; i < c->cluster.hosts.n; i++) {
        const struct check_node *n = find_node(c, i);

        if (n->state != CHECK_GONE) /* that has its finding */
            workers[i] = n->workers;
    }
    r = reach_try_workers(&reach, &c->cluster, &c->job, workers, err);
    for (size_t k = 0; r == 0 && k < reach.n; k++)
        if (reach.v[k].n_closed > 0)
            note_peers(c, &reach.v[k]);
    reach_release(&reach);
    mem_free(workers);
    return r;
}
