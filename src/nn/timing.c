/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/timing.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "nn/cpu/par.h"
#include "nn/cpu/peak.h"
#include "nn/dummy.h"
#include "nn/layers/conv2d.h"
#include "nn/layers/types.h"

#include <math.h>
#include <string.h>

/* A round measures both peaks, then steps: the speed of a machine varies. */
#define MIN_ROUNDS 2
#define MAX_ROUNDS 30
#define STEPS      2 /* of a round; the first fills the caches */
/* Memory is measured on as many bytes as a step uses, within these bounds. */
#define MIN_MEMORY ((size_t)16 << 10)
#define MAX_MEMORY ((size_t)512 << 20)

struct rig {
    struct dnn dnn;
    struct dummy dummy;
    struct plan *plan;
    char *arena;
    float *zeros;
    int64_t *spent_ns, *best_ns; /* of each operation */
};

static size_t
memory_bytes(const struct plan *p)
{
    const struct graph *g = p->graph;
    size_t floats = 2 * g->segments.n_floats + p->n * shape_count(&g->input);
    size_t bytes = p->arena_bytes + floats * sizeof(float);

    if (bytes < MIN_MEMORY)
        return MIN_MEMORY;
    return bytes < MAX_MEMORY ? bytes : MAX_MEMORY;
}

static int
rig_init(struct rig *r, const struct graph *g, size_t batch, struct err *err)
{
    if (dnn_open(&r->dnn, err) != 0 ||
        dummy_init(&r->dummy, g, batch, err) != 0)
        return -1;
    r->plan = plan_new(g, &r->dnn, batch, true, err);
    if (!r->plan)
        return -1;
    r->arena = mem_alloc_aligned(r->plan->arena_bytes);
    r->zeros = mem_alloc_aligned(memory_bytes(r->plan));
    r->spent_ns = mem_alloc(r->plan->n_ops, sizeof *r->spent_ns);
    r->best_ns = mem_alloc(r->plan->n_ops, sizeof *r->best_ns);
    r->plan->spent_ns = r->spent_ns;
    if (!r->arena || !r->zeros || !r->spent_ns || !r->best_ns)
        return shortage_fail(err, "the activations of a mini-batch");
    return 0;
}

static void
rig_release(struct rig *r)
{
    mem_free(r->best_ns);
    mem_free(r->spent_ns);
    mem_free(r->zeros);
    mem_free(r->arena);
    plan_free(r->plan);
    dummy_release(&r->dummy);
    dnn_close(&r->dnn);
}

static int
run_round(struct timing *p, struct rig *r, struct err *err)
{
    for (int s = 0; s < STEPS; s++) {
        p->peak_flops = fmax(p->peak_flops, peak_flops());
        p->peak_bytes =
            fmax(p->peak_bytes,
                 peak_bytes(r->zeros, p->memory_bytes / sizeof(float)));
    }
    for (int s = 0; s < STEPS; s++) {
        if (dummy_step(&r->dummy, r->plan, r->arena, err) != 0)
            return -1;
        plan_keep_best(r->plan, r->best_ns);
    }
    return 0;
}

/* Per sample.  Each gradient takes as many operations as the output.  Winograd
 * has 36 products for a tile of 7 - taps outputs each way. */
static double
count_flop(const struct op *o)
{
    const struct layer *l = o->layer;

    if (strcmp(o->what, "forward") != 0 && strcmp(o->what, "data") != 0 &&
        strcmp(o->what, "weights") != 0)
        return 0;
    if (l->type == &layer_conv2d && conv_get_method(o) == BY_WINOGRAD) {
        const struct conv_options *c = l->opt;
        const double taps = (double)c->window.kernel[0];

        return l->flop * 36 / pow(taps * (7 - taps), 2);
    }
    return l->flop;
}

/* The last layer of a language model has its gradients within the forward
 * pass. */
static bool
is_forward(const struct plan *plan, size_t i)
{
    const char *what = plan->op[i].what;

    return i < plan->n_forward && strcmp(what, "data") != 0 &&
           strcmp(what, "weights") != 0 && strcmp(what, "bias") != 0;
}

static void
add_up(struct timing *p, const struct plan *plan, const int64_t *ns)
{
    for (size_t i = 0; i < plan->n_ops; i++) {
        const struct op *o = &plan->op[i];
        int k = is_forward(plan, i) ? TIMING_FORWARD : TIMING_BACKWARD;
        struct timing_pass *to = &p->layer[o->layer->index][k];

        to->seconds += (double)ns[i] * 1e-9;
        to->flop += o->flop > 0 ? o->flop : count_flop(o) * (double)plan->n;
        if (strcmp(o->what, "reorder") != 0)
            to->bytes += (double)o->bytes;
    }
    for (size_t i = 0; i < plan->graph->n; i++)
        for (int k = 0; k < TIMING_PASSES; k++) {
            struct timing_pass *to = &p->layer[i][k];
            double products = to->flop / p->peak_flops;

            to->limit = fmax(products, to->bytes / p->peak_bytes);
            to->by_memory = to->limit > products || to->flop == 0;
            p->seconds += to->seconds;
            p->limit += to->limit;
        }
}

static int
measure(struct timing *p, struct rig *r, struct err *err)
{
    const int64_t end = plan_clock_ns() + NS_PER_S;

    p->memory_bytes = memory_bytes(r->plan);
    for (int i = 0; i < MIN_ROUNDS || (i < MAX_ROUNDS && plan_clock_ns() < end);
         i++)
        if (run_round(p, r, err) != 0)
            return -1;
    add_up(p, r->plan, r->best_ns);
    return 0;
}

int
timing_measure(struct timing *p, const struct graph *g, size_t batch,
               int threads, struct err *err)
{
    const int before = par_set_threads(threads);
    struct rig rig = {.plan = NULL};
    int r;

    *p = (struct timing){.batch = batch,
                         .threads = par_get_threads(),
                         .layer = mem_alloc(g->n, sizeof *p->layer)};
    r = p->layer ? rig_init(&rig, g, batch, err) : err_nomem(err);
    if (r == 0)
        r = measure(p, &rig, err);
    rig_release(&rig);
    par_set_threads(before);
    return r;
}

void
timing_release(struct timing *p)
{
    mem_free(p->layer);
    p->layer = NULL;
}
