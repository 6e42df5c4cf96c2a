/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/evaluate.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/sets/scale.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

/* Keeps the activations of one mini-batch near this many floats. */
#define MAX_FLOATS ((size_t)1 << 20)
#define MAX_BATCH  500
#define MAX_TOKENS 1024 /* of a mini-batch of a language model */

struct evaluator {
    const struct dataset *d;
    const struct data_split *samples;
    struct shards none; /* empty: plain order uses no shards */
    struct loader *loader;
    struct net *net;
    size_t batch, n_outputs, positions;
    uint64_t *table; /* NULL: not counted */
    struct tally {
        uint64_t samples, correct;
    } * group; /* [d->n_groups] */
};

struct evaluator *
evaluator_new(const struct graph *g, const struct dataset *d,
              const struct augment_config *a, int threads, const char *device,
              struct err *err)
{
    struct evaluator *e = mem_alloc(1, sizeof *e);
    struct net_options o = {.threads = threads,
                            .device.name = device_get_name(device)};

    if (!e) {
        err_nomem(err);
        return NULL;
    }
    e->d = d;
    e->samples = &d->test;
    e->n_outputs = (size_t)graph_get_outputs(g);
    e->positions = graph_get_positions(g);
    e->batch = (graph_get_tokens(g) > 0 ? MAX_TOKENS : MAX_FLOATS) /
               shape_count(graph_get_input(g));
    if (e->batch > MAX_BATCH)
        e->batch = MAX_BATCH;
    if (e->batch < 1)
        e->batch = 1;
    e->group = mem_alloc((size_t)d->n_groups, sizeof *e->group);
    if (e->group)
        e->loader = loader_new(d, &e->none, a, 0, err);
    else
        err_nomem(err);
    e->net = e->loader ? net_new(g, &o, err) : NULL;
    if (!e->net) {
        evaluator_free(e);
        return NULL;
    }
    return e;
}

void
evaluator_free(struct evaluator *e)
{
    if (!e)
        return;
    net_free(e->net);
    loader_free(e->loader);
    mem_free(e->group);
    mem_free(e);
}

void
evaluator_choose(struct evaluator *e, const struct data_split *samples)
{
    e->samples = samples;
}

void
evaluator_count(struct evaluator *e, uint64_t *table)
{
    e->table = table;
}

static size_t
find_largest(const float *v, size_t n)
{
    size_t best = 0;

    for (size_t i = 1; i < n; i++)
        if (v[i] > v[best])
            best = i;
    return best;
}

static void
count_classes(struct evaluator *e, const struct net_batch *b)
{
    const float *output = net_get_outputs(e->net);

    for (size_t i = 0; i < b->n; i++, output += e->n_outputs)
        e->table[(size_t)b->label[i] * e->n_outputs +
                 find_largest(output, e->n_outputs)]++;
}

static void
count_groups(struct evaluator *e, const struct net_batch *b)
{
    const float *output = net_get_outputs(e->net);

    for (size_t i = 0; i < b->n; i++, output += e->n_outputs) {
        e->group[b->group[i]].samples++;
        e->group[b->group[i]].correct +=
            find_largest(output, e->n_outputs) == (size_t)b->label[i];
    }
}

/* NAN if no group has samples. */
static double
find_worst(const struct evaluator *e)
{
    double worst = NAN;

    for (const struct tally *g = e->group; g < e->group + e->d->n_groups; g++)
        if (g->samples > 0)
            worst = fmin(worst, (double)g->correct / (double)g->samples);
    return worst;
}

int
evaluator_run(struct evaluator *e, const float *params, const atomic_bool *stop,
              struct evaluation *result, struct err *err)
{
    const struct data_split *split = e->samples;
    double loss = 0.0;
    uint64_t correct = 0;

    memset(result, 0, sizeof *result);
    memset(e->group, 0, (size_t)e->d->n_groups * sizeof *e->group);
    for (size_t first = 0; first < split->n; first += e->batch) {
        size_t n = split->n - first < e->batch ? split->n - first : e->batch;
        struct net_batch b;
        struct net_result r;

        if (stop && atomic_load(stop))
            return err_set(err, ERR_FAIL, "not evaluated: the run ended");
        if (loader_plain(e->loader, split, first, n, &b, err) != 0 ||
            (first ? net_eval_again : net_eval)(e->net, &b, params, &r, err) !=
                0)
            return -1;
        if (e->table)
            count_classes(e, &b);
        if (b.group && b.label)
            count_groups(e, &b);
        loss += r.loss * (double)n;
        correct += r.correct;
    }
    result->samples = split->n;
    result->worst = find_worst(e);
    if (split->n > 0) {
        result->loss = loss / (double)split->n;
        result->accuracy = (double)correct / (double)(split->n * e->positions);
    }
    if (e->d->n_classes == 0)
        result->accuracy = NAN;
    return 0;
}

/* What a target of 1 is in the data's own unit: tables and arrays are
 * standardized. */
static double
get_unit(const struct dataset *d)
{
    double mean, deviation;

    scale_read_target(d->encoding, &mean, &deviation);
    return deviation;
}

double
evaluation_get_error(const struct dataset *d, double loss)
{
    return d && d->n_classes == 0 ? sqrt(loss) * get_unit(d) : NAN;
}

const char *
evaluation_error_text(char to[32], double error)
{
    if (isnan(error))
        return "-";

    snprintf(to, 32, error >= 1000 && error < 1e20 ? "%.0f" : "%.4g", error);
    return to;
}

static const char *
perplexity_text(char to[32], double loss)
{
    snprintf(to, 32,
             loss < 7    ? "%.2f"
             : loss < 20 ? "%.0f"
                         : "%.3g",
             exp(loss));
    return to;
}

const char *
evaluation_text(char to[96], const struct dataset *d, const char *of,
                double accuracy, double loss)
{
    char number[32];

    if (d->type == DATA_TOKENS)
        snprintf(to, 96, "accuracy %.2f%%, %s loss %.4f, perplexity %s",
                 100 * accuracy, of, loss, perplexity_text(number, loss));
    else if (d->n_classes)
        snprintf(to, 96, "accuracy %.2f%%, %s loss %.4f", 100 * accuracy, of,
                 loss);
    else
        snprintf(to, 96, "error %s, %s loss %.4f",
                 evaluation_error_text(number, evaluation_get_error(d, loss)),
                 of, loss);
    return to;
}
