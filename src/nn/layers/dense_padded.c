/* SPDX-License-Identifier: Apache-2.0 */
/* Matrix products with padded rows.  oneDNN reads a factor down its columns if
 * it does not transpose it.  When rows are a multiple of 2 KiB apart, a column
 * maps to only a few sets of the caches and is evicted before the next column
 * is read.  Copying with padded rows costs less than that. */
#include "nn/layers/dense.h"

#include "base/err.h"
#include "base/vec.h"
#include "nn/cpu/par.h"

#include <string.h>

#define GRAIN   16  /* minimum rows of a copy per thread */
#define PANEL   128 /* columns of a product per thread */
#define PADDING 16  /* floats */

/* A factor (rows, length), read in panels of `width` columns whose rows are
 * `stride` floats apart. */
struct factor {
    size_t rows, length, width, stride; /* floats */
    bool copied;
};

/* c (m, n) = a b, or a' b; b is read panel by panel. */
struct product {
    char trans_a;
    size_t m, n, k;
    struct factor a, b;
    bool bias;
    int status;
};

/* factor_init: read in place; factor_init_padded: copied in panels of up to
 * `width` columns if rows need padding. */
static void
factor_init(struct factor *f, const struct dnn_layout *layout)
{
    f->rows = (size_t)layout->dim[0];
    f->length = f->width = f->stride = (size_t)layout->dim[1];
}

static void
factor_init_padded(struct factor *f, const struct dnn_layout *layout,
                   size_t width)
{
    factor_init(f, layout);
    f->copied = plan_choose_padding(layout->dim[1]);
    if (!f->copied)
        return;
    f->width = width < f->length ? width : f->length;
    f->stride = f->width + PADDING;
}

static size_t
copy_floats(const struct factor *f)
{
    return f->copied ? f->rows * f->stride : 0;
}

struct copy {
    const struct factor *f;
    const float *from;
    float *to;
    size_t width;
};

static void
copy_rows(void *ctx, size_t begin, size_t end)
{
    const struct copy *c = ctx;

    for (size_t i = begin; i < end; i++)
        memcpy(c->to + i * c->f->stride, c->from + i * c->f->length,
               c->width * sizeof *c->to);
}

/* Returns `width` columns from x on, copied to `scratch` if f needs it. */
static const float *
get_panel(const struct factor *f, const float *x, size_t width, float *scratch)
{
    struct copy c = {f, x, scratch, width};

    if (!f->copied)
        return x;
    par_for(f->rows, GRAIN, copy_rows, &c);
    return scratch;
}

/* Places: first factor, second factor, product, scratch for both, sum of the
 * rows of the first. */
static void
run_product(const struct plan *p, const struct op *o)
{
    struct product *q = o->ctx;
    const float *a = plan_at(p, o->place[0]), *b = plan_at(p, o->place[1]);
    float *c = plan_at(p, o->place[2]), *scratch = plan_at(p, o->place[3]);
    float *sum = q->bias ? plan_at(p, o->place[4]) : NULL;

    if (sum)
        memset(sum, 0, q->a.length * sizeof *sum);
    for (size_t i = 0; sum && i < q->a.rows; i++)
        vec_add(sum, a + i * q->a.length, q->a.length);
    a = get_panel(&q->a, a, q->a.width, scratch);
    scratch += copy_floats(&q->a);
    q->status = 0;
    for (size_t j = 0; j < q->n && q->status == 0; j += q->b.width) {
        size_t width = q->n - j < q->b.width ? q->n - j : q->b.width;

        q->status = dnn_multiply(
            q->trans_a, q->m, width, q->k, (struct dnn_matrix){a, q->a.stride},
            (struct dnn_matrix){get_panel(&q->b, b + j, width, scratch),
                                q->b.stride},
            c + j, q->n);
    }
}

static int
append(struct plan *p, const struct layer *l, const char *what,
       const struct tensor *a, const struct tensor *b, const struct tensor *c,
       const struct tensor *sum, const struct product *q, struct err *err)
{
    struct tensor scratch;
    const struct tensor *const t[] = {a, b, c, &scratch, sum};
    struct op *o;

    if (plan_new_scratch(p, copy_floats(&q->a) + copy_floats(&q->b), &scratch,
                         err) != 0)
        return -1;
    o = plan_kernel(p, l, what, "padded:gemm", run_product, t, sum ? 5 : 4,
                    sizeof *q, err);
    if (!o)
        return -1;
    *(struct product *)o->ctx = *q;
    o->status = &((struct product *)o->ctx)->status;
    return 0;
}

static size_t
panel(void)
{
    return PANEL * (size_t)par_get_threads();
}

int
dense_padded_weights(struct plan *p, const struct layer *l,
                     const struct tensor *src, const struct tensor *dst,
                     const struct tensor *weights, const struct tensor *bias,
                     struct err *err)
{
    struct product q = {.trans_a = 'T',
                        .m = (size_t)weights->layout->dim[0],
                        .n = (size_t)weights->layout->dim[1],
                        .k = (size_t)src->layout->dim[0],
                        .bias = bias != NULL};

    factor_init_padded(&q.a, dst->layout, SIZE_MAX);
    factor_init_padded(&q.b, src->layout, panel());
    return append(p, l, "weights", dst, src, weights, bias, &q, err);
}

/* Only the second factor may need padding: the first is read along its rows. */
int
dense_padded_data(struct plan *p, const struct layer *l,
                  const struct tensor *dst, const struct tensor *weights,
                  const struct tensor *src, struct err *err)
{
    struct product q = {.trans_a = 'N',
                        .m = (size_t)dst->layout->dim[0],
                        .n = (size_t)weights->layout->dim[1],
                        .k = (size_t)weights->layout->dim[0]};

    factor_init(&q.a, dst->layout);
    factor_init_padded(&q.b, weights->layout, panel());
    return append(p, l, "data", dst, weights, src, NULL, &q, err);
}
