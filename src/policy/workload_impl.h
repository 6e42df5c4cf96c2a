/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the workload: workload.c chooses the next event, workload_drive.c
 * carries out the policy's actions. */
#ifndef EBSP_POLICY_WORKLOAD_IMPL_H
#define EBSP_POLICY_WORKLOAD_IMPL_H

#include "policy/workload.h"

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

#endif
