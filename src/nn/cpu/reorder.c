/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/reorder.h"

#include "nn/cpu/par.h"

/* The offset of index i of a dimension, in floats. */
static size_t
place(const struct dnn_layout *l, int dim, int64_t i)
{
    int64_t at = 0, step = 1;

    for (int k = l->n_blocks; k-- > 0; step *= l->block[k].size)
        if (l->block[k].dim == dim) {
            at += i % l->block[k].size * step;
            i /= l->block[k].size;
        }
    return (size_t)(at + i * l->stride[dim]);
}

size_t
reorder_bytes(const struct dnn_layout *to)
{
    int64_t n = 0;

    for (int d = 0; d < to->n_dims; d++)
        n += 2 * to->padded[d];
    return sizeof(struct reorder) + (size_t)n * sizeof(size_t);
}

/* The innermost loop writes adjacent elements, the one around it reads adjacent
 * elements. */
static void
choose_order(struct reorder *r)
{
    int last = 0, next = 0, at = DNN_DIMS;

    for (int d = 0; d < DNN_DIMS; d++) {
        if (r->padded[d] > 1 && r->to[d][1] == 1)
            last = d;
        if (r->padded[d] > 1 && r->from[d][1] == 1)
            next = d;
    }
    r->order[--at] = last;
    if (next != last)
        r->order[--at] = next;
    for (int d = DNN_DIMS; d-- > 0;)
        if (d != last && d != next)
            r->order[--at] = d;
}

void
reorder_init(struct reorder *r, const struct dnn_layout *from,
             const struct dnn_layout *to)
{
    static const size_t zero = 0;
    size_t *table = r->table;

    for (int d = 0; d < DNN_DIMS; d++) {
        r->padded[d] = r->dim[d] = 1;
        r->from[d] = r->to[d] = &zero;
    }
    for (int d = 0; d < to->n_dims; d++) {
        size_t n = r->padded[d] = (size_t)to->padded[d];

        r->dim[d] = (size_t)to->dim[d];
        r->from[d] = table;
        r->to[d] = table + n;
        for (size_t i = 0; i < n; i++) {
            table[i] = place(from, d, (int64_t)i);
            table[n + i] = place(to, d, (int64_t)i);
        }
        table += 2 * n;
    }
    choose_order(r);
}

struct copy {
    const struct reorder *r;
    const float *from;
    float *to;
};

/* The two inner loops.  Writes zeros to padding; `exists`: the outer indices
 * are not padding. */
static void
copy_plane(const struct reorder *r, const float *from, float *to, bool exists)
{
    const int a = r->order[DNN_DIMS - 2], b = r->order[DNN_DIMS - 1];

    for (size_t i = 0; i < r->padded[a]; i++) {
        const float *f = from + r->from[a][i];
        float *t = to + r->to[a][i];
        size_t n = exists && i < r->dim[a] ? r->dim[b] : 0;

        for (size_t k = 0; k < n; k++)
            t[r->to[b][k]] = f[r->from[b][k]];
        for (size_t k = n; k < r->padded[b]; k++)
            t[r->to[b][k]] = 0;
    }
}

static void
copy_planes(void *ctx, size_t begin, size_t end)
{
    const struct copy *c = ctx;
    const struct reorder *r = c->r;

    for (size_t u = begin; u < end; u++) {
        const float *from = c->from;
        float *to = c->to;
        bool exists = true;
        size_t left = u;

        for (int k = DNN_DIMS - 2; k-- > 0;) {
            int d = r->order[k];
            size_t i = left % r->padded[d];

            left /= r->padded[d];
            exists &= i < r->dim[d];
            from += r->from[d][i];
            to += r->to[d][i];
        }
        copy_plane(r, from, to, exists);
    }
}

void
reorder_run(const struct reorder *r, const float *from, float *to)
{
    struct copy c = {r, from, to};
    size_t planes = 1;

    for (int k = 0; k < DNN_DIMS - 2; k++)
        planes *= r->padded[r->order[k]];
    par_for(planes, 1, copy_planes, &c);
}
