/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/graph.h"

#include "base/mem.h"
#include "base/rng.h"
#include "nn/layer.h"

#include <stdio.h>
#include <string.h>

size_t
shape_count(const struct shape *s)
{
    size_t n = 1;

    for (int i = 0; i < s->n_dims; i++)
        n *= (size_t)s->dim[i];
    return n;
}

const char *
shape_text(const struct shape *s, char to[64])
{
    if (s->n_dims == 1)
        snprintf(to, 64, "%lld", (long long)s->dim[0]);
    else if (s->n_dims == 2)
        snprintf(to, 64, "%lldx%lld", (long long)s->dim[0],
                 (long long)s->dim[1]);
    else
        snprintf(to, 64, "%lldx%lldx%lld", (long long)s->dim[0],
                 (long long)s->dim[1], (long long)s->dim[2]);
    return to;
}

void
graph_free(struct graph *g)
{
    if (!g)
        return;
    for (size_t i = 0; i < g->cap; i++) {
        mem_free(g->layer[i].inputs);
        mem_free(g->layer[i].opt);
    }
    mem_free(g->layer);
    mem_free(g->segments.seg);
    mem_free(g->init);
    mem_free(g->ways.layer);
    mem_free(g);
}

const struct segtab *
graph_get_segments(const struct graph *g)
{
    return &g->segments;
}

const struct shape *
graph_get_input(const struct graph *g)
{
    return &g->input;
}

int64_t
graph_get_tokens(const struct graph *g)
{
    return g->n_tokens;
}

size_t
graph_get_positions(const struct graph *g)
{
    return g->n_tokens > 0 ? (size_t)g->input.dim[0] : 1;
}

/* The width of the loss's input, which may be the network's input. */
int64_t
graph_get_outputs(const struct graph *g)
{
    const struct shape *s = graph_get_cut(g, g->layer[g->n - 1].in[0]);

    return (int64_t)(shape_count(s) / graph_get_positions(g));
}

enum loss_kind
graph_get_loss(const struct graph *g)
{
    return g->layer[g->n - 1].type->loss;
}

size_t
graph_get_layers(const struct graph *g)
{
    return g->n;
}

void
graph_get_layer(const struct graph *g, size_t i, struct layer_info *info)
{
    const struct layer *l = &g->layer[i];

    *info =
        (struct layer_info){.name = l->name,
                            .type = l->type->name,
                            .out = l->out,
                            .flop = l->flop,
                            .frozen = l->frozen,
                            .inputs = l->inputs,
                            .borrowed = l->borrows ? g->segments.seg : NULL};
    for (size_t s = l->seg; s < l->seg + l->n_seg; s++)
        if (g->segments.seg[s].kind != SEGMENT_STAT)
            info->n_params += g->segments.seg[s].count;
}

double
graph_get_flop(const struct graph *g)
{
    return g->flop;
}

const struct shape *
graph_get_cut(const struct graph *g, size_t i)
{
    return i == 0 ? &g->input : &g->layer[i - 1].out;
}

bool
graph_is_cut(const struct graph *g, size_t i)
{
    for (const struct layer *l = g->layer + i; l < g->layer + g->n; l++)
        for (size_t k = 0; k < l->n_in; k++)
            if (l->in[k] < i)
                return false;
    return true;
}

struct graph_range
graph_get_range(const struct graph *g, size_t first, size_t end)
{
    struct graph_range r = {0};

    for (size_t i = 0; i < end; i++)
        *(i < first ? &r.seg : &r.n_seg) += g->layer[i].n_seg;
    for (size_t i = 0; i < r.seg + r.n_seg; i++)
        *(i < r.seg ? &r.offset : &r.n_floats) +=
            segtab_get_span(&g->segments, i);
    return r;
}

void
graph_init_params(const struct graph *g, uint64_t seed, float *params)
{
    memset(params, 0, g->segments.n_floats * sizeof *params);
    for (size_t i = 0; i < g->segments.n; i++) {
        const struct segment *s = &g->segments.seg[i];
        const size_t like = g->init[i].kind == INIT_EMBEDDING ? 0 : i;
        struct rng rng;

        rng_init_key(&rng, seed, RNG_INIT, like, 0);
        init_fill(&g->init[like], &rng, params + s->offset, s->count);
    }
}
