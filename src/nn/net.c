/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/net.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "base/vec.h"
#include "nn/cpu/par.h"
#include "nn/plan.h"

#include <math.h>
#include <stdatomic.h>
#include <string.h>

/* Number of plans kept: training and evaluation, each with its usual size, the
 * rest of an epoch, and some more. */
#define NET_PLANS 8

/* A larger mini-batch is a mistake; sizes below stay far from overflow. */
#define NET_MAX_BATCH ((size_t)1 << 20)

struct net {
    const struct graph *graph;
    struct dnn dnn;
    struct net_options o; /* `end` is never 0 */
    struct {
        struct plan *plan;
        uint64_t used; /* number of the call that used it last */
    } slot[NET_PLANS];
    uint64_t calls;
    struct plan *last; /* the plan that ran last; NULL after a failure */
    bool is_halfway;   /* between net_forward and net_backward */
    /* One arena for all plans: only one runs at a time. */
    char *arena;
    size_t arena_bytes;
    float *memory; /* keys and values of net_continue */
    size_t n_seen; /* the positions that it has */
};

int
net_limit_threads(int threads)
{
    return par_limit_threads(threads);
}

/* A failure comes again in the first step, which reports it. */
void
net_warm_up(void)
{
    enum { SIDE = 16 };
    const float zeros[SIDE * SIDE] = {0};
    const struct dnn_matrix m = {zeros, SIDE};
    float product[SIDE * SIDE];
    const int threads = par_set_threads(1);

    (void)dnn_multiply('N', SIDE, SIDE, SIDE, m, m, product, SIDE);
    par_set_threads(threads);
}

struct net *
net_new(const struct graph *graph, const struct net_options *o, struct err *err)
{
    const size_t end = o->end > 0 ? o->end : graph->n;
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
    n = mem_alloc(1, sizeof *n);
    if (!n) {
        err_nomem(err);
        return NULL;
    }
    n->graph = graph;
    n->o = *o;
    n->o.end = end;
    if (dnn_open(&n->dnn, err) != 0) {
        mem_free(n);
        return NULL;
    }
    return n;
}

void
net_free(struct net *n)
{
    if (!n)
        return;
    for (size_t i = 0; i < NET_PLANS; i++)
        plan_free(n->slot[i].plan);
    dnn_close(&n->dnn);
    mem_free(n->arena);
    mem_free(n->memory);
    mem_free(n);
}

/* A larger arena replaces the old one: only the outputs outlive a call. */
static int
grow_arena(struct net *n, size_t bytes, struct err *err)
{
    if (bytes <= n->arena_bytes)
        return 0;
    mem_free(n->arena);
    n->arena_bytes = 0;
    n->arena = mem_alloc_aligned(bytes);
    if (!n->arena)
        return shortage_fail(err, "the activations of a mini-batch");
    n->arena_bytes = bytes;
    return 0;
}

enum mode { EVALUATING, TRAINING, GENERATING };

static bool
plan_fits(const struct plan *p, size_t size, enum mode mode)
{
    if (mode == GENERATING)
        return p->generating && p->positions == size;
    return !p->generating && p->n == size && p->training == (mode == TRAINING);
}

/* Finds the plan for this number of samples, or of positions if it generates.
 * A new one takes the place of the least recently used one. */
static struct plan *
find_plan(struct net *n, size_t size, enum mode mode, struct err *err)
{
    size_t oldest = 0;
    struct plan *p;

    n->calls++;
    for (size_t i = 0; i < NET_PLANS; i++) {
        p = n->slot[i].plan;
        if (p && plan_fits(p, size, mode)) {
            n->slot[i].used = n->calls;
            return p;
        }
        if (n->slot[i].used < n->slot[oldest].used)
            oldest = i;
    }
    p = mode == GENERATING ? plan_new_generating(n->graph, &n->dnn, size, err)
                           : plan_new_for(n->graph, &n->dnn, size,
                                          mode == TRAINING, &n->o, err);
    if (!p)
        return NULL;
    plan_free(n->slot[oldest].plan);
    n->slot[oldest].plan = p;
    n->slot[oldest].used = n->calls;
    return p;
}

/* Checks the labels or tokens of n samples, each of which has so many. */
static int
check_below(const char *what, const int32_t *v, size_t n, size_t each,
            int64_t limit, struct err *err)
{
    for (size_t i = 0; i < n * each; i++)
        if (v[i] < 0 || v[i] >= limit)
            return err_set(err, ERR_CONFIG,
                           "%s %ld of sample %zu, expected 0 to %lld", what,
                           (long)v[i], i / each, (long long)limit - 1);
    return 0;
}

static bool
reads_tokens(const struct net *n)
{
    return n->o.first == 0 && n->graph->n_tokens > 0;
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
    if (reads_tokens(n) && !b->token)
        return err_set(err, ERR_CONFIG, "a language model needs tokens");
    if (reads_tokens(n) &&
        check_below("token", b->token, b->n, positions, tokens, err) != 0)
        return -1;
    if (n->o.end < n->graph->n ||
        (graph_get_loss(n->graph) == LOSS_MSE && b->target))
        return 0;
    return check_below("label", b->label, b->n, positions,
                       graph_get_outputs(n->graph), err);
}

struct finite {
    const float *v;
    atomic_bool bad;
};

static void
check_range(void *ctx, size_t begin, size_t end)
{
    struct finite *f = ctx;

    if (!vec_all_finite(f->v + begin, end - begin))
        atomic_store(&f->bad, true);
}

static bool
all_finite(const float *v, size_t n)
{
    struct finite f = {.v = v, .bad = false};

    par_for(n, 16384, check_range, &f);
    return !f.bad;
}

/* oneDNN's relu turns NaN into 0, so a network with NaN in its first layer
 * would seem healthy.  Check the inputs, too. */
static bool
inputs_finite(const struct net *n, const struct net_batch *b,
              const float *params)
{
    const size_t each = shape_count(graph_get_cut(n->graph, n->o.first));

    return all_finite(params, n->last->range.n_floats) &&
           (reads_tokens(n) || all_finite(b->x, b->n * each));
}

static int
run(struct net *n, const struct net_batch *b, enum mode mode, bool is_half,
    const float *params, float *grads, const struct net_progress *progress,
    struct net_result *result, struct err *err)
{
    int before, r = -1;
    struct plan *p;

    n->last = NULL;
    if (check_batch(n, b, err) != 0)
        return -1;
    before = par_set_threads(n->o.threads);
    p = find_plan(n, b->n, mode, err);
    if (p && p->wants_keys && !b->key)
        err_set(err, ERR_CONFIG, "dropout needs a key for each sample");
    else if (p && grow_arena(n, p->arena_bytes, err) == 0)
        r = (is_half ? plan_run_forward : plan_run)(
            p, n->arena, b, params, grads, progress, result, err);
    if (r == 0) {
        n->last = p;
        n->is_halfway = is_half;
        if (!inputs_finite(n, b, params))
            result->loss = NAN;
    }
    par_set_threads(before);
    return r;
}

int
net_step(struct net *n, const struct net_batch *b, const float *params,
         float *grads, const struct net_progress *progress,
         struct net_result *result, struct err *err)
{
    if (n->o.end < n->graph->n)
        return err_set(err, ERR_BUG, "a step of a stage without the loss");
    return run(n, b, TRAINING, false, params, grads, progress, result, err);
}

int
net_forward(struct net *n, const struct net_batch *b, const float *params,
            float *grads, const struct net_progress *progress,
            struct net_result *result, struct err *err)
{
    if (!n->o.is_open && n->o.end == n->graph->n)
        return err_set(err, ERR_BUG, "half a step of a net that is not open");
    return run(n, b, TRAINING, true, params, grads, progress, result, err);
}

int
net_backward(struct net *n, struct err *err)
{
    int before, r;

    if (!n->last || !n->is_halfway)
        return err_set(err, ERR_BUG, "a backward pass without a forward pass");
    n->is_halfway = false;
    before = par_set_threads(n->o.threads);
    r = plan_run_backward(n->last, err);
    par_set_threads(before);
    if (r != 0)
        n->last = NULL;
    return r;
}

int
net_eval(struct net *n, const struct net_batch *b, const float *params,
         struct net_result *result, struct err *err)
{
    return run(n, b, EVALUATING, false, params, NULL, NULL, result, err);
}

static int
run_generating(struct net *n, const struct net_batch *b, size_t first,
               size_t count, const float *params, struct err *err)
{
    struct plan *p = find_plan(n, count, GENERATING, err);

    if (!p || grow_arena(n, p->arena_bytes, err) != 0 ||
        vec_need(&n->memory, p->memory_floats, err) != 0)
        return -1;
    p->past = first;
    p->memory = n->memory;
    if (plan_run(p, n->arena, b, params, NULL, NULL, NULL, err) != 0)
        return -1;
    n->last = p;
    n->is_halfway = false;
    n->n_seen = first + count;
    return 0;
}

int
net_continue(struct net *n, const int32_t *token, size_t first, size_t count,
             const float *params, struct err *err)
{
    const struct net_batch b = {.n = 1, .token = token};
    int before, r;

    n->last = NULL;
    if (first > n->n_seen || count < 1 ||
        count > graph_get_positions(n->graph) - first)
        return err_set(err, ERR_BUG,
                       "%zu tokens at position %zu of %zu, after %zu", count,
                       first, graph_get_positions(n->graph), n->n_seen);
    if (check_below("token", token, 1, count, graph_get_tokens(n->graph),
                    err) != 0)
        return -1;
    before = par_set_threads(n->o.threads);
    r = run_generating(n, &b, first, count, params, err);
    par_set_threads(before);
    return r;
}

/* The numbers of a tensor of the last plan, if it has that. */
static float *
find_numbers(const struct net *n, const struct tensor *t)
{
    return t->layout ? plan_at(n->last, t->place) : NULL;
}

const float *
net_get_outputs(const struct net *n)
{
    return n->last ? find_numbers(n, &n->last->outputs) : NULL;
}

float *
net_get_output_gradient(struct net *n)
{
    return n->last && n->is_halfway ? find_numbers(n, &n->last->output_gradient)
                                    : NULL;
}

const float *
net_get_input_gradient(const struct net *n)
{
    return n->last && !n->is_halfway ? find_numbers(n, &n->last->input_gradient)
                                     : NULL;
}

const double *
net_get_losses(const struct net *n)
{
    return n->last ? n->last->losses : NULL;
}

size_t
net_get_memory(const struct net *n)
{
    return n->arena_bytes;
}

void
net_describe(const struct net *n, struct buf *to)
{
    if (n->last)
        plan_describe(n->last, to);
}
