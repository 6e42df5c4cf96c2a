/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp inspect --time; documented in ebsp-inspect(1). */
#include "base/buf.h"
#include "base/str.h"
#include "cmd/inspect/inspect.h"
#include "cmd/print_tuning.h"
#include "core/job/tuning.h"

#include <string.h>

int
inspect_measure(struct job *j, struct timing *p, struct err *err)
{
    struct tuning_notice notice = {"ebsp inspect", ""};
    struct tuning quick = {.effort = TUNING_QUICK};
    enum tuning_source source;

    if (!j->graph)
        return program_refuse(j, err);
    print_tuning_as(&quick, &notice);
    if (tuning_choose(j, &quick, &source, err) != 0)
        return -1;
    return timing_measure(p, j->graph, j->batch, (int)j->threads, err);
}

static const char *
name_bound(const struct timing_pass *p)
{
    return p->by_memory ? "memory" : "multiplier";
}

static void
print_pass(const struct timing_pass *p)
{
    if (p->seconds > 0)
        printf("  %11.3f  %4.0f %% %-10s", p->seconds * 1e3,
               100 * p->limit / p->seconds, name_bound(p));
    else
        printf("  %11s  %17s", "-", "");
}

void
inspect_print_time(const struct graph *g, const struct timing *p)
{
    struct layer_info l;
    char bytes[32];
    int width = 5;

    for (size_t i = 0; i < graph_get_layers(g); i++) {
        graph_get_layer(g, i, &l);
        if ((int)strlen(l.name) > width)
            width = (int)strlen(l.name);
    }
    printf(
        "step   mini-batch of %zu, %d thread%s: %.3f ms, %.0f %% of the "
        "limit\npeak   multiplier %.1f GFLOP/s, memory %.1f GB/s over %s\n\n",
        p->batch, p->threads, p->threads == 1 ? "" : "s", p->seconds * 1e3,
        100 * p->limit / p->seconds, p->peak_flops * 1e-9, p->peak_bytes * 1e-9,
        str_bytes(bytes, (double)p->memory_bytes));
    printf("%-*s  %11s  %-17s  %11s  %-17s  %s\n", width, "layer", "forward ms",
           "of the limit", "backward ms", "of the limit", "of step");
    for (size_t i = 0; i < graph_get_layers(g); i++) {
        const struct timing_pass *forward = &p->layer[i][TIMING_FORWARD];
        const struct timing_pass *backward = &p->layer[i][TIMING_BACKWARD];
        const double seconds = forward->seconds + backward->seconds;

        if (seconds == 0)
            continue;
        graph_get_layer(g, i, &l);
        printf("%-*s", width, l.name);
        print_pass(forward);
        print_pass(backward);
        printf("  %5.1f %%\n", 100 * seconds / p->seconds);
    }
}

static json_t *
pass_json(const struct timing_pass *p)
{
    if (p->seconds == 0)
        return json_null();
    return json_pack("{s:f, s:f, s:s, s:f, s:f}", "seconds", p->seconds,
                     "limit_seconds", p->limit, "bound", name_bound(p), "flop",
                     p->flop, "bytes", p->bytes);
}

json_t *
inspect_time_json(const struct job *j, const struct timing *p)
{
    struct buf build = BUF_INIT(512);
    json_t *layers = json_array(), *v;

    for (size_t i = 0; i < graph_get_layers(j->graph); i++) {
        struct layer_info l;

        graph_get_layer(j->graph, i, &l);
        json_array_append_new(
            layers,
            json_pack("{s:s, s:o, s:o}", "name", l.name, "forward",
                      pass_json(&p->layer[i][TIMING_FORWARD]), "backward",
                      pass_json(&p->layer[i][TIMING_BACKWARD])));
    }
    tuning_describe_build(&build);
    v = json_pack("{s:s, s:I, s:i, s:O?, s:f, s:f, s:I, s:f, s:f, s:o}",
                  "build", build.data, "batch", (json_int_t)p->batch, "threads",
                  p->threads, "ways", json_object_get(j->doc.root, "ways"),
                  "peak_flop_per_second", p->peak_flops,
                  "peak_bytes_per_second", p->peak_bytes, "memory_bytes",
                  (json_int_t)p->memory_bytes, "seconds", p->seconds,
                  "limit_seconds", p->limit, "layers", layers);
    buf_release(&build);
    return v;
}
