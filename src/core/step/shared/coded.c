/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/shared/coded.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/vec.h"
#include "data/sets/kind.h"
#include "nn/cpu/simd.h"

#include <math.h>
#include <string.h>

#define BLOCK GEMM_DEPTH /* samples that are mixed in at a time */

struct mixer {
    size_t n_coded, n_inputs, n_outputs;
    struct data_room to;
    struct rng rng;
    float scale;    /* 1 / sqrt(m) */
    float *weights; /* (n_coded, BLOCK): columns of G, scaled */
    float *one_hot; /* (BLOCK, n_outputs) */
    float *scratch; /* of a product */
};

/* to (n_coded, width) += weights (n_coded, n) rows (n, width) */
static void
add_rows(const struct mixer *m, float *to, const float *rows, size_t n,
         size_t width)
{
    struct gemm g = {.m = m->n_coded,
                     .n = width,
                     .k = n,
                     .a = {m->weights, n, 1},
                     .b = {rows, width, 1},
                     .ldc = width,
                     .start = to,
                     .ld_start = width};

    g.c = to;
    simd_choose()->gemm(&g, m->scratch);
}

static void
mix_in(struct mixer *m, const struct net_batch *b)
{
    for (size_t i = 0; i < m->n_coded * b->n; i++)
        m->weights[i] = m->scale * (float)rng_normal(&m->rng);
    memset(m->one_hot, 0, b->n * m->n_outputs * sizeof *m->one_hot);
    for (size_t i = 0; b->label && i < b->n; i++)
        m->one_hot[i * m->n_outputs + (size_t)b->label[i]] = 1;
    add_rows(m, m->to.x, b->x, b->n, m->n_inputs);
    add_rows(m, m->to.target, b->label ? m->one_hot : b->target, b->n,
             m->n_outputs);
}

static int
mix_all(struct mixer *m, const struct job *job, const struct dataset *data,
        struct err *err)
{
    const struct shards none = {0};
    struct loader *loader = loader_new(data, &none, &job->augment, 0, err);
    struct net_batch b;
    float *x = m->to.x;
    int r = loader ? 0 : -1;

    for (size_t first = 0; r == 0 && first < data->train.n; first += BLOCK) {
        r = loader_plain(loader, &data->train, first,
                         data_min(BLOCK, data->train.n - first), &b, err);
        if (r == 0)
            mix_in(m, &b);
    }
    loader_free(loader);
    for (size_t i = 0; i < m->n_coded * m->n_inputs; i++)
        x[i] += (float)(job->shared.noise * rng_normal(&m->rng));
    return r;
}

static int
fill(struct dataset *coded, const struct job *job, const struct dataset *data,
     struct err *err)
{
    struct mixer m = {.n_coded = job->shared.n,
                      .n_inputs = shape_count(&coded->shape),
                      .n_outputs = (size_t)coded->n_targets,
                      .scale = (float)(1 / sqrt((double)data->train.n))};
    struct data_room to[2];
    int r = -1;

    rng_init_key(&m.rng, job->seed, RNG_SHARED, 0, 0);
    /* A data set must have a sample for testing. */
    if (data_alloc(coded, m.n_coded, 1, to, err) == 0 &&
        vec_need(&m.weights, m.n_coded * BLOCK, err) == 0 &&
        vec_need(&m.one_hot, BLOCK * m.n_outputs, err) == 0 &&
        vec_need(&m.scratch, GEMM_SCRATCH, err) == 0) {
        memset(coded->memory, 0, coded->n_bytes);
        m.to = to[0];
        r = mix_all(&m, job, data, err);
    }
    mem_free(m.weights);
    mem_free(m.one_hot);
    mem_free(m.scratch);
    return r;
}

struct dataset *
coded_new(const struct job *job, const struct dataset *data, struct err *err)
{
    struct dataset *coded = mem_alloc(1, sizeof *coded);

    if (coded)
        *coded = (struct dataset){.kind = "coded",
                                  .source = mem_strdup("shared.coded"),
                                  .type = DATA_F32,
                                  .shape = data->shape,
                                  .n_targets = graph_get_outputs(job->graph)};
    if (!coded || !coded->source)
        err_nomem(err);
    else if (fill(coded, job, data, err) == 0)
        return coded;
    dataset_free(coded);
    return NULL;
}
