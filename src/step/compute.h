/* SPDX-License-Identifier: Apache-2.0 */
/* What a worker computes: an order in, a contribution out.  No sockets. */
#ifndef EBSP_STEP_COMPUTE_H
#define EBSP_STEP_COMPUTE_H

#include "base/os/shm.h"
#include "job/job.h"
#include "nn/net.h"
#include "nn/subnet.h"
#include "step/compressor.h"
#include "step/gradient_progress.h"
#include "step/model.h"
#include "step/replica.h"
#include "wire/msg.h"

struct err;

/* What an order calls while it is executed, on the computing thread. */
struct compute_flow {
    /* As in struct net_progress: waits for parameters that may still be
     * arriving. */
    int (*need)(void *ctx, size_t end, struct err *err);
    /* The last n floats of the contribution v are final, while the others are
     * still being computed.  Not called for every kind of order. */
    void (*final)(void *ctx, const float *v, size_t n);
    /* After each step of an order with a time limit: may take as long as a
     * slower machine would still need. */
    void (*stepped)(void *ctx, int64_t start_ns, int64_t compute_ns);
    void *ctx;
};

struct compute {
    struct job job;
    struct dataset *data;
    struct augment_config augment;
    struct shards shards;
    struct loader *loader;
    bool echo;
    int threads;
    struct net *net;
    const struct segtab *t;
    struct subnet subnet;   /* of the last order that had one */
    struct net *narrow_net; /* computes it */
    bool is_narrow;         /* the last order was for it */
    struct worker_model model;
    /* In its place under a decentralized policy, else NULL.  The caller owns
     * it, and calls replica_begin before each order. */
    struct replica *replica;
    /* Parameters of the next order: a published vector, `own` or model.now. */
    const float *params;
    float *own;  /* pulled over a connection; NULL until needed */
    float *grad; /* of one step of several; NULL until needed */
    float *push; /* the contribution; NULL until needed */
    struct compressor compressor;

    struct shm published, contribution; /* shared with the coordinator */

    /* While an order is executed. */
    const struct compute_flow *flow; /* NULL: all parameters have arrived */
    int64_t waited_ns;               /* spent waiting for parameters */
    int64_t deadline_ns;             /* of a partial gradient; 0: it is none */
    bool is_late;                    /* that has passed */
    /* Floats at its start that do not count.  Without a flow the caller sets
     * them. */
    size_t missing;
    struct gradient_progress progress;
};

struct compute_setup {
    const char *job;      /* text of the effective job */
    const char *job_dir;  /* folder that may hold the data, too */
    const char *data_dir; /* instead of the job's; NULL: as the job says */
    const char *blob; /* file with the data set (data/serialized.h), or NULL */
    int threads;
    bool echo;   /* contributions are scaled parameters, not gradients */
    bool shared; /* JOIN_FD_PARAMS and the other descriptors were inherited */
    uint64_t data_hash; /* of the data set in the blob or in shared memory */
};

/* Reads job and data, builds the network and its plan for a full mini-batch.  A
 * damaged blob is removed and reported as ERR_SYS; the coordinator sends a new
 * one the next time.  Call compute_release also after a failure. */
int compute_init(struct compute *c, const struct compute_setup *setup,
                 struct err *err);
void compute_release(struct compute *c);
/* Maps the memory of a coordinator on this machine, and closes the two. */
int compute_attach(struct compute *c, int params_fd, int push_fd,
                   struct err *err);

/* Returns the memory for parameters that come over a connection; the next order
 * is computed on them.  NULL: out of memory. */
float *compute_own(struct compute *c, struct err *err);
/* The next order is computed on a published vector. */
int compute_use_slot(struct compute *c, uint32_t slot, struct err *err);
/* Returns whether contributions are left in memory that the coordinator
 * reads. */
bool compute_is_shared(const struct compute *c);

/* The tensors of the last contribution. */
const struct segtab *compute_get_table(const struct compute *c);

/* Drops what earlier orders have left behind: the momentum of local steps and
 * the residual of compression.  The coordinator treats a worker that reconnects
 * as a new one. */
void compute_reset(struct compute *c);

/* Executes an order on the parameters above.  Sets *push, and in `stats`
 * iteration, version, samples, correct, n_steps, loss, norm, data_ns,
 * compute_ns and pull_ns (the time spent waiting for parameters).  `flow` may
 * be NULL; then a time limit does not count. */
int compute_order(struct compute *c, const struct msg_order *o,
                  const struct compute_flow *flow, struct msg_push *stats,
                  const float **push, struct err *err);

#endif
