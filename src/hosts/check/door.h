/* SPDX-License-Identifier: Apache-2.0 */
/* Listens as a coordinator would, so that probes can knock (worker/knock.h) and
 * their launcher finds the hosts that need a tunnel. */
#ifndef EBSP_HOSTS_CHECK_DOOR_H
#define EBSP_HOSTS_CHECK_DOOR_H

#include "hosts/launch/route.h"
#include "net/io/conn.h"

struct cluster;
struct join;
struct launcher;

struct door {
    struct listener *local, *remote; /* NULL: closed, or not needed */
    uint16_t local_port, remote_port;
    char loopback[ROUTE_CAP], address[ROUTE_CAP]; /* for struct join */
};

/* Also makes the local listener the end of the launcher's tunnels.  A listener
 * that cannot be opened is an error, but the other one works all the same. */
int door_open(struct door *d, uv_loop_t *loop, const struct cluster *c,
              struct launcher *l, const uint8_t *key,
              const struct listener_handlers *h, void *ctx, struct err *err);
/* Writes the address at which a probe knocks into its join. */
void door_direct(struct door *d, const struct cluster *c, bool is_remote,
                 struct join *j);
/* The ports stay known, so that a probe can listen on them afterwards. */
void door_close(struct door *d);

#endif
