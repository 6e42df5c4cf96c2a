/* SPDX-License-Identifier: Apache-2.0 */
/* hosts.json of a run: the hosts with which it has trained, each with the
 * address of this machine that it connected to.  During an outage no name
 * resolves and no route exists, so a resumed run cannot find that out again. */
#include "hosts/cluster/cluster.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"

#define NAME "hosts.json"

/* A run that has no such file, or a damaged one, knows no host. */
int
cluster_read_known(struct cluster *c, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path;

    if (!c->options->resumed || c->srun)
        return 0;
    path = fs_join(c->options->resumed, NAME);
    if (!path)
        return err_nomem(err);
    if (fs_read_regular(path, &text, NULL) == 0)
        c->known = json_loadb(text.data, text.len, 0, NULL);
    buf_release(&text);
    mem_free(path);
    for (const struct host *h = c->hosts.v; h < c->hosts.v + c->hosts.n; h++) {
        struct remote *r;

        if (!json_object_get(c->known, h->name))
            continue;
        r = remotes_get(c->remotes, h->name);
        if (!r)
            return err_nomem(err);
        r->is_known = true;
    }
    return 0;
}

bool
cluster_is_known(const struct cluster *c, const char *host)
{
    const struct remote *r = remotes_find(c->remotes, host);

    return r && r->is_known;
}

bool
cluster_recall_source(const struct cluster *c, const char *host,
                      char source[ROUTE_CAP])
{
    const char *stored = json_string_value(json_object_get(c->known, host));
    unsigned port;

    *source = '\0';
    return stored &&
           (!*stored || (route_parse(stored, source, &port, NULL) == 0 &&
                         route_try_listen(source, 0, NULL) == 0));
}

static json_t *
describe_source(const struct cluster *c, size_t i)
{
    if (remotes_is_tunneled(c->remotes, c->hosts.v[i].name))
        return json_null();
    return json_string(c->is_remote[i] ? c->remote : "");
}

int
cluster_write_known(const struct cluster *c, const char *run, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    json_t *all =
        json_is_object(c->known) ? json_copy(c->known) : json_object();
    char *path = fs_join(run, NAME);
    int r = all && path ? 0 : err_nomem(err);

    for (size_t i = 0; r == 0 && !c->srun && i < c->hosts.n; i++)
        if (!host_is_local(c->hosts.v[i].name) &&
            json_object_set_new(all, c->hosts.v[i].name,
                                describe_source(c, i)) != 0)
            r = err_nomem(err);
    if (r == 0 && json_object_size(all) > 0)
        r = json_dump(all, 0, &text, err) == 0
                ? fs_write(path, text.data, text.len, err)
                : -1;
    json_decref(all);
    buf_release(&text);
    mem_free(path);
    return r;
}
