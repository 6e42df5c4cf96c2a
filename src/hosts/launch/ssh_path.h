/* SPDX-License-Identifier: Apache-2.0 */
/* The path of ssh to a host, and how many workers are being started on it.
 *
 * sshd drops connections when too many of them are not yet authenticated
 * (MaxStartups).  The sshd that counts is the one that ssh itself connects to:
 * that of a jump host (ProxyJump), else the host's own.  "ssh -G HOST" prints
 * which it is. */
#ifndef EBSP_HOSTS_LAUNCH_SSH_PATH_H
#define EBSP_HOSTS_LAUNCH_SSH_PATH_H

#include "net/io/loop.h"

#include <stdint.h>

struct child;
struct err;
struct ssh;

#define GATEWAY_CAP_NAME 256
/* MaxStartups begins to drop at 10 unless sshd_config says otherwise. */
#define GATEWAY_MAX_STARTING 8

/* The first sshd, or proxy command, on the path to some hosts. */
struct gateway {
    struct gateway *next;
    char name[GATEWAY_CAP_NAME]; /* "node-a:22", "gw.example.org" */
    uint32_t n_starting;         /* workers whose ssh has not logged in yet */
    uint32_t limit;              /* for n_starting */
};

struct ssh_path {
    struct ssh_path *next;
    struct gateway *gateway;
    unsigned way; /* enum ssh_way */
    char host[];
};

/* All known paths. */
struct ssh_paths {
    struct ssh_path *first;
    struct gateway *gateways;
};

/* NULL: not known yet. */
const struct ssh_path *ssh_paths_find(const struct ssh_paths *paths,
                                      const char *host);
/* Adds a host; hosts with the same gateway share it.  NULL: out of memory. */
const struct ssh_path *ssh_paths_add(struct ssh_paths *paths, const char *host,
                                     const char *gateway, unsigned way);
void ssh_paths_release(struct ssh_paths *paths);

static inline bool
gateway_is_busy(const struct gateway *g)
{
    return g->n_starting >= g->limit;
}

/* Result of the lines of "ssh -G HOST" read so far. */
struct ssh_path_found {
    char gateway[GATEWAY_CAP_NAME]; /* "": unknown */
    unsigned way;                   /* enum ssh_way */
    bool proxied;
};
void ssh_path_read_line(struct ssh_path_found *found, const char *line);

/* Runs "ssh -G HOST".  on_path is called once, after this returns; the gateway
 * is "" when ssh has failed.  The child exists until then.  NULL when the
 * command is not ssh, so that -G may mean anything, or when the process cannot
 * be started. */
typedef void ssh_path_fn(void *ctx, const struct ssh_path_found *found);
struct child *ssh_path_query(uv_loop_t *loop, const struct ssh *ssh,
                             const char *host, ssh_path_fn *on_path, void *ctx);

#endif
