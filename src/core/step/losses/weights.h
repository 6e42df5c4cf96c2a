/* SPDX-License-Identifier: Apache-2.0 */
/* Robust weights: the gradient of sample i of B counts r_i instead of 1 / B.
 * With the losses l and the temperature T:
 *
 *   kl         r = softmax(l / T)
 *   adversary  r = softmax(s), s_i being the output of a second network at the
 *              label.  That network ascends sum of r_i (l_i - T log(B r_i))
 *              (Michel, Hashimoto, Neubig, "Distributionally robust models with
 *              parametric likelihood ratios", 2022).
 *   group      r_i = softmax(q)_g / samples of its group g in the mini-batch.
 *              q_g rises with the mean loss of the group (Sagawa et al.,
 *              "Distributionally robust neural networks for group shifts",
 *              2020). */
#ifndef EBSP_CORE_STEP_LOSSES_WEIGHTS_H
#define EBSP_CORE_STEP_LOSSES_WEIGHTS_H

#include "core/job/losses/robust.h"
#include "nn/net.h"

struct weights {
    const struct robust *config;
    const struct graph *graph;
    struct graph_range own; /* the second network or q, in the vector */
    struct net *adversary;
    size_t n_groups;
    double *share, *loss, *count; /* of each group */
    double *r;                    /* of each sample */
    size_t cap;                   /* of r */
};

/* Borrows config and graph.  Call weights_release also after a failure; an
 * all-zero struct is fine for it. */
int weights_init(struct weights *w, const struct robust *config,
                 const struct graph *graph, size_t n_groups, int threads,
                 struct err *err);
void weights_release(struct weights *w);
/* After net_forward with these arguments: weighs the gradient of the net's
 * outputs, and writes that of the type's own tensors.  The type is not
 * ROBUST_NONE. */
int weights_apply(struct weights *w, struct net *net, const struct net_batch *b,
                  const float *params, float *grads,
                  const struct net_progress *progress, struct err *err);

#endif
