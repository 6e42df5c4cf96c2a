/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of `ebsp train`: workers compute the job's network on mini-batches
 * that each order names.
 *   engine.c          the table; data set, evaluations, frames
 *   orders.c          orders and their answers
 *   dataset_sender.c  sends the data set to a host that lacks it */
#ifndef EBSP_COORDINATOR_NETWORK_NETWORK_H
#define EBSP_COORDINATOR_NETWORK_NETWORK_H

#include "coordinator/engine.h"

/* orders.c: these are entries of struct engine_ops. */
bool network_has_work(const struct worker_slot *w);
int network_take(struct worker_slot *w, const struct policy_host_release *how,
                 bool *none, struct err *err);
struct msg_cursor network_get_key(const struct worker_slot *w);
void network_describe_order(const struct worker_slot *w, struct events *e);
bool network_take_answer(struct worker_slot *w);
int network_accept(struct worker_slot *w, struct err *err);
void network_retry(struct worker_slot *w);

#endif
