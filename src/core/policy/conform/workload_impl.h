/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the workload: workload.c chooses the next event, workload_drive.c
 * carries out the policy's actions, workload_peers.c its exchanges, and
 * workload_stages.c its passes. */
#ifndef EBSP_CORE_POLICY_CONFORM_WORKLOAD_IMPL_H
#define EBSP_CORE_POLICY_CONFORM_WORKLOAD_IMPL_H

#include "core/policy/conform/workload.h"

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

/* The time of one step of the worker. */
int64_t workload_draw_duration(struct workload *s,
                               const struct workload_worker *w);
/* Reports a release, and adds it to the digest. */
int workload_see_release(struct workload *s, uint32_t worker,
                         const struct policy_host_release *how,
                         struct err *err);
/* A release has found no work for the worker. */
int workload_finish_worker(struct workload *s, uint32_t worker,
                           struct err *err);

/* Gives the host stages and their driver, if the policy knows them. */
int workload_init_stages(struct workload *s, struct policy_host_config *hc,
                         struct err *err);
/* The worker answers an order for a stage.  Returns its mini-batches. */
size_t workload_answer_stage(struct workload *s, uint32_t worker);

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

/* workload_models.c: without models the first two do nothing. */
void workload_open_models(struct workload *s, struct policy_host_config *hc);
/* Before each step: some models end, run out of work or get work again. */
void workload_change_models(struct workload *s);
/* These are entries of workload_driver. */
void workload_select_model(void *ctx, uint32_t model);
struct policy_host_model workload_get_model(void *ctx, uint32_t model);

#endif
