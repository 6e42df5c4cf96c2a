/* SPDX-License-Identifier: Apache-2.0 */
/* Parts of a network: the layers whose gradient is ready early, and subnets,
 * which have a share of the units of each hidden layer. */
#ifndef EBSP_NN_SUBNET_H
#define EBSP_NN_SUBNET_H

#include "nn/graph.h"

/* Returns how many floats at the start of a gradient are still missing after
 * this fraction of a step's time. The forward pass takes PARTS_FORWARD, the
 * layers divide the rest by FLOP. */
#define PARTS_FORWARD (1.0 / 3)
size_t parts_count_missing(const struct graph *g, double share);

/* A struct of zeros is an empty subnet. */
struct subnet {
    double width; /* share of the hidden units; their number is rounded up */
    struct graph *graph;
};

/* Makes s the subnet of a job's network g, unless it is that already.
 * ERR_CONFIG for a layer whose channels belong together. */
int subnet_set(struct subnet *s, const struct graph *g,
               const struct json_doc *job, double width, struct err *err);
void subnet_release(struct subnet *s);

#define SUBNET_GAP UINT32_MAX
/* Gives each float of the subnet's vector its index in g's vector, or
 * SUBNET_GAP. `draw` shuffles the units of each layer; the subnet has those
 * from the share `begin` on. */
int subnet_place(const struct subnet *s, const struct graph *g, double begin,
                 uint64_t draw, uint32_t *place, struct err *err);

#endif
