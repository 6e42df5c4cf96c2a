/* SPDX-License-Identifier: Apache-2.0 */
/* How many parameter servers a run has, and where they run. */
#ifndef EBSP_LIVE_RUN_SERVERS_H
#define EBSP_LIVE_RUN_SERVERS_H

#include <stdint.h>
#include <stdio.h>

struct cluster;
struct err;
struct job;

/* Number of parameter servers for the job, which also becomes its `n_servers`.
 * "hosts": one per host.  "auto": the same when there are other hosts and a
 * built-in network has more than SERVERS_WORTH bytes, unless a setting of the
 * job excludes servers.  0: the coordinator holds the
 * parameters. */
#define SERVERS_WORTH ((size_t)1 << 20)
int servers_choose(const struct cluster *c, struct job *j, uint32_t *n,
                   struct err *err);
/* Tries whether workers can connect to the servers (check/reach.h).  "auto"
 * leaves out hosts that some workers cannot reach, and uses no servers when
 * fewer than two hosts are left: *n is the new number, `note` the reason ("":
 * unchanged).  With a number given by the user that is an error, ERR_SYS.
 * A host that ssh does not reach is left out in either case. */
#define SERVERS_CAP_NOTE 480
int servers_try_links(struct cluster *c, struct job *j, uint32_t *n,
                      char note[SERVERS_CAP_NOTE], struct err *err);
/* Takes the *n servers off the host `lost`, and off all hosts that ssh has not
 * reached.  A number that the user has given stays while a host is left. */
int servers_leave_out(struct cluster *c, struct job *j, const char *lost,
                      uint32_t *n, struct err *err);
/* The host of server k, and whether it is another machine. */
const char *servers_get_host(const struct cluster *c, uint32_t k);
bool servers_is_remote(const struct cluster *c, uint32_t k);
/* If only a setting of the job keeps "auto" from using servers, prints
 * `before`, "none: " and the setting.  False: nothing printed. */
bool servers_print_obstacle(FILE *to, const char *before,
                            const struct cluster *c, const struct job *j);
/* Prints the share of each of n servers. */
void servers_print(FILE *to, const struct cluster *c, const struct job *j,
                   uint32_t n);

#endif
