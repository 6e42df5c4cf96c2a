/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the algorithm that a plan uses if it does not have the one that the
 * ways specify; only its operations show that. */
#include "base/err.h"
#include "base/mem.h"
#include "nn/cpu/conv/wino.h"
#include "nn/cpu/par.h"
#include "nn/layers/conv2d.h"
#include "nn/layers/types.h"
#include "nn/plan.h"

#include <string.h>

struct taken {
    bool is_computed;
    enum conv_method method;
};

static const char *
name_way(enum way asked, struct taken taken)
{
    if (!taken.is_computed)
        return "none";
    if (taken.method == BY_IGEMM)
        return "own implicit gemm";
    if (taken.method == BY_STEM)
        return "own direct";
    if (taken.method == BY_WINOGRAD)
        return asked == WAY_OWN ? "own winograd" : "winograd";
    if (asked == WAY_WINOGRAD)
        return "winograd (not for this shape: direct)";
    if (asked == WAY_OWN)
        return wino_has_kernels() ? "own (not for this shape: direct)"
                                  : "own (not on this processor: direct)";
    return "direct";
}

/* Looks at the computations, not at the reordering around them. */
static void
find_taken(const struct plan *p, struct taken (*taken)[N_PASSES])
{
    static const char *const names[] = {"forward", "data", "weights"};

    for (size_t i = 0; i < p->n_ops; i++) {
        const struct op *o = &p->op[i];

        for (int k = 0; o->layer->type == &layer_conv2d && k < N_PASSES; k++)
            if (!strcmp(o->what, names[k]))
                taken[o->layer->index][k] =
                    (struct taken){true, conv_get_method(o)};
    }
}

static int
make_plan(const struct graph *g, size_t batch, struct taken (*taken)[N_PASSES],
          struct err *err)
{
    struct plan *p = NULL;
    struct dnn dnn = {0};
    int r;

    if (dnn_open(&dnn, err) == 0)
        p = plan_new(g, &dnn, batch, true, err);
    if (p)
        find_taken(p, taken);
    r = p ? 0 : -1;
    plan_free(p);
    dnn_close(&dnn);
    return r;
}

int
graph_find_ways(const struct graph *g, size_t batch, int threads,
                const char *(*way)[N_PASSES], struct err *err)
{
    struct taken(*taken)[N_PASSES];
    int before = par_set_threads(threads), r;

    taken = mem_alloc(g->n, sizeof *taken);
    r = taken ? make_plan(g, batch, taken, err) : err_nomem(err);
    for (size_t i = 0; r == 0 && i < g->n; i++)
        for (int k = 0; k < N_PASSES; k++) {
            enum way asked =
                g->ways.layer
                    ? plan_choose_way((enum way)g->ways.layer[i].pass[k])
                    : WAY_DIRECT;

            way[i][k] = g->layer[i].type == &layer_conv2d
                            ? name_way(asked, taken[i][k])
                            : NULL;
        }
    par_set_threads(before);
    mem_free(taken);
    return r;
}
