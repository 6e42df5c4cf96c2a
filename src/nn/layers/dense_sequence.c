/* SPDX-License-Identifier: Apache-2.0 */
/* A dense layer at each position of a sequence: y = x W' + b with x (rows, K),
 * W (units, K), b (units) and y (rows, units), float32.  The rows are the
 * positions of all samples. */
#include "nn/cpu/par.h"
#include "nn/layers/dense.h"
#include "nn/layers/types.h"
#include "nn/outline.h"

#include <string.h>

enum { SEG_WEIGHT, SEG_BIAS };
enum { WORK_GRADIENT }; /* of the last layer's input, filled by stretches */

#define COLUMNS ((size_t)16) /* the least share of a thread: a cache line */

static int
read_sequence(const struct layer_reader *r, struct layer *l, struct err *err)
{
    const struct dense_options *o = l->opt;

    if (dense_read(r, l, r->in[0]->dim[1], err) != 0)
        return -1;
    l->out = (struct shape){2, {r->in[0]->dim[0], o->units}};
    l->flop *= (double)l->out.dim[0];
    return 0;
}

/* ---- products ---- */

/* Some rows of a plain matrix, or their transpose. */
struct part {
    const struct tensor *t;
    size_t first, n;
    bool transposed;
};

static struct part
whole(const struct tensor *t, bool transposed)
{
    return (struct part){t, 0, (size_t)t->layout->dim[0], transposed};
}

static struct part
flip(struct part x)
{
    x.transposed = !x.transposed;
    return x;
}

static size_t
get_width(struct part x)
{
    return (size_t)x.t->layout->dim[1];
}

static struct matrix
get_strides(struct part x)
{
    const struct matrix m = {NULL, get_width(x), 1};

    return x.transposed ? matrix_transposed(m) : m;
}

/* Places: a, b, c, scratch, and the bias if there is one. */
struct product {
    struct gemm g;    /* without addresses */
    size_t offset[3]; /* of a, b and c in their places; floats */
    bool adds;        /* to what c has */
};

static void
run_product(const struct plan *p, const struct op *o)
{
    const struct product *q = o->ctx;
    struct gemm g = q->g;

    g.a.at = (const float *)plan_at(p, o->place[0]) + q->offset[0];
    g.b.at = (const float *)plan_at(p, o->place[1]) + q->offset[1];
    g.c = (float *)plan_at(p, o->place[2]) + q->offset[2];
    if (q->adds) {
        g.start = g.c;
        g.ld_start = g.ldc;
    } else if (o->n_places > 4) {
        g.start = plan_at(p, o->place[4]);
    }
    simd_multiply(p->simd, &g, plan_at(p, o->place[3]));
}

/* c = a b + bias, which may be NULL; or with `adds`, c += a b. */
static int
multiply(struct plan *p, const struct layer *l, const char *what, struct part a,
         struct part b, struct part c, const struct tensor *bias, bool adds,
         struct err *err)
{
    const struct part x = c.transposed ? flip(b) : a;
    const struct part y = c.transposed ? flip(a) : b;
    const struct product q = {.g = {.m = c.n,
                                    .n = get_width(c),
                                    .k = x.transposed ? x.n : get_width(x),
                                    .a = get_strides(x),
                                    .b = get_strides(y),
                                    .ldc = get_width(c)},
                              .offset = {x.first * get_width(x),
                                         y.first * get_width(y),
                                         c.first * get_width(c)},
                              .adds = adds};
    struct tensor scratch;
    const struct tensor *const t[] = {x.t, y.t, c.t, &scratch, bias};
    struct op *o;

    if (plan_new_scratch(p, GEMM_SCRATCH * (size_t)par_get_threads(), &scratch,
                         err) != 0)
        return -1;
    o = plan_kernel(p, l, what, p->simd->name, run_product, t, bias ? 5 : 4,
                    sizeof q, err);
    if (!o)
        return -1;
    *(struct product *)o->ctx = q;
    o->flop = 2.0 * (double)q.g.m * (double)q.g.n * (double)q.g.k;
    o->bytes = ((q.g.m + q.g.n) * q.g.k + q.g.m * q.g.n) * sizeof(float);
    return 0;
}

/* ---- the gradient of the bias ---- */

struct column_sums {
    const struct simd *simd;
    size_t rows, width;
    bool adds; /* to what `sum` has */
    const float *g;
    float *sum;
};

static void
sum_columns(void *ctx, size_t begin, size_t end)
{
    const struct column_sums *s = ctx;

    if (!s->adds)
        memset(s->sum + begin, 0, (end - begin) * sizeof *s->sum);
    s->simd->sum_rows(s->sum + begin, s->g + begin, s->rows, s->width,
                      end - begin);
}

static void
run_sums(const struct plan *p, const struct op *o)
{
    struct column_sums s = *(const struct column_sums *)o->ctx;

    s.simd = p->simd;
    s.g = plan_at(p, o->place[0]);
    s.sum = plan_at(p, o->place[1]);
    par_for(s.width, COLUMNS, sum_columns, &s);
}

static int
bias_gradient(struct plan *p, const struct layer *l, struct part g, bool adds,
              struct err *err)
{
    struct tensor sum;
    const struct tensor *const t[] = {g.t, &sum};
    struct op *o;

    if (plan_own_segment(p, l, SEG_BIAS, PLACE_GRADS, &sum, err) != 0)
        return -1;
    o = plan_kernel(p, l, "bias", "sum", run_sums, t, 2,
                    sizeof(struct column_sums), err);
    if (!o)
        return -1;
    *(struct column_sums *)o->ctx =
        (struct column_sums){.rows = g.n, .width = get_width(g), .adds = adds};
    o->bytes = g.n * get_width(g) * sizeof(float);
    return 0;
}

/* ---- passes over a stretch of rows ---- */

static const struct layer *
get_owner(const struct plan *p, const struct layer *l)
{
    const struct dense_options *o = l->opt;

    return &p->graph->layer[o->owner];
}

int
dense_stretch_forward(struct plan *p, const struct layer *l, size_t first,
                      size_t n, struct err *err)
{
    const struct dense_options *o = l->opt;
    const struct part x = {&plan_in(p, l, 0)->data, first, n, false};
    const struct part y = {&plan_out(p, l)->data, 0, n, false};
    struct tensor weights, bias;

    if (plan_own_segment(p, get_owner(p, l), SEG_WEIGHT, PLACE_PARAMS, &weights,
                         err) != 0 ||
        (o->bias &&
         plan_own_segment(p, l, SEG_BIAS, PLACE_PARAMS, &bias, err) != 0))
        return -1;
    return multiply(p, l, "forward", x, whole(&weights, !o->transposed), y,
                    o->bias ? &bias : NULL, false, err);
}

/* Adds the terms of the rows x, whose outputs have the gradient g. */
static int
backward_weights(struct plan *p, const struct layer *l, struct part x,
                 struct part g, struct err *err)
{
    const struct dense_options *o = l->opt;
    const struct layer *owner = get_owner(p, l);
    struct layer_state *s = plan_state(p, owner);
    struct tensor weights;

    if (owner->frozen)
        return 0;
    if (plan_own_segment(p, owner, SEG_WEIGHT, PLACE_GRADS, &weights, err) !=
            0 ||
        (o->bias && bias_gradient(p, l, g, s->has_terms, err) != 0) ||
        multiply(p, l, "weights", flip(g), x, whole(&weights, o->transposed),
                 NULL, s->has_terms, err) != 0)
        return -1;
    s->has_terms = true;
    if (x.first + x.n == p->rows)
        plan_done(p, l, 0, l->n_seg);
    return 0;
}

/* The weights come first, so that their gradient can be sent while the rest is
 * computed.  The gradient of the input is complete after its last row. */
static int
backward_rows(struct plan *p, const struct layer *l, size_t first,
              struct part g, struct err *err)
{
    const struct dense_options *o = l->opt;
    struct value *in = plan_in(p, l, 0);
    struct tensor weights, *dx = &plan_state(p, l)->work[WORK_GRADIENT];

    if (backward_weights(p, l, (struct part){&in->data, first, g.n, false}, g,
                         err) != 0)
        return -1;
    if (!in->wants_grad)
        return 0;
    if ((first == 0 && plan_new_tensor(p, in->data.layout, dx, err) != 0) ||
        plan_own_segment(p, get_owner(p, l), SEG_WEIGHT, PLACE_PARAMS, &weights,
                         err) != 0 ||
        multiply(p, l, "data", g, whole(&weights, o->transposed),
                 (struct part){dx, first, g.n, false}, NULL, false, err) != 0)
        return -1;
    return first + g.n == p->rows ? plan_grad_add(p, l, in, dx, false, err) : 0;
}

int
dense_stretch_backward(struct plan *p, const struct layer *l, size_t first,
                       size_t n, struct err *err)
{
    return backward_rows(
        p, l, first, (struct part){&plan_out(p, l)->data, 0, n, false}, err);
}

/* ---- passes over all rows ---- */

/* Does the loss compute this layer, in stretches? */
static bool
is_last(const struct plan *p, const struct layer *l)
{
    return !p->is_open && l->index + 2 == p->graph->n;
}

int
dense_sequence_forward(struct plan *p, const struct layer *l, struct err *err)
{
    struct value *out = plan_out(p, l);
    size_t rows = p->rows;

    out->wants_grad |= p->training && !get_owner(p, l)->frozen;
    if (is_last(p, l) && rows > DENSE_STRETCH)
        rows = DENSE_STRETCH;
    if (plan_new_rows(p, rows, l->out.dim[1], &out->data, err) != 0)
        return -1;
    return is_last(p, l) ? 0 : dense_stretch_forward(p, l, 0, rows, err);
}

int
dense_sequence_backward(struct plan *p, const struct layer *l, struct err *err)
{
    struct tensor g;

    if (is_last(p, l))
        return 0;
    if (plan_grad(p, l, &g, err) != 0 ||
        backward_rows(p, l, 0, whole(&g, false), err) != 0)
        return -1;
    plan_grad_drop(p, l);
    return 0;
}

static void
outline_sequence(const struct layer *l, struct outline *to)
{
    const struct dense_options *o = l->opt;

    outline_integer(to, "transposed", o->transposed);
}

const struct layer_type layer_dense_sequence = {
    .name = "dense",
    .prefix = "fc",
    .opt_size = sizeof(struct dense_options),
    .read = read_sequence,
    .forward = dense_sequence_forward,
    .backward = dense_sequence_backward,
    .op = "Linear",
    .outline = outline_sequence,
};
