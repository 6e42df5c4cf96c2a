/* SPDX-License-Identifier: Apache-2.0 */
/* An engine computes a net; private to nn/.  net.c checks every call, and
 * passes it on through this table. */
#ifndef EBSP_NN_ENGINE_H
#define EBSP_NN_ENGINE_H

#include "nn/layer.h"
#include "nn/net.h"

/* The state of each engine begins with this. */
struct net {
    const struct net_engine *engine;
    const struct graph *graph;
    struct net_options o; /* `end` is never 0 */
    bool is_halfway;      /* between net_forward and net_backward */
    /* What the last call has left, as net.h describes it.  The engine sets
     * those that it has. */
    struct net_leftovers {
        const float *outputs, *input_gradient;
        float *output_gradient;
        const double *losses;
    } last;
};

enum net_call_kind { NET_EVAL, NET_EVAL_AGAIN, NET_STEP, NET_FORWARD };

/* The arguments of the function of that name. */
struct net_call {
    enum net_call_kind kind;
    const struct net_batch *batch;
    const float *params;
    float *grads;
    const struct net_progress *progress;
    struct net_result *result;
};

struct net_engine {
    size_t size; /* of its state, which is zero at first but for the net */
    int (*open)(struct net *n, struct err *err);
    void (*close)(struct net *n); /* also after a failed `open` */
    int (*run)(struct net *n, const struct net_call *c, struct err *err);
    int (*backward)(struct net *n, struct err *err);
};

extern const struct net_engine net_native_engine;  /* native.c */
extern const struct net_engine net_pytorch_engine; /* pytorch/engine.c */

/* Checks the labels or tokens of n samples, each of which has so many. */
int net_check_below(const char *what, const int32_t *v, size_t n, size_t each,
                    int64_t limit, struct err *err);

static inline bool
net_reads_tokens(const struct net *n)
{
    return n->o.first == 0 && n->graph->n_tokens > 0;
}

#endif
