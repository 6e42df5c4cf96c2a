/* SPDX-License-Identifier: Apache-2.0 */
/* The shares that balance wants in lockstep, and the cut by them. */
#include "balance/balance.h"
#include "base/rng.h"
#include "tap.h"

#include <ebsp/client.h>

#include <stdbool.h>

/* ---- ebsp_cut ------------------------------------------------------------ */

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

/* ---- the policy ---------------------------------------------------------- */

#define WORKERS 4
#define TOTAL   128

/* Worker 0 leads. */
struct rig {
    double ms[WORKERS]; /* for a sample */
    uint32_t least, most[WORKERS];
    bool is_untimed, keeps_all;
    struct worker worker[WORKERS];
    struct part parts[WORKERS];
    struct balance b;
};

static uint32_t
get_share(const struct rig *r, uint32_t i)
{
    return r->worker[i].order ? r->worker[i].order : TOTAL / WORKERS;
}

static void
run_rounds(struct rig *r, int n)
{
    r->b = (struct balance){.workers = r->worker,
                            .parts = r->parts,
                            .n_workers = WORKERS,
                            .smallest = 1,
                            .steps = 1,
                            .leaves_out = !r->keeps_all,
                            .gain = 0.05};
    while (n-- > 0) {
        for (uint32_t i = 0; i < WORKERS; i++) {
            struct ebsp_event e = {
                .worker = i,
                .samples = get_share(r, i),
                .steps = 1,
                .interval_ns = (int64_t)(r->ms[i] * 1e6) * get_share(r, i),
                .total = TOTAL,
                .least = r->least,
                .most = r->most[i],
                .flags = (i == 0 ? EBSP_SHARE_LEADS : 0) |
                         (r->is_untimed ? EBSP_SHARE_UNTIMED : 0)};

            r->worker[i].state = WAITING;
            lockstep_observe(&r->b, &e);
        }
        lockstep_choose(&r->b);
    }
}

static void
test_growth(void)
{
    struct rig r = {.ms = {1, 13, 13, 13}};
    bool grows_in_steps = true;

    for (int k = 0; k < 20; k++) {
        uint32_t before = get_share(&r, 0);

        run_rounds(&r, 1);
        grows_in_steps &= 2 * get_share(&r, 0) <= 3 * before + 1;
    }
    ok(grows_in_steps, "a share grows by at most a half at a time");
    ok(get_share(&r, 0) == 104 && get_share(&r, 1) == 8,
       "until all workers finish together");
}

static void
test_limits(void)
{
    struct rig limited = {.ms = {1, 13, 13, 13}, .most = {38}};
    struct rig untimed = {.ms = {1, 13, 13, 13}, .is_untimed = true};

    run_rounds(&limited, 20);
    ok(get_share(&limited, 0) == 38 && get_share(&limited, 1) == 30,
       "the others compute what a worker has no room for");
    run_rounds(&untimed, 20);
    ok(untimed.worker[0].order == 0, "untimed steps change no share");
}

static void
test_rest(void)
{
    struct rig slow = {.ms = {1, 1, 1, 100}, .least = 4};
    struct rig kept = {.ms = {1, 1, 1, 100}, .least = 4, .keeps_all = true};
    struct rig busy = {.ms = {0.01, 0.01, 0.01, 1}, .least = 4};
    struct rig lead = {.ms = {100, 1, 1, 1}, .least = 4};

    run_rounds(&slow, 7);
    ok(!slow.worker[3].lockstep.rests && get_share(&slow, 3) == 4,
       "a useless worker first gets its smallest share");
    run_rounds(&slow, 8);
    ok(slow.worker[3].lockstep.rests, "and then rests");
    run_rounds(&busy, 100);
    ok(!busy.worker[3].lockstep.rests, "short steps have to waste seconds");
    run_rounds(&busy, 600);
    ok(busy.worker[3].lockstep.rests, "which many of them do");
    run_rounds(&kept, 30);
    ok(!kept.worker[3].lockstep.rests, "but not with leave_out=0");
    run_rounds(&lead, 30);
    ok(!lead.worker[0].lockstep.rests && get_share(&lead, 0) == 4,
       "the lead never rests");
}

/* ---- whole mini-batches -------------------------------------------------- */

/* Worker 0 leads. */
struct windows {
    uint32_t n, size;   /* workers, and samples in a mini-batch */
    double ms[WORKERS]; /* for a mini-batch */
    uint32_t most[WORKERS];
    struct worker worker[WORKERS];
    struct part parts[WORKERS];
    struct balance b;
};

static void
run_window(struct windows *r, uint32_t length)
{
    struct ebsp_member member[WORKERS] = {{0}};
    uint64_t count[WORKERS];

    if (!r->b.workers)
        r->b = (struct balance){.workers = r->worker,
                                .parts = r->parts,
                                .n_workers = r->n,
                                .n_present = r->n,
                                .smallest = 1,
                                .steps = 1,
                                .leaves_out = 1,
                                .gain = 0.05};
    for (uint32_t i = 0; i < r->n; i++)
        if (!r->worker[i].lockstep.rests && !r->most[i])
            member[i].share = r->worker[i].order ? r->worker[i].order : 1;
    (void)ebsp_cut(member, sizeof *member, r->n, 1, length, count);
    for (uint32_t i = 0; i < r->n; i++) {
        double passes = count[i] > 0 ? (double)count[i] : 1;
        struct ebsp_event e = {
            .worker = i,
            .samples = count[i] * r->size,
            .steps = length,
            .interval_ns = (int64_t)(r->ms[i] * 1e6 * passes),
            .total = r->size,
            .most = r->most[i],
            .flags = EBSP_SHARE_WHOLE | (i == 0 ? EBSP_SHARE_LEADS : 0)};

        r->worker[i].state = WAITING;
        lockstep_observe(&r->b, &e);
    }
    r->b.n_whole_rounds++;
    lockstep_choose(&r->b);
}

static void
run_windows(struct windows *r, uint32_t length, int n)
{
    while (n-- > 0)
        run_window(r, length);
}

static void
test_whole(void)
{
    struct windows two = {2, 4, .ms = {100, 250}};
    struct windows spare = {3, 1, .ms = {100, 120, 100}};
    struct windows cuttable = {3, 6, .ms = {100, 120, 100}};
    struct windows small = {2, 4, .ms = {100, 100}, .most = {0, 3}};

    run_window(&two, 14);
    ok(two.worker[0].order == 10 && two.worker[1].order == 4,
       "one timed window divides 14 whole mini-batches by speed");
    run_windows(&two, 14, 3);
    run_window(&two, 3);
    ok(two.worker[0].order == 10 && two.worker[1].order == 4,
       "a short last window leaves the shares as they are");
    run_window(&two, 3);
    ok(two.worker[0].order + two.worker[1].order <= 4,
       "windows that stay short are divided anew");
    run_windows(&spare, 2, 11);
    ok(spare.worker[1].lockstep.rests && !spare.worker[2].lockstep.rests,
       "of more workers than mini-batches the slowest rests");
    run_windows(&cuttable, 2, 11);
    ok(!cuttable.worker[1].lockstep.rests, "but not before a cut can be tried");
    run_window(&cuttable, 2);
    ok(cuttable.worker[1].lockstep.rests, "which takes 12 rounds");
    run_windows(&small, 14, 2);
    ok(small.worker[0].order == 14 && small.worker[1].lockstep.rests,
       "a worker without room for a whole mini-batch rests");
}

int
main(void)
{
    uint64_t seed = tap_seed(1);

    test_cut_limits(seed);
    test_cut_proportion(seed);
    test_growth();
    test_limits();
    test_rest();
    test_whole();
    return done();
}
