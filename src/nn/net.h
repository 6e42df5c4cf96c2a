/* SPDX-License-Identifier: Apache-2.0 */
/* A network ready to compute on this machine: a graph bound to an engine.
 * That is the native one, or PyTorch on a device (pytorch/engine.c).
 *
 * The native engine makes primitives, memory descriptors and buffers on the
 * first use of each (mini-batch size, mode) and keeps them.  Later steps of
 * that size allocate nothing, except working memory of oneDNN's matrix product
 * (half a megabyte at most). A net may be used by one thread at a time.  The
 * same input, parameters and number of threads give the same bits. */
#ifndef EBSP_NN_NET_H
#define EBSP_NN_NET_H

#include "base/os/device.h"
#include "nn/graph.h"

struct net;

struct net_options {
    int threads; /* at least 1 */
    /* A stage: the net computes only layers first .. end - 1 of the graph; end
     * 0 means all.  Only one value may cross either cut.  `params` and `grads`
     * of all functions below are then the stage's range of the vector
     * (graph_get_range), and `x` of a mini-batch is the output of layer
     * first - 1, in plain order.  Only the first stage reads `token`, and only
     * the last one reads labels.  Dropout draws as in the whole network. */
    size_t first, end;
    /* For net_forward.  A stage without the loss is always open.  An open
     * language model holds the scores of all positions at once. */
    bool is_open;
    bool has_input_gradient; /* for net_get_input_gradient; not of tokens */
    /* A net on a device is no stage, has no input gradient, and ignores
     * `is_enough`.  It ends with the thread that has made it. */
    struct device device;
    /* So many samples are computed once before net_new returns, if a device's
     * first step would be slow. */
    size_t warm_up;
};

/* The number of threads a net gets if it requests `threads`: the environment
 * may limit OpenMP to fewer (OMP_THREAD_LIMIT). */
int net_limit_threads(int threads);

/* oneDNN generates the machine code of its matrix products when a process first
 * needs one, which takes over 0.1 s with AVX-512.  This computes a tiny
 * product, so that the generation does not count as the time of a step. */
void net_warm_up(void);

/* A mini-batch of n samples.  x is (n, input shape), float32, images in the
 * order (N, C, H, W).  label is (n): class numbers for softmax cross-entropy.
 * target is (n, outputs), float32, for mse; if it is NULL, mse takes the labels
 * as one-hot.
 *
 * A language model (graph_get_tokens) has `token` in place of x, and both token
 * and label are (n, positions). */
struct net_batch {
    size_t n;
    const float *x;
    const int32_t *label;
    const float *target;
    /* key is (n), a function of seed, epoch and position only: dropout draws
     * the same for a sample in every worker. */
    const uint64_t *key;
    const int32_t *token;
    const int32_t *group; /* (n), or NULL; the net does not read it */
};

struct net_result {
    /* Mean over the labels, with label smoothing if set.  NaN if any output is
     * NaN, and natively also if any parameter or input is NaN or infinite. */
    double loss;
    uint64_t correct;   /* labels that have the largest output */
    int64_t starved_ns; /* the device was done, and `load_next` was not */
};

/* The net borrows `graph`, which must outlive it. */
struct net *net_new(const struct graph *graph, const struct net_options *o,
                    struct err *err);
void net_free(struct net *n);

/* Forward and backward pass in training mode.  params and grads are flat
 * vectors (segment.h).  grads is written completely: the mean gradient over the
 * mini-batch, its statistics for SEGMENT_STAT, zero in frozen segments and in
 * the gaps.
 *
 * `progress` and each of its functions may be NULL. */
struct net_progress {
    /* Called before params[0 .. end - 1] are read for the first time: waits
     * until they have arrived.  `end` only grows, layer by layer in forward
     * order, and is the length of the vector before net_step returns.  -1 with
     * err set ends the step, and net_step returns -1, too. */
    int (*need)(void *ctx, size_t end, struct err *err);
    /* Called during the backward pass when a segment's gradient is final, last
     * layers first.  Frozen segments are final before that; it may be called
     * for them or not. */
    void (*segment)(void *ctx, size_t index);
    /* Called once while a device computes.  Returns the next mini-batch, or
     * NULL.  A next call with that very pointer finds it on the device. */
    const struct net_batch *(*load_next)(void *ctx);
    void *ctx;
    /* May be NULL.  When `segment` has set it the step ends, and leaves the
     * other gradients undefined. */
    const bool *is_enough;
};
int net_step(struct net *n, const struct net_batch *b, const float *params,
             float *grads, const struct net_progress *progress,
             struct net_result *result, struct err *err);

/* The two halves of net_step, for an open net.  net_forward stops at the
 * outputs (net_get_outputs); natively the statistics of batch normalization are
 * then in grads.  The caller may leave it at that, or write the gradient of the
 * outputs and call net_backward, which completes grads.  All arguments of
 * net_forward must stay valid until then.  A stage without the loss reports the
 * loss 0, or NaN as above. */
int net_forward(struct net *n, const struct net_batch *b, const float *params,
                float *grads, const struct net_progress *progress,
                struct net_result *result, struct err *err);
/* Between the halves: the gradient of the outputs, in their shape.  It holds
 * that of the loss; in a stage without the loss it is undefined. */
float *net_get_output_gradient(struct net *n);
int net_backward(struct net *n, struct err *err);
/* After net_step or net_backward: the gradient of x, in its shape; valid until
 * the next call. */
const float *net_get_input_gradient(const struct net *n);

/* Forward pass in evaluation mode: running statistics, no dropout. */
int net_eval(struct net *n, const struct net_batch *b, const float *params,
             struct net_result *result, struct err *err);
/* Like net_eval, if the last call was an evaluation on the same values. */
int net_eval_again(struct net *n, const struct net_batch *b,
                   const float *params, struct net_result *result,
                   struct err *err);
/* Shows a native language model the tokens at positions first .. first + count
 * - 1 of a text, at most up to graph_get_positions.  The net remembers keys and
 * values of the positions before `first` from earlier calls, which must have
 * had the same parameters.  The outputs are the scores of the token that
 * follows. */
int net_continue(struct net *n, const int32_t *token, size_t first,
                 size_t count, const float *params, struct err *err);

/* The outputs of the last call, (n, outputs) float32, before softmax; valid
 * until the next call.  NULL if the last call failed, after net_step on a
 * device, and after net_step and net_eval of a language model that is not open.
 * An open one has (n, positions, outputs), and a stage has the output of its
 * last layer. */
const float *net_get_outputs(const struct net *n);
/* The loss of each sample of the last call, (n); on a device only where there
 * are outputs. */
const double *net_get_losses(const struct net *n);

/* ---- for tests and bench/step.c, of a native net ------------------------- */

size_t net_get_memory(const struct net *n); /* bytes of buffers */
/* Appends one line per layer: the chosen implementations and layouts. */
struct buf;
void net_describe(const struct net *n, struct buf *to);

#endif
