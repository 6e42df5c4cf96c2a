/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/engine.h"

#include "base/err.h"
#include "base/mem.h"

/* A larger mini-batch is a mistake; sizes below stay far from overflow. */
#define NET_MAX_BATCH ((size_t)1 << 20)

struct net *
net_new(const struct graph *graph, const struct net_options *o, struct err *err)
{
    const size_t end = o->end > 0 ? o->end : graph->n;
    const struct net_engine *engine =
        o->device.name ? &net_pytorch_engine : &net_native_engine;
    struct net *n;

    if (o->first >= end || end > graph->n || !graph_is_cut(graph, o->first) ||
        !graph_is_cut(graph, end)) {
        err_set(err, ERR_BUG, "layers %zu to %zu are no stage", o->first,
                end - 1);
        return NULL;
    }
    if (o->has_input_gradient && o->first == 0 && graph->n_tokens > 0) {
        err_set(err, ERR_BUG, "tokens have no gradient");
        return NULL;
    }
    n = mem_alloc(1, engine->size);
    if (!n) {
        err_nomem(err);
        return NULL;
    }
    *n = (struct net){.engine = engine, .graph = graph, .o = *o};
    n->o.end = end;
    if (engine->open(n, err) == 0)
        return n;
    net_free(n);
    return NULL;
}

void
net_free(struct net *n)
{
    if (n)
        n->engine->close(n);
    mem_free(n);
}

int
net_check_below(const char *what, const int32_t *v, size_t n, size_t each,
                int64_t limit, struct err *err)
{
    for (size_t i = 0; i < n * each; i++)
        if (v[i] < 0 || v[i] >= limit)
            return err_set(err, ERR_CONFIG,
                           "%s %ld of sample %zu, expected 0 to %lld", what,
                           (long)v[i], i / each, (long long)limit - 1);
    return 0;
}

static int
check_batch(const struct net *n, const struct net_batch *b, struct err *err)
{
    const size_t positions = graph_get_positions(n->graph);
    const int64_t tokens = graph_get_tokens(n->graph);

    if (b->n < 1 || b->n > NET_MAX_BATCH)
        return err_set(err, ERR_CONFIG,
                       "mini-batch of %zu samples, expected 1 to %zu", b->n,
                       NET_MAX_BATCH);
    if (net_reads_tokens(n) && !b->token)
        return err_set(err, ERR_CONFIG, "a language model needs tokens");
    if (net_reads_tokens(n) &&
        net_check_below("token", b->token, b->n, positions, tokens, err) != 0)
        return -1;
    if (n->o.end < n->graph->n ||
        (graph_get_loss(n->graph) == LOSS_MSE && b->target))
        return 0;
    return net_check_below("label", b->label, b->n, positions,
                           graph_get_outputs(n->graph), err);
}

static int
run(struct net *n, const struct net_call *c, struct err *err)
{
    n->last = (struct net_leftovers){0};
    n->is_halfway = false;
    if (check_batch(n, c->batch, err) != 0 || n->engine->run(n, c, err) != 0)
        return -1;
    n->is_halfway = c->kind == NET_FORWARD;
    return 0;
}

int
net_step(struct net *n, const struct net_batch *b, const float *params,
         float *grads, const struct net_progress *progress,
         struct net_result *result, struct err *err)
{
    if (n->o.end < n->graph->n)
        return err_set(err, ERR_BUG, "a step of a stage without the loss");
    return run(n,
               &(struct net_call){NET_STEP, b, params, grads, progress, result},
               err);
}

int
net_forward(struct net *n, const struct net_batch *b, const float *params,
            float *grads, const struct net_progress *progress,
            struct net_result *result, struct err *err)
{
    if (!n->o.is_open && n->o.end == n->graph->n)
        return err_set(err, ERR_BUG, "half a step of a net that is not open");
    return run(
        n, &(struct net_call){NET_FORWARD, b, params, grads, progress, result},
        err);
}

int
net_backward(struct net *n, struct err *err)
{
    if (!n->is_halfway)
        return err_set(err, ERR_BUG, "a backward pass without a forward pass");
    n->is_halfway = false;
    if (n->engine->backward(n, err) == 0)
        return 0;
    n->last = (struct net_leftovers){0};
    return -1;
}

int
net_eval(struct net *n, const struct net_batch *b, const float *params,
         struct net_result *result, struct err *err)
{
    return run(n, &(struct net_call){NET_EVAL, b, params, NULL, NULL, result},
               err);
}

int
net_eval_again(struct net *n, const struct net_batch *b, const float *params,
               struct net_result *result, struct err *err)
{
    return run(
        n, &(struct net_call){NET_EVAL_AGAIN, b, params, NULL, NULL, result},
        err);
}

const float *
net_get_outputs(const struct net *n)
{
    return n->last.outputs;
}

float *
net_get_output_gradient(struct net *n)
{
    return n->is_halfway ? n->last.output_gradient : NULL;
}

const float *
net_get_input_gradient(const struct net *n)
{
    return n->is_halfway ? NULL : n->last.input_gradient;
}

const double *
net_get_losses(const struct net *n)
{
    return n->last.losses;
}
