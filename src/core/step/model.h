/* SPDX-License-Identifier: Apache-2.0 */
/* The model of a worker that makes local steps.  Worker processes, virtual-time
 * training and replay share this code.
 *
 * What a policy decides about a held worker's model arrives with the next order
 * (struct msg_terms), so nothing but an order ever touches it. */
#ifndef EBSP_CORE_STEP_MODEL_H
#define EBSP_CORE_STEP_MODEL_H

#include "net/wire/msg.h"
#include "nn/optim.h"

/* A struct of zeros is an empty model. Vectors are allocated when they are
 * needed. */
struct worker_model {
    float *now; /* what local steps move */
    /* `now` at the last exchange: pulled parameters, or `base_copy`.  NULL: it
     * has not moved since. */
    const float *base;
    float *base_copy;
    float *start;    /* `now` before a LOCAL order */
    bool is_pending; /* the weight of that order's work is not known yet */
    bool is_ahead;   /* `now` has moved on since its push, from `base_copy` */
    struct optim *optim; /* of local steps; NULL: it starts anew */
};

void worker_model_release(struct worker_model *m);
void worker_model_reset_optim(struct worker_model *m);

/* Carries out what an order says before its steps. On entry *params is m->now
 * or the pulled parameters, which must stay valid until the next pull. On
 * return it is what the steps are computed on. */
int worker_model_begin(struct worker_model *m, const struct segtab *t,
                       const struct msg_order *o, const float **params,
                       struct err *err);
/* Writes the contribution after local steps; for LOCAL that is the movement of
 * these steps. Returns the model's distance from the base, but 0 for a delta,
 * because the distance is then the norm of the contribution. */
double worker_model_end(struct worker_model *m, const struct segtab *t,
                        uint32_t contribution, float *push);
/* After a delta: the model goes on moving, and the next pull adds that movement
 * to the pulled parameters. */
int worker_model_go_ahead(struct worker_model *m, const struct segtab *t,
                          struct err *err);

#endif
