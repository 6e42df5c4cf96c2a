/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/check/door.h"

#include "hosts/cluster/cluster.h"
#include "net/wire/join.h"

#include <string.h>

int
door_open(struct door *d, uv_loop_t *loop, const struct cluster *c,
          struct launcher *l, const uint8_t *key,
          const struct listener_handlers *h, void *ctx, struct err *err)
{
    const struct cluster_options *o = c->options;
    const struct io_security here = {.tls = o->tls_always};
    const struct io_security there = {.tls = !o->insecure,
                                      .insecure = o->insecure};

    *d = (struct door){.loopback = JOIN_TUNNEL_ADDRESS};
    memcpy(d->address, c->remote, sizeof d->address);
    d->local = listener_new(loop, d->loopback, 0, key, here, h, ctx, err);
    if (d->local)
        d->local_port = listener_get_port(d->local);
    launcher_set_tunnel_end(l, d->local_port, here.tls);
    if (*c->remote)
        d->remote = listener_new(loop, c->remote, c->remote_port, key, there, h,
                                 ctx, err);
    if (d->remote)
        d->remote_port = listener_get_port(d->remote);
    return d->local && (d->remote || !*c->remote) ? 0 : -1;
}

void
door_direct(struct door *d, const struct cluster *c, bool is_remote,
            struct join *j)
{
    j->host = is_remote ? d->address : d->loopback;
    j->port = is_remote ? d->remote_port : d->local_port;
    j->tls = is_remote ? !c->options->insecure : c->options->tls_always;
}

void
door_close(struct door *d)
{
    if (d->local)
        listener_close(d->local);
    if (d->remote)
        listener_close(d->remote);
    d->local = d->remote = NULL;
}
