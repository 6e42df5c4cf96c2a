/* SPDX-License-Identifier: Apache-2.0 */
/* What does not go together.  A row of the table in refusals.c names a way to
 * run, the facts that it cannot bear, and the reason.  job/policy_fit.c, the
 * only user, establishes the facts as they become known. */
#ifndef EBSP_CORE_JOB_REFUSALS_REFUSALS_H
#define EBSP_CORE_JOB_REFUSALS_REFUSALS_H

#include <stdint.h>

struct err;
struct job;

/* A run may go several of these ways at once. */
enum run_way {
    RUN_DEALT = 1 << 0,    /* a program is dealt whole mini-batches */
    RUN_LOCKSTEP = 1 << 1, /* programs share each mini-batch */
    RUN_DDP = 1 << 2,      /* likewise, and PyTorch carries the gradients */
    RUN_SERVERS = 1 << 3,  /* parameter servers hold the parameters */
    RUN_STAGES = 1 << 4,   /* the job has "pipeline" */
    RUN_MODELS = 1 << 5,   /* the job has "models" */
    RUN_CENTRAL = 1 << 6,  /* the policy has one central model */
    RUN_PEERS = 1 << 7,    /* its workers exchange their models */
    RUN_UNPACKED = 1 << 8, /* they never compress them */
    RUN_MIXES = 1 << 9,    /* it mixes models, with or without a server */
    RUN_DEVICES = 1 << 10, /* a worker computes the network with PyTorch */
    /* These hold however the run goes. */
    ANY_JOB = 1 << 11,
    ANY_ORDER = 1 << 12,
    ANY_EXCHANGE = 1 << 13
};

enum fact {
    NO_FACT,

    /* The settings of the job. */
    HAS_ADAPTIVE_MIX,
    HAS_AGGREGATE, /* other than the mean */
    HAS_CLIPPING,
    HAS_COMMAND,
    HAS_COMPRESS,
    HAS_COMPRESS_BACK,
    HAS_DEFENCE, /* liars/defence.h */
    HAS_DISTILL,
    HAS_FEEDBACK,
    HAS_FINITE_SHARDS, /* shards that are not repeated */
    HAS_LIES,
    HAS_LABEL_LIES,
    HAS_MODELS,
    HAS_MOMENTUM_OF,
    HAS_OUTER,
    HAS_PEER_KEY, /* optim_config_find_peer_key */
    HAS_PIPELINE,
    HAS_ROBUST,
    HAS_ROBUST_TENSORS,
    HAS_SERVERS,
    HAS_SHARDS,
    HAS_SHARED,
    HAS_TRACKING,
    HAS_VERIFY,
    LACKS_COMPRESS,

    /* The choice between dealing and lockstep. */
    CHOSEN_POLICY_DEALS, /* and is not bsp */
    CHOSEN_MAX_BATCH,
    CHOSEN_MINI_BATCHES,
    CHOSEN_MOVEMENTS,
    CHOSEN_SYNC_NORM,
    CHOSEN_NO_CHECKS,
    CHOSEN_NO_GUARD, /* --no-checks or --no-protect-files */
    RESUMES_DEALT,
    RESUMES_LOCKSTEP,

    /* A release of the policy. */
    ORDERS_ANCHORS,
    ORDERS_BATCH_SIZE,
    ORDERS_FEW_BITS,
    ORDERS_GRADIENT_SUM,
    ORDERS_LOCAL_WORK,
    ORDERS_MODEL,
    ORDERS_NO_GRADIENT,
    ORDERS_PARTS, /* a subnet, or a part of the gradient */
    ORDERS_PASS,
    ORDERS_RATE,
    ORDERS_STEPS, /* more than one */
    ORDERS_STEPS_OR_RATE,
    ORDERS_SUBNET,

    /* An exchange, as one of its members takes part in it. */
    EXCHANGE_IS_PACKED,
    EXCHANGE_IS_INEXACT, /* packed, in part, or in the middle of a step */
    EXCHANGE_MOVES_MEAN,
    EXCHANGE_REPLACES_MODEL,

    N_FACTS
};

/* What is not known yet is false. */
struct facts {
    bool is[N_FACTS];
};

/* Fails with the first row of the table that is for one of these ways, and
 * whose facts all hold. */
int refusals_check(const struct job *j, unsigned ways, const struct facts *f,
                   struct err *err);
/* Does one of these ways refuse some release, whatever the job says? */
bool refusals_limit_releases(unsigned ways);

/* Returns the EBSP_CAN_* that a run of these ways cannot offer a policy. */
uint64_t refusals_get_lacks(unsigned ways);
/* Names the way that lacks them in a message, or returns NULL. */
const char *refusals_get_lacking(unsigned ways);

#endif
