/* SPDX-License-Identifier: Apache-2.0 */
/* A plan: everything that one mini-batch size and mode (training, evaluation)
 * needs, as a list of operations in execution order: forward, loss, backward.
 * Private to nn/.
 *
 * Layers append operations (layers/X.c).  Then the operations that name a
 * buffer give its lifetime, and all buffers are placed in one arena
 * (plan_memory.c).  Running a plan allocates nothing. */
#ifndef EBSP_NN_PLAN_H
#define EBSP_NN_PLAN_H

#include "nn/cpu/dnn.h"
#include "nn/cpu/simd.h"
#include "nn/layer.h"
#include "nn/net.h"

struct buf;

/* A position in memory whose address is known only when a plan runs. */
enum place_kind {
    PLACE_NONE,
    PLACE_ARENA,  /* `at`: number of a buffer of the plan */
    PLACE_INPUT,  /* the samples; `at`: floats, as below */
    PLACE_PARAMS, /* flat vector of parameters */
    PLACE_GRADS,
    PLACE_KINDS
};
struct place {
    enum place_kind kind;
    size_t at;
};

/* Data with their layout, and the memory object of oneDNN (owned by the plan).
 * A copy of the struct refers to the same data. */
struct tensor {
    const struct dnn_layout *layout;
    struct place place;
    struct dnnl_memory *mem;
};

/* The output of a layer.  Layouts are (N, C, H, W) in any order or (N, K); a
 * flattened image keeps its four dimensions.  Sequences are plain (N T, K). */
struct value {
    struct tensor data;
    const struct layer *producer; /* NULL: the input of the network */
    /* The value whose data this one shares, or NULL. */
    struct value *origin;
    bool wants_grad; /* a layer up to here is trained */
    bool kept;       /* the backward pass reads the data: do not overwrite */
    bool rectified;  /* multiply the gradient by `slope` where data <= 0 */
    float slope;
    /* The gradient summed so far, while the backward pass is built. */
    struct tensor grad;
    size_t n_grads, n_rectified; /* terms in grad; terms with `slope` applied */
};

struct buffer {
    size_t bytes, offset;
    size_t first, last; /* first and last operation that uses it */
    unsigned owners;    /* values whose gradient it holds */
};

#define OP_PLACES 12

struct op {
    const struct layer *layer; /* that it belongs to */
    const char *what;          /* "forward", "data", "weights", "reorder" */
    const char *how;           /* name of the implementation */
    enum pass pass;            /* of a convolution */
    size_t bytes;              /* of its images and matrices */
    double flop; /* if it is not one whole pass of its layer, else 0 */
    size_t n_places;
    struct place place[OP_PLACES];
    /* A primitive of oneDNN, or NULL; bound[i] is at place[i]. */
    struct dnnl_primitive *primitive;
    struct dnn_bound bound[OP_PLACES];
    /* Otherwise our own function; ctx has its constants. */
    void (*run)(const struct plan *p, const struct op *o);
    void *ctx;
    int *status; /* result of run, in ctx (dnn_check); NULL: it cannot fail */
    /* End of the layer's parameters (floats) if the operation reads them, else
     * 0. */
    size_t params_end;
    /* First segment and number of segments whose gradients are final after
     * it. */
    size_t done, n_done;
};

/* A memory object that gets the address of its place. */
struct binding {
    struct dnnl_memory *mem;
    struct place place;
};

/* What a layer's backward pass needs from its forward pass. */
struct layer_state {
    const struct dnn_desc *desc; /* of the forward primitive */
    struct tensor src, weights, work[3];
    /* This layer computes the relu after it; and the gradient of that relu. */
    bool relu_done, relu_grad_done;
    /* An operation has written terms of the gradient of its parameters, so the
     * next one adds to them. */
    bool has_terms;
};

struct plan {
    const struct graph *graph;
    struct dnn *dnn;
    const struct simd *simd;
    size_t n;               /* samples */
    size_t positions, rows; /* of a sample (1: no sequence), and of all */
    bool training;
    size_t first, end;        /* its layers (net_options) */
    struct graph_range range; /* their parameters */
    bool is_open, has_input_gradient;
    /* It continues one sequence.  Attention keeps the keys and values of all
     * positions, in memory_floats. */
    bool generating;
    size_t memory_floats;
    enum dnn_pass forward; /* DNN_TRAINING or DNN_INFERENCE */
    bool wants_keys;       /* dropout reads batch->key */
    enum dnn_order images; /* layout that convolutions request */

    struct op *op;
    struct buffer *buffer;
    struct binding *binding;
    size_t n_ops, n_buffers, n_bindings;
    size_t n_forward; /* operations before the backward pass */
    size_t cap_ops, cap_buffers, cap_bindings;
    size_t arena_bytes;
    char *base[PLACE_KINDS]; /* addresses that the memory objects have */
    struct tensor outputs;   /* what the loss reads, (N, K) plain */
    /* Their gradient, if the plan has them all and trains; that of the input.
     */
    struct tensor output_gradient, input_gradient;
    double *losses;      /* (N): of each sample */
    const char **layout; /* name of each output's layout */

    /* Only while the plan is built. */
    struct value *value;         /* graph->n + 1, numbered as in layer.h */
    const struct layer **reader; /* of each value, if only one layer reads it */
    struct layer_state *state;   /* graph->n */
    struct dnn_desc **desc;
    size_t n_descs, cap_descs;
    enum pass pass; /* of the operations being appended */

    /* Only while the plan runs. */
    const struct net_batch *batch;
    struct net_result *result;
    const struct net_progress *progress;
    size_t n_arrived;  /* floats of the parameters that it has waited for */
    size_t past;       /* positions before these, if it generates; else 0 */
    float *memory;     /* their keys and values */
    int64_t *spent_ns; /* gets the time of each operation; may be NULL */
    /* Called before each operation; true ends the run.  May be NULL. */
    bool (*stop)(void *ctx);
    void *stop_ctx;
    size_t n_ran; /* operations that the last run completed */
};

/* The clock of spent_ns: processor time if one thread computes everything,
 * because other load disturbs it less than wall-clock time. */
int64_t plan_clock_ns(void);
/* Lowers best_ns[i] to the time of operation i in the last run.  A time of 0
 * means "not measured": on a virtual machine the clock can stand still. */
void plan_keep_best(const struct plan *p, int64_t *best_ns);

/* The number of threads (par.h) must be the same in plan_new and plan_run:
 * oneDNN divides the work when it makes a primitive. */
struct plan *plan_new(const struct graph *graph, struct dnn *dnn, size_t n,
                      bool training, struct err *err);
/* A plan for a net with these options; it does not read `threads`. */
struct plan *plan_new_for(const struct graph *graph, struct dnn *dnn, size_t n,
                          bool training, const struct net_options *o,
                          struct err *err);
/* A plan that computes so many further positions of a language model. */
struct plan *plan_new_generating(const struct graph *graph, struct dnn *dnn,
                                 size_t positions, struct err *err);
void plan_free(struct plan *p);
/* `arena` has arena_bytes; grads is NULL except in training. */
int plan_run(struct plan *p, char *arena, const struct net_batch *b,
             const float *params, float *grads,
             const struct net_progress *progress, struct net_result *result,
             struct err *err);
/* The two halves of plan_run. */
int plan_run_forward(struct plan *p, char *arena, const struct net_batch *b,
                     const float *params, float *grads,
                     const struct net_progress *progress,
                     struct net_result *result, struct err *err);
int plan_run_backward(struct plan *p, struct err *err);
/* The address of a place, valid after the first plan_run. */
void *plan_at(const struct plan *p, struct place place);
/* Appends one line per layer: name, layout of the output, operations. */
void plan_describe(const struct plan *p, struct buf *to);

/* Sets the offsets of all buffers and arena_bytes. */
int plan_lay_out(struct plan *p, struct err *err);

/* ---- choices (plan_choose.c) ---- */

/* The layout of all images of the network. */
enum dnn_order plan_choose_images(const struct graph *g);
/* The algorithm for a way on this machine: our Winograd if oneDNN has none. */
enum way plan_choose_way(enum way asked);
/* The algorithm of one pass of a convolution. */
enum way plan_choose_conv(const struct plan *p, const struct layer *l,
                          enum pass pass);
/* Does a dense layer read an image in its own layout, and reorder its weights
 * to fit?  Otherwise it reorders the image. */
bool plan_choose_dense_image(const struct plan *p, int64_t units);
/* The layout of a dense layer's weights, if it reads rows or an image. */
enum dnn_order plan_choose_dense_weights(bool image);
/* Do rows of n floats need padding in a matrix that a product reads down its
 * columns? */
bool plan_choose_padding(int64_t n);
bool plan_choose_padded_weights(int64_t inputs, int64_t units);
bool plan_choose_padded_data(const struct plan *p, int64_t inputs,
                             int64_t units);

/* ---- for layers: tensors (plan_emit.c) ---- */

/* A new buffer of floats for our own kernels. */
int plan_new_scratch(struct plan *p, size_t n_floats, struct tensor *t,
                     struct err *err);
/* A new buffer with this layout. */
int plan_new_tensor(struct plan *p, const struct dnn_layout *layout,
                    struct tensor *t, struct err *err);
/* A new buffer (rows, width) in plain order. */
int plan_new_rows(struct plan *p, size_t rows, int64_t width, struct tensor *t,
                  struct err *err);
/* Segment number `which` of a layer, in plain order with these dimensions.  A
 * frozen layer gets a buffer in place of a gradient. */
int plan_segment(struct plan *p, const struct layer *l, size_t which,
                 enum place_kind kind, int n_dims, const int64_t *dim,
                 struct tensor *t, struct err *err);
/* Calls plan_segment with the segment's own dimensions. */
int plan_own_segment(struct plan *p, const struct layer *l, size_t which,
                     enum place_kind kind, struct tensor *t, struct err *err);
/* The data of `from`, described by another layout. */
int plan_view(struct plan *p, const struct tensor *from,
              const struct dnn_layout *layout, struct tensor *to,
              struct err *err);
/* `from` in the given layout: itself if it has that already, else a reordered
 * copy.  Converts between (N, C, H, W) and (N, K). */
int plan_as(struct plan *p, const struct layer *l, const struct tensor *from,
            const struct dnn_layout *layout, struct tensor *to,
            struct err *err);
/* `from` in plain order: with the same dimensions, or as (N, K). */
int plan_as_plain(struct plan *p, const struct layer *l,
                  const struct tensor *from, struct tensor *to,
                  struct err *err);
int plan_as_rows(struct plan *p, const struct layer *l,
                 const struct tensor *from, struct tensor *to, struct err *err);
/* For a primitive that writes `layout` while the result is needed as `end`:
 * before the primitive, plan_result returns the tensor that it writes, `end` or
 * a temporary one; after it, plan_store copies a temporary one to `end`. */
int plan_result(struct plan *p, const struct tensor *end,
                const struct dnn_layout *layout, struct tensor *t,
                struct err *err);
int plan_store(struct plan *p, const struct layer *l, const struct tensor *t,
               const struct tensor *end, struct err *err);

/* ---- for layers: operations (plan_emit.c) ---- */

/* Describes an operation in this pass; the plan owns the descriptor until it is
 * built.  `forward`: the descriptor of the forward pass, for backward
 * passes. */
int plan_desc(struct plan *p, const struct dnn_operation *o, enum dnn_pass pass,
              const struct dnn_desc *forward, const struct dnn_desc **desc,
              struct err *err);

/* Arguments that are NULL, or that the primitive does not have, are skipped. */
struct plan_arg {
    enum dnn_arg arg;
    const struct tensor *t;
};
int plan_primitive(struct plan *p, const struct layer *l, const char *what,
                   const struct dnn_desc *desc, const struct plan_arg *arg,
                   size_t n_args, struct err *err);
/* Appends our own operation on n tensors; op->ctx has `ctx_size` zeroed bytes
 * for its constants.  NULL: out of memory. */
struct op *plan_kernel(struct plan *p, const struct layer *l, const char *what,
                       const char *how,
                       void (*run)(const struct plan *, const struct op *),
                       const struct tensor *const *t, size_t n_tensors,
                       size_t ctx_size, struct err *err);
/* Marks the gradients of l's segments first .. first + n - 1 as final after the
 * last operation. */
void plan_done(struct plan *p, const struct layer *l, size_t first, size_t n);

/* ---- for layers: values and gradients (plan_value.c) ---- */

struct value *plan_in(struct plan *p, const struct layer *l, size_t i);
struct value *plan_out(struct plan *p, const struct layer *l);
struct layer_state *plan_state(struct plan *p, const struct layer *l);
/* May the only reader of v overwrite its data? */
bool plan_may_overwrite(const struct plan *p, const struct value *v);
/* The output of l shares the data of input 0. */
void plan_share(struct plan *p, const struct layer *l);
/* A tensor for the output of l, computed element by element from x, a form of
 * input 0: x itself if it may be overwritten, else a new one. */
int plan_out_like(struct plan *p, const struct layer *l, const struct tensor *x,
                  struct tensor *to, struct err *err);
/* The relu that is the only reader of l, and its slope; or NULL. */
const struct layer *plan_next_relu(const struct plan *p, const struct layer *l,
                                   float *slope);

/* out = sum of in[0 .. n-1], all in one layout, then by `rect`:
 *
 * RECT_DATA  negative elements times slope
 * RECT_GRAD  elements times slope where `mask`, in the same layout, is <= 0
 *
 * `out` may be one of the inputs. */
enum rect { RECT_NONE, RECT_DATA, RECT_GRAD };
int plan_sum(struct plan *p, const struct layer *l, const char *what,
             const struct tensor *out, const struct tensor *const *in, size_t n,
             enum rect rect, float slope, const struct tensor *mask,
             struct err *err);

/* The complete gradient of the output of l, after its relu.  Call it when all
 * readers have added theirs.  Call plan_grad_drop after appending the last
 * operation that reads it. */
int plan_grad(struct plan *p, const struct layer *l, struct tensor *g,
              struct err *err);
void plan_grad_drop(struct plan *p, const struct layer *l);
/* Adds the gradient of the output to that of every input. */
int plan_grad_pass(struct plan *p, const struct layer *l, struct err *err);
/* A tensor for a result computed element by element from g: g's own if it may
 * be overwritten, else a new one. */
int plan_grad_like(struct plan *p, const struct tensor *g, struct tensor *to,
                   struct err *err);
/* Layer l adds g, in any layout, to the gradient of v, if v needs one.
 * `rectified`: g was already multiplied by v->slope where the data are <= 0. */
int plan_grad_add(struct plan *p, const struct layer *l, struct value *v,
                  const struct tensor *g, bool rectified, struct err *err);
/* For an operation that can add its term, in this layout, to v->grad while it
 * computes it.  If v->grad allows that, the term counts as added, and the
 * result is true.  *rectifies then says whether the operation must multiply
 * the sum by v->slope where v->data are <= 0. */
bool plan_grad_join(struct plan *p, struct value *v,
                    const struct dnn_layout *layout, bool *rectifies);

#endif
