/* SPDX-License-Identifier: Apache-2.0 */
/* The placement in which parameter servers hold one range of the parameters
 * each.  The ledger's store is remote: it counts, but has no numbers.
 *   placement.c       the table; passes the policy's actions on to the servers
 *   gather.c          fetches their numbers
 *   param_servers*.c  the connections to them */
#ifndef EBSP_COORDINATOR_SERVERS_SERVERS_H
#define EBSP_COORDINATOR_SERVERS_SERVERS_H

#include "coordinator/placement.h"
#include "coordinator/servers/param_servers.h"

/* gather.c: these are entries of struct placement_ops. */
int servers_evaluate(struct coordinator *co, bool is_final, struct err *err);
int servers_save(struct coordinator *co, struct snapshot *snapshot,
                 bool is_final, struct err *err);
bool servers_on_ending(struct coordinator *co);

#endif
