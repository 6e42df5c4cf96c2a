/* SPDX-License-Identifier: Apache-2.0 */
/* What each layer computes in evaluation, in the words of ONNX, for those who
 * write a network in another program's format.  Operators are those of ONNX,
 * but for Gelu, Mish and GroupNormalization, which mean what PyTorch's do,
 * whatever the version, for Swish, which is x sigmoid(alpha x), for Gelu10,
 * Relu2, Relu6, Laplace, SqrtSoftplus and Xielu, which are the layers of these
 * names, and for those of sequences (ebsp-layers(5)): Embedding, Linear,
 * Attention and Unembedding, whose table is the network's first segment. */
#ifndef EBSP_NN_OUTLINE_H
#define EBSP_NN_OUTLINE_H

#include "nn/graph.h"

#define OUTLINE_ATTRIBUTES 6

/* The constants of Xielu, with the names that `transformers` gives them. */
#define XIELU_BETA 0.5
#define XIELU_EPS  (-1e-6)

struct outline {
    const char *op; /* "Conv" */
    const char *name;
    /* The values that it reads: 0 is the network's input, i + 1 the output of
     * layer i. */
    const size_t *in;
    size_t n_in;
    struct shape out;
    size_t segment, n_segments; /* its parameters, in the order of ONNX */
    struct outline_attribute {
        const char *name;
        size_t n; /* integers; 0: it is `real` */
        int64_t integer[4];
        double real;
    } attribute[OUTLINE_ATTRIBUTES];
    size_t n_attributes;
    double dropout, label_smoothing; /* these are for training */
};

/* Layer i of the graph, other than the last, which is the loss: that one has
 * the operator NULL, and reads the outputs of the network. */
struct outline graph_outline(const struct graph *g, size_t i);

/* ---- for the layers ---- */

void outline_integers(struct outline *o, const char *name, size_t n,
                      const int64_t *v);
void outline_integer(struct outline *o, const char *name, int64_t v);
void outline_real(struct outline *o, const char *name, double v);

#endif
