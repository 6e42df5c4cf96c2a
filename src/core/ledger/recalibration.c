/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/recalibration.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/store/store.h"

#include <string.h>

static int
prepare(struct recalibration *r, struct err *err)
{
    const struct job *j = r->job;
    size_t n = job_get_segments(j)->n_floats;

    if (r->net)
        return 0;
    recalibration_release(r); /* what a failed attempt has left */
    if (vec_need(&r->params, n, err) != 0 ||
        vec_need(&r->gradient, n, err) != 0 ||
        shards_init_for(&r->all,
                        &(struct assign_config){.kind = ASSIGN_DYNAMIC}, 1,
                        r->data, j->seed, err) != 0)
        return -1;
    r->loader = loader_new(r->data, &r->all, r->augment, j->seed, err);
    if (r->loader)
        r->net = net_new(
            j->graph, &(struct net_options){.threads = (int)j->threads}, err);
    return r->net ? 0 : -1;
}

/* Makes the statistics the mean of those of the first `n` mini-batches.  A step
 * leaves those of its own in the gradient. */
static void
take_statistics(struct recalibration *r, size_t n)
{
    const struct segtab t = graph_get_layer_segments(r->job->graph);

    for (const struct segment *s = t.seg; s < t.seg + t.n; s++) {
        float *mean = r->params + s->offset;

        if (s->kind != SEGMENT_STAT || s->frozen)
            continue;
        if (n == 1)
            memcpy(mean, r->gradient + s->offset, s->count * sizeof *mean);
        else
            vec_add_difference(mean, 1 / (float)n, r->gradient + s->offset,
                               mean, s->count);
    }
}

/* The mini-batches are whole ones of the first epoch, as training sees them:
 * shuffled and augmented. */
const float *
recalibration_run(struct recalibration *r, const float *params,
                  const atomic_bool *stop, struct err *err)
{
    size_t n_samples = r->data->train.n;
    struct data_cursor at = {.count = r->job->batch < n_samples
                                          ? r->job->batch
                                          : (uint32_t)n_samples};

    if (r->job->recalibrate == 0)
        return params;
    if (prepare(r, err) != 0)
        return NULL;
    memcpy(r->params, params,
           job_get_segments(r->job)->n_floats * sizeof *params);
    for (; at.first < r->job->recalibrate && at.first + at.count <= n_samples;
         at.first += at.count) {
        struct net_batch b;
        struct net_result result;

        if (stop && atomic_load(stop)) {
            err_set(err, ERR_FAIL, "not evaluated: the run ended");
            return NULL;
        }
        if (loader_train(r->loader, &at, &b, err) != 0 ||
            net_step(r->net, &b, params, r->gradient, NULL, &result, err) != 0)
            return NULL;
        take_statistics(r, at.first / at.count + 1);
    }
    return r->params;
}

int
recalibration_apply(struct recalibration *r, struct store *s, struct err *err)
{
    const float *params = recalibration_run(r, store_peek(s), NULL, err);

    if (!params)
        return -1;
    return params == store_peek(s) ? 0 : store_replace(s, params, err);
}

void
recalibration_release(struct recalibration *r)
{
    net_free(r->net);
    loader_free(r->loader);
    shards_release(&r->all);
    mem_free(r->params);
    mem_free(r->gradient);
    *r = (struct recalibration){
        .job = r->job, .data = r->data, .augment = r->augment};
}
