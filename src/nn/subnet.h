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

/* Sorts the units of each layer of g by the falling norm of their incoming
 * weights in `params`, less those in `origin` unless that is NULL; ties by
 * number.  `ranking` is as long as g's vector, and gets a layer's units where
 * the vector has its weights. */
int subnet_rank(const struct graph *g, const float *params, const float *origin,
                uint32_t *ranking, struct err *err);

/* Which units of each layer a subnet has: those from the share `begin` on. */
struct subnet_choice {
    double begin;
    uint64_t draw; /* shuffles them */
    /* From subnet_rank, in the place of `draw`; or NULL.  The first units then
     * follow the last ones. */
    const uint32_t *ranking;
};

#define SUBNET_GAP UINT32_MAX
/* Gives each float of the subnet's vector its index in g's vector, or
 * SUBNET_GAP. */
int subnet_place(const struct subnet *s, const struct graph *g,
                 const struct subnet_choice *choice, uint32_t *place,
                 struct err *err);

#endif
