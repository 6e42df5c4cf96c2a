/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/predict/predict.h"

#include "apply/predict/inputs.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "data/sets/loader.h"

#include <math.h>

/* Keeps the activations of one mini-batch near this many floats. */
#define MAX_FLOATS ((size_t)1 << 20)
#define MAX_BATCH  ((size_t)512)

struct predictor {
    const struct predict_job *p;
    struct dataset data; /* shape and type of the samples */
    struct shards none;
    struct loader *loader; /* makes floats of them, as in training */
    struct net *net;
    struct thread_pool *pool; /* decodes photos */
    struct samples samples;
    int32_t *no_label;
    float *output;
};

static void
release(struct predictor *r)
{
    samples_release(&r->samples);
    thread_pool_free(r->pool);
    net_free(r->net);
    loader_free(r->loader);
    mem_free(r->no_label);
    mem_free(r->output);
}

/* A power of 2: the network is prepared for few sizes only. */
static size_t
choose_batch(size_t n_inputs)
{
    size_t n = MAX_BATCH;

    while (n > 1 && n * n_inputs > MAX_FLOATS)
        n /= 2;
    return n;
}

static int
init(struct predictor *r, const struct predict_job *p, struct err *err)
{
    const struct model_signature *m = p->m;
    struct net_options o = {.threads = p->threads};
    size_t n_inputs = shape_count(&m->shape), cap = choose_batch(n_inputs);

    *r = (struct predictor){.p = p,
                            .data = {.shape = m->shape, .type = m->type}};
    r->no_label = mem_alloc(cap, sizeof *r->no_label);
    r->output = mem_alloc((size_t)m->n_outputs, sizeof *r->output);
    if (!r->no_label || !r->output)
        return err_nomem(err);
    r->loader = loader_new(&r->data, &r->none, &p->job->augment, 0, err);
    r->net = r->loader ? net_new(p->job->graph, &o, err) : NULL;
    if (r->net && m->takes_photos)
        r->pool = thread_pool_new((unsigned)p->threads, err);
    if (!r->net || (m->takes_photos && !r->pool))
        return -1;
    return samples_init(&r->samples, cap,
                        n_inputs * (m->type == DATA_U8 ? 1 : sizeof(float)),
                        err);
}

/* Softmax; the largest is subtracted first, so that none overflows. */
static void
make_probabilities(const float *from, float *to, size_t n)
{
    float most = from[0];
    double sum = 0;

    for (size_t i = 1; i < n; i++)
        most = from[i] > most ? from[i] : most;
    for (size_t i = 0; i < n; i++)
        sum += exp((double)(from[i] - most));
    for (size_t i = 0; i < n; i++)
        to[i] = (float)(exp((double)(from[i] - most)) / sum);
}

static int
answer(struct predictor *r, size_t i, const float *output, struct err *err)
{
    const struct predict_job *p = r->p;
    const struct model_signature *m = p->m;
    size_t n = (size_t)m->n_outputs;

    if (r->samples.v[i].why)
        return p->answer(p->ctx, &r->samples.v[i], NULL, err);
    if (m->are_logits)
        make_probabilities(output, r->output, n);
    for (size_t k = 0; !m->are_logits && k < n; k++)
        r->output[k] = (float)(m->mean + m->deviation * (double)output[k]);
    return p->answer(p->ctx, &r->samples.v[i], r->output, err);
}

static int
compute(struct predictor *r, struct err *err)
{
    struct samples *s = &r->samples;
    struct data_split split = {.n = s->cap, .x = s->x};
    struct net_result unused;
    struct net_batch b;
    const float *output;
    size_t n = 1;

    while (n < s->n)
        n *= 2;
    if (loader_plain(r->loader, &split, 0, n, &b, err) != 0)
        return -1;
    b.label = r->no_label;
    if (net_eval(r->net, &b, r->p->params, &unused, err) != 0)
        return -1;
    output = net_get_outputs(r->net);
    for (size_t i = 0; i < s->n; i++)
        if (answer(r, i, output + i * (size_t)r->p->m->n_outputs, err) != 0)
            return -1;
    samples_drop(s, 0);
    return r->p->flush(r->p->ctx, err);
}

int
predict(const struct predict_job *p, struct err *err)
{
    struct predictor r;
    struct inputs in;
    int more = init(&r, p, err);

    inputs_init(&in, p->m, p->path, p->n_paths);
    if (more == 0)
        do {
            more = inputs_next(&in, &r.samples, err);
            if (more == 1 && (samples_read_photos(&r.samples, &p->m->photo,
                                                  r.pool, err) != 0 ||
                              compute(&r, err) != 0))
                more = -1;
        } while (more == 1);
    inputs_release(&in);
    release(&r);
    return more;
}
