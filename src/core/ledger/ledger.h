/* SPDX-License-Identifier: Apache-2.0 */
/* Orders, contributions and updates.  The coordinator, virtual-time training
 * and replay share this code, so the same actions give the same bits. */
#ifndef EBSP_CORE_LEDGER_LEDGER_H
#define EBSP_CORE_LEDGER_LEDGER_H

#include "core/job/job.h"
#include "core/ledger/ranking.h"
#include "core/ledger/scaling.h"
#include "core/ledger/shared.h"
#include "core/ledger/suspicion.h"
#include "core/policy/exchange.h"
#include "core/policy/host.h"
#include "core/policy/mix.h"
#include "core/store/store.h"
#include "data/sets/assign.h"
#include "net/codec/copy.h"
#include "net/wire/msg.h"
#include "nn/subnet.h"

#include <stddef.h>
#include <stdint.h>

struct err;

/* What a program has reported of its work.  The ledger knows its mini-batches
 * by number only, or not at all, so it counts each as one sample. */
struct reported {
    uint64_t samples, steps;
};

/* Mini-batches that are computed, but not yet in the parameters. */
struct batch_list {
    struct data_cursor *v;
    size_t n, cap;
    uint64_t samples;
    double lr_sum; /* sum of the rates of their local steps */
    struct reported reported;
};

/* Returns the samples as users count them; 0: the list is empty. */
uint64_t batch_list_get_samples(const struct batch_list *p);

/* What an order of a job with stages has besides (ledger/stages.h). */
struct order_pass {
    uint32_t batch;   /* number of a pass's mini-batch in the round */
    uint32_t follows; /* as in struct msg_order */
    size_t answer_bytes;
    double loss; /* of the mini-batches in a sum */
    /* The worker has the parameters of this stage and version. */
    bool has_params;
    uint32_t stage;
    uint64_t version;
};

/* A worker's current order. */
struct order {
    uint32_t rank;              /* of the worker; its owner sets this */
    uint64_t iteration;         /* number of the order, from 1 */
    uint64_t version;           /* of the parameters at the order */
    uint32_t contribution;      /* EBSP_PUSH_* */
    double factor;              /* learning-rate factor of the release */
    double lr;                  /* for local steps */
    struct data_cursor *cursor; /* n mini-batches; 0: settled */
    uint32_t n, cap;
    uint64_t samples; /* samples in these mini-batches */
    bool is_sized;    /* the policy chose the number of samples */
    bool is_empty;    /* it has no mini-batches, and is not settled */
    uint32_t flags;   /* MSG_ORDER_* that no other member implies */
    uint32_t bits;    /* of the release */
    uint32_t task;    /* of the release */
    /* What the worker has of the parameters, if pulls are compressed. It is a
     * reference, or NULL. */
    struct copy *copy;
    bool is_copy_dropped; /* parameter servers have yet to drop theirs */
    struct msg_terms terms;
    struct order_pass pass;
    /* The mini-batches of earlier LOCAL orders, whose work is in the
     * worker's model. */
    struct batch_list carried;
    /* The steps that the worker takes right after its push, and the
     * mini-batches that are set aside for them.  Its next order begins with
     * these.  A program has them in its prefetch queue instead. */
    uint32_t overlap;
    struct batch_list ahead;
    /* In a run with devices, the mini-batch that its next order begins with, so
     * that the worker can load it early; count 0: none. */
    struct data_cursor next;
    bool has_replica; /* the worker has a replica of the model */
    /* The server's part of a MIX into the worker's model, which travels with
     * the next order. It is a reference, or NULL. */
    struct params *mixed;
    /* The subnet that the order is for. The arrays have room for the whole
     * network. */
    struct {
        size_t n;        /* floats; 0: the order is for the whole network */
        uint32_t *place; /* as subnet_place tells */
        float *params;
    } narrow;
    size_t missing; /* floats that are missing at the start of its push */
    struct retained *retained; /* an earlier push of the worker, or NULL */
    /* These are for a program, whose mini-batches are known only when it has
     * pushed. */
    uint32_t steps;
    double weight_per_sample; /* multiplies the weight that the policy gives */
    uint8_t *absent;          /* [segments], as for optim_mark_push */
};

/* A push that may be added again. */
struct retained {
    struct order order; /* that it has answered, without the mini-batches */
    float *push;
};

struct ledger {
    /* In lockstep the store has no values.  This is the hash of the final ones,
     * or else of those that the run has last resumed from; 0: unknown. */
    uint64_t lockstep_hash;
    const struct job *job;
    const struct dataset *data;
    struct store *store;
    struct codecs codecs;
    struct copy_sender *sender; /* of compressed pulls */
    struct shards shards;
    struct assign *assign;
    struct ledger_stages *stages; /* NULL: the job has none */
    struct subnet subnet;         /* that of the last order that had one */
    struct ranking ranking;
    uint64_t carried;        /* samples that all workers carry */
    struct batch_list added; /* ADDed since the last commit */
    bool has_moves;          /* these are deltas or models */
    struct scaling scaling;
    /* The added contributions whose size the policy chose, and their
     * samples. */
    uint64_t n_sized, sized_samples;
    /* These are for a program, for which `assign` counts mini-batches instead
     * of samples: what its updates have used, and what its workers carry. */
    uint64_t samples, steps;
    struct reported carried_reported;
    /* Samples of this session that stand for no whole step, since a policy
     * takes no push without one: in `samples`, and in `added`. */
    uint64_t n_blank, n_blank_added;
    double policy_weight; /* of what was ADDed, without weight_per_sample */
    bool is_weighed;      /* any weight_per_sample of that was not 1 */
    uint32_t n_gradients; /* pushes of that which were ordered as gradients */
    struct {
        double weight, lr;
    } update; /* what the last ledger_commit has passed to store_commit */
    struct suspicion suspicion;
    /* Under a decentralized policy the store holds the last snapshot. */
    bool has_peers;
    uint32_t n_peers;        /* the k of lr_scaling for a step */
    bool scales_by_replicas; /* after a first order, k is n_replicas instead */
    uint32_t n_replicas;
    /* Done since the snapshot, so only in replicas. */
    struct batch_list unsaved;
    struct ledger_shared shared;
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
 * it, and it carries none. */
int ledger_take(struct ledger *l, struct order *s, uint32_t worker,
                const struct policy_host_release *how, bool *none,
                struct err *err);
/* Returns a reference to the parameters that go with the order. NULL: no
 * parameters go with it, or s->narrow has them. */
struct params *ledger_pull(struct ledger *l, struct order *s, bool keep);
/* Compresses that pull if job or order ask for it, and the worker has a copy.
 * Then the order has MSG_ORDER_PACKED, s->copy takes the place of *params, and
 * that reference is released and NULL.  It is after a failure, too. */
int ledger_pack_pull(struct ledger *l, struct order *s, struct params **params,
                     struct err *err);
/* Gives the mini-batches after the first n back to the queue, because a time
 * limit has ended the order after n steps. */
int ledger_trim(struct ledger *l, struct order *s, uint32_t n, struct err *err);
/* Gives the mini-batches that the worker carries back to the queue, because its
 * model is lost or overwritten. */
int ledger_forget(struct ledger *l, struct order *s, struct err *err);
/* Prepares to compute the order again, on exactly the newest parameters. */
int ledger_repeat(struct ledger *l, struct order *s, struct err *err);
/* Converts a policy's weight of a contribution to its weight in the
 * accumulator. */
double order_weight(const struct order *s, double weight);
/* Returns what ledger_add will pass to store_add for this weight of a policy.
 */
struct ledger_term {
    uint32_t kind;
    double weight;
};
struct ledger_term ledger_get_term(const struct ledger *l,
                                   const struct order *s, double weight);
/* Adds the order's contribution to the accumulator, or a LOCAL one to what the
 * worker carries. This settles the order. */
int ledger_add(struct ledger *l, struct order *s, const float *push,
               double weight, struct err *err);
/* Applies one update of `pushes` contributions and marks their mini-batches as
 * done.  *lr: the learning rate that was used, for which a mini-batch of
 * another size counts as a part of the job's. */
int ledger_commit(struct ledger *l, double weight, uint32_t pushes,
                  bool is_covered, double *lr, struct err *err);
/* Returns the order's mini-batches to the queue, and the carried ones that a
 * delta or a model stands for. This settles the order. */
int ledger_give_back(struct ledger *l, struct order *s, struct err *err);

/* The first of the three phases of a MIX; call it for each member. If the mix
 * needs the member's model, it makes the order that fetches it and returns
 * true. */
bool ledger_fetch(struct ledger *l, struct order *s,
                  const struct mix_member *x);
/* The second phase of a MIX; call it for each member, by rank. `model` is what
 * was fetched; in a MIX with steps its corrected copy counts (shared.h). */
int ledger_mix_member(struct ledger *l, struct order *s, const struct mix *m,
                      const struct mix_member *x, const float *model,
                      struct err *err);
/* The last phase of a MIX, if any member gives its model: makes the update. *lr
 * gets the mean rate of the members' steps. */
int ledger_mix_commit(struct ledger *l, const struct mix *m, double *lr,
                      struct err *err);

/* retained.c */
/* Keeps a copy of the order's contribution, in the place of an earlier one.
 * Call it before ledger_add. */
int ledger_retain(struct ledger *l, struct order *s, const float *push,
                  struct err *err);
/* Adds that copy to the accumulator.  It brings no mini-batches. */
int ledger_reuse(struct ledger *l, struct order *s, double weight,
                 struct err *err);

/* ledger_peers.c: decentralized policies. */
/* Says whether the run is decentralized (n_peers above 0). Call it before the
 * first order. ERR_CONFIG if the job needs a decentralized policy and has
 * none. */
int ledger_set_peers(struct ledger *l, uint32_t n_peers,
                     bool scales_by_replicas, struct err *err);
/* Calls ledger_set_peers with what the policy says, as a new session does. */
int ledger_set_policy(struct ledger *l, const struct policy_host *h,
                      struct err *err);
void ledger_count_replica(struct ledger *l, struct order *s);

/* Accounts for one member of an exchange that has ended. Call it for each
 * member, and then ledger_exchange. */
int ledger_exchange_member(struct ledger *l, struct order *s,
                           const struct exchange_member *m, struct err *err);
/* Makes the update of an exchange. A snapshot takes the models from
 * `get_model`, and sets x->distance to their consensus distance. *lr gets the
 * mean rate of the steps that the update counts. */
int ledger_exchange(struct ledger *l, struct exchange *x,
                    ledger_model_fn *get_model, void *ctx, double *lr,
                    struct err *err);
/* The worker is lost: returns what it carries and what is set aside for it, and
 * calls ledger_undo if it had the last model. */
int ledger_lose(struct ledger *l, struct order *s, struct err *err);
/* Returns what was done since the last snapshot to the queue. */
int ledger_undo(struct ledger *l, struct err *err);
/* Is every mini-batch done or carried? */
bool ledger_is_computed(const struct ledger *l);

/* Learning rate of the next update if it averages k pushes and `samples` are
 * consumed after it. */
double ledger_rate(const struct ledger *l, uint64_t samples, double k);
uint64_t ledger_get_samples(const struct ledger *l); /* consumed so far */
/* Returns the k of lr_scaling for a local step of this release. */
uint32_t ledger_count_averaged(const struct ledger *l,
                               const struct policy_host_release *how);
uint64_t
ledger_get_total(const struct ledger *l); /* of all epochs; 0: unknown */
uint64_t ledger_get_per_epoch(const struct ledger *l); /* samples; 0: unknown */
bool ledger_is_done(const struct ledger *l);  /* all mini-batches are done */
double ledger_epochs(const struct ledger *l); /* epochs consumed so far */
uint64_t ledger_params_hash(const struct ledger *l);
struct policy_host_progress ledger_get_progress(const struct ledger *l,
                                                uint32_t worker);
/* Like ledger_get_progress, for a program that has used so many samples. It
 * takes no ledger, because a replay of a program has none. */
struct policy_host_progress ledger_get_program_progress(const struct job *j,
                                                        uint64_t samples);

/* order.c */
/* Takes the settings of a release; the caller chooses mini-batches and rate. */
void order_begin(struct order *s, const struct policy_host_release *how);
/* Returns the EBSP_PUSH_* kind to pass to store_add for the order's push. */
uint32_t order_get_kind(const struct order *s);
/* Chooses the units for a release of a subnet. Call it after order_begin. */
int order_narrow(struct order *s, struct ledger *l,
                 const struct policy_host_release *how, struct err *err);
/* Fills s->narrow.params. */
void order_gather(struct order *s, const float *params);
bool order_is_pending(const struct order *s);
/* The samples of its first n mini-batches. */
uint64_t order_count_samples(const struct order *s, uint32_t n);
/* The order as a message, without parameters.  step: room for s->n +
 * s->overlap. */
struct msg_order order_get_message(const struct order *s,
                                   struct msg_cursor *step);
/* Notes the answer to the order, and returns what the policy is told about
 * it. */
struct policy_host_push order_take_push(struct order *s, const struct segtab *t,
                                        const struct msg_push *m);
/* Makes the worker's next pull bring all numbers, exactly. */
void order_drop_copy(struct order *s);
/* Room for n cursors. */
int order_reserve(struct order *s, uint32_t n, struct err *err);
void order_release(struct order *s);

#endif
