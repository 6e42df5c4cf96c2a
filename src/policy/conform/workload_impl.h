/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the workload: workload.c chooses the next event, workload_drive.c
 * carries out the policy's actions, workload_peers.c its exchanges. */
#ifndef EBSP_POLICY_CONFORM_WORKLOAD_IMPL_H
#define EBSP_POLICY_CONFORM_WORKLOAD_IMPL_H

#include "policy/conform/workload.h"

#define WORKLOAD_MS INT64_C(1000000)

/* ctx: the workload. */
extern const struct policy_host_driver workload_driver;

/* Reports an event to the observer. */
int workload_see(struct workload *s, const struct workload_seen *seen,
                 struct err *err);
int workload_see_event(struct workload *s, enum workload_kind kind,
                       uint32_t worker, struct err *err);
/* True if a mini-batch is new or was returned. */
bool workload_has_work(const struct workload *s);
/* Returns a worker's mini-batches to the queue, all but the first n. */
void workload_give_back(struct workload *s, struct workload_worker *w,
                        size_t n);
/* Returns the mini-batches that a worker carries to the queue. A running order
 * keeps its own. */
void workload_give_back_carried(struct workload *s, struct workload_worker *w);
/* Counts the mini-batches that the worker carries as done. */
int workload_use_carried(struct workload *s, struct workload_worker *w,
                         struct err *err);
/* Adds a part of an action to s->digest. */
void workload_digest(struct workload *s, uint64_t a, double b);

/* The driver's `exchange`. */
int workload_start_exchange(void *ctx, struct exchange *x, struct err *err);
/* The exchange that ends next, or NULL. */
struct exchange *workload_find_exchange(const struct workload *s);
int workload_end_exchange(struct workload *s, struct exchange *x,
                          struct err *err);
/* Takes away a worker's model. If it was the last one, all work that no
 * snapshot holds is lost. */
void workload_lose_model(struct workload *s, struct workload_worker *w);
/* After the last snapshot: ERR_POLICY if work is still carried. */
int workload_check_collected(const struct workload *s, struct err *err);

#endif
