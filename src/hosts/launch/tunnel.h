/* SPDX-License-Identifier: Apache-2.0 */
/* Carries a worker's connection through the ssh session that has started the
 * worker, beside its standard input and output.  sshd forwards nothing.
 *
 *   coordinator <-> near end <-> ssh <=====> sshd <-> far end <-> worker
 *
 * Each end is a process, and the parent of its right neighbour.  The far end
 * listens on the loopback of the host.  When the worker connects there, the
 * near end connects to the coordinator.  A worker has one connection at a time,
 * so an end needs no windows: it stops reading while it cannot write, and it
 * passes bytes on as they arrive, as TCP does. */
#ifndef EBSP_HOSTS_LAUNCH_TUNNEL_H
#define EBSP_HOSTS_LAUNCH_TUNNEL_H

#include <stdint.h>

struct err;

/* Start of the line with which the far end names its port, before the worker's
 * greeting: "ebsp-tunnel 4711". */
#define TUNNEL_READY   "ebsp-tunnel "
#define TUNNEL_ADDRESS "127.0.0.1" /* of the listeners at both ends */

/* Start of an earlier line, with the host's address that ssh has reached. */
#define TUNNEL_REACHED "ebsp-reached "

/* Both run until their child has ended; *status is that of waitpid.  `port` is
 * the coordinator's. */
int tunnel_run_near(uint16_t port, const char *const *ssh, int *status,
                    struct err *err);
int tunnel_run_far(const char *const *worker, int *status, struct err *err);

#endif
