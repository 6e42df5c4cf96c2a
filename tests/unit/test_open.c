/* SPDX-License-Identifier: Apache-2.0 */
/* Steps in two halves, and networks in stages: both against whole steps. */
#include "base/vec.h"
#include "net_fixture.h"

#define LOSS "{'type': 'softmax_cross_entropy'}"
#define BLOCK                                                                  \
    "{'type': 'embedding', 'name': 'e', 'tokens': 11, 'units': 6},"            \
    "{'type': 'layernorm'}, {'type': 'dense', 'units': 18},"                   \
    "{'type': 'attention', 'heads': 2},"                                       \
    "{'type': 'dense', 'units': 6, 'name': 'o'},"                              \
    "{'type': 'add', 'name': 'a', 'input': ['e', 'o']},"                       \
    "{'type': 'dense', 'units': 9}, {'type': 'gelu'},"                         \
    "{'type': 'dense', 'units': 6, 'name': 'd'},"                              \
    "{'type': 'add', 'input': ['a', 'd']}, {'type': 'layernorm'},"

static const struct network {
    const char *name, *input, *layers;
    size_t n;
} networks[] = {
    {"dense layers", "[7]",
     "{'type': 'dense', 'units': 9}, {'type': 'relu'}, {'type': 'dropout'},"
     "{'type': 'dense', 'units': 8}, {'type': 'tanh'},"
     "{'type': 'dense', 'units': 3}, {'type': 'mse'}",
     5},
    {"a residual network", "[3, 8, 8]",
     "{'type': 'conv2d', 'filters': 16, 'kernel': 3, 'padding': 1},"
     "{'type': 'batchnorm'}, {'type': 'relu', 'name': 'r'},"
     "{'type': 'conv2d', 'filters': 16, 'kernel': 3, 'padding': 1},"
     "{'type': 'batchnorm', 'name': 'b'}, {'type': 'add', 'input': ['r', 'b']},"
     "{'type': 'relu'}, {'type': 'maxpool', 'kernel': 2}, {'type': 'flatten'},"
     "{'type': 'dense', 'units': 4}," LOSS,
     4},
    {"a GPT of several stretches", "[9]",
     BLOCK "{'type': 'dense', 'units': 11}," LOSS, 30},
};

/* Other layouts and fused operations round otherwise. */
#define LIMIT 1e-5

static struct net *
open_net(const struct graph *g, struct net_options o)
{
    struct err e = ERR_INIT;
    struct net *n;

    o.threads = 1;
    n = net_new(g, &o, &e);
    if (!n)
        die(e.text);
    return n;
}

/* |f->grads - factor * want| / |want| */
static double
miss(const struct fixture *f, float factor, const float *want)
{
    float *d = copy(f->grads, f->t->n_floats);
    double r;

    vec_axpy(d, -factor, want, f->t->n_floats);
    r = sqrt(vec_sumsq(d, f->t->n_floats) / vec_sumsq(want, f->t->n_floats));
    mem_free(d);
    return r;
}

/* A step by three stages, which begin at layers 0, a and b. */
static struct net_result
step_in_stages(struct fixture *f, size_t a, size_t b)
{
    const size_t cut[] = {0, a, b, graph_get_layers(f->graph)};
    struct net *net[3];
    struct net_batch batch[3];
    struct net_result r;
    struct err e = ERR_INIT;

    vec_set_scaled(f->grads, NAN, f->params, f->t->n_floats);
    for (size_t s = 0; s < 3; s++) {
        const size_t at = graph_get_range(f->graph, cut[s], cut[s + 1]).offset;

        net[s] = open_net(f->graph,
                          (struct net_options){.first = cut[s],
                                               .end = cut[s + 1],
                                               .has_input_gradient = s > 0});
        batch[s] = s == 0 ? f->batch
                          : (struct net_batch){.n = f->batch.n,
                                               .x = net_get_outputs(net[s - 1]),
                                               .key = f->key};
        batch[s].label = s == 2 ? f->label : NULL;
        if ((s == 2 ? net_step : net_forward)(net[s], &batch[s], f->params + at,
                                              f->grads + at, NULL, &r, &e) != 0)
            die(e.text);
    }
    for (size_t s = 2; s-- > 0;) {
        memcpy(net_get_output_gradient(net[s]),
               net_get_input_gradient(net[s + 1]),
               f->batch.n * shape_count(graph_get_cut(f->graph, cut[s + 1])) *
                   sizeof(float));
        if (net_backward(net[s], &e) != 0)
            die(e.text);
    }
    for (size_t s = 0; s < 3; s++)
        net_free(net[s]);
    return r;
}

static void
test_stages(const struct network *w)
{
    struct fixture f = fixture(w->input, w->layers, w->n, 1);
    const struct net_result whole = step(&f);
    float *want = copy(f.grads, f.t->n_floats);
    size_t n_tried = 0, n_wrong = 0;

    for (size_t b = 2; b < graph_get_layers(f.graph); b++)
        for (size_t a = 1; a < b; a++) {
            struct net_result r;

            if (!graph_is_cut(f.graph, a) || !graph_is_cut(f.graph, b))
                continue;
            r = step_in_stages(&f, a, b);
            n_tried++;
            if (miss(&f, 1, want) < LIMIT && r.correct == whole.correct &&
                fabs(r.loss - whole.loss) < LIMIT * whole.loss)
                continue;
            printf("# cuts %zu and %zu: %g\n", a, b, miss(&f, 1, want));
            n_wrong++;
        }
    ok(n_tried >= 10 && n_wrong == 0,
       "%s: all %zu ways to three stages give the whole step", w->name,
       n_tried);
    mem_free(want);
    release(&f);
}

static void
test_halves(const struct network *w)
{
    struct fixture f = fixture(w->input, w->layers, w->n, 1);
    const struct net_result whole = step(&f);
    const size_t n_outputs = w->n * graph_get_positions(f.graph) *
                             (size_t)graph_get_outputs(f.graph);
    struct net *net = open_net(f.graph, (struct net_options){.is_open = true});
    float *want = copy(f.grads, f.t->n_floats);
    struct err e = ERR_INIT;
    struct net_result r;
    double sum = 0;

    if (net_forward(net, &f.batch, f.params, f.grads, NULL, &r, &e) != 0)
        die(e.text);
    for (size_t i = 0; i < w->n; i++)
        sum += net_get_losses(net)[i];
    ok(fabs(r.loss - whole.loss) < LIMIT &&
           fabs(sum / (double)w->n - r.loss) < 1e-12,
       "%s: the first half has the loss, and that of each sample", w->name);
    vec_scale(net_get_output_gradient(net), -2, n_outputs);
    if (net_backward(net, &e) != 0)
        die(e.text);
    for (const struct segment *s = f.t->seg; s < f.t->seg + f.t->n; s++)
        if (s->kind == SEGMENT_STAT)
            vec_scale(f.grads + s->offset, -2, s->count);
    ok(miss(&f, -2, want) < LIMIT,
       "%s: the second half takes the caller's gradient", w->name);
    ok(net_backward(net, &e) != 0, "%s: but only once", w->name);
    net_free(net);
    mem_free(want);
    release(&f);
}

static void
test_refusals(void)
{
    struct fixture f =
        fixture("[4]", BLOCK "{'type': 'unembedding'}," LOSS, 1, 1);
    struct net *last = open_net(f.graph, (struct net_options){.first = 6});
    const float x[4 * 6] = {0};
    struct err e = ERR_INIT;
    struct net_result r;

    ok(!net_new(f.graph, &(struct net_options){.threads = 1, .end = 3}, NULL),
       "no stage ends where two values cross");
    f.batch.x = x;
    ok(net_step(last, &f.batch, f.params, f.grads, NULL, &r, &e) != 0 &&
           strstr(e.text, "belongs to an earlier stage"),
       "no stage reads the tensor of another one");
    net_free(last);
    release(&f);
}

int
main(void)
{
    for (size_t i = 0; i < ARRAY_LEN(networks); i++) {
        test_halves(&networks[i]);
        test_stages(&networks[i]);
    }
    test_refusals();
    return done();
}
