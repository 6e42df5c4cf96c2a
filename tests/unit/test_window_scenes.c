/* SPDX-License-Identifier: Apache-2.0 */
/* The planner of windows with simulated members: how fast they are, and that
 * faults neither repeat a mini-batch nor leave a member waiting. */
#include "tap.h"
#include "window_rig.h"

#define WINDOWS 120

#define FOUR .n = 4, .batches = 16, .pass_ns = (100 * MS)
#define THREE                                                                  \
    .n = 3, .batches = 16, .pass_ns = 100 * MS, .speed = {1, 0.5, 0.25}
#define LENGTHS .spread = 0.8, .fixed_ns = (10 * MS)
#define TEXTS   LENGTHS, .noise = 0.03
#define NEAR    .round_trip_ns = (0.3 * MS)
#define FAR     .round_trip_ns = (40 * MS)

static uint64_t seed;

/* The opponents need no messages and hide all of the exchange but its round
 * trip.  LONGEST knows every time beforehand. */
enum way { COUNTS, QUEUE, LONGEST, PLANNER, N_WAYS };

static const struct race {
    const char *name;
    struct scene scene;
    enum way opponent;
    double part; /* of its speed that the planner must reach */
    bool is_first;
} races[] = {
    {"texts", {FOUR, TEXTS, NEAR}, LONGEST, 0.97, false},
    {"texts, unequal workers", {THREE, TEXTS, NEAR}, LONGEST, 0.97, false},
    {"texts, 40 ms", {FOUR, TEXTS, FAR}, LONGEST, 0.96, false},
    {"texts, a long exchange",
     {FOUR, TEXTS, NEAR, .hides = true, .exchange_ns = 60 * MS},
     LONGEST,
     0.94,
     false},
    {"texts, a long exchange, 40 ms",
     {FOUR, TEXTS, FAR, .hides = true, .exchange_ns = 60 * MS},
     LONGEST,
     0.94,
     false},
    {"texts, costly loading",
     {FOUR, TEXTS, NEAR, .is_unloaded = true, .load_ns = 5 * MS},
     QUEUE,
     0.96,
     false},
    {"texts, the first window", {FOUR, TEXTS, NEAR}, LONGEST, 0.94, true},
    {"texts, unequal workers, the first window",
     {THREE, TEXTS, NEAR},
     QUEUE,
     0.95,
     true},
    {"unforeseeable", {FOUR, NEAR, .noise = 0.8}, QUEUE, 0.97, false},
    {"unforeseeable, hidden exchange",
     {FOUR, NEAR, .noise = 0.8, .hides = true},
     QUEUE,
     0.97,
     false},
    {"unforeseeable, 10 ms",
     {FOUR, .round_trip_ns = 10 * MS, .noise = 0.8},
     QUEUE,
     0.94,
     false},
    {"unforeseeable, 40 ms", {FOUR, FAR, .noise = 0.8}, QUEUE, 0.90, false},
    {"unforeseeable, unequal workers",
     {THREE, NEAR, .noise = 0.8},
     QUEUE,
     0.98,
     false},
    {"equal costs", {FOUR, NEAR, .noise = 0.01}, COUNTS, 0.998, false},
    {"equal costs, 40 ms", {FOUR, FAR, .noise = 0.01}, COUNTS, 0.99, false},
    {"stalls", {FOUR, NEAR, .stalls = 0.025}, QUEUE, 0.98, false},
    {"texts and stalls",
     {FOUR, TEXTS, NEAR, .stalls = 0.025},
     QUEUE,
     0.98,
     false},
};

static double
time_opponent(const struct rig *r, enum way way)
{
    double end[RIG_MEMBERS] = {0}, last = 0;
    uint32_t order[RIG_BATCHES], n = r->scene.batches;

    for (uint32_t b = 0, i; b < n; b++) {
        for (i = b; way == LONGEST && i > 0 &&
                    rig_get_cost(r, order[i - 1], 0) < rig_get_cost(r, b, 0);
             i--)
            order[i] = order[i - 1];
        order[i] = b;
    }
    for (uint32_t i = 0; i < n; i++) {
        uint32_t b = order[i], best = i % r->scene.n;

        for (uint32_t m = 0; way != COUNTS && m < r->scene.n; m++)
            if (end[m] + (way == LONGEST) * rig_get_cost(r, b, m) <
                end[best] + (way == LONGEST) * rig_get_cost(r, b, best))
                best = m;
        end[best] += rig_get_cost(r, b, best);
        last = fmax(last, end[best]);
    }
    return last + r->scene.round_trip_ns;
}

/* Unforeseeable passes need more runs for the same error of the mean. */
static uint32_t
count_runs(const struct race *race)
{
    if (race->is_first)
        return WINDOWS / 2;
    return race->scene.noise > 0.5 && race->scene.round_trip_ns > MS ? 8 : 2;
}

static void
test_race(const struct race *race)
{
    uint32_t runs = count_runs(race), faults = 0, moved = 0;
    uint32_t windows = race->is_first ? 1 : WINDOWS / 2;
    double ns[N_WAYS] = {0}, alone = 0;

    for (uint32_t run = 0; run < runs; run++) {
        struct rig *r = rig_new(race->scene, rng_hash(seed, run, 0));

        for (uint32_t i = 0; i < windows; i++) {
            ns[PLANNER] += rig_run_window(r);
            for (enum way way = COUNTS; way < PLANNER; way++)
                ns[way] += time_opponent(r, way);
            for (uint32_t b = 0; b < r->scene.batches; b++)
                alone += rig_get_cost(r, b, 0);
        }
        faults += r->n_left + r->n_twice + r->n_stuck + r->n_refused;
        moved += r->n_moved;
        rig_free(r);
    }
    ok(faults == 0 && race->part * ns[PLANNER] <= ns[race->opponent],
       "%s: speed %.2f (counts %.2f, queue %.2f, longest first %.2f), %.1f "
       "moves, %u faults",
       race->name, alone / ns[PLANNER], alone / ns[COUNTS], alone / ns[QUEUE],
       alone / ns[LONGEST], (double)moved / (runs * windows), faults);
}

static struct rig *
run(struct rig *r, int windows)
{
    while (windows-- > 0)
        rig_run_window(r);
    return r;
}

static void
test_equal_workers(void)
{
    struct rig *r =
        run(rig_new((struct scene){FOUR, NEAR, .noise = 0.01}, seed), 20);
    uint32_t n_unequal = 0;

    is_int(r->n_moved, 0, "equal costs move nothing");
    ok(fabs(window_get_work(r->planner, 0) - 4) < 0.01,
       "their work is their count");
    rig_free(r);

    /* Noise can make a worker look slow, so this scene has none. */
    r = run(rig_new((struct scene){FOUR, LENGTHS, NEAR}, seed), 3);
    for (uint32_t i = 0; i < 40; i++)
        n_unequal +=
            window_get_share(run(r, 1)->planner, i % 4) != WINDOW_FULL_SHARE;
    is_int(n_unequal, 0, "long texts make no worker look slow");
    rig_free(r);

    r = run(rig_new((struct scene){.n = 4, .batches = 16, .pass_ns = MS, NEAR},
                    seed),
            2);
    r->n_grants = 0;
    is_int(run(r, 5)->n_grants, 0, "very short passes need no grants");
    rig_free(r);
}

static void
test_slow_worker(void)
{
    struct scene scene = {FOUR, NEAR, .speed = {1, 1, 0.5, 0.05}};
    struct rig *r = run(rig_new(scene, seed), 2);
    uint32_t n_passes = 0;

    for (int i = 0; i < 20; i++)
        n_passes += run(r, 1)->member[3].n_passes;
    ok(n_passes <= 3,
       "a worker that would end last is only timed now and then");
    ok(abs((int)window_get_share(r->planner, 2) - 500) < 50,
       "shares follow speeds");
    r->scene.speed[3] = 1;
    ok(run(r, 20)->member[3].n_passes >= 4,
       "it is used again when it has become fast");
    rig_free(r);
}

static void
test_small_card(void)
{
    struct scene scene = {FOUR, TEXTS, NEAR, .room = {0, MEDIAN_SIZE}};
    struct rig *r = run(rig_new(scene, seed), 40);

    ok(r->n_failed <= 5, "a small card fails only %u times", r->n_failed);
    ok(r->n_left <= r->n_failed, "the others compute what it cannot hold");
    ok(r->advice[1].most_size > MEDIAN_SIZE / 2,
       "it goes on with short mini-batches");
    rig_free(r);
}

static double
draw(struct rng *rng, double most)
{
    return rng_below(rng, 2) ? most * rng_unit(rng) : 0;
}

static struct scene
draw_scene(struct rng *rng, bool has_faults)
{
    struct scene s = {.n = 1 + (uint32_t)rng_below(rng, RIG_MEMBERS)};

    s.batches = 1 + (uint32_t)rng_below(rng, 24);
    s.pass_ns = MS + draw(rng, 100 * MS);
    s.spread = draw(rng, 1);
    s.noise = draw(rng, 1);
    s.round_trip_ns = draw(rng, 50 * MS);
    s.load_ns = draw(rng, 20 * MS);
    s.exchange_ns = draw(rng, 100 * MS);
    s.stalls = draw(rng, 0.1);
    s.is_unloaded = rng_below(rng, 2);
    s.hides = has_faults && rng_below(rng, 2);
    s.losses = has_faults * draw(rng, 0.1);
    s.pauses = has_faults * draw(rng, 0.2);
    for (uint32_t i = 0; i < s.n; i++) {
        s.speed[i] = 1 - draw(rng, 0.95);
        s.room[i] = has_faults * (uint64_t)draw(rng, 3 * MEDIAN_SIZE);
    }
    return s;
}

static void
test_random_scenes(void)
{
    uint32_t twice = 0, stuck = 0, refused = 0, left = 0;
    struct rng rng;

    rng_init(&rng, seed);
    for (int i = 0; i < 2 * WINDOWS; i++) {
        bool has_faults = i % 3;
        struct scene scene = draw_scene(&rng, has_faults);
        struct rig *r = run(rig_new(scene, rng_u64(&rng)), 5);

        twice += r->n_twice;
        stuck += r->n_stuck;
        refused += r->n_refused;
        left += has_faults ? 0 : r->n_left;
        rig_free(r);
    }
    is_int(twice, 0, "no mini-batch is computed twice");
    is_int(stuck, 0, "no member waits for good");
    is_int(refused, 0, "honest members are believed");
    is_int(left, 0, "without faults no mini-batch is left");
}

int
main(void)
{
    seed = tap_seed(1);
    for (size_t i = 0; i < sizeof races / sizeof *races; i++)
        test_race(&races[i]);
    test_equal_workers();
    test_slow_worker();
    test_small_card();
    test_random_scenes();
    return done();
}
