/* SPDX-License-Identifier: Apache-2.0 */
/* The counts of how far each tensor has come in an exchange. */
#include "tap.h"

#include "base/mem.h"
#include "base/rng.h"
#include "core/sum/prefixes.h"

static void
longer_prefixes_are_found(struct rng *rng)
{
    static struct segment seg[1000];
    const struct segtab t = {.seg = seg, .n = ARRAY_LEN(seg)};
    struct prefixes ahead, behind;
    bool are_equal = true;

    for (size_t i = 0; i < t.n; i++)
        seg[i].count = 4;
    if (prefixes_init(&ahead, &t, NULL) != 0 ||
        prefixes_init(&behind, &t, NULL) != 0)
        abort();
    for (int round = 0; round < 2000; round++) {
        for (int k = 0; k < 2; k++)
            prefixes_raise(&ahead, rng_below(rng, ARRAY_LEN(seg)),
                           rng_below(rng, 5));
        for (size_t i = 0; (i = prefixes_find_ahead(&ahead, &behind, i)) < t.n;)
            prefixes_raise(&behind, i, ahead.count[i]);
        are_equal &= !memcmp(ahead.count, behind.count, t.n * sizeof(size_t));
    }
    ok(are_equal, "each longer prefix among many tensors is found");
    prefixes_release(&ahead);
    prefixes_release(&behind);
}

int
main(void)
{
    struct rng rng;

    rng_init(&rng, tap_seed(1));
    longer_prefixes_are_found(&rng);
    return done();
}
