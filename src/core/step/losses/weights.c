/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/losses/weights.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"

#include <math.h>
#include <string.h>

int
weights_init(struct weights *w, const struct robust *config,
             const struct graph *graph, size_t n_groups, int threads,
             struct err *err)
{
    const struct segtab *all = graph_get_segments(graph);
    const struct segtab layers = graph_get_layer_segments(graph);
    const struct net_options open = {.threads = threads, .is_open = true};

    *w = (struct weights){.config = config,
                          .graph = graph,
                          .own = {layers.n, all->n - layers.n, layers.n_floats,
                                  all->n_floats - layers.n_floats},
                          .n_groups = n_groups};
    w->share = mem_alloc(3 * n_groups, sizeof *w->share);
    if (!w->share)
        return err_nomem(err);
    w->loss = w->share + n_groups;
    w->count = w->loss + n_groups;
    if (!config->adversary)
        return 0;
    w->adversary = net_new(config->adversary, &open, err);
    return w->adversary ? 0 : -1;
}

void
weights_release(struct weights *w)
{
    net_free(w->adversary);
    mem_free(w->share);
    mem_free(w->r);
}

/* Replaces v by softmax(v).  Returns log(sum of exp(v)). */
static double
softmax(double *v, size_t n)
{
    double largest = v[0], sum = 0;

    for (size_t i = 1; i < n; i++)
        largest = fmax(largest, v[i]);
    for (size_t i = 0; i < n; i++) {
        v[i] = exp(v[i] - largest);
        sum += v[i];
    }
    for (size_t i = 0; i < n; i++)
        v[i] /= sum;
    return largest + log(sum);
}

/* ---- the types ---- */

/* What a type gets to set w->r: its own part of parameters and gradient. */
struct weighing {
    const struct net_batch *batch;
    const double *loss; /* of each sample */
    const float *params;
    float *grads;
};

static int
weigh_by_loss(struct weights *w, const struct weighing *x, struct err *err)
{
    (void)err;
    for (size_t i = 0; i < x->batch->n; i++)
        w->r[i] = x->loss[i] / w->config->temperature;
    (void)softmax(w->r, x->batch->n);
    return 0;
}

/* The index of sample i's label among all outputs. */
static size_t
at_label(const struct weights *w, const struct weighing *x, size_t i)
{
    return i * (size_t)graph_get_outputs(w->graph) + (size_t)x->batch->label[i];
}

/* l_i - T log(B r_i).  The logarithm is taken from the score, because r_i may
 * have been rounded to 0.  log_mean: log of the mean of exp(s). */
static double
get_gain(const struct weights *w, const struct weighing *x, size_t i,
         double log_mean)
{
    const float score = net_get_outputs(w->adversary)[at_label(w, x, i)];

    return x->loss[i] - w->config->temperature * ((double)score - log_mean);
}

static int
weigh_by_adversary(struct weights *w, const struct weighing *x, struct err *err)
{
    const size_t n = x->batch->n, width = (size_t)graph_get_outputs(w->graph);
    struct net_result unused;
    float *gradient;
    double log_mean, mean_gain = 0;

    if (net_forward(w->adversary, x->batch, x->params, x->grads, NULL, &unused,
                    err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++)
        w->r[i] = (double)net_get_outputs(w->adversary)[at_label(w, x, i)];
    log_mean = softmax(w->r, n) - log((double)n);
    for (size_t i = 0; i < n; i++)
        mean_gain += w->r[i] * get_gain(w, x, i, log_mean);
    gradient = net_get_output_gradient(w->adversary);
    memset(gradient, 0, n * width * sizeof *gradient);
    for (size_t i = 0; i < n; i++)
        gradient[at_label(w, x, i)] =
            (float)(w->config->rate * w->r[i] *
                    (mean_gain - get_gain(w, x, i, log_mean)));
    return net_backward(w->adversary, err);
}

static int
weigh_by_group(struct weights *w, const struct weighing *x, struct err *err)
{
    const int32_t *group = x->batch->group;
    double sum = 0, n_present = 0;

    (void)err;
    for (size_t g = 0; g < w->n_groups; g++) {
        w->share[g] = (double)x->params[g];
        w->loss[g] = w->count[g] = 0;
    }
    (void)softmax(w->share, w->n_groups);
    for (size_t i = 0; i < x->batch->n; i++)
        n_present += w->count[group[i]]++ == 0;
    for (size_t i = 0; i < x->batch->n; i++) {
        w->r[i] = w->share[group[i]] / w->count[group[i]];
        w->loss[group[i]] += x->loss[i] / w->count[group[i]];
        sum += x->loss[i] / w->count[group[i]];
    }
    memset(x->grads, 0, w->own.n_floats * sizeof *x->grads);
    for (size_t g = 0; g < w->n_groups; g++)
        if (w->count[g] > 0)
            x->grads[g] =
                (float)(w->config->rate * (sum / n_present - w->loss[g]));
    return 0;
}

/* ---- a mini-batch ---- */

static int
make_room(struct weights *w, size_t n, struct err *err)
{
    if (n <= w->cap)
        return 0;
    mem_free(w->r);
    w->r = mem_alloc(n, sizeof *w->r);
    w->cap = w->r ? n : 0;
    return w->r ? 0 : err_nomem(err);
}

int
weights_apply(struct weights *w, struct net *net, const struct net_batch *b,
              const float *params, float *grads,
              const struct net_progress *progress, struct err *err)
{
    static int (*const weigh[])(struct weights *, const struct weighing *,
                                struct err *) = {
        [ROBUST_KL] = weigh_by_loss,
        [ROBUST_ADVERSARY] = weigh_by_adversary,
        [ROBUST_GROUP] = weigh_by_group};
    const size_t each =
        graph_get_positions(w->graph) * (size_t)graph_get_outputs(w->graph);
    struct weighing x = {.batch = b, .loss = net_get_losses(net)};

    if (w->own.n_seg > 0) {
        x.params = params + w->own.offset;
        x.grads = grads + w->own.offset;
        if (progress && progress->need &&
            progress->need(progress->ctx, w->own.offset + w->own.n_floats,
                           err) != 0)
            return -1;
    }
    if (make_room(w, b->n, err) != 0 || weigh[w->config->type](w, &x, err) != 0)
        return -1;
    for (size_t i = 0; i < b->n; i++)
        vec_scale(net_get_output_gradient(net) + i * each,
                  (float)(w->r[i] * (double)b->n), each);
    for (size_t k = w->own.n_seg; progress && progress->segment && k-- > 0;)
        progress->segment(progress->ctx, w->own.seg + k);
    return 0;
}
