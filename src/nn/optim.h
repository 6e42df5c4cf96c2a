/* SPDX-License-Identifier: Apache-2.0 */
/* Optimizers on flat vectors, with gradient clipping. */
#ifndef EBSP_NN_OPTIM_H
#define EBSP_NN_OPTIM_H

#include "nn/optim_kernels.h"
#include "nn/segment.h"

#include <stdint.h>

struct err;
struct jcur;

enum optim_kind { OPTIM_SGD, OPTIM_ADAM, OPTIM_ADAMW };
extern const char *const optim_kind_names[];
extern const char *const optim_momentum_names[]; /* of "momentum_of" */

/* "optimizer" of a job; errors are ERR_CONFIG with position and path.  Formulas
 * and defaults are PyTorch's, except that weight decay applies to
 * SEGMENT_WEIGHT only. */
struct optim_config {
    enum optim_kind kind;
    double lr;
    double momentum; /* sgd */
    bool nesterov;   /* sgd */
    double weight_decay;
    double beta1, beta2, epsilon; /* adam, adamw */
    double clip_value;            /* limit of each element; 0: off */
    double clip_norm;    /* limit of the L2 norm, after clip_value; 0: off */
    bool normalize;      /* in the place of clipping: the norm becomes 1 */
    double proximal;     /* see optim_add_proximal; 0: off */
    uint32_t accumulate; /* adam, adamw: updates for each one of the moments */
    uint32_t n_groups;   /* above 0: a program's optimizer, see below */
    bool scaled;         /* "outer", sgd: momentum in units of the local rate */
    /* For decentralized policies: step/replica.h applies them.  All but the
     * last are for sgd, and with any of these `momentum` is 0. */
    double movement;     /* momentum of the model's movement */
    double mix_momentum; /* momentum of mixes */
    double omega;        /* weight of the own model in what that one follows */
    bool tracking;
    double adaptive_mix; /* memory of the squares in packed mixes; 0: off */
};
int optim_config_parse(struct optim_config *c, const struct jcur *optimizer,
                       struct err *err);
/* Returns a key in use that only a decentralized policy heeds, or NULL. */
const char *optim_config_find_peer_key(const struct optim_config *c);
/* "outer" of a job: the optimizer whose gradient is a whole movement of the
 * parameters, reversed.  c->lr is 0 if it is absent or would change nothing. */
int optim_config_parse_outer(struct optim_config *c, const struct jcur *outer,
                             struct err *err);

/* State of an optimizer: the number of updates, and 0 to 3 planes, flat vectors
 * like the parameters (momentum; m, v and the mean of the last gradients). */
struct optim;
/* Borrows the segments of the table. */
struct optim *optim_new(const struct optim_config *c, const struct segtab *t,
                        struct err *err);
void optim_free(struct optim *o);
/* Updates params once with gradient grad (clip_value overwrites it) at learning
 * rate lr.  SEGMENT_STAT: p += momentum * (g - p).  Frozen segments stay.
 * Elements are independent of each other except through the norm.  Gaps stay
 * zero.  The same input gives the same bits on every machine, and with any
 * number of threads; they are those that compute networks. */
void optim_update(struct optim *o, float *params, float *grad, double lr,
                  int threads);
/* Adds the gradient of FedProx's proximal term (Li et al. 2020), which pulls
 * local steps back to their base: grad += proximal * (params - base). */
void optim_add_proximal(const struct optim *o, const float *params,
                        const float *base, float *grad);

/* The work of optim_update in pieces, which several threads may compute. If
 * the optimizer needs the norm (clip_norm, normalize), the caller computes it
 * after optim_clip_value and gives optim_begin the factor for it; else 1. */
struct optim_step {
    struct sgd_factors sgd;
    struct adam_factors adam;
    double lr;
};
bool optim_needs_norm(const struct optim *o);
/* The factor for a gradient with this norm. */
double optim_get_factor(const struct optim *o, double norm);
/* Begins an update and counts it. */
void optim_begin(struct optim *o, double lr, double clip_factor,
                 struct optim_step *step);
/* Updates elements first .. first + n - 1 of one segment.  p and g point to the
 * first of them; clip_value overwrites g. */
void optim_move(struct optim *o, const struct optim_step *step,
                const struct segment *seg, size_t first, size_t n, float *p,
                float *g);
void optim_clip_value(const struct optim *o, const struct segment *seg,
                      float *g, size_t n);

/* The optimizer of a program follows PyTorch's to the letter.  Each group of
 * segments has settings of its own, which may change between updates; the `lr`
 * of an update multiplies theirs.  A segment that no push of an update has is
 * absent: the caller leaves it out, and the update does not count for it. */
struct optim_config *optim_get_group(struct optim *o, uint32_t group);
/* absent: [segments] of a push for the next update, not 0: it lacks it.  NULL:
 * it has all. */
void optim_mark_push(struct optim *o, const uint8_t *absent);
/* Marks a single segment; it does nothing unless the optimizer is a program's.
 */
void optim_mark_tensor(struct optim *o, size_t i);
void optim_clear_marks(struct optim *o);
bool optim_is_absent(const struct optim *o, const struct segment *seg);
/* [segments]: their numbers of updates; NULL: not a program's optimizer. */
uint64_t *optim_get_counts(struct optim *o);

int optim_planes(const struct optim *o);
/* "momentum"; "first_moment", "second_moment", "mean_gradient" */
const char *optim_plane_name(const struct optim *o, int plane);
float *optim_plane(struct optim *o, int plane);
uint64_t optim_get_count(const struct optim *o);
void optim_set_count(struct optim *o, uint64_t n_updates);
/* L2 norm over trained segments. */
double optim_norm(const struct segtab *t, const float *grad);
/* The square of that norm, within the floats first .. end - 1. */
double optim_square_norm(const struct segtab *t, const float *grad,
                         size_t first, size_t end);
/* The square of that norm for a - b, within the floats first .. end - 1. */
double optim_square_distance(const struct segtab *t, const float *a,
                             const float *b, size_t first, size_t end);

#endif
