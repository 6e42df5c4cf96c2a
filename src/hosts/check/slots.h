/* SPDX-License-Identifier: Apache-2.0 */
/* How many workers a host gets where the user has not said so.  In lockstep,
 * and for a network on GPUs, it is one for each GPU: two workers on one GPU
 * would need its memory twice, and gain nothing.  Under any policy it is one
 * for each group, if GPUs are grouped. */
#ifndef EBSP_HOSTS_CHECK_SLOTS_H
#define EBSP_HOSTS_CHECK_SLOTS_H

#include "hosts/cluster/cluster.h"

/* Follows cluster_init, and settles the slots of the hosts, the workers of the
 * job, their limits and their devices.  It may start a process on hosts to
 * count their GPUs.
 */
int slots_settle(struct cluster *c, struct job *j, struct err *err);

#endif
