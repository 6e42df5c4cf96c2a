/* SPDX-License-Identifier: Apache-2.0 */
/* Training samples that are held out for validation, of any kind of data. */
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "data/sets/kind.h"
#include "data/sets/test_share.h"
#include "data/sets/windows.h"

int
hold_out_read(const struct jcur *data, double *share, struct err *err)
{
    *share = 0;
    return jcur_num_or(data, "validation", 0, TEST_SHARE_MAX, share, err);
}

/* Fills `row` with the samples that stay, then with those held out.  Returns
 * how many stay. */
static size_t
divide(const struct data_split *all, double share, uint64_t seed,
       uint64_t *of_class, uint32_t *row)
{
    size_t n_stay = 0, n_out = 0;

    for (uint32_t i = 0; i < all->n; i++) {
        size_t class = all->label ? (size_t)all->label[i] : 0;

        if (test_share_has(share, seed, class, of_class[class]++))
            row[all->n - ++n_out] = i;
        else
            row[n_stay++] = i;
    }
    return n_stay;
}

/* The first n_stay samples of d->held are for training. */
static void
part(struct dataset *d, size_t n_stay)
{
    d->validation = d->train;
    d->validation.n = d->train.n - n_stay;
    d->validation.row = d->held + n_stay;
    d->train.n = n_stay;
    d->train.row = d->held;
}

static int
take_set_aside(struct dataset *d, struct err *err)
{
    d->held = mem_alloc(d->train.n, sizeof *d->held);
    if (!d->held)
        return err_nomem(err);
    for (uint32_t i = 0; i < d->train.n; i++)
        d->held[i] = i;
    part(d, d->train.n - d->n_set_aside);
    return 0;
}

int
dataset_hold_out(struct dataset *d, const struct jcur *data, uint64_t seed,
                 struct err *err)
{
    struct jcur at = jcur_key(data, "validation");
    size_t n = d->train.n, n_stay;
    int64_t own = (int64_t)seed;
    uint64_t *of_class;
    double share;

    if (hold_out_read(data, &share, err) != 0 ||
        jcur_int_or(data, "seed", 0, INT64_MAX, &own, err) != 0)
        return -1;
    if (d->type == DATA_TOKENS)
        return windows_cut(d, data, share, err);
    if (d->n_set_aside > 0)
        return take_set_aside(d, err);
    if (share == 0)
        return 0;
    if (share * (double)n < 1)
        return jcur_fail(&at, err, "%g of %zu training samples is none", share,
                         n);
    of_class = mem_alloc((size_t)d->n_classes + 1, sizeof *of_class);
    d->held = mem_alloc(n, sizeof *d->held);
    if (!of_class || !d->held) {
        mem_free(of_class);
        return err_nomem(err);
    }
    n_stay = divide(&d->train, share, rng_hash((uint64_t)own, RNG_HOLD_OUT, 0),
                    of_class, d->held);
    mem_free(of_class);
    if (n_stay == n)
        return jcur_fail(
            &at, err, "no class has enough samples for a share of %g", share);
    part(d, n_stay);
    return 0;
}

uint64_t
dataset_get_split_hash(const struct dataset *d)
{
    if (d->validation.n == 0)
        return d->hash;
    if (d->type == DATA_TOKENS)
        return rng_hash(d->hash, d->train.span, d->validation.span);
    return data_hash_bytes(d->hash, d->held,
                           (d->train.n + d->validation.n) * sizeof *d->held);
}
