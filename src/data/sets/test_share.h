/* SPDX-License-Identifier: Apache-2.0 */
/* Which samples are for testing, in data that do not say it: the same share of
 * each class, at random by seed, and known while samples are still being read.
 */
#ifndef EBSP_DATA_SETS_TEST_SHARE_H
#define EBSP_DATA_SETS_TEST_SHARE_H

#include "base/rng.h"

#include <math.h>

#define TEST_SHARE_DEFAULT 0.2
#define TEST_SHARE_MIN     0.001
#define TEST_SHARE_MAX     0.9

/* Every 1 / share samples have one for testing, anywhere among them: where the
 * nth of these groups begins. */
static inline uint64_t
test_share_group(double share, uint64_t n)
{
    return (uint64_t)ceil((double)n / share);
}

/* Where the nth group has the one for testing; *end is behind the group. */
static inline uint64_t
test_share_draw(double share, uint64_t seed, uint64_t class, uint64_t group,
                uint64_t *end)
{
    uint64_t from = test_share_group(share, group);

    *end = test_share_group(share, group + 1);
    return from +
           rng_hash(rng_hash(seed, class, RNG_DATA), group, 0) % (*end - from);
}

/* Is it for testing: the kth sample, from 0, of a class, which any number
 * stands for? */
static inline bool
test_share_has(double share, uint64_t seed, uint64_t class, uint64_t k)
{
    uint64_t group = (uint64_t)((double)k * share), end;

    while (test_share_group(share, group) > k) /* rounded up */
        group--;
    while (test_share_group(share, group + 1) <= k) /* rounded down */
        group++;
    return k == test_share_draw(share, seed, class, group, &end);
}

/* test_share_next answers as test_share_has does, for the samples of one class
 * in their order. This is its state. */
struct test_share {
    uint64_t k, group, drawn, end; /* of the group that k is in */
};

static inline bool
test_share_next(struct test_share *s, double share, uint64_t seed,
                uint64_t class)
{
    if (s->k == s->end)
        s->drawn = test_share_draw(share, seed, class, s->group++, &s->end);
    return s->k++ == s->drawn;
}

#endif
