/* SPDX-License-Identifier: Apache-2.0 */
/* The engine that computes with oneDNN and our own kernels. */
#include "nn/engine.h"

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

struct native {
    struct net net;
    struct dnn dnn;
    struct {
        struct plan *plan;
        uint64_t used; /* number of the call that used it last */
    } slot[NET_PLANS];
    uint64_t calls;
    struct plan *last; /* the plan that ran last, or NULL */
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

static int
open_native(struct net *net, struct err *err)
{
    return dnn_open(&((struct native *)net)->dnn, err);
}

static void
close_native(struct net *net)
{
    struct native *n = (struct native *)net;

    for (size_t i = 0; i < NET_PLANS; i++)
        plan_free(n->slot[i].plan);
    dnn_close(&n->dnn);
    mem_free(n->arena);
    mem_free(n->memory);
}

/* A larger arena replaces the old one: only the outputs outlive a call. */
static int
grow_arena(struct native *n, size_t bytes, struct err *err)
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
find_plan(struct native *n, size_t size, enum mode mode, struct err *err)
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
    p = mode == GENERATING
            ? plan_new_generating(n->net.graph, &n->dnn, size, err)
            : plan_new_for(n->net.graph, &n->dnn, size, mode == TRAINING,
                           &n->net.o, err);
    if (!p)
        return NULL;
    plan_free(n->slot[oldest].plan);
    n->slot[oldest].plan = p;
    n->slot[oldest].used = n->calls;
    return p;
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
inputs_finite(const struct native *n, const struct net_batch *b,
              const float *params)
{
    const size_t each =
        shape_count(graph_get_cut(n->net.graph, n->net.o.first));

    return all_finite(params, n->last->range.n_floats) &&
           (net_reads_tokens(&n->net) || all_finite(b->x, b->n * each));
}

/* The numbers of a tensor of a plan, if it has that. */
static float *
find_numbers(const struct plan *p, const struct tensor *t)
{
    return t->layout ? plan_at(p, t->place) : NULL;
}

static void
note_success(struct native *n, struct plan *p)
{
    n->last = p;
    n->net.last = (struct net_leftovers){
        .outputs = find_numbers(p, &p->outputs),
        .input_gradient = find_numbers(p, &p->input_gradient),
        .output_gradient = find_numbers(p, &p->output_gradient),
        .losses = p->losses};
}

static int
run(struct net *net, const struct net_call *c, struct err *err)
{
    struct native *n = (struct native *)net;
    const struct net_batch *b = c->batch;
    int before = par_set_threads(net->o.threads), r = -1;
    struct plan *p = find_plan(n, b->n, c->grads ? TRAINING : EVALUATING, err);

    n->last = NULL;
    if (p && p->wants_keys && !b->key)
        err_set(err, ERR_CONFIG, "dropout needs a key for each sample");
    else if (p && grow_arena(n, p->arena_bytes, err) == 0)
        r = (c->kind == NET_FORWARD ? plan_run_forward : plan_run)(
            p, n->arena, b, c->params, c->grads, c->progress, c->result, err);
    if (r == 0) {
        note_success(n, p);
        if (!inputs_finite(n, b, c->params))
            c->result->loss = NAN;
    }
    par_set_threads(before);
    return r;
}

static int
backward(struct net *net, struct err *err)
{
    int before = par_set_threads(net->o.threads);
    int r = plan_run_backward(((struct native *)net)->last, err);

    par_set_threads(before);
    return r;
}

const struct net_engine net_native_engine = {.size = sizeof(struct native),
                                             .open = open_native,
                                             .close = close_native,
                                             .run = run,
                                             .backward = backward};

/* ---- what only this engine can do ---------------------------------------- */

static int
run_generating(struct native *n, const struct net_batch *b, size_t first,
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
    note_success(n, p);
    n->n_seen = first + count;
    return 0;
}

int
net_continue(struct net *net, const int32_t *token, size_t first, size_t count,
             const float *params, struct err *err)
{
    struct native *n = (struct native *)net;
    const struct net_batch b = {.n = 1, .token = token};
    int before, r;

    n->last = NULL;
    net->last = (struct net_leftovers){0};
    net->is_halfway = false;
    if (first > n->n_seen || count < 1 ||
        count > graph_get_positions(n->net.graph) - first)
        return err_set(err, ERR_BUG,
                       "%zu tokens at position %zu of %zu, after %zu", count,
                       first, graph_get_positions(n->net.graph), n->n_seen);
    if (net_check_below("token", token, 1, count,
                        graph_get_tokens(n->net.graph), err) != 0)
        return -1;
    before = par_set_threads(n->net.o.threads);
    r = run_generating(n, &b, first, count, params, err);
    par_set_threads(before);
    return r;
}

size_t
net_get_memory(const struct net *n)
{
    return ((const struct native *)n)->arena_bytes;
}

void
net_describe(const struct net *n, struct buf *to)
{
    const struct plan *last = ((const struct native *)n)->last;

    if (last)
        plan_describe(last, to);
}
