/* SPDX-License-Identifier: Apache-2.0 */
/* How ebsp_cut divides samples by shares. */
#include "base/rng.h"
#include "tap.h"

#include <ebsp/client.h>

#define MEMBERS 6

struct cut {
    struct ebsp_member member[MEMBERS];
    uint32_t n, least;
    uint64_t samples, count[MEMBERS], left;
};

static struct cut
draw_cut(struct rng *rng, bool has_limits)
{
    struct cut c = {.n = 1 + (uint32_t)rng_below(rng, MEMBERS), .least = 1};

    c.samples = rng_below(rng, 200);
    if (has_limits)
        c.least += (uint32_t)rng_below(rng, 8);
    for (uint32_t i = 0; i < c.n; i++) {
        c.member[i].share = (uint32_t)rng_below(rng, 20) + !has_limits;
        if (has_limits && rng_below(rng, 2))
            c.member[i].most = c.least + (uint32_t)rng_below(rng, 40);
    }
    c.left =
        ebsp_cut(c.member, sizeof *c.member, c.n, c.least, c.samples, c.count);
    return c;
}

static void
test_cut_limits(uint64_t seed)
{
    bool adds_up = true, keeps_limits = true, uses_room = true;
    struct rng rng;

    rng_init(&rng, seed);
    for (int k = 0; k < 5000; k++) {
        struct cut c = draw_cut(&rng, true);
        uint64_t sum = c.left;

        for (uint32_t i = 0; i < c.n; i++) {
            const struct ebsp_member *m = &c.member[i];
            uint64_t count = c.count[i];

            sum += count;
            keeps_limits &=
                count == 0 || (m->share > 0 && (!m->most || count <= m->most) &&
                               (count >= c.least || count == c.samples));
            uses_room &= c.left == 0 || m->share == 0 || count == m->most ||
                         (count == 0 && c.samples < (uint64_t)c.least * c.n);
        }
        adds_up &= sum == c.samples;
    }
    ok(adds_up, "every sample is given out or left over");
    ok(keeps_limits, "counts keep the limits, and a resting member gets none");
    ok(uses_room, "samples are left only if no member has room");
}

static void
test_cut_proportion(uint64_t seed)
{
    bool is_fair = true;
    struct rng rng;

    rng_init(&rng, seed);
    for (int k = 0; k < 5000; k++) {
        struct cut c = draw_cut(&rng, false);
        uint64_t shares = 0;

        for (uint32_t i = 0; i < c.n; i++)
            shares += c.member[i].share;
        for (uint32_t i = 0; i < c.n && c.samples >= shares; i++)
            is_fair &= c.count[i] >= c.samples * c.member[i].share / shares;
        is_fair &= c.left == 0;
    }
    ok(is_fair, "without limits each member gets its quota, rounded down");
}

int
main(void)
{
    uint64_t seed = tap_seed(1);

    test_cut_limits(seed);
    test_cut_proportion(seed);
    return done();
}
