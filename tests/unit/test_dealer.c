/* SPDX-License-Identifier: Apache-2.0 */
/* Dealing the mini-batches of programs, on drawn runs. */
#include "base/rng.h"
#include "core/ledger/dealer.h"
#include "tap.h"

#define RUNS        300
#define EPOCHS      3
#define MAX_BATCHES 40
#define MAX_WORKERS 6

struct table {
    struct dealer d;
    uint32_t batches, workers, ahead[MAX_WORKERS];
    int used[EPOCHS][MAX_BATCHES];
};

static void
begin(struct table *t, struct rng *rng, bool in_turns)
{
    uint32_t start[] = {0, 1 + (uint32_t)rng_below(rng, MAX_BATCHES)};
    struct assign *a =
        assign_new(&(struct shards){.n = 1, .start = start}, 1, EPOCHS, NULL);

    *t = (struct table){.batches = start[1],
                        .workers = 1 + (uint32_t)rng_below(rng, MAX_WORKERS)};
    if (!a || dealer_init(&t->d, a, t->workers, NULL) != 0)
        abort();
    t->d.in_turns = in_turns;
    for (uint32_t w = 0; w < t->workers; w++) {
        t->d.queue[w].takes_part = true;
        t->ahead[w] = (uint32_t)rng_below(rng, 9);
    }
}

/* Returns the number of the mini-batch. */
static uint64_t
use_oldest(struct table *t, struct prefetch_queue *h)
{
    struct data_cursor at = h->v[0].at;

    t->used[at.epoch][at.first]++;
    assign_done(t->d.assign, &at);
    prefetch_queue_remove(h, 1);
    return at.first;
}

/* Was each used once? */
static bool
end(struct table *t)
{
    bool once = true;

    for (uint32_t i = 0; i < EPOCHS * t->batches; i++)
        once &= t->used[i / t->batches][i % t->batches] == 1;
    assign_free(t->d.assign);
    dealer_release(&t->d);
    return once;
}

static bool
is_round_in_order(struct table *t, uint32_t epoch, uint32_t first)
{
    bool right = true;

    for (uint32_t w = 0; w < t->workers; w++)
        right &= dealer_fill(&t->d, w, 1 + t->ahead[w], epoch, NULL) == 0;
    for (uint32_t w = 0; w < t->workers; w++) {
        struct prefetch_queue *h = &t->d.queue[w];

        right &=
            h->n > 0 ? use_oldest(t, h) == first + w : first + w >= t->batches;
    }
    return right;
}

static bool
play_rounds(struct rng *rng)
{
    struct table t;
    bool right = true;

    begin(&t, rng, true);
    for (uint32_t epoch = 0; epoch < EPOCHS; epoch++)
        for (uint32_t first = 0; first < t.batches; first += t.workers)
            right &= is_round_in_order(&t, epoch, first);
    return end(&t) && right;
}

static bool
play_faults(struct rng *rng)
{
    struct table t;
    int r = 0;

    begin(&t, rng, rng_below(rng, 2));
    while (r == 0 && (assign_has(t.d.assign, 0) || dealer_has_dealt(&t.d))) {
        uint32_t w = (uint32_t)rng_below(rng, t.workers);
        uint64_t deed = rng_below(rng, 8);
        struct prefetch_queue *h = &t.d.queue[w];

        r = dealer_fill(&t.d, w, 1 + t.ahead[w],
                        assign_peek_epoch(t.d.assign, 0), NULL);
        if (h->n == 0 || deed == 0)
            r |= dealer_give_back(&t.d, w, h->n, NULL);
        else if (deed == 1)
            r |= dealer_pass_on(&t.d, w, NULL);
        else
            (void)use_oldest(&t, h);
    }
    return end(&t) && r == 0;
}

/* A worker that is lost starts from the beginning, and one that has passed the
 * last step waits for that. */
static bool
play_steps(struct rng *rng)
{
    uint32_t start[] = {0, INT32_MAX};
    struct assign *a =
        assign_new(&(struct shards){.n = 1, .start = start}, 1, 1, NULL);
    struct table t = {0};
    uint64_t first[MAX_WORKERS] = {0};
    bool right = true;

    if (!a || dealer_init(&t.d, a, MAX_WORKERS, NULL) != 0)
        abort();
    while (assign_get_done(a) < MAX_BATCHES) {
        uint32_t w = (uint32_t)rng_below(rng, MAX_WORKERS);
        struct prefetch_queue *h = &t.d.queue[w];
        uint64_t next = assign_peek_from(a, first[w]);

        if (h->n == 0) {
            right &= dealer_fill_from(&t.d, w, 1, first[w], NULL) == 0 &&
                     h->v->at.first == next && next >= first[w];
        } else if (rng_below(rng, 4) == 0) {
            right &= dealer_give_back(&t.d, w, 1, NULL) == 0;
            first[w] = 0;
        } else if (h->v->at.first < MAX_BATCHES) {
            first[w] = use_oldest(&t, h) + 1;
        }
    }
    for (uint32_t i = 0; i < MAX_BATCHES; i++)
        right &= t.used[0][i] == 1;
    return end(&t) && right;
}

int
main(void)
{
    int rounds = 0, faults = 0, steps = 0;
    struct rng rng;

    rng_init(&rng, tap_seed(15));
    for (int i = 0; i < RUNS; i++) {
        rounds += play_rounds(&rng);
        faults += play_faults(&rng);
        steps += play_steps(&rng);
    }
    is_int(rounds, RUNS, "a round uses the next ones, however far each reads");
    is_int(faults, RUNS, "each is used once with lost workers and bad pushes");
    is_int(steps, RUNS,
           "each whole step is taken once, and no worker goes back");
    return done();
}
