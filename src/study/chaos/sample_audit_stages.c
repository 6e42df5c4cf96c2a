/* SPDX-License-Identifier: Apache-2.0 */
/* In a run with stages each mini-batch of an update is added once for each
 * stage.  Until that update, the audit notes the stage in place of the shard,
 * which is always 0 there. */
#include "study/chaos/sample_audit_impl.h"

#include "base/err.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int
by_batch_and_stage(const void *x, const void *y)
{
    const struct batch *a = x, *b = y;

    if (a->epoch != b->epoch)
        return a->epoch < b->epoch ? -1 : 1;
    if (a->first != b->first)
        return a->first < b->first ? -1 : 1;
    return a->shard < b->shard ? -1 : a->shard > b->shard;
}

/* A round in which a worker was caught is repeated, and only its last attempt
 * counts. */
static int
keep_last_attempt(struct sample_audit *o, const struct event *e,
                  struct err *err)
{
    struct batches *all = &o->added;
    uint64_t samples = 0;
    size_t first = all->n;

    o->is_distrusted = false;
    while (first > 0 && samples / o->n_stages < (uint64_t)e->commit.samples)
        samples += all->v[--first].count;
    if (first == 0)
        return jcur_fail(&e->at, err,
                         "a worker was caught, but the round was not repeated");
    all->n -= first;
    memmove(all->v, all->v + first, all->n * sizeof *all->v);
    return 0;
}

/* Leaves one entry of each mini-batch. */
static int
join_stages(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct batches *all = &o->added;
    size_t n = 0;

    if (o->is_distrusted && keep_last_attempt(o, e, err) != 0)
        return -1;
    if (all->n > 0)
        qsort(all->v, all->n, sizeof *all->v, by_batch_and_stage);
    for (size_t i = 0; i < all->n; i += o->n_stages) {
        const struct batch b = all->v[i];

        for (uint32_t k = 0; k < o->n_stages; k++)
            if (i + k == all->n || all->v[i + k].shard != k ||
                all->v[i + k].epoch != b.epoch ||
                all->v[i + k].first != b.first ||
                all->v[i + k].count != b.count)
                return jcur_fail(&e->at, err,
                                 "epoch %u, samples from %" PRIu64
                                 ": not added once for each of %u stages",
                                 b.epoch, b.first, o->n_stages);
        all->v[n++] = b;
    }
    all->n = n;
    return 0;
}

int
sample_audit_take_stages(struct sample_audit *o, const struct event *e,
                         struct err *err)
{
    struct rank *r;

    if (e->kind == EVENT_CAUGHT || e->kind == EVENT_RUN)
        o->is_distrusted = e->kind == EVENT_CAUGHT;
    if (e->kind == EVENT_COMMIT)
        return join_stages(o, e, err);
    if (e->kind != EVENT_PUSH && e->kind != EVENT_PASSED)
        return 0;
    r = sample_audit_get_rank(o, e->rank, err);
    if (!r)
        return -1;
    if (e->kind == EVENT_PASSED) /* only the sum that has it is added */
        r->order.n = 0;
    for (size_t i = 0; i < r->order.n; i++)
        r->order.v[i].shard = e->task / 2;
    return 0;
}
