/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/shared/samples.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "core/step/shared/coded.h"

static size_t
get_class(const struct data_split *s, uint32_t i)
{
    return s->label ? (size_t)s->label[s->row ? s->row[i] : i] : 0;
}

/* Deals n places to the classes in turns.  A class that has no more samples is
 * passed over, so n must not be more than all have together. */
static void
deal(size_t *quota, const size_t *size, size_t n_classes, size_t n)
{
    while (n > 0) {
        size_t n_open = 0, each;

        for (size_t c = 0; c < n_classes; c++)
            n_open += quota[c] < size[c];
        each = n_open > 0 && n > n_open ? n / n_open : 1;
        for (size_t c = 0; c < n_classes && n > 0; c++) {
            const size_t left = size[c] - quota[c];
            const size_t more = left < each ? left : each;

            quota[c] += more;
            n -= more;
        }
    }
}

/* Fills `chosen` with n samples at random, equally many of each class. */
static int
choose(uint32_t *chosen, size_t n, const struct dataset *d, uint64_t seed,
       struct err *err)
{
    const struct data_split *all = &d->train;
    const size_t n_classes = all->label ? (size_t)d->n_classes : 1;
    size_t *quota = mem_alloc(2 * n_classes, sizeof *quota);
    uint32_t *order = mem_alloc(all->n, sizeof *order);
    struct rng rng;

    if (!quota || !order) {
        mem_free(quota);
        mem_free(order);
        return err_nomem(err);
    }
    for (uint32_t i = 0; i < all->n; i++) {
        order[i] = i;
        quota[n_classes + get_class(all, i)]++;
    }
    deal(quota, quota + n_classes, n_classes, n);
    rng_init(&rng, seed);
    rng_shuffle(&rng, order, all->n);
    for (size_t i = 0; i < all->n; i++)
        if (quota[get_class(all, order[i])] > 0) {
            quota[get_class(all, order[i])]--;
            *chosen++ = order[i];
        }
    mem_free(order);
    mem_free(quota);
    return 0;
}

int
shared_samples_init(struct shared_samples *s, const struct job *job,
                    const struct dataset *data, struct err *err)
{
    /* With the job's own seed they would be shuffled like its first shard. */
    const uint64_t seed = rng_hash(job->seed, RNG_SHARED, 0);
    const struct assign_config one_shard = {.kind = ASSIGN_DYNAMIC};
    const struct augment_config unchanged = {0};

    *s = (struct shared_samples){.n = job->shared.n, .batch = job->batch};
    if (shards_init(&s->shard, &one_shard, 1, NULL, s->n, 0, seed, err) != 0)
        return -1;
    if (job->shared.is_coded) {
        s->coded = coded_new(job, data, err);
        if (s->coded)
            s->loader = loader_new(s->coded, &s->shard, &unchanged, seed, err);
    } else if (choose(s->shard.member, s->n, data, seed, err) == 0) {
        s->loader = loader_new(data, &s->shard, &job->augment, seed, err);
    }
    return s->loader ? 0 : -1;
}

void
shared_samples_release(struct shared_samples *s)
{
    loader_free(s->loader);
    dataset_free(s->coded);
    shards_release(&s->shard);
}

int
shared_samples_load(struct shared_samples *s, uint64_t number,
                    struct net_batch *b, struct err *err)
{
    const uint32_t per_pass = (s->n - 1) / s->batch + 1;
    const uint32_t first = (uint32_t)(number % per_pass) * s->batch;
    const struct data_cursor at = {
        .epoch = (uint32_t)(number / per_pass),
        .first = first,
        .count = s->n - first < s->batch ? s->n - first : s->batch};

    return loader_train(s->loader, &at, b, err);
}
