/* SPDX-License-Identifier: Apache-2.0 */
/* Layer normalization (Ba, Kiros, Hinton 2016), as PyTorch's LayerNorm over the
 * last dimension: normalizes a vector, or each vector of a sequence, to zero
 * mean and unit variance, then applies scale and shift to each number. */
#include "base/json.h"
#include "base/mem.h"
#include "base/vec.h"
#include "nn/cpu/par.h"
#include "nn/layers/types.h"
#include "nn/outline.h"
#include "nn/plan.h"

#include <string.h>

struct layernorm_options {
    double epsilon;
};

enum { SEG_WEIGHT, SEG_BIAS };
enum { WORK_MOMENTS };

/* The gradients of the parameters are summed for so many rows at a time, and
 * then these sums: so the bits do not depend on the number of threads. */
#define BLOCK ((size_t)32)

static int
read_layernorm(const struct layer_reader *r, struct layer *l, struct err *err)
{
    struct layernorm_options *o = l->opt;
    const struct shape *in = r->in[0];
    char text[64];

    if (in->n_dims == 3)
        return jcur_fail(
            r->at, err,
            "expected a vector or a sequence, got %s; images have groupnorm",
            shape_text(in, text));
    o->epsilon = 1e-5;
    layer_same_shape(r, l, 8.0);
    if (jcur_num_or(r->at, "epsilon", 1e-12, 1.0, &o->epsilon, err) != 0)
        return -1;
    return layer_add_affine(r, l, in->dim[in->n_dims - 1], err);
}

/* The constants of an operation, and its arrays at run time: x, y and their
 * gradients dx, g are (rows, width). */
struct norm {
    size_t rows, width;
    float epsilon;
    const struct simd *simd;
    const float *x, *weight, *bias, *g;
    float *y, *dx;
    struct moments *moments; /* (rows) */
    float *sums;             /* (blocks, 2, width): gradients of weight, bias */
};

static size_t
count_blocks(size_t rows)
{
    return (rows + BLOCK - 1) / BLOCK;
}

/* The first three places of both operations. */
static struct norm
get_job(const struct plan *p, const struct op *o)
{
    struct norm j = *(const struct norm *)o->ctx;

    j.x = plan_at(p, o->place[0]);
    j.weight = plan_at(p, o->place[1]);
    j.moments = plan_at(p, o->place[2]);
    return j;
}

static void
forward_rows(void *ctx, size_t begin, size_t end)
{
    const struct norm *j = ctx;

    for (size_t i = begin; i < end; i++)
        j->moments[i] = j->simd->norm(j->y + i * j->width, j->x + i * j->width,
                                      j->weight, j->bias, j->width, j->epsilon);
}

static void
run_forward(const struct plan *p, const struct op *o)
{
    struct norm j = get_job(p, o);

    j.bias = plan_at(p, o->place[3]);
    j.y = plan_at(p, o->place[4]);
    par_for(j.rows, BLOCK, forward_rows, &j);
}

static void
backward_rows(void *ctx, size_t begin, size_t end)
{
    const struct norm *j = ctx;

    for (size_t i = begin; i < end; i++) {
        float *sums = j->sums + i / BLOCK * 2 * j->width;
        size_t at = i * j->width;

        if (i % BLOCK == 0)
            memset(sums, 0, 2 * j->width * sizeof *sums);
        j->simd->norm_grad(j->dx + at, j->g + at, j->x + at, j->weight,
                           j->moments[i], sums, j->width);
    }
}

static void
run_backward(const struct plan *p, const struct op *o)
{
    struct norm j = get_job(p, o);

    j.g = plan_at(p, o->place[3]);
    j.dx = plan_at(p, o->place[4]);
    j.sums = plan_at(p, o->place[5]);
    par_for(j.rows, BLOCK, backward_rows, &j);
    for (size_t i = 1; i < count_blocks(j.rows); i++)
        vec_add(j.sums, j.sums + i * 2 * j.width, 2 * j.width);
    memcpy(plan_at(p, o->place[6]), j.sums, j.width * sizeof *j.sums);
    memcpy(plan_at(p, o->place[7]), j.sums + j.width, j.width * sizeof *j.sums);
}

static struct norm
get_constants(struct plan *p, const struct layer *l)
{
    const struct layernorm_options *o = l->opt;

    return (struct norm){.rows = p->rows,
                         .width = (size_t)l->out.dim[l->out.n_dims - 1],
                         .epsilon = (float)o->epsilon,
                         .simd = p->simd};
}

static int
forward_layernorm(struct plan *p, const struct layer *l, struct err *err)
{
    struct layer_state *s = plan_state(p, l);
    struct tensor bias, *y = &plan_out(p, l)->data;
    const struct tensor *const t[] = {&s->src, &s->weights,
                                      &s->work[WORK_MOMENTS], &bias, y};
    struct op *o;

    if (plan_as_rows(p, l, &plan_in(p, l, 0)->data, &s->src, err) != 0 ||
        plan_own_segment(p, l, SEG_WEIGHT, PLACE_PARAMS, &s->weights, err) !=
            0 ||
        plan_own_segment(p, l, SEG_BIAS, PLACE_PARAMS, &bias, err) != 0 ||
        plan_new_scratch(p, p->rows * sizeof(struct moments) / sizeof(float),
                         &s->work[WORK_MOMENTS], err) != 0 ||
        plan_new_tensor(p, s->src.layout, y, err) != 0)
        return -1;
    o = plan_kernel(p, l, "forward", p->simd->name, run_forward, t,
                    ARRAY_LEN(t), sizeof(struct norm), err);
    if (!o)
        return -1;
    *(struct norm *)o->ctx = get_constants(p, l);
    return 0;
}

static int
backward_layernorm(struct plan *p, const struct layer *l, struct err *err)
{
    const struct layer_state *s = plan_state(p, l);
    const struct norm norm = get_constants(p, l);
    struct tensor any, g, dx, sums, to_weight, to_bias;
    const struct tensor *const t[] = {
        &s->src,    &s->weights, &s->work[WORK_MOMENTS], &g, &dx, &sums,
        &to_weight, &to_bias};
    struct op *o;

    if (plan_grad(p, l, &any, err) != 0 ||
        plan_as(p, l, &any, s->src.layout, &g, err) != 0 ||
        plan_grad_like(p, &g, &dx, err) != 0 ||
        plan_new_scratch(p, count_blocks(norm.rows) * 2 * norm.width, &sums,
                         err) != 0 ||
        plan_own_segment(p, l, SEG_WEIGHT, PLACE_GRADS, &to_weight, err) != 0 ||
        plan_own_segment(p, l, SEG_BIAS, PLACE_GRADS, &to_bias, err) != 0)
        return -1;
    o = plan_kernel(p, l, "gradients", p->simd->name, run_backward, t,
                    ARRAY_LEN(t), sizeof norm, err);
    if (!o)
        return -1;
    *(struct norm *)o->ctx = norm;
    plan_done(p, l, 0, l->n_seg);
    plan_grad_drop(p, l);
    return plan_grad_add(p, l, plan_in(p, l, 0), &dx, false, err);
}

static void
outline_layernorm(const struct layer *l, struct outline *to)
{
    const struct layernorm_options *o = l->opt;

    outline_real(to, "epsilon", o->epsilon);
}

static const char *const keys[] = {LAYER_KEYS, "epsilon", "init", "bias_init",
                                   NULL};

const struct layer_type layer_layernorm = {
    .name = "layernorm",
    .prefix = "ln",
    .keys = keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .opt_size = sizeof(struct layernorm_options),
    .for_sequences = &layer_layernorm,
    .read = read_layernorm,
    .forward = forward_layernorm,
    .backward = backward_layernorm,
    .op = "LayerNormalization",
    .outline = outline_layernorm,
};
