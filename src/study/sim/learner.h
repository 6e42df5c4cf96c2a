/* SPDX-License-Identifier: Apache-2.0 */
/* Real training in virtual time, or in a replay: the workers of a run in one
 * process.  A contribution is computed at once when its worker is released, on
 * the worker's current parameters, with the code of the worker process and of
 * the coordinator's ledger.  So the bits depend only on the order of
 * actions. */
#ifndef EBSP_STUDY_SIM_LEARNER_H
#define EBSP_STUDY_SIM_LEARNER_H

#include "core/job/evaluate.h"
#include "core/job/job.h"
#include "core/ledger/ledger.h"
#include "core/policy/host.h"

struct err;
struct learner;

/* Creates the job's number of workers and opens its data.  `job` must outlive
 * it. */
struct learner *learner_new(const struct job *job, struct err *err);
void learner_free(struct learner *l);
/* From now on each gradient is zero, and takes no computing. */
void learner_leave_out_gradients(struct learner *l);
/* Extends the workers to 0 .. workers-1. */
int learner_reserve(struct learner *l, uint32_t workers, struct err *err);
uint32_t learner_get_workers(const struct learner *l);
const struct dataset *learner_get_data(const struct learner *l);
struct ledger *learner_get_ledger(struct learner *l);

/* shard: source of the worker's mini-batches with a static assignment. */
int learner_release(struct learner *l, uint32_t worker, uint32_t shard,
                    const struct policy_host_release *how, bool *none,
                    struct err *err);
/* An order with a time limit is computed only now, when it is known how many of
 * its steps were done, and from which share on a partial gradient counts. */
int learner_finish(struct learner *l, uint32_t worker, uint32_t steps,
                   double begin, struct err *err);
/* A pull overwrites the worker's model: returns the mini-batches that it
 * carries. */
int learner_forget(struct learner *l, uint32_t worker, struct err *err);
/* A worker is lost with all its state: returns the mini-batches that it carries
 * or computes. */
int learner_lose(struct learner *l, uint32_t worker, struct err *err);
/* Repeats the worker's order on the current parameters. */
int learner_retry(struct learner *l, uint32_t worker, struct err *err);
/* ERR_DIVERGED when the worker's contribution is not finite; learner_add
 * refuses it, too. */
int learner_check(const struct learner *l, uint32_t worker, struct err *err);
/* Describes the contribution that was computed at the release. */
const struct policy_host_push *learner_get_push(const struct learner *l,
                                                uint32_t worker);
const struct order *learner_get_order(const struct learner *l, uint32_t worker);
int learner_add(struct learner *l, uint32_t worker, double weight,
                struct err *err);
/* These three do what the functions of a policy's driver say. */
int learner_retain(struct learner *l, uint32_t worker, struct err *err);
int learner_reuse(struct learner *l, uint32_t worker, double weight,
                  struct err *err);
int learner_debias(struct learner *l, uint32_t rounds, struct err *err);
/* *lr: the learning rate of this update. */
int learner_commit(struct learner *l, double weight, uint32_t pushes,
                   bool is_covered, double *lr, struct err *err);
/* An ADD of EBSP_SERVER. */
int learner_add_shared(struct learner *l, double weight, uint32_t steps,
                       struct err *err);
int learner_mix(struct learner *l, const struct mix *m, struct err *err);
/* Returns the mini-batches of the worker's order to the queue. */
int learner_drop(struct learner *l, uint32_t worker, struct err *err);
/* Clears the state of a worker that has left; the next one with its number
 * starts afresh. */
void learner_reset_worker(struct learner *l, uint32_t worker);
int learner_evaluate(struct learner *l, struct evaluation *e, struct err *err);
/* Gives the final parameters new running statistics, if the job asks for that.
 */
int learner_recalibrate(struct learner *l, struct err *err);

/* learner_verify.c: computes the worker's order again, if "faults.verify"
 * chooses it. */
int learner_verify(struct learner *l, uint32_t worker, bool *is_false,
                   struct err *err);

/* learner_stages.c: the worker's answer has arrived.  If it is that of a pass,
 * the round takes it. */
void learner_deliver(struct learner *l, uint32_t worker);

/* learner_peers.c: for a ledger with peers. */
/* Carries out an exchange at its end, and sets its distance. */
int learner_exchange(struct learner *l, struct exchange *x, struct err *err);
/* Bytes of a packed difference of the worker: as many as its last one had. */
size_t learner_count_packed(const struct learner *l, uint32_t worker);
/* These return what the last snapshot has measured: the consensus distance, and
 * the accuracy of the model that a worker below "eval_workers" gave to it, or
 * NAN. */
double learner_get_distance(const struct learner *l);
double learner_get_own_accuracy(const struct learner *l, uint32_t worker);
/* Lets snapshots measure those accuracies. */
void learner_evaluate_workers(struct learner *l);

#endif
