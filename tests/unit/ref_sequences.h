/* SPDX-License-Identifier: Apache-2.0 */
/* The forward pass of a language model in double precision, by the plainest
 * loops: written from ebsp-layers(5), and sharing no code with the engine. */
#ifndef EBSP_REF_SEQUENCES_H
#define EBSP_REF_SEQUENCES_H

#include "nn/graph.h"

/* The scores (positions, tokens) of one sample; the caller frees them with
 * mem_free. */
double *ref_scores(const struct graph *g, const double *params,
                   const int32_t *token);
/* The loss of n samples. */
double ref_loss(const struct graph *g, const double *params,
                const int32_t *token, const int32_t *label, size_t n,
                double smoothing);

#endif
