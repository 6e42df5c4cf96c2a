/* SPDX-License-Identifier: Apache-2.0 */
/* Activations that learn a number or two, which all elements share: prelu (He
 * et al. 2015) and xielu (Huang, Schlag 2024). */
#include "nn/cpu/par.h"
#include "nn/layers/types.h"
#include "nn/outline.h"
#include "nn/plan.h"

#include <math.h>

#define MAX_PARAMS 2
/* The gradients of the parameters are summed for so many elements at a time,
 * and then these sums: so the bits do not depend on the number of threads. */
#define BLOCK ((size_t)2048)

/* The value of an activation, and its derivatives. */
struct point {
    float y, by_x, by_factor[MAX_PARAMS];
};

struct curve {
    size_t n_params;
    const char *name[MAX_PARAMS];
    double first[MAX_PARAMS]; /* the initial factors */
    /* A factor is the softplus of its parameter, which keeps it positive;
     * otherwise it is the parameter. */
    bool is_positive;
    struct point (*at)(float x, const float *factor);
};

static struct point
prelu_at(float x, const float *factor)
{
    return x > 0 ? (struct point){x, 1, {0}}
                 : (struct point){factor[0] * x, factor[0], {x}};
}

static struct point
xielu_at(float x, const float *factor)
{
    const float beta = (float)XIELU_BETA, eps = (float)XIELU_EPS;
    const float above = factor[0], below = beta + factor[1];
    float e;

    if (x > 0)
        return (struct point){
            (above * x + beta) * x, 2 * above * x + beta, {x * x, 0}};
    e = expm1f(fminf(x, eps));
    return (struct point){(e - x) * below + beta * x,
                          (x < eps ? e : -1) * below + beta,
                          {0, e - x}};
}

static const struct curve prelu = {1, {"weight"}, {0.25}, false, prelu_at};
static const struct curve xielu = {
    2, {"alpha_p", "alpha_n"}, {0.8, 0.8 - XIELU_BETA}, true, xielu_at};

static int
read_learned(const struct layer_reader *r, struct layer *l, struct err *err)
{
    const struct curve *c = l->type->curve;

    layer_same_shape(r, l, 1.0);
    for (size_t k = 0; k < c->n_params; k++) {
        const struct init init = {
            INIT_CONSTANT,
            c->is_positive ? log(expm1(c->first[k])) : c->first[k], 1, 1};

        if (layer_add_segment(r, l, c->name[k], SEGMENT_BIAS, 1, (int64_t[]){1},
                              &init, err) != 0)
            return -1;
    }
    return 0;
}

/* ---- running ---- */

/* The places of an operation: x, the result, the parameters, and in the
 * backward pass their gradients, the gradient of y, and the sums. */
enum { AT_X, AT_RESULT, AT_PARAMS };

/* The constants of an operation, and its arrays at run time. */
struct job {
    const struct curve *curve;
    size_t n; /* elements */
    float factor[MAX_PARAMS];
    const float *x, *g;
    float *result; /* y, or the gradient of x */
    float *sums;   /* (blocks, MAX_PARAMS): the gradients of the factors */
};

static size_t
count_blocks(size_t n)
{
    return (n + BLOCK - 1) / BLOCK;
}

static struct job
get_job(const struct plan *p, const struct op *o)
{
    struct job j = *(const struct job *)o->ctx;

    j.x = plan_at(p, o->place[AT_X]);
    j.result = plan_at(p, o->place[AT_RESULT]);
    for (size_t k = 0; k < j.curve->n_params; k++) {
        const float v = *(const float *)plan_at(p, o->place[AT_PARAMS + k]);

        j.factor[k] =
            j.curve->is_positive ? fmaxf(v, 0) + log1pf(expf(-fabsf(v))) : v;
    }
    return j;
}

static void
forward_range(void *ctx, size_t begin, size_t end)
{
    const struct job *j = ctx;

    for (size_t i = begin; i < end; i++)
        j->result[i] = j->curve->at(j->x[i], j->factor).y;
}

static void
run_forward(const struct plan *p, const struct op *o)
{
    struct job j = get_job(p, o);

    par_for(j.n, BLOCK, forward_range, &j);
}

static void
backward_range(void *ctx, size_t begin, size_t end)
{
    const struct job *j = ctx;

    for (size_t i = begin; i < end; i++) {
        const struct point at = j->curve->at(j->x[i], j->factor);
        float *sum = j->sums + i / BLOCK * MAX_PARAMS;

        for (size_t k = 0; k < MAX_PARAMS; k++)
            sum[k] = (i % BLOCK ? sum[k] : 0) + j->g[i] * at.by_factor[k];
        j->result[i] = j->g[i] * at.by_x;
    }
}

static void
run_backward(const struct plan *p, const struct op *o)
{
    struct job j = get_job(p, o);
    const size_t n = j.curve->n_params;
    const struct place *grads = o->place + AT_PARAMS + n;

    j.g = plan_at(p, grads[n]);
    j.sums = plan_at(p, grads[n + 1]);
    par_for(j.n, BLOCK, backward_range, &j);
    for (size_t k = 0; k < n; k++) {
        double sum = 0;

        for (size_t i = 0; i < count_blocks(j.n); i++)
            sum += (double)j.sums[i * MAX_PARAMS + k];
        /* The slope of softplus is 1 - exp(-softplus). */
        *(float *)plan_at(p, grads[k]) =
            (float)sum * (j.curve->is_positive ? -expm1f(-j.factor[k]) : 1);
    }
}

/* ---- planning ---- */

static size_t
count_elements(const struct tensor *x)
{
    return x->layout->bytes / sizeof(float);
}

/* Appends the forward pass, or with g the backward pass. */
static int
append(struct plan *p, const struct layer *l, const struct tensor *result,
       const struct tensor *g, struct err *err)
{
    const struct tensor *x = &plan_state(p, l)->src;
    struct tensor own[2 * MAX_PARAMS], sums;
    const struct tensor *t[OP_PLACES] = {[AT_X] = x, [AT_RESULT] = result};
    size_t n = AT_PARAMS;
    struct op *o;

    for (size_t k = 0; k < (g ? 2 : 1) * l->n_seg; k++) {
        if (plan_own_segment(p, l, k % l->n_seg,
                             k < l->n_seg ? PLACE_PARAMS : PLACE_GRADS, &own[k],
                             err) != 0)
            return -1;
        t[n++] = &own[k];
    }
    if (g) {
        if (plan_new_scratch(p, count_blocks(count_elements(x)) * MAX_PARAMS,
                             &sums, err) != 0)
            return -1;
        t[n++] = g;
        t[n++] = &sums;
    }
    o = plan_kernel(p, l, g ? "gradients" : "forward", "plain",
                    g ? run_backward : run_forward, t, n, sizeof(struct job),
                    err);
    if (!o)
        return -1;
    *(struct job *)o->ctx =
        (struct job){.curve = l->type->curve, .n = count_elements(x)};
    return 0;
}

/* A plain layout has no padding, which would have to stay zero. */
static int
forward_learned(struct plan *p, const struct layer *l, struct err *err)
{
    struct tensor *x = &plan_state(p, l)->src, *y = &plan_out(p, l)->data;

    if (plan_as_plain(p, l, &plan_in(p, l, 0)->data, x, err) != 0 ||
        plan_new_tensor(p, x->layout, y, err) != 0)
        return -1;
    return append(p, l, y, NULL, err);
}

static int
backward_learned(struct plan *p, const struct layer *l, struct err *err)
{
    struct tensor any, g, dx;

    if (plan_grad(p, l, &any, err) != 0 ||
        plan_as(p, l, &any, plan_state(p, l)->src.layout, &g, err) != 0 ||
        plan_grad_like(p, &g, &dx, err) != 0 || append(p, l, &dx, &g, err) != 0)
        return -1;
    plan_done(p, l, 0, l->n_seg);
    plan_grad_drop(p, l);
    return plan_grad_add(p, l, plan_in(p, l, 0), &dx, false, err);
}

static const char *const keys[] = {LAYER_KEYS, NULL};

#define LEARNED(type, onnx)                                                    \
    const struct layer_type layer_##type = {                                   \
        .name = #type,                                                         \
        .prefix = #type,                                                       \
        .keys = keys,                                                          \
        .min_inputs = 1,                                                       \
        .max_inputs = 1,                                                       \
        .for_sequences = &layer_##type,                                        \
        .curve = &(type),                                                      \
        .read = read_learned,                                                  \
        .forward = forward_learned,                                            \
        .backward = backward_learned,                                          \
        .op = (onnx),                                                          \
    }

LEARNED(prelu, "PRelu");
LEARNED(xielu, "Xielu");
