/* SPDX-License-Identifier: Apache-2.0 */
/* The passes of one round of a job with stages: which are ready, who computes
 * them, and whose sum has them.  It holds no numbers, so live runs, virtual
 * time, replays and the conformance suite all keep their books with it.
 *
 * Task 2s is the forward pass of stage s, and task 2s + 1 its backward pass.
 * The last stage has only the latter.  A mini-batch has its number in the
 * round. */
#ifndef EBSP_CORE_POLICY_PASSES_H
#define EBSP_CORE_POLICY_PASSES_H

#include <stdint.h>

struct err;
struct passes;
struct policy_host_tasks;

struct passes_config {
    uint32_t n_stages;
    uint32_t round; /* most mini-batches of a round */
    uint32_t max_workers;
    const double *cost; /* [2 n_stages]; borrowed */
};

/* Begins without a round. */
struct passes *passes_new(const struct passes_config *c, struct err *err);
void passes_free(struct passes *p);
/* For the host, which checks the policy's actions against these books. */
const struct policy_host_tasks *passes_get_tasks(const struct passes *p);

/* Begins a round.  One without mini-batches means that the run is done. */
void passes_open(struct passes *p, uint32_t n_batches);
/* Begins a complete round once more, in place of its update. */
void passes_repeat(struct passes *p);
uint32_t passes_count_batches(const struct passes *p);
/* Is each mini-batch ADDed for each stage? */
bool passes_is_complete(const struct passes *p);

/* NULL, or why a held worker cannot be ordered this EBSP_PUSH_*: a PASS, or the
 * GRADIENT in its sum. */
const char *passes_refuse(const struct passes *p, uint32_t worker,
                          uint32_t task, uint32_t contribution);
/* Gives the worker the oldest ready pass of a task, and returns its mini-batch.
 */
uint32_t passes_take(struct passes *p, uint32_t worker, uint32_t task);
/* The worker has answered its pass.  False: that answer was known already. */
bool passes_finish(struct passes *p, uint32_t worker);
/* The backward passes in the worker's sum. */
uint32_t passes_count_summed(const struct passes *p, uint32_t worker);
bool passes_has_summed(const struct passes *p, uint32_t worker, uint32_t batch);
/* The worker's sum has gone into the accumulator. */
void passes_add(struct passes *p, uint32_t worker);
/* The worker's pass, and those in its sum, are ready again. */
void passes_forget(struct passes *p, uint32_t worker);

#endif
