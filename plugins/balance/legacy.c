/* SPDX-License-Identifier: Apache-2.0 */
/* The shares and rests of a program up to version 1.3 of balance, and up to 1.1
 * of auto.  A worker rests only when it has clearly prolonged many rounds or
 * gets no whole mini-batch, and the lead never does.  Up to balance 1.8 and
 * auto 1.6 the length of a trainer's trial is guessed here, too.  Stored runs
 * replay by these rules, so none of them may change. */
#include "balance/balance.h"

#include <math.h>

#define USELESS        1.5 /* times the round that the others need alone */
#define USELESS_ROUNDS 8
/* On a busy machine a few short rounds look useless by chance, and a rest and a
 * return cost more than they have. */
#define USELESS_NS 2e9

/* Before each worker is timed COST_FEW times, only such a gain is no noise. */
#define EARLY_GAIN 0.25
/* A trainer times some windows of whole mini-batches and then tries to cut
 * them, if the windows are too short to be divided well. */
#define ROUNDS_BEFORE_CUT 12
#define CUT_ROUNDS        20
#define SHORT_WINDOW      10 /* mini-batches for each worker but the first */

void
legacy_time_push(struct balance *b, const struct ebsp_event *e)
{
    struct worker *w = &b->workers[e->worker];
    struct work work = lockstep_get_work(b, e);

    if (work.is_new_kind) {
        w->cost = (struct cost){0};
        w->lockstep.n_useless = 0;
    }
    if (work.share > 0)
        cost_observe(&w->cost, work.share, balance_get_time(b, e) / work.times);
    if (e->flags & EBSP_SHARE_LEADS)
        w->lockstep.rests = 0;
}

/* True if the program may soon try to cut the mini-batches that it has computed
 * whole for so many rounds. */
static int
awaits_cut(const struct balance *b, uint64_t n_rounds)
{
    const struct lockstep *l = &b->lockstep;

    return l->window > 0 && n_rounds < ROUNDS_BEFORE_CUT &&
           b->total >= 2 * (uint64_t)b->n_present &&
           l->window + SHORT_WINDOW < SHORT_WINDOW * b->n_present;
}

int
legacy_puts_off_rests(const struct balance *b)
{
    const struct lockstep *l = &b->lockstep;

    if (b->version < BALANCE_EAGER)
        return awaits_cut(b, l->n_whole_rounds);
    return lockstep_is_frozen(b) || awaits_cut(b, l->n_rounds) ||
           (l->window == 0 && l->has_had_window && l->n_of_kind < CUT_ROUNDS);
}

static int
leads(const struct worker *w)
{
    return (w->lockstep.flags & EBSP_SHARE_LEADS) != 0;
}

static int
may_rest(const struct balance *b, const struct worker *w)
{
    return b->leaves_out && !leads(w) && !legacy_puts_off_rests(b);
}

/* The round would be shortest, round_ns, without this worker.  is_spare: there
 * are more workers than whole mini-batches. */
static void
leave_out(const struct balance *b, struct worker *w, const struct part *p,
          double round_ns, int is_spare)
{
    struct member *m = &w->lockstep;
    double own_ns = cost_time(&p->cost, lockstep_get_least(b, w));
    int is_useless = (is_spare || own_ns > USELESS * round_ns) && !leads(w);

    w->order = lockstep_get_least(b, w);
    if (m->n_useless == 0)
        m->wasted_ns = 0;
    m->wasted_ns += own_ns - round_ns;
    m->n_useless = is_useless ? m->n_useless + 1 : 0;
    m->rests = may_rest(b, w) && m->n_useless >= USELESS_ROUNDS &&
               (is_spare || b->version < BALANCE_RESTS_LATE ||
                m->wasted_ns >= USELESS_NS);
}

/* Like lockstep_collect.  Whole mini-batches are divided after one timed step,
 * and without a limit. */
static uint32_t
collect(struct balance *b, struct split_goal *goal)
{
    uint32_t n;

    if (b->lockstep.window == 0)
        return lockstep_collect(b, COST_FEW, goal);
    n = lockstep_collect(b, 1, goal);
    for (struct part *p = b->parts; p < b->parts + n; p++) {
        p->most = 0;
        if (!cost_is_known(&b->workers[p->worker].cost))
            goal->gain = fmax(goal->gain, EARLY_GAIN);
    }
    return n;
}

void
legacy_choose(struct balance *b)
{
    struct split_goal goal = {
        .least = !b->leaves_out, .gain = b->gain, .is_steady = 1};
    uint32_t n = collect(b, &goal), window = b->lockstep.window;
    double round_ns = n > 0 ? split(b->parts, n, &goal) : 0;

    for (const struct part *p = b->parts; p < b->parts + n; p++) {
        struct worker *w = &b->workers[p->worker];

        if (p->samples == 0) {
            leave_out(b, w, p, round_ns, window > 0 && n > window);
        } else {
            w->order = p->samples;
            w->lockstep.n_useless = 0;
        }
    }
    for (struct worker *w = b->workers; w < b->workers + b->n_workers; w++)
        if (n > 0 && lockstep_takes_part(w) && lockstep_lacks_room(b, w))
            w->lockstep.rests = may_rest(b, w);
}
