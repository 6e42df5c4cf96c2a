/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the planner of windows, and its answers to single calls. */
#include "base/buf.h"
#include "base/rng.h"
#include "tap.h"
#include "window/planner.h"

#include <math.h>

#define MS 1000000

static struct rng rng;

static uint32_t
draw(uint32_t below)
{
    return (uint32_t)rng_below(&rng, below);
}

/* ---- the assignment ------------------------------------------------------ */

enum { JOBS = 8, MACHINES = 4 };

static double
look_up(const void *table, uint32_t job, uint32_t machine)
{
    return ((const double *)table)[job * MACHINES + machine];
}

/* Tries every machine for each job from this one on. */
static double
search_all(struct assignment *a, uint32_t job, double last, double best)
{
    if (job == a->n_jobs || last >= best)
        return fmin(last, best);
    for (uint32_t m = 0; m < a->n_machines; m++) {
        double *ready = &a->machine[m].ready, before = *ready;

        *ready += look_up(a->context, job, m);
        best = search_all(a, job + 1, fmax(last, *ready), best);
        *ready = before;
    }
    return best;
}

static double
compare_with_best(void)
{
    double cost[JOBS * MACHINES], slowness[MACHINES], best, last = 0;
    struct assign_job job[JOBS];
    struct assign_machine machine[MACHINES];
    struct assignment a = {job, machine, 1 + draw(JOBS), 0, look_up, cost, 0};

    a.n_machines = 2 + draw(MACHINES - 1);
    for (uint32_t m = 0; m < MACHINES; m++) {
        slowness[m] = 1 << draw(3);
        machine[m].ready = 2 * rng_unit(&rng);
    }
    for (uint32_t j = 0; j < JOBS; j++) {
        double length = exp(0.8 * rng_normal(&rng));
        uint32_t home = draw(a.n_machines);

        job[j] = (struct assign_job){
            .id = j, .machine = home, .home = home, .length = length};
        for (uint32_t m = 0; m < MACHINES; m++)
            cost[j * MACHINES + m] =
                m == 1 && length > 2 ? HUGE_VAL : 0.1 + length * slowness[m];
    }
    best = search_all(&a, 0, 0, HUGE_VAL);
    assign_search(&a);
    for (const struct assign_job *j = job; j < job + a.n_jobs; j++) {
        machine[j->machine].ready += look_up(cost, j->id, j->machine);
        last = fmax(last, machine[j->machine].ready);
    }
    return last / best;
}

static void
test_assignment(void)
{
    double mean = 0, worst = 0;

    for (int i = 0; i < 1000; i++) {
        double ratio = compare_with_best();

        mean += ratio / 1000;
        worst = fmax(worst, ratio);
    }
    ok(mean < 1.005 && worst < 1.25,
       "plans take %.4f times as long as the best ones, and %.3f at worst",
       mean, worst);
}

/* ---- costs --------------------------------------------------------------- */

static double
time_text(double tokens)
{
    return 10 * MS + 1e5 * tokens + 50 * tokens * tokens;
}

static struct terms
make_text(double tokens)
{
    uint64_t n = (uint64_t)tokens;

    return costs_get_terms(
        &(struct ebsp_pass){.samples = 1, .elements = {n, n, 1}});
}

static void
teach(struct costs *c, uint32_t rank, int n, uint32_t most, double slowness)
{
    while (n-- > 0) {
        double tokens = 50 + draw(most - 50);
        struct terms terms = make_text(tokens);

        costs_see(c, &terms);
        costs_learn(c, rank, &terms,
                    slowness * time_text(tokens) *
                        (1 + 0.01 * rng_normal(&rng)));
    }
}

static void
expect_cost(const struct costs *c, uint32_t rank, double slowness,
            const char *what)
{
    double worst = 0;

    for (int tokens = 200; tokens <= 2000; tokens += 200) {
        struct terms terms = make_text(tokens);

        worst = fmax(worst, fit_get_distance(costs_predict(c, rank, &terms),
                                             slowness * time_text(tokens)));
    }
    ok(worst < 0.15, "%s, within %.3f", what, worst);
}

static void
test_costs(void)
{
    struct costs c;

    if (!costs_init(&c, 3))
        abort();
    teach(&c, 0, 1, 2000, 30);
    teach(&c, 0, 11, 2000, 1);
    expect_cost(&c, 0, 1, "a curve is learned despite a slow first pass");
    expect_cost(&c, 2, 1, "a newcomer is taken to be like the others");
    teach(&c, 0, 10, 2000, 1);
    teach(&c, 1, 4, 400, 4);
    expect_cost(&c, 1, 4, "a worker with short texts borrows the curve");
    teach(&c, 0, 2, 2000, 10);
    expect_cost(&c, 0, 1, "two stalls change nothing");
    teach(&c, 0, 10, 2000, 1);
    ok(c.worker[0].scatter < 0.05, "nor do they count as scatter");
    teach(&c, 0, 4, 2000, 2);
    expect_cost(&c, 0, 2, "four slow passes are a new speed");
    costs_free(&c);
}

/* ---- single calls -------------------------------------------------------- */

static struct window_planner *
open_window(uint32_t n, uint32_t batches)
{
    struct window_planner *p = window_new(n);
    struct window_member member[64];

    for (uint32_t i = 0; i < n; i++)
        member[i] = (struct window_member){i, 0};
    if (!p || !window_open(p, 0, batches, member, n, 0))
        abort();
    return p;
}

static bool
tell(struct window_planner *p, uint32_t rank, uint32_t batch, uint32_t state,
     uint64_t size)
{
    struct ebsp_pass pass = {batch, state, 1, {size}, 0};

    return window_tell(p, 0, rank, &pass, 1, 0, 0);
}

/* "1:5!." is a forced grant of mini-batch 5 to rank 1, which is then closed. */
static void
expect(struct window_planner *p, const char *wanted, const char *what)
{
    const struct window_decision *d;
    struct buf text = BUF_INIT(256);

    for (uint32_t n = window_decide(p, 0, &d); n > 0; n--, d++) {
        buf_addf(&text, " %u:", d->rank);
        if (d->batch != WINDOW_NO_BATCH)
            buf_addf(&text, "%u", d->batch);
        buf_addf(&text, "%s%s", d->flags & EBSP_GRANT_FORCED ? "!" : "",
                 d->is_closed ? "." : "");
    }
    is_str(text.len > 0 ? text.data + 1 : "", wanted, what);
    buf_release(&text);
}

static void
test_order(void)
{
    struct window_planner *p = open_window(3, 4);

    for (uint32_t b = 0; b < 4; b++)
        tell(p, 0, b, EBSP_PASS_OFFERED, 0);
    window_tell(p, 0, 1, NULL, 0, 0, 0);
    expect(p, "0:0 1:3", "a holder gets its first one, and another the last");
    ok(!tell(p, 1, 0, EBSP_PASS_OFFERED, 0), "nobody offers what another has");
    window_lose(p, 0);
    window_pause(p, 2);
    tell(p, 1, 3, EBSP_PASS_ENDED, 0);
    expect(p, "1:2", "the offers of a lost member are granted");
    tell(p, 1, 2, EBSP_PASS_ENDED, 0);
    expect(p, "1:1.", "but not its grant, and the close comes unasked");
    window_tell(p, 0, 1, NULL, 0, EBSP_PASSES_DONE, 0);
    window_tell(p, 0, 2, NULL, 0, 0, 0);
    expect(p, "2:1.", "DONE gives back a grant, and news ends a pause");
    window_free(p);
}

/* Rank 0 needs 10 ms for a pass and stalls, and rank 1 needs 50 ms. */
static void
test_overdue(void)
{
    struct window_planner *p = open_window(2, 4);
    int64_t now = 0, granted_at = 0;

    for (uint32_t i = 0; i < 2; i++) {
        struct ebsp_pass pass = {
            i, EBSP_PASS_ENDED, 1, {9}, (10 + 40 * i) * MS};

        window_tell(p, 0, i, &pass, 1, 0, 0);
    }
    tell(p, 0, 2, EBSP_PASS_BEGUN, 9);
    tell(p, 0, 3, EBSP_PASS_OFFERED, 9);
    for (; now < 100 * MS; now = window_get_wake(p)) {
        const struct window_decision *d;

        for (uint32_t n = window_decide(p, now, &d); n > 0; n--, d++)
            if (d->batch == 3 && d->rank == 1)
                granted_at = now;
    }
    ok(granted_at > 20 * MS,
       "a slow member takes over only from an overdue one");
    window_free(p);
}

static void
test_memory(void)
{
    struct window_planner *p = open_window(2, 2);

    tell(p, 0, 0, EBSP_PASS_NO_MEMORY, 900);
    tell(p, 1, 1, EBSP_PASS_NO_MEMORY, 500);
    expect(p, "0:0! 1:.", "what fits nowhere is forced on the roomiest");
    window_free(p);
}

static void
check_successor(void (*leave)(struct window_planner *p, uint32_t rank),
                const char *wanted, const char *what)
{
    struct window_planner *p = open_window(1, 1);

    tell(p, 0, 0, EBSP_PASS_NO_MEMORY, 900);
    leave(p, 0);
    window_open(p, 0, 1, &(struct window_member){0}, 1, 0);
    tell(p, 0, 0, EBSP_PASS_OFFERED, 900);
    expect(p, wanted, what);
    window_free(p);
}

static void
test_successors(void)
{
    check_successor(window_lose, "0:0!.", "a new process keeps the limit");
    check_successor(window_forget, "0:0.", "another device has none");
}

/* ---- lies ---------------------------------------------------------------- */

enum { LIARS = 4, BATCHES = 12, UNTOLD = LIARS + 1, OFFERED };

static uint64_t
draw_any(void)
{
    uint32_t shift = draw(80);

    return shift < 64 ? rng_u64(&rng) >> shift : shift % 2 * UINT64_MAX;
}

/* Returns the number of wrong answers to arbitrary calls. */
static uint32_t
lie_for_a_window(struct window_planner *p)
{
    struct window_member member[LIARS];
    uint32_t holder[BATCHES + 1], n_wrong = 0;
    bool is_out[LIARS + 1] = {0};
    int64_t now = (int64_t)draw_any();

    for (uint32_t i = 0; i < LIARS; i++)
        member[i] = (struct window_member){LIARS - 1 - i, (int64_t)draw_any()};
    for (uint32_t b = 0; b <= BATCHES; b++)
        holder[b] = UNTOLD;
    window_open(p, now, BATCHES, member, LIARS, (int64_t)draw_any());
    for (int i = 0; i < 80; i++) {
        struct ebsp_pass pass = {.batch = draw(BATCHES + 1)};
        uint32_t rank = draw(LIARS + 1), *of = &holder[pass.batch];
        const struct window_decision *d;

        pass.state = draw(2) ? EBSP_PASS_OFFERED : draw(7);
        pass.samples = draw_any();
        pass.ns = (int64_t)draw_any();
        for (int k = 0; k < EBSP_PASS_SIZES; k++)
            pass.elements[k] = draw_any();
        now = draw(50) ? now : (int64_t)draw_any();
        if (window_tell(p, now, rank, &pass, 1, draw(2) * EBSP_PASSES_STAY,
                        pass.ns)) {
            n_wrong += *of < LIARS && *of != rank;
            *of = pass.state == EBSP_PASS_OFFERED ||
                          pass.state == EBSP_PASS_NO_MEMORY
                      ? OFFERED
                      : rank;
        }
        if (draw(20) == 0)
            window_pause(p, rank);
        if (draw(200) == 0) {
            window_lose(p, rank);
            is_out[rank] = true;
        }
        for (uint32_t n = window_decide(p, now, &d); n > 0; n--, d++) {
            if (d->batch != WINDOW_NO_BATCH) {
                n_wrong += holder[d->batch] != OFFERED || is_out[d->rank];
                holder[d->batch] = d->rank;
            }
            is_out[d->rank] |= d->is_closed;
        }
        n_wrong += window_get_wake(p) <= now ||
                   !isfinite(window_get_work(p, rank)) ||
                   window_get_share(p, rank) > WINDOW_FULL_SHARE;
    }
    return n_wrong;
}

static void
test_lies(void)
{
    struct window_planner *p = open_window(LIARS, 1);
    const struct window_member member[] = {{0, 0}, {0, 0}, {LIARS, 0}};
    uint32_t n_wrong = 0;

    ok(!window_open(p, 0, EBSP_MAX_PLANNED + 1, member, 1, 0) &&
           !window_open(p, 0, 1, member, 2, 0) &&
           !window_open(p, 0, 1, member + 1, 2, 0) &&
           !tell(p, 0, 0, EBSP_PASS_OFFERED, 1),
       "impossible windows stay shut");
    for (int i = 0; i < 500; i++)
        n_wrong += lie_for_a_window(p);
    is_int(n_wrong, 0,
           "whatever members say, each offer is granted at most once");
    window_free(p);
}

/* ---- the largest window -------------------------------------------------- */

static void
test_effort(void)
{
    enum { MEMBERS = 64, DECISIONS = 1000 };
    struct window_planner *p = open_window(MEMBERS, EBSP_MAX_PLANNED);
    static struct window_decision grant[EBSP_MAX_PLANNED];
    uint32_t n_grants = 0;

    for (uint32_t b = 0; b < EBSP_MAX_PLANNED; b++)
        tell(p, b % MEMBERS, b, EBSP_PASS_OFFERED, 100 + b);
    for (uint32_t i = 0; i < DECISIONS; i++) {
        const struct window_decision *d;
        struct ebsp_pass pass = {.state = EBSP_PASS_ENDED};

        for (uint32_t n = window_decide(p, 0, &d); n > 0; n--, d++)
            if (d->batch != WINDOW_NO_BATCH)
                grant[n_grants++] = *d;
        pass.batch = grant[i].batch;
        pass.ns = (int64_t)time_text(100 + pass.batch);
        window_tell(p, 0, grant[i].rank, &pass, 1, 0, 0);
    }
    ok(n_grants >= DECISIONS &&
           p->plan.effort / DECISIONS < 3 * EBSP_MAX_PLANNED,
       "a decision in the largest window predicts each cost only a few times");
    window_free(p);
}

int
main(void)
{
    rng_init(&rng, tap_seed(1));
    test_assignment();
    test_costs();
    test_order();
    test_overdue();
    test_memory();
    test_successors();
    test_lies();
    test_effort();
    return done();
}
