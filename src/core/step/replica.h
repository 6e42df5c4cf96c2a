/* SPDX-License-Identifier: Apache-2.0 */
/* The model of a worker under a decentralized policy.  Worker processes,
 * virtual-time training and replay share this code, and so their bits.
 *
 * An order computes on a copy, so mixes may replace the model meanwhile:
 *
 *   replica_begin   start = model
 *   replica_load    work = start            \
 *   replica_step    work -= lr * gradient    | may run on another thread
 *   replica_measure |work - start|          /
 *   replica_add     model += work - start
 *
 *   replica_open, replica_sum, replica_install: model = sum of models
 *
 * Nothing writes a vector that another thread or process may read; the roles
 * move among four vectors instead.  With "movement" or "tracking" each has a
 * second half: the momentum, or the tracked gradient, which is mixed, too. */
#ifndef EBSP_CORE_STEP_REPLICA_H
#define EBSP_CORE_STEP_REPLICA_H

#include "core/job/job.h"

#define REPLICA_VECTORS 4

struct replica_mix {
    uint64_t id;
    uint32_t flags;          /* EBSP_MIX_* */
    double rate, begin, end; /* as in struct exchange */
    uint32_t generation;     /* as in struct exchange */
};

struct replica_term {
    const float *v; /* from the first float of the sum on */
    double weight;
};

/* EBSP_MIX_PACKED: what the other workers know of the model. */
struct replica_known {
    float *before, *after; /* before and after this mix */
    uint64_t id;           /* the mix that made `before`; 0: none has */
    uint8_t *bytes;        /* the compressed difference of the two */
    size_t n_bytes;
};

struct replica {
    const struct job *job;
    const struct segtab *t;
    const struct codec *codec;
    uint32_t rank;
    size_t n_floats;                   /* of a vector, both halves */
    float *vector[REPLICA_VECTORS];    /* NULL until it is needed */
    bool is_lent;                      /* the vectors' memory is borrowed */
    float *model, *start, *work, *sum; /* NULL: there is none */

    /* These belong to the computing thread while an order runs. */
    struct optim *optim;
    float *last_gradient; /* tracking */
    float *anchor;        /* what distances are measured from; NULL: `start` */
    struct replica_rates {
        double sum;
        uint64_t n;
    } ordered; /* learning rates of the order's steps */

    float *base; /* the model after the last mix, if it is needed */
    struct replica_rates added; /* rates of the steps since the last mix */
    struct optim *outer;
    uint32_t generation; /* of the tracked gradient */

    /* "momentum_of": "mix": the point that it follows; NAN: there is none yet
     */
    float *followed;
    struct {
        float *square; /* running mean for each number */
        double decay;  /* the key's value to the power of the mixes so far */
    } adaptive;        /* "adaptive_mix" */

    struct replica_mix mix; /* the mix that is open */
    size_t first, end;      /* its floats */
    struct replica_known known;
};

/* Borrows the job and its codec. */
void replica_init(struct replica *r, const struct job *job,
                  const struct codec *codec, uint32_t rank);
/* Lends the replica the memory for its vectors, which begin every `stride`
 * bytes. Call it after replica_init. */
void replica_lend(struct replica *r, char *memory, size_t stride);
/* Forgets the model and all that it has learned.  What a mix has offered stays
 * readable. */
void replica_reset(struct replica *r);
void replica_release(struct replica *r); /* an all-zero struct is fine */

/* Begins an order. `pulled` is NULL, or parameters that replace the model. */
int replica_begin(struct replica *r, const float *pulled, bool is_fresh,
                  struct err *err);
/* Returns the parameters to compute on. */
const float *replica_load(struct replica *r);
/* Takes one step with this gradient, which it overwrites. */
void replica_step(struct replica *r, float *gradient, double lr, int threads);
/* Takes the place of replica_step for a program, which has its own optimizer:
 * adds the movement of its steps (step/levels.h). */
void replica_move(struct replica *r, const float *movement, uint32_t steps,
                  double lr);
double replica_measure(const struct replica *r);
/* Makes the model that the order begins with the anchor. */
int replica_set_anchor(struct replica *r, struct err *err);
/* Returns the distance of the order's work from the anchor, which must be set.
 */
double replica_measure_drift(const struct replica *r);
/* Adds the order's work to the model with this weight; 0 drops it. */
void replica_add(struct replica *r, double weight);

/* Begins a mix, in the place of one that was not installed.  takes: the mix
 * writes this model. */
int replica_open(struct replica *r, const struct replica_mix *mix, bool takes,
                 struct err *err);
/* The vector that stands for this worker in sums; NULL: it has no model. */
const float *replica_get_offer(const struct replica *r);
/* The key of the codec for a worker's packed difference in the open mix. */
uint64_t replica_get_key(const struct replica *r, uint32_t rank);
/* Computes the floats first .. end - 1 of the sum, term by term. */
void replica_sum(struct replica *r, const struct replica_term *term, size_t n,
                 size_t first, size_t end);
/* Returns the square of how far the sum moves the model. The sum must be
 * complete. */
double replica_get_square(const struct replica *r);
int replica_install(struct replica *r, struct err *err);

/* For replica_mix.c. replica_find_spare returns a vector that has no role, or
 * NULL. replica_adopt makes a vector the model, and resets the state that goes
 * with it. */
float *replica_find_spare(struct replica *r, struct err *err);
int replica_adopt(struct replica *r, float *model, struct err *err);

#endif
