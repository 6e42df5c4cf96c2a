/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/dummy.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/shortage.h"

/* Random numbers per array; the others repeat them.  Drawing a hundred million
 * would take longer than measuring. */
#define DRAWN ((size_t)4099)

static void
repeat(float *v, size_t n)
{
    for (size_t i = DRAWN; i < n; i++)
        v[i] = v[i - DRAWN];
}

int
dummy_init(struct dummy *d, const struct graph *g, size_t n, struct err *err)
{
    const size_t n_inputs = n * shape_count(&g->input);
    struct rng rng;

    d->x = mem_alloc_aligned(n_inputs * sizeof *d->x);
    d->params = mem_alloc_aligned(g->segments.n_floats * sizeof *d->params);
    d->grads = mem_alloc_aligned(g->segments.n_floats * sizeof *d->grads);
    d->label = mem_alloc(n * graph_get_positions(g), sizeof *d->label);
    d->key = mem_alloc(n, sizeof *d->key);
    if (!d->x || !d->params || !d->grads || !d->label || !d->key)
        return shortage_fail(err, "a trial step of the model");
    /* Ordinary magnitudes: denormals would slow the kernels down. */
    rng_init(&rng, 1);
    for (size_t i = 0; i < n_inputs && i < DRAWN; i++)
        d->x[i] = (float)rng_normal(&rng);
    repeat(d->x, n_inputs);
    for (size_t i = 0; i < g->segments.n; i++) {
        const struct segment *s = &g->segments.seg[i];

        init_fill(&g->init[i], &rng, d->params + s->offset,
                  s->count < DRAWN ? s->count : DRAWN);
        repeat(d->params + s->offset, s->count);
    }
    return 0;
}

void
dummy_release(struct dummy *d)
{
    mem_free(d->x);
    mem_free(d->params);
    mem_free(d->grads);
    mem_free(d->label);
    mem_free(d->key);
}

int
dummy_step(const struct dummy *d, struct plan *p, char *arena, struct err *err)
{
    const struct net_batch b = {.n = p->n,
                                .x = d->x,
                                .label = d->label,
                                .key = d->key,
                                .token = d->label};
    struct net_result result;

    return plan_run(p, arena, &b, d->params, d->grads, NULL, &result, err);
}
