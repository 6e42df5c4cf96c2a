/* SPDX-License-Identifier: Apache-2.0 */
/* The interface to oneDNN, releases 2 and 3: layouts of arrays, operations, and
 * the primitives that compute them.  Private to nn/.  Only dnn*.c include
 * dnnl.h; dnn_v2.c and dnn_v3.c have what differs between the releases. */
#ifndef EBSP_NN_CPU_DNN_H
#define EBSP_NN_CPU_DNN_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;
struct window;

/* Opaque types of oneDNN. */
struct dnnl_engine;
struct dnnl_stream;
struct dnnl_memory;
struct dnnl_primitive;
struct dnnl_primitive_desc;

struct dnn {
    struct dnnl_engine *engine;
    struct dnnl_stream *stream;
    struct dnn_layout *layouts;
};

int dnn_open(struct dnn *d, struct err *err);
void dnn_close(struct dnn *d);

/* Returns 0, or -1 with the error "oneDNN: what: reason"; `status` is one of
 * oneDNN, 0: success. */
int dnn_check(int status, const char *what, struct err *err);

/* ---- layouts ---- */

#define DNN_DIMS   5
#define DNN_BLOCKS 4

/* The position of each element of an array in memory.  Two layouts of one
 * struct dnn are equal when their addresses are; all live until dnn_close. */
struct dnn_layout {
    int n_dims;
    int64_t dim[DNN_DIMS];
    int64_t padded[DNN_DIMS]; /* with the padding of the last block */
    int64_t stride[DNN_DIMS]; /* in elements, from block to block */
    /* Blocks within these strides, the innermost last. */
    int n_blocks;
    struct dnn_block {
        int dim;
        int64_t size;
    } block[DNN_BLOCKS];
    bool opaque; /* not float32, or in an order that only oneDNN knows */
    size_t bytes;
    void *native;
    struct dnn_layout *next;
};

enum dnn_order {
    DNN_ANY,   /* the operation chooses */
    DNN_PLAIN, /* row-major */
    DNN_NHWC,
    DNN_NCHW8C, /* blocks of 8 channels, oneDNN's nChw8c */
    DNN_NCHW16C
};

/* The layout of a float32 array with these dimensions. */
int dnn_layout(struct dnn *d, const struct dnn_layout **to, int n_dims,
               const int64_t *dim, enum dnn_order order, struct err *err);
/* Makes a layout with the dimensions of `like`, in another order. */
int dnn_relayout(struct dnn *d, const struct dnn_layout **to,
                 const struct dnn_layout *like, enum dnn_order order,
                 struct err *err);
/* Has every element the same address in both?  The descriptions may differ: the
 * stride of a dimension of extent 1 has no meaning. */
bool dnn_same_bytes(const struct dnn_layout *a, const struct dnn_layout *b);
/* "nhwc", "nChw8c", ... */
const char *dnn_layout_name(const struct dnn_layout *l);

/* An image layout in which neighbouring channels are neighbours in memory
 * (nhwc, nChw8c, nChw16c) is an array (units, height, width, lanes) of float32.
 * False for other layouts. */
struct dnn_pixels {
    size_t units, height, width, lanes;
};
bool dnn_get_pixels(const struct dnn_layout *l, struct dnn_pixels *px);

/* ---- operations ---- */

enum dnn_kind {
    DNN_CONVOLUTION,
    DNN_WINOGRAD, /* a convolution by that algorithm */
    DNN_INNER_PRODUCT,
    DNN_AVERAGE,        /* of windows; padding counts as zeros */
    DNN_AVERAGE_INSIDE, /* of windows; padding does not count */
    DNN_LRN,
    DNN_BATCH_NORMALIZATION,
    DNN_GELU,
    DNN_SWISH, /* x sigmoid(alpha x) */
    DNN_MISH,
    DNN_TANH,
    DNN_SIGMOID
};

enum dnn_pass {
    DNN_INFERENCE,
    DNN_TRAINING, /* forward */
    DNN_BACKWARD, /* all gradients in one primitive */
    DNN_BACKWARD_DATA,
    DNN_BACKWARD_WEIGHTS
};

/* A request to oneDNN.  Layouts are those of the data and of their gradients;
 * members that a kind does not use are zero. */
struct dnn_operation {
    enum dnn_kind kind;
    /* dst NULL: like src.  bias NULL: no bias. */
    const struct dnn_layout *src, *weights, *bias, *dst;
    const struct window *window; /* convolutions, averages */
    int64_t size;                /* lrn: channels */
    float alpha, beta, k;
    float epsilon;       /* batch normalization */
    bool has_statistics; /* it reads mean and variance in training, too */
    /* Slope of a relu that is applied to the result; NULL: none.  After a
     * normalization it must be 0. */
    const float *rectifier;
};

/* The arguments of a primitive. */
enum dnn_arg {
    DNN_SRC,
    DNN_WEIGHTS,
    DNN_BIAS,
    DNN_DST,
    DNN_MEAN,
    DNN_VARIANCE,
    DNN_SCALE,
    DNN_SHIFT,
    DNN_DIFF_SRC,
    DNN_DIFF_WEIGHTS,
    DNN_DIFF_BIAS,
    DNN_DIFF_DST,
    DNN_DIFF_SCALE,
    DNN_DIFF_SHIFT,
    DNN_WORKSPACE, /* from the forward to the backward pass */
    DNN_SCRATCHPAD,
    N_DNN_ARGS
};

/* A primitive descriptor: an implementation of an operation. */
struct dnn_desc {
    struct dnnl_primitive_desc *native;
    const struct dnn_layout *layout[N_DNN_ARGS]; /* NULL: no such argument */
};

/* The implementation that oneDNN ranks first among those with right results;
 * NULL with an error if there is none.  `forward`: the descriptor of the
 * forward pass, for backward passes. */
struct dnn_desc *dnn_describe(struct dnn *d, const struct dnn_operation *asked,
                              enum dnn_pass pass,
                              const struct dnn_desc *forward, struct err *err);
/* Copies DNN_SRC to DNN_DST. */
struct dnn_desc *dnn_describe_reorder(struct dnn *d,
                                      const struct dnn_layout *from,
                                      const struct dnn_layout *to,
                                      struct err *err);
/* Is the result of such a copy right?  In oneDNN 3.7 it is not where the
 * processor does not report the sizes of its caches, as in some virtual
 * machines: the padding of blocks is not zeroed, and elements beside it are
 * lost. */
bool dnn_can_reorder(const struct dnn_layout *from,
                     const struct dnn_layout *to);
void dnn_desc_free(struct dnn_desc *desc);

/* ---- running ---- */

/* Makes a memory object without an address. */
int dnn_memory_new(const struct dnn *d, const struct dnn_layout *l,
                   struct dnnl_memory **to, struct err *err);
int dnn_memory_set(struct dnnl_memory *m, void *address, struct err *err);
void dnn_memory_free(struct dnnl_memory *m);

int dnn_primitive_new(const struct dnn_desc *desc, struct dnnl_primitive **to,
                      struct err *err);
/* The implementation, such as "jit:avx2"; valid as long as the primitive. */
const char *dnn_primitive_name(const struct dnnl_primitive *p);
void dnn_primitive_free(struct dnnl_primitive *p);

struct dnn_bound {
    enum dnn_arg arg;
    struct dnnl_memory *memory;
};
/* Runs a primitive.  Returns a status for dnn_check. */
int dnn_run(const struct dnn *d, const struct dnnl_primitive *p,
            const struct dnn_bound *bound, size_t n);

/* c (m, n) = a (m, k) b (k, n), or a' b with a (k, m) when trans_a is 'T'.
 * Plain matrices of float32, rows `ld` floats apart.  Returns a status for
 * dnn_check. */
struct dnn_matrix {
    const float *at;
    size_t ld; /* floats */
};
int dnn_multiply(char trans_a, size_t m, size_t n, size_t k,
                 struct dnn_matrix a, struct dnn_matrix b, float *c,
                 size_t ld_c);

/* ---- the machine ---- */

/* Channels per block: the floats of a vector register. */
int64_t dnn_lanes(void);
/* True if oneDNN uses AVX2, or more. */
bool dnn_has_avx2(void);
/* True if oneDNN has Winograd convolutions on this processor. */
bool dnn_has_winograd(void);
/* Appends processor, instruction set and version of oneDNN. */
void dnn_machine(struct buf *to);

#endif
