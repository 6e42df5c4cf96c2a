/* SPDX-License-Identifier: Apache-2.0 */
/* Computes a job's network natively and on a device, and prints how far apart
 * the results are, each as a share of its norm.
 *
 *   compare_engines JOB.json DEVICE BATCH
 *
 * The folder "python" with the package must lie beside this program. */
#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"
#include "nn/net.h"
#include "nn/repeat.h"
#include "refdata.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct err err = ERR_INIT;

struct side {
    struct net *net;
    float *grads;
    struct net_result result;
};

struct trial {
    const struct graph *graph;
    const struct segtab *t;
    float *params;
    struct net_batch batch[2];
    struct side native, device;
    size_t n_final; /* tensors that the device has reported */
};

static void
need(bool has_worked)
{
    if (has_worked)
        return;
    fprintf(stderr, "compare_engines: %s\n", err.text);
    exit(EXIT_FAILURE);
}

static void *
allocate(size_t n, size_t size)
{
    void *p = mem_alloc_aligned(n * size);

    need(p != NULL);
    return p;
}

/* A regression gets targets in one of the two mini-batches. */
static struct net_batch
draw_batch(const struct graph *g, size_t n, uint64_t seed)
{
    size_t n_in = n * shape_count(graph_get_input(g));
    size_t n_labels = n * graph_get_positions(g);
    uint64_t n_outputs = (uint64_t)graph_get_outputs(g);
    float *x = allocate(n_in, sizeof *x);
    float *target = allocate(n * n_outputs, sizeof *target);
    int32_t *token = allocate(n_in, sizeof *token);
    int32_t *label = allocate(n_labels, sizeof *label);
    uint64_t *key = allocate(n, sizeof *key);

    refdata_input(seed, x, n_in);
    refdata_input(seed + 2, target, n * n_outputs);
    refdata_labels(seed + 2, token, n_in, n_outputs);
    refdata_labels(seed, label, n_labels, n_outputs);
    for (size_t i = 0; i < n; i++)
        key[i] = rng_hash(seed, i, 0);
    if (graph_get_loss(g) != LOSS_MSE || seed % 2) {
        mem_free(target);
        target = NULL;
    }
    return (struct net_batch){n, x, label, target, key, token, NULL};
}

static void
free_batch(const struct net_batch *b)
{
    const void *const all[] = {b->x, b->label, b->target, b->key, b->token};

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        mem_free((void *)(uintptr_t)all[i]);
}

/* Numbers below `floor` are taken for rounding. */
static double
get_distance(const float *a, const float *b, size_t n, double floor)
{
    double apart = 0, norm = 0;

    for (size_t i = 0; i < n; i++) {
        apart += pow((double)a[i] - (double)b[i], 2);
        norm += pow((double)a[i], 2);
    }
    return isnan(apart) ? HUGE_VAL
                        : sqrt(apart / fmax(norm, (double)n * floor * floor));
}

static void
print_results(const struct trial *x, const char *what)
{
    const struct net_result *a = &x->native.result, *b = &x->device.result;

    printf("%s-loss %.1e\n", what, fabs(a->loss - b->loss) / a->loss);
    printf("%s-correct %d\n", what, a->correct != b->correct);
}

/* The gradient of a bias before a normalization is nothing but rounding. */
static void
print_gradients(const struct trial *x, const char *what)
{
    double worst = 0;

    print_results(x, what);
    for (size_t i = 0; i < x->t->n; i++) {
        size_t at = x->t->seg[i].offset;

        worst =
            fmax(worst, get_distance(x->native.grads + at, x->device.grads + at,
                                     segtab_get_span(x->t, i), 1e-4));
    }
    printf("%s-gradient %.1e\n", what, worst);
}

static void
print_outputs(const struct trial *x, const struct net_batch *b,
              const char *what)
{
    const struct graph *g = x->graph;
    size_t n = b->n * graph_get_positions(g) * (size_t)graph_get_outputs(g);
    const double *a = net_get_losses(x->native.net);

    printf("%s-outputs %.1e\n", what,
           get_distance(net_get_outputs(x->native.net),
                        net_get_outputs(x->device.net), n, 1e-6));
    printf("%s-last-loss %.1e\n", what,
           fabs(1 - net_get_losses(x->device.net)[b->n - 1] / a[b->n - 1]));
}

static void
on_segment(void *ctx, size_t index)
{
    (void)index;
    ((struct trial *)ctx)->n_final++;
}

static const struct net_batch *
load_next(void *ctx)
{
    return &((struct trial *)ctx)->batch[1];
}

static void
compare_step(struct trial *x)
{
    const struct net_progress progress = {
        .segment = on_segment, .load_next = load_next, .ctx = x};

    need(net_step(x->native.net, x->batch, x->params, x->native.grads, NULL,
                  &x->native.result, &err) == 0);
    need(net_step(x->device.net, x->batch, x->params, x->device.grads,
                  &progress, &x->device.result, &err) == 0);
    print_gradients(x, "step");
    printf("unreported %d\n", x->n_final != x->t->n);
}

/* The device has this mini-batch from the step before. */
static void
take_halves(const struct trial *x, struct side *s)
{
    need(net_forward(s->net, &x->batch[1], x->params, s->grads, NULL,
                     &s->result, &err) == 0);
    net_get_output_gradient(s->net)[1] += 1;
    need(net_backward(s->net, &err) == 0);
}

static void
evaluate(const struct trial *x, struct side *s)
{
    need(net_eval(s->net, &x->batch[1], x->params, &s->result, &err) == 0);
    need(net_eval_again(s->net, x->batch, x->params, &s->result, &err) == 0);
}

static struct side
open_side(const struct trial *x, const char *device)
{
    struct net_options o = {
        .threads = 1, .is_open = true, .device.name = device};
    struct side s = {.net = net_new(x->graph, &o, &err),
                     .grads = allocate(x->t->n_floats, sizeof(float))};

    need(s.net != NULL);
    memset(s.grads, 0xff, x->t->n_floats * sizeof(float));
    return s;
}

static void
compare(const struct graph *g, const char *device, size_t n)
{
    struct trial x = {.graph = g,
                      .t = graph_get_segments(g),
                      .batch = {draw_batch(g, n, 1), draw_batch(g, n + 1, 2)}};

    x.params = allocate(x.t->n_floats, sizeof(float));
    graph_init_params(g, 1, x.params);
    x.native = open_side(&x, NULL);
    x.device = open_side(&x, device);
    compare_step(&x);
    take_halves(&x, &x.native);
    take_halves(&x, &x.device);
    print_gradients(&x, "halves");
    graph_init_params(g, 2, x.params);
    evaluate(&x, &x.native);
    evaluate(&x, &x.device);
    print_results(&x, "evaluation");
    print_outputs(&x, x.batch, "evaluation");

    net_free(x.native.net);
    net_free(x.device.net);
    mem_free(x.native.grads);
    mem_free(x.device.grads);
    mem_free(x.params);
    free_batch(&x.batch[0]);
    free_batch(&x.batch[1]);
}

int
main(int argc, char **argv)
{
    struct json_doc doc;
    struct graph *g;
    struct jcur root;
    uint64_t n;

    if (argc != 4 || !str_u64(argv[3], &n) || n < 1 || n > 4096) {
        fputs("usage: compare_engines JOB.json DEVICE BATCH\n", stderr);
        return ERR_USAGE;
    }
    need(json_doc_load(&doc, argv[1], &err) == 0 &&
         repeat_unroll(&doc, &err) == 0);
    root = jcur_root(&doc);
    g = graph_new(&root, &err);
    need(g != NULL);
    compare(g, argv[2], (size_t)n);
    graph_free(g);
    json_doc_release(&doc);
    return 0;
}
