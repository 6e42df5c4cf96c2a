/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out how the time of a worker depends on its share.
 *
 * A GPU that mostly waits for the launches of its kernels takes as long for a
 * whole mini-batch as for half of it, so it is faster alone.  Equal shares
 * never show that, and small changes drown in the noise.  A probe therefore
 * makes the largest share much larger for a few rounds.  If these take hardly
 * longer, rest.c tries a worker alone.  The workers' costs learn from a probe
 * as from any other change. */
#include "balance/balance.h"

#include <math.h>

#define PROBE_ROUNDS 5    /* of which the first two may be untimed */
#define LEAST_GROWTH 1.25 /* that says more than the usual changes */
#define BACK_OFF     4 /* each probe waits so many times as long as the last */

/* With many small kernels the time HIDDEN_NS grows to this part of a round,
 * which is too rare to probe for, but counts once a probe is made. */
#define HIDDEN_PART 0.33
/* Beyond so many times the usual a round has a pause in it, for example to save
 * a model, which a worker alone would make as well. */
#define PAUSE 2

static struct part *
find_largest(const struct balance *b, uint32_t n)
{
    struct part *largest = b->parts;

    for (struct part *p = b->parts; p < b->parts + n; p++)
        if (p->order > largest->order)
            largest = p;
    return largest;
}

static void
count_round(struct balance *b, const struct part *largest, double round_ns)
{
    double usual_ns =
        cost_time(&largest->cost, largest->order) + machines_get_usual_waste(b);

    stake_count(&b->lockstep.probe.stake, &b->workers[largest->worker].lockstep,
                largest->order, fmin(round_ns, PAUSE * usual_ns));
}

/* A program that has compiled its first size will compile the probe's, too. */
static double
get_price(const struct lockstep *l, const struct part *largest)
{
    double round_ns = cost_time(&largest->cost, largest->order);
    double compile_ns = l->first_ns >= COMPILE_NS ? l->first_ns : 0;

    return PROBE_ROUNDS * (GROWTH - 1) * round_ns +
           fmax(l->new_size_ns, compile_ns);
}

/* Noise can spoil a probe, so it is repeated until the worker has been alone.
 * A large change of its share that has shown little fixed time serves as the
 * first one.
 *
 * SLACK of the time is at stake if steps are shorter than HIDDEN_NS / SLACK =
 * 50 ms, or if waiting and the exchange make up the difference.  A probe costs
 * 2.5 rounds or more, so CURIOSITY allows the first after about 250. */
static int
is_due(const struct balance *b, const struct part *largest)
{
    const struct probe *probe = &b->lockstep.probe;
    const struct member *m = &b->workers[largest->worker].lockstep;
    int seems_proportional = start_has_change(&m->busy.changes, LEAST_GROWTH) &&
                             m->busy.start < SLACK * largest->order;
    double n = fmax(probe->n, seems_proportional);

    return !cost_is_known(&m->alone) && b->lockstep.solo.n == 0 &&
           stake_is_high(&probe->stake, NOISY_NS) &&
           CURIOSITY * probe->stake.spent_ns >=
               pow(BACK_OFF, n) * get_price(&b->lockstep, largest);
}

/* The others give samples in proportion to what they can spare.  Returns false,
 * and changes nothing, if the largest share cannot grow enough. */
static int
shift_shares(struct balance *b, uint32_t n, const struct part *largest,
             uint32_t least)
{
    double spare = 0, moved;

    for (const struct part *p = b->parts; p < b->parts + n; p++)
        spare += p == largest ? 0 : fdim(p->order, least);
    moved = fmin(floor(GROWTH * largest->order), largest->most);
    moved = fmin(moved - largest->order, spare);
    if (moved < fmax(1, (LEAST_GROWTH - 1) * largest->order))
        return 0;
    b->workers[largest->worker].order = largest->order + (uint32_t)moved;
    for (const struct part *p = b->parts; p < b->parts + n; p++) {
        struct worker *w = &b->workers[p->worker];
        double own = fdim(p->order, least), given;

        w->lockstep.in_force = p->order;
        if (p == largest)
            continue;
        given = own > 0 ? round(moved * own / spare) : 0;
        w->order = p->order - (uint32_t)given;
        moved -= given;
        spare -= own;
    }
    return 1;
}

/* The line through the usual time and `even_ns` reaches the whole mini-batch
 * just where it has used up all that is at stake. */
static void
begin(struct balance *b, uint32_t n, const struct part *largest)
{
    struct probe *probe = &b->lockstep.probe;
    double moved = b->workers[largest->worker].order - largest->order;
    double missing = fmax((double)b->total - largest->order, moved);
    double own_ns = cost_time(&largest->cost, largest->order);
    double at_stake_ns = probe->stake.ns / (double)probe->stake.n +
                         fdim(HIDDEN_PART * own_ns, HIDDEN_NS);

    *probe = (struct probe){.n = probe->n + 1,
                            .worker = largest->worker,
                            .share = largest->order,
                            .n_workers = n,
                            .n_unjudged = PROBE_ROUNDS,
                            .usual_ns =
                                probe->stake.spent_ns / (double)probe->stake.n,
                            .last_round = b->lockstep.n_rounds + PROBE_ROUNDS,
                            .even_ns = own_ns + at_stake_ns * moved / missing};
}

/* A majority of the probe's rounds decides.  They may come late, because a
 * loader reads ahead. */
static void
judge_round(struct balance *b)
{
    struct probe *probe = &b->lockstep.probe;
    const struct member *m = &b->workers[probe->worker].lockstep;

    if (probe->n_unjudged == 0 || m->last_ns == 0 ||
        (double)m->last_share < LEAST_GROWTH * probe->share)
        return;
    probe->n_unjudged--;
    if (m->last_ns < probe->even_ns && ++probe->n_fast > PROBE_ROUNDS / 2) {
        probe->wants_trial = 1;
        probe->n_unjudged = 0;
    }
}

static void
restore_shares(struct balance *b, uint32_t n)
{
    for (const struct part *p = b->parts; p < b->parts + n; p++)
        b->workers[p->worker].order = b->workers[p->worker].lockstep.in_force;
}

int
probe_choose(struct balance *b)
{
    struct lockstep *l = &b->lockstep;
    struct probe *probe = &l->probe;
    struct split_goal goal = {.smallest = 1};
    double round_ns = lockstep_get_last_round(b);
    const struct part *largest;
    uint32_t n;

    /* Shares must not freeze in the middle of a probe. */
    if (l->freeze > 0 || l->window > 0 || !rest_is_possible(b))
        return 0;
    n = lockstep_collect(b, COST_FEW, &goal);
    if (n < 2)
        return 0;
    judge_round(b);
    if (l->n_rounds <= probe->last_round && n == probe->n_workers) {
        l->is_probing = l->n_rounds < probe->last_round;
        if (!l->is_probing)
            restore_shares(b, n);
        return 1;
    }
    largest = find_largest(b, n);
    if (round_ns > 0)
        count_round(b, largest, round_ns);
    if (!is_due(b, largest) || !shift_shares(b, n, largest, goal.smallest))
        return 0;
    begin(b, n, largest);
    l->is_probing = 1;
    return 1;
}
