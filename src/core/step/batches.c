/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/batches.h"

#include "base/err.h"
#include "base/mem.h"

int
step_batches_init(struct step_batches *b, const struct job *job,
                  const struct dataset *data, const struct shards *shards,
                  struct err *err)
{
    *b = (struct step_batches){.n_positions = graph_get_positions(job->graph),
                               .n_classes = data->n_classes};
    for (size_t i = 0; i < ARRAY_LEN(b->v); i++) {
        b->v[i].loader =
            loader_new(data, shards, &job->augment, job->seed, err);
        if (!b->v[i].loader)
            return -1;
    }
    return 0;
}

void
step_batches_release(struct step_batches *b)
{
    for (size_t i = 0; i < ARRAY_LEN(b->v); i++) {
        loader_free(b->v[i].loader);
        mem_free(b->v[i].false_labels.v);
    }
}

static const struct net_batch *
load(const struct step_batches *b, struct step_batch *to,
     const struct msg_cursor *at, const struct lie *lie, struct err *err)
{
    const struct data_cursor cursor = {.epoch = at->epoch,
                                       .shard = at->shard,
                                       .first = at->first,
                                       .count = at->count};

    to->at = *at;
    if (loader_train(to->loader, &cursor, &to->batch, err) != 0 ||
        lie_change_labels(lie, &to->batch, to->batch.n * b->n_positions,
                          b->n_classes, &to->false_labels, err) != 0)
        return NULL;
    return &to->batch;
}

static bool
is_same(const struct msg_cursor *a, const struct msg_cursor *b)
{
    return a->epoch == b->epoch && a->shard == b->shard &&
           a->first == b->first && a->count == b->count;
}

const struct net_batch *
step_batches_take(struct step_batches *b, const struct msg_cursor *at,
                  const struct lie *lie, struct err *err)
{
    bool is_loaded = b->has_next && is_same(&b->v[!b->now].at, at);

    b->has_next = false;
    if (!is_loaded)
        return load(b, &b->v[b->now], at, lie, err);
    b->now = !b->now;
    return &b->v[b->now].batch;
}

const struct net_batch *
step_batches_load_next(struct step_batches *b, const struct msg_cursor *at,
                       const struct lie *lie)
{
    const struct net_batch *next =
        load(b, &b->v[!b->now], at, lie, &(struct err)ERR_INIT);

    b->has_next = next != NULL;
    return next;
}
