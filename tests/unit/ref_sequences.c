/* SPDX-License-Identifier: Apache-2.0 */
#include "ref_sequences.h"

#include "base/mem.h"
#include "nn/outline.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* One layer: x is (rows, inputs), y (rows, units) and zero at first. */
struct call {
    const struct outline *o;
    const int32_t *token;
    const double *table; /* of the embedding */
    const double *w, *b; /* the layer's first two segments, if any */
    const double *x, *other;
    double *y;
    size_t rows, inputs, units;
};

static double *
zeros(size_t n)
{
    double *v = mem_alloc(n, sizeof *v);

    if (!v)
        abort();
    return v;
}

static double
dot(const double *a, const double *b, size_t apart, size_t n)
{
    double sum = 0;

    for (size_t k = 0; k < n; k++)
        sum += a[k] * b[k * apart];
    return sum;
}

/* The functions below compute number j of the output at position t. */

static double
embedding(const struct call *c, size_t t, size_t j)
{
    return c->w[(size_t)c->token[t] * c->units + j] + c->b[t * c->units + j];
}

static double
unembedding(const struct call *c, size_t t, size_t j)
{
    return dot(c->x + t * c->inputs, c->table + j * c->inputs, 1, c->inputs);
}

static double
linear(const struct call *c, size_t t, size_t j)
{
    const double *x = c->x + t * c->inputs;
    const bool transposed = c->o->attribute[0].integer[0];

    return (c->o->n_segments > 1 ? c->b[j] : 0) +
           (transposed ? dot(x, c->w + j, c->units, c->inputs)
                       : dot(x, c->w + j * c->inputs, 1, c->inputs));
}

static double
layernorm(const struct call *c, size_t t, size_t j)
{
    const double *x = c->x + t * c->inputs;
    double mean = 0, variance = 0;

    for (size_t k = 0; k < c->units; k++)
        mean += x[k] / (double)c->units;
    for (size_t k = 0; k < c->units; k++)
        variance += (x[k] - mean) * (x[k] - mean) / (double)c->units;
    return (x[j] - mean) / sqrt(variance + c->o->attribute[0].real) * c->w[j] +
           c->b[j];
}

static double
attention(const struct call *c, size_t t, size_t j)
{
    const size_t size = c->units / (size_t)c->o->attribute[0].integer[0];
    const double *q = c->x + t * c->inputs + j / size * size;
    double sum = 0, weights = 0;

    for (size_t s = 0; s <= t; s++) {
        const double *row = c->x + s * c->inputs;
        double weight = exp(dot(q, row + c->units + j / size * size, 1, size) *
                            c->o->attribute[1].real);

        sum += weight * row[2 * c->units + j];
        weights += weight;
    }
    return sum / weights;
}

static double
gelu(const struct call *c, size_t t, size_t j)
{
    const double x = c->x[t * c->units + j];

    if (c->o->attribute[0].integer[0])
        return x / 2 * (1 + tanh(sqrt(2 / M_PI) * (x + 0.044715 * x * x * x)));
    return x / 2 * (1 + erf(x / sqrt(2)));
}

static double
relu(const struct call *c, size_t t, size_t j)
{
    return fmax(c->x[t * c->units + j], 0);
}

static double
prelu(const struct call *c, size_t t, size_t j)
{
    return relu(c, t, j) + *c->w * fmin(c->x[t * c->units + j], 0);
}

static double
xielu(const struct call *c, size_t t, size_t j)
{
    const double x = c->x[t * c->units + j];

    if (x > 0)
        return x / 2 + log1p(exp(*c->w)) * x * x;
    return x / 2 + (0.5 + log1p(exp(*c->b))) * (expm1(fmin(x, -1e-6)) - x);
}

static double
sum(const struct call *c, size_t t, size_t j)
{
    return c->x[t * c->units + j] + c->other[t * c->units + j];
}

static void
compute(const struct call *c)
{
    static const struct {
        const char *op;
        double (*number)(const struct call *c, size_t t, size_t j);
    } ops[] = {{"Embedding", embedding}, {"Unembedding", unembedding},
               {"Linear", linear},       {"LayerNormalization", layernorm},
               {"Attention", attention}, {"Gelu", gelu},
               {"Relu", relu},           {"Sum", sum},
               {"PRelu", prelu},         {"Xielu", xielu}};

    for (size_t i = 0; i < ARRAY_LEN(ops); i++)
        for (size_t k = 0;
             k < c->rows * c->units && !strcmp(ops[i].op, c->o->op); k++)
            c->y[k] = ops[i].number(c, k / c->units, k % c->units);
}

double *
ref_scores(const struct graph *g, const double *params, const int32_t *token)
{
    const struct segment *seg = graph_get_segments(g)->seg;
    const size_t n = graph_get_layers(g);
    double *value[64] = {NULL};

    if (n < 2 || n > ARRAY_LEN(value))
        abort();
    for (size_t i = 0; i + 1 < n; i++) {
        const struct outline o = graph_outline(g, i);
        const struct call c = {
            .o = &o,
            .token = token,
            .table = params,
            .w = params + seg[o.segment].offset,
            .b = params + seg[o.segment + (o.n_segments > 1)].offset,
            .x = value[o.in[0]],
            .other = value[o.in[o.n_in - 1]],
            .y = zeros(shape_count(&o.out)),
            .rows = (size_t)o.out.dim[0],
            .inputs =
                i > 0 ? (size_t)graph_outline(g, o.in[0] - 1).out.dim[1] : 0,
            .units = (size_t)o.out.dim[1]};

        compute(&c);
        value[i + 1] = c.y;
    }
    for (size_t i = 0; i + 1 < n; i++)
        mem_free(value[i]);
    return value[n - 1];
}

double
ref_loss(const struct graph *g, const double *params, const int32_t *token,
         const int32_t *label, size_t n, double smoothing)
{
    const size_t rows = graph_get_positions(g),
                 width = (size_t)graph_get_outputs(g);
    double loss = 0;

    for (size_t i = 0; i < n; i++) {
        double *scores = ref_scores(g, params, token + i * rows);

        for (size_t t = 0; t < rows; t++) {
            const double *x = scores + t * width;
            double all = 0;

            for (size_t k = 0; k < width; k++) {
                all += exp(x[k]);
                loss -= smoothing * x[k] / (double)width;
            }
            loss += log(all) - (1 - smoothing) * x[label[i * rows + t]];
        }
        mem_free(scores);
    }
    return loss / (double)(n * rows);
}
