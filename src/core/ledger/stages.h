/* SPDX-License-Identifier: Apache-2.0 */
/* The ledger of a job with stages.  A round takes its mini-batches from the
 * queue at once, and keeps each one's value and gradient at every cut until its
 * update.  So any worker can do any pass, and do it again. */
#ifndef EBSP_CORE_LEDGER_STAGES_H
#define EBSP_CORE_LEDGER_STAGES_H

#include "core/ledger/ledger.h"

/* Opens the first round, if the job has stages; *tasks stays as it is if not.
 * Call it when the ledger has the state from which the session starts. */
int ledger_open_stages(struct ledger *l, uint32_t max_workers,
                       const struct policy_host_tasks **tasks, struct err *err);
void ledger_stages_free(struct ledger_stages *s);

/* Returns the bytes of what the order needs of this MSG_VALUES_*, and sets
 * *n_bytes.  The parameters are those of store_peek. */
const void *ledger_get_input(const struct ledger *l, const struct order *s,
                             uint32_t kind, size_t *n_bytes);
/* Sets *to, if the order is for a stage, to a copy of the value and then the
 * gradient of each of its mini-batches; mem_free. */
int ledger_copy_inputs(const struct ledger *l, const struct order *s,
                       uint8_t **to, struct err *err);
/* Measures the s->pass.answer_bytes of an answer: sets m->norm, unless the
 * worker has found that to be not finite, and the loss of a sum.  ERR_PROTO if
 * the bytes are malformed. */
int ledger_measure_answer(struct ledger *l, const struct order *s,
                          const void *answer, struct msg_push *m,
                          struct err *err);
/* Takes the answer to a pass, which settles its order.  The only way on which
 * an answer gets into the round.  Other orders stay as they are. */
void ledger_accept_answer(struct ledger *l, struct order *s, const void *answer,
                          double loss);
/* A worker has been caught lying, and others may have built on its earlier
 * answers.  So the round, if there is one, begins anew when all its sums are
 * added; by then no worker computes or holds anything of it. */
void ledger_distrust_round(struct ledger *l);

#endif
