/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/print_layers.h"

#include "base/str.h"
#include "core/job/job.h"
#include "nn/segment.h"

#include <string.h>

void
print_layers(FILE *to, const struct graph *g)
{
    const struct segtab *t = graph_get_segments(g);
    char shape[64], count[32], flop[32], bytes[32];
    size_t width = 5, n_frozen = 0;

    for (size_t i = 0; i < graph_get_layers(g); i++) {
        struct layer_info info;

        graph_get_layer(g, i, &info);
        if (strlen(info.name) > width)
            width = strlen(info.name);
    }
    fprintf(to, "%-*s  %-21s  %-14s  %10s  %10s  %s\n", (int)width, "layer",
            "type", "output", "parameters", "FLOP", "inputs");
    for (size_t i = 0; i < graph_get_layers(g); i++) {
        struct layer_info info;

        graph_get_layer(g, i, &info);
        fprintf(to, "%-*s  %-21s  %-14s  %10zu  %10s  %s\n", (int)width,
                info.name, info.type, shape_text(&info.out, shape),
                info.n_params, str_count(flop, info.flop), info.inputs);
        n_frozen += info.frozen ? info.n_params : 0;
    }
    fprintf(to,
            "\n%zu layers, %zu parameters (%s), %s in the flat vector, "
            "%s FLOP forward per sample\n",
            graph_get_layers(g), t->n_params,
            str_count(count, (double)t->n_params),
            str_bytes(bytes, (double)t->n_floats * sizeof(float)),
            str_count(flop, graph_get_flop(g)));
    if (n_frozen)
        fprintf(to, "%zu parameters are frozen\n", n_frozen);
}

void
print_stages(FILE *to, const struct job *j)
{
    const struct pipeline *p = &j->pipeline;

    if (p->n_stages == 0)
        return;
    fprintf(to, "\n%-5s  %10s  %5s  %12s  %s\n", "stage", "parameters", "FLOP",
            "value at cut", "layers");
    for (uint32_t s = 0; s < p->n_stages; s++) {
        const struct pipeline_stage *x = &p->stage[s];
        char params[32], value[32] = "-";
        struct layer_info first, last;

        graph_get_layer(j->graph, x->first, &first);
        graph_get_layer(j->graph, x->end - 1, &last);
        if (s > 0)
            str_bytes(value,
                      (double)pipeline_count_bytes(p, x->width * j->batch));
        fprintf(to, "%-5u  %10s  %4.0f%%  %12s  %s to %s\n", s,
                str_bytes(params, (double)x->range.n_floats * sizeof(float)),
                100 * p->cost[2 * (size_t)s + 1], value, first.name, last.name);
    }
    fprintf(to, "\nan update has %u mini-batches of %u\n", p->round, j->batch);
}
