/* SPDX-License-Identifier: Apache-2.0 */
/* The built-in network with its data: it computes the steps of an order, under
 * the rules of step/order.h.  It keeps nothing of a worker between orders, so
 * all workers of a simulation share one network. */
#ifndef EBSP_CORE_STEP_NETWORK_H
#define EBSP_CORE_STEP_NETWORK_H

#include "core/job/job.h"
#include "core/step/batches.h"
#include "core/step/gradient_progress.h"
#include "core/step/losses/objective.h"
#include "core/step/order.h"
#include "core/step/stage.h"
#include "nn/net.h"
#include "nn/subnet.h"

struct err;
struct shared_trainer;

/* What an order of a live run calls, on the thread that computes it. */
struct network_flow {
    /* Waits for the parameters below `end`, which may still be arriving. */
    int (*need)(void *ctx, size_t end, struct err *err);
    /* The last n floats of the contribution v are final, while the others are
     * still being computed.  Only a plain gradient reports this. */
    void (*final)(void *ctx, const float *v, size_t n);
    /* A step of an order with a time limit is done.  The call may take as long
     * as a slower machine would still need. */
    void (*stepped)(void *ctx, int64_t start_ns, int64_t compute_ns);
    void *ctx;
};

struct network {
    struct job job;
    const struct dataset *data;
    struct dataset *own_data; /* `data`, unless that is lent */
    struct augment_config augment;
    struct shards shards;
    struct step_batches batches;
    bool echo;     /* as in struct network_setup */
    bool is_blank; /* its owner may set this: all gradients are zero */
    int threads;
    struct objective objective;
    struct net *net;
    struct subnet subnet;   /* the last one that was ordered */
    struct net *narrow_net; /* computes `subnet` */
    struct stage_runner stages;
    struct step_order order;
    struct shared_trainer *shared; /* NULL until it is needed */

    /* These are in use while an order runs. */
    const struct network_flow *flow; /* NULL: the run is not live */
    int64_t waited_ns;               /* spent waiting for parameters */
    bool is_late; /* the deadline of a partial gradient has passed */
    struct gradient_progress progress;
    const struct msg_cursor *next; /* behind the current step; or NULL */
};

struct network_setup {
    const char *job;      /* text of the effective job */
    const char *job_dir;  /* folder that may hold the data, too */
    const char *data_dir; /* instead of the job's; NULL: as the job says */
    const char *blob; /* file with the data set (sets/serialized.h), or NULL */
    struct dataset
        *data; /* the opened data set, which is taken over; or NULL */
    /* In place of all these: a data set that job_take_data has fitted to this
     * job already, which is borrowed; or NULL. */
    const struct dataset *lent_data;
    const char *teacher;  /* its model file; NULL: the job names that file */
    bool ignores_teacher; /* steps are only timed, and the file may be absent */
    int threads;
    const char *device, *python; /* as in struct device */
    bool echo;          /* contributions are scaled parameters, not gradients */
    bool shared;        /* the data set was inherited as JOIN_FD_DATA */
    uint64_t data_hash; /* of the data set in the blob or in shared memory */
};

/* Reads job and data, builds the network and its plan for a full mini-batch.  A
 * damaged blob is removed and reported as ERR_SYS; the coordinator sends a new
 * one the next time.  Call network_release also after a failure. */
int network_init(struct network *n, const struct network_setup *setup,
                 struct err *err);
void network_release(struct network *n);

/* Computes all steps of an order, whatever its time limit, for the worker that
 * owns `state`.  The outcome is state->push and n->order.result.  If the order
 * is for a partial gradient, its first `missing` floats do not count. */
int network_run(struct network *n, struct step_state *state,
                const struct msg_order *o, size_t missing, struct err *err);
/* Computes an order of a live run: its parameters may still be arriving, and
 * the clock decides how much of it is done within a time limit. */
int network_run_live(struct network *n, struct step_state *state,
                     const struct msg_order *o, const struct network_flow *flow,
                     struct err *err);
/* Computes the overlap of the order that has just run, which must have one.
 * This replaces n->order.result. */
int network_run_ahead(struct network *n, struct err *err);
/* Computes the coordinator's steps on the job's shared samples. */
int network_run_shared(struct network *n, const struct shared_work *w,
                       struct err *err);

#endif
