/* SPDX-License-Identifier: Apache-2.0 */
/* Orders, contributions and updates.  The coordinator, virtual-time training
 * and replay share this code, so the same actions give the same bits. */
#ifndef EBSP_COORDINATOR_LEDGER_H
#define EBSP_COORDINATOR_LEDGER_H

#include "data/assign.h"
#include "job/job.h"
#include "store/store.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct err;
struct policy_host_release;

/* A worker's current order. */
struct share {
    uint64_t iteration;         /* number of the order, from 1 */
    uint64_t version;           /* of the parameters at the order */
    uint32_t contribution;      /* EBSP_PUSH_* */
    double factor;              /* learning-rate factor of the release */
    double lr;                  /* for local steps */
    struct data_cursor *cursor; /* n mini-batches; 0: settled */
    uint32_t n, cap;
    uint64_t samples; /* samples in these mini-batches */
    bool is_sized;    /* the policy chose their number */
    /* Of a program, whose mini-batches are known when it has pushed. */
    uint32_t steps;
    uint8_t *absent; /* [segments], as for optim_mark_push */
};

struct ledger {
    const struct job *job;
    const struct dataset *data;
    struct store *store;
    struct shards shards;
    struct assign *assign;
    struct data_cursor *added; /* ADDed since the last commit */
    size_t n_added, cap_added;
    /* Of these the contributions whose size the policy chose. */
    uint64_t n_sized, sized_samples;
    /* Of a program, for which `assign` counts mini-batches: what its updates
     * have used, and what was ADDed since. */
    uint64_t samples, steps, added_samples, added_steps;
};

/* Parameters are initialized from the job's seed.  Everything is borrowed.  A
 * program has no data here, and sends its parameters. */
int ledger_init(struct ledger *l, const struct job *job,
                const struct dataset *data, const struct store_options *store,
                struct err *err);
/* Takes the parameters of the job's "init_from", if it has one.  A run that
 * continues from a checkpoint does not need them. */
int ledger_init_from(struct ledger *l, struct err *err);
void ledger_release(struct ledger *l);

/* Takes the mini-batches of a worker's next order; *none: none is left for
 * it. */
int ledger_take(struct ledger *l, struct share *s, uint32_t worker,
                const struct policy_host_release *how, bool *none,
                struct err *err);
/* Converts a policy's weight of a contribution to its weight in the
 * accumulator. */
double share_weight(const struct share *s, double weight);
/* Adds the order's contribution to the accumulator; the share is settled. */
int ledger_add(struct ledger *l, struct share *s, const float *push,
               double weight, struct err *err);
/* Applies one update of `pushes` contributions and marks their mini-batches as
 * done.  *lr: the learning rate that was used, for which a mini-batch of
 * another size counts as a part of the job's. */
int ledger_commit(struct ledger *l, double weight, uint32_t pushes, double *lr,
                  struct err *err);
/* Returns the order's mini-batches to the queue; the share is settled. */
int ledger_give_back(struct ledger *l, struct share *s, struct err *err);

/* Learning rate of the next update if it averages k pushes and `samples` are
 * consumed after it. */
double ledger_rate(const struct ledger *l, uint64_t samples, double k);
uint64_t ledger_get_samples(const struct ledger *l); /* consumed so far */
uint64_t
ledger_get_total(const struct ledger *l); /* of all epochs; 0: unknown */
uint64_t ledger_get_per_epoch(const struct ledger *l); /* samples; 0: unknown */
bool ledger_is_done(const struct ledger *l);  /* all mini-batches are */
double ledger_epochs(const struct ledger *l); /* epochs consumed so far */
uint64_t ledger_params_hash(const struct ledger *l);
int share_reserve(struct share *s, uint32_t n, struct err *err); /* cursors */
void share_release(struct share *s);

#endif
