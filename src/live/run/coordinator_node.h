/* SPDX-License-Identifier: Apache-2.0 */
/* Forwards commands about a run whose coordinator is on another machine, for
 * example those given on the login node about a batch job: the run's socket
 * works only on the coordinator's machine. */
#ifndef EBSP_LIVE_RUN_COORDINATOR_NODE_H
#define EBSP_LIVE_RUN_COORDINATOR_NODE_H

struct run_address;

/* True if the run's coordinator is, or was, on another machine; fills *c.
 * False for a run that has ended. */
bool coordinator_node_find(const char *run, struct run_address *c);
/* Runs "ebsp ARGV..." (ended by NULL) in a step of the coordinator's Slurm
 * job, on its node, with this terminal.  Returns its exit status, or -1 when
 * the coordinator is in no running job. */
int coordinator_node_run(const struct run_address *c, char **argv);

#endif
