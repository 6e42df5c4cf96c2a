/* SPDX-License-Identifier: Apache-2.0 */
/* Distillation (Hinton, Vinyals, Dean, "Distilling the knowledge in a neural
 * network", 2015).  With the outputs z of the student and t of the teacher, the
 * weight a and the temperature T, the loss of a sample l becomes
 *
 *   softmax_cross_entropy  (1 - a) l + a T^2 KL(softmax(t / T), softmax(z / T))
 *   mse                    (1 - a) l + a mean of (z - t)^2 */
#ifndef EBSP_CORE_STEP_LOSSES_IMITATION_H
#define EBSP_CORE_STEP_LOSSES_IMITATION_H

#include "nn/net.h"

/* Changes the gradient of the student's outputs after net_forward.  The teacher
 * is an open net that has just evaluated the same n samples.  Both have the
 * outputs and the loss of g. */
void imitate(struct net *student, const struct net *teacher,
             const struct graph *g, size_t n, double weight,
             double temperature);

#endif
