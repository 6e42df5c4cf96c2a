/* SPDX-License-Identifier: Apache-2.0 */
/* A network as its job describes it: layers with checked options and shapes.
 * Independent of mini-batch sizes, memory and oneDNN; see net.h for those. */
#ifndef EBSP_NN_GRAPH_H
#define EBSP_NN_GRAPH_H

#include "base/json.h"
#include "nn/segment.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct graph;

/* Shape of one sample: a vector {K}, a sequence {T, K} with a vector at each of
 * T positions, or an image {C, H, W}. */
struct shape {
    int n_dims;
    int64_t dim[3];
};

static inline bool
shape_is_sequence(const struct shape *s)
{
    return s->n_dims == 2;
}

size_t shape_count(const struct shape *s);
const char *shape_text(const struct shape *s, char to[64]); /* "3x32x32" */

enum loss_kind { LOSS_SOFTMAX_CROSS_ENTROPY, LOSS_MSE };

/* One line of the table that --dry-run and inspect print. */
struct layer_info {
    const char *name, *type;
    struct shape out;
    size_t n_params;    /* without statistics */
    bool frozen;        /* its parameters stay as they are */
    double flop;        /* forward, per sample; a multiply-add is 2 */
    const char *inputs; /* "conv1" or "a, b" */
    /* A tensor of an earlier layer that this one uses, too; or NULL. */
    const struct segment *borrowed;
};

/* Reads "input", "layers", "freeze" and "ways" of a job (see ebsp-layers(5))
 * and checks keys, types, ranges, names, branches and shapes.  The last layer
 * must be a loss, and groups must be unrolled (repeat.h).  Errors are
 * ERR_CONFIG with position and path. */
struct graph *graph_new(const struct jcur *job, struct err *err);
void graph_free(struct graph *g);
/* Adds the names that graph_new gives to unnamed layers to the job's "layers".
 * Skips malformed layers. */
int graph_name_layers(json_t *layers, struct err *err);

const struct segtab *graph_get_segments(const struct graph *g);
const struct shape *graph_get_input(const struct graph *g);
/* A language model is a network that begins with an embedding.  Its input {T}
 * is T tokens, whole numbers below the result; 0 for other networks. */
int64_t graph_get_tokens(const struct graph *g);
/* The number of labels of a sample: T for a language model, else 1. */
size_t graph_get_positions(const struct graph *g);
/* Width of the last layer before the loss, at one position. */
int64_t graph_get_outputs(const struct graph *g);
enum loss_kind graph_get_loss(const struct graph *g);
size_t graph_get_layers(const struct graph *g);
void graph_get_layer(const struct graph *g, size_t i, struct layer_info *info);
double graph_get_flop(const struct graph *g); /* forward, per sample */
/* The shape that layer i gets from the one before it, or the input. */
const struct shape *graph_get_cut(const struct graph *g, size_t i);
/* Is that all which layers i and later read from earlier ones? */
bool graph_is_cut(const struct graph *g, size_t i);
/* The parameters of layers first .. end - 1: their segments, and their floats
 * with the gap behind the last one. */
struct graph_range {
    size_t seg, n_seg;
    size_t offset, n_floats;
};
struct graph_range graph_get_range(const struct graph *g, size_t first,
                                   size_t end);

/* Append tensors that no layer reads to the vector: all those of another graph,
 * as "PREFIX.NAME", or n zeros without weight decay.  `at` is for errors. */
int graph_append_graph(struct graph *g, const struct graph *other,
                       const char *prefix, const struct jcur *at,
                       struct err *err);
int graph_append_zeros(struct graph *g, const char *prefix, const char *name,
                       int64_t n, const struct jcur *at, struct err *err);
/* The table without such tensors.  It borrows the graph's segments. */
struct segtab graph_get_layer_segments(const struct graph *g);

/* Fills params with initial values, which depend only on seed and table. */
void graph_init_params(const struct graph *g, uint64_t seed, float *params);

#endif
