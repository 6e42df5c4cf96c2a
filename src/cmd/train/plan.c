/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/train/plan.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/print_layers.h"
#include "hosts/launch/hosts.h"
#include "net/codec/codec.h"
#include "nn/cpu/ways.h"

#include <string.h>

int
plan_print_ways(FILE *to, const struct job *j, enum tuning_source source,
                struct err *err)
{
    static const char *const sources[] = {"rules", "the job", "measured before",
                                          "measured now", "measured in part"};
    const struct graph *g = j->graph;
    const size_t n = graph_get_layers(g);
    const char *(*way)[N_PASSES] = mem_alloc(n, sizeof *way);
    int r = way ? graph_find_ways(g, j->batch, (int)j->threads, way, err)
                : err_nomem(err);
    struct layer_info info;
    int width = 16;

    for (size_t i = 0; r == 0 && i < n; i++) {
        graph_get_layer(g, i, &info);
        if (way[i][PASS_FORWARD] && (int)strlen(info.name) > width)
            width = (int)strlen(info.name);
    }
    if (r == 0)
        fprintf(to, "\nways        images %s (%s)\n", graph_get_images(g),
                sources[source]);
    for (size_t i = 0; r == 0 && i < n; i++) {
        if (!way[i][PASS_FORWARD])
            continue;
        graph_get_layer(g, i, &info);
        fprintf(to, "%-*s forward %s, data %s, weights %s\n", width, info.name,
                way[i][PASS_FORWARD], way[i][PASS_DATA], way[i][PASS_WEIGHTS]);
    }
    mem_free(way);
    return r;
}

/* Writes the largest size of a vector that this codec has compressed. */
static void
print_size(FILE *to, const struct job *j, const struct codec_spec *spec)
{
    size_t n = graph_get_segments(j->graph)->n_floats;
    size_t bytes = n * sizeof(float);
    struct codec *c = NULL;
    char text[32];

    if (job_codec_for(j, spec, &c, NULL) == 0 && c)
        bytes = codec_bound(c, 0, n);
    codec_free(c);
    fprintf(to, "%s%s", spec->kind == CODEC_TOPK ? "at most " : "",
            str_bytes(text, (double)bytes));
}

static void
print_traffic(FILE *to, const struct job *j, bool has_peers)
{
    fputs("traffic     ", to);
    if (j->pipeline.n_stages > 0) {
        fputs("each mini-batch's value and gradient at each cut, in and out; "
              "its stage's\n            parameters and gradient per update and "
              "worker\n",
              to);
        return;
    }
    if (has_peers) {
        print_size(to, j, &(struct codec_spec){.kind = CODEC_NONE});
        fputs(" per whole model that a worker takes from another\n", to);
        return;
    }
    print_size(to, j, &j->compress);
    fputs(" push + ", to);
    print_size(to, j, &j->compress_back);
    fputs(" pull per iteration and worker\n", to);
}

#define SHOWN_HOSTS 16

/* Prints how many workers each host gets, as in "node-a:2, node-b:1".  A long
 * list is cut short. */
static int
print_hosts(FILE *to, const struct hosts *h, uint32_t n, struct err *err)
{
    size_t n_shown = h->n > SHOWN_HOSTS ? SHOWN_HOSTS - 1 : h->n;
    uint32_t *host_of_rank = mem_alloc(n, sizeof *host_of_rank);
    uint32_t *count = mem_alloc(h->n, sizeof *count);
    int r = -1;

    if (!host_of_rank || !count)
        err_nomem(err);
    else
        r = hosts_deal(h, n, host_of_rank, err);
    for (uint32_t rank = 0; r == 0 && rank < n; rank++)
        count[host_of_rank[rank]]++;
    for (size_t i = 0; r == 0 && i < n_shown; i++)
        fprintf(to, "%s%s:%u", i ? ", " : "hosts       ", h->v[i].name,
                count[i]);
    if (r == 0 && n_shown < h->n)
        fprintf(to, " and %zu more", h->n - n_shown);
    if (r == 0)
        fputc('\n', to);
    mem_free(host_of_rank);
    mem_free(count);
    return r;
}

int
plan_print(FILE *to, const struct job *j, const struct dataset *d,
           const struct hosts *h, bool has_peers, struct err *err)
{
    char shape[64], a[STR_SHOWN], b[STR_SHOWN];
    uint32_t n_own = hosts_count_own(h, j->workers);
    char held[48] = "";

    fprintf(to, "job         %s (%s)\n", str_show(a, j->name),
            str_show(b, j->doc.name));
    if (d && d->validation.n)
        (void)str_printf(held, sizeof held, ", %zu validation",
                         d->validation.n);
    if (d)
        fprintf(to,
                "data        %s: %zu training%s and %zu test samples of %s, "
                "%lld classes, hash %016llx\n",
                str_show(a, d->source), d->train.n, held, d->test.n,
                shape_text(&d->shape, shape), (long long)d->n_classes,
                (unsigned long long)d->hash);
    fprintf(to, "workers     %u%s, %u thread%s each, assignment %s\n",
            j->workers, h->n || h->takes_joiners ? "" : " local", j->threads,
            j->threads == 1 ? "" : "s", assign_kind_names[j->assign.kind]);
    if (h->n > 0 && print_hosts(to, h, n_own, err) != 0)
        return -1;
    if (h->takes_joiners)
        fprintf(to, "joiners     %u of the workers\n", j->workers - n_own);
    fprintf(to, "policy      %s\n", str_show(a, j->policy));
    fprintf(to, "mini-batch  %u samples per worker, %u epoch%s\n", j->batch,
            j->epochs, j->epochs == 1 ? "" : "s");
    fprintf(to,
            "optimizer   %s, learning rate %g per mini-batch (scaling %s), "
            "schedule %s%s\n",
            optim_kind_names[j->optim.kind], j->optim.lr,
            lr_scaling_names[j->lr_scaling],
            schedule_kind_names[j->schedule.kind],
            j->progress == PROGRESS_UPDATES ? " that counts updates" : "");
    print_traffic(to, j, has_peers);
    fprintf(to, "seed        %llu\n\n", (unsigned long long)j->seed);
    print_layers(to, j->graph);
    print_stages(to, j);
    return 0;
}
