/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/tunnels.h"

#include "hosts/check/reach.h"
#include "live/run/preflight.h"
#include "live/run/train.h"

static void
on_note(void *ctx, bool is_warning, const char *text)
{
    const struct train *t = ctx;

    if (is_warning || !t->options->quiet)
        preflight_note(t, "%s: %s: %s", t->options->command,
                       is_warning ? "warning" : "note", text);
}

void
tunnels_show_notes(struct train *t)
{
    struct remotes *all = t->cluster.remotes;

    all->on_note = on_note;
    all->ctx = t;
    all->has_told = true; /* not before it is known that the run can use one */
}

/* Peers of a single host meet on its loopback.  While the coordinator has
 * another address, it takes a loopback address for that of its own machine. */
static void
stay_on_loopback(struct cluster *c)
{
    c->remote[0] = '\0';
    for (size_t i = 0; i < c->hosts.n; i++)
        c->is_remote[i] = false;
}

/* A run that has begun does not depend on any one host.  It tries that host
 * again itself, and reports the failure then. */
static int
visit_hosts(const struct train *t, struct err *err)
{
    const struct run_options *o = t->options;
    struct err why = ERR_INIT;

    if (reach_visit(&t->cluster, &t->job, &why) == 0 || o->is_restarted ||
        (train_get_old_dir(t) && why.code == ERR_SYS))
        return 0;
    return err_set(err, why.code, "%s", why.text);
}

int
tunnels_prepare(struct train *t, struct err *err)
{
    const char *links_for = cluster_name_links(&t->job, t->has_peers), *host;
    struct cluster *c = &t->cluster;
    struct remotes *all = c->remotes;
    bool is_spread = cluster_has_several_hosts(c, &t->job);
    bool is_unsure = links_for && *c->remote && all->tunnel == TUNNEL_AUTO;

    if (!c->options->is_dry && (is_unsure || remotes_have_supplies(all)) &&
        visit_hosts(t, err) != 0)
        return -1;
    all->has_told = false;
    all->links_for = t->has_peers || is_spread ? links_for : NULL;
    host = remotes_find_tunneled(all);
    if (!host)
        return 0;
    if (links_for && is_spread)
        return remotes_refuse_tunnel(all, host, err);
    if (t->has_peers)
        stay_on_loopback(c);
    remotes_note_tunnel(all, host);
    return 0;
}
