/* SPDX-License-Identifier: Apache-2.0 */
/* Times the lead on a whole mini-batch, while the others stay members.
 *
 * No share shows how fast a worker is alone.  Dividing a pass takes time that
 * passes for computing, and the kernels of a GPU may wait for their launches.
 * A rest would show it, but the others must then catch up.  So if much time is
 * at stake, they get no samples for a single round.  A lead that wins this solo
 * gets a second one before the others have to rest, because its mini-batch may
 * have been a short one. */
#include "balance/balance.h"

#include <math.h>

#define MOST_SOLOS     2
#define LEAST_STAKE_NS 1e8

/* It must be known to have room, and the step must consist of one pass. */
static struct worker *
find_soloist(struct balance *b)
{
    if (b->lockstep.window > 0 || b->steps > 1 || !rest_is_possible(b))
        return NULL;
    for (struct worker *w = b->workers; w < b->workers + b->n_workers; w++)
        if (lockstep_takes_part(w) && (w->lockstep.flags & EBSP_SHARE_LEADS) &&
            w->lockstep.proven >= b->total && w->lockstep.busy.n > 0 &&
            w->lockstep.last_share < b->total &&
            !cost_is_known(&w->lockstep.alone))
            return w;
    return NULL;
}

/* At best the lead alone needs no longer than it computes for its share. */
static int
is_due(struct balance *b, const struct member *lead, double round_ns)
{
    struct solo *s = &b->lockstep.solo;
    struct cost_line busy = cost_get(&lead->busy);

    if (s->n > 0)
        return s->n < MOST_SOLOS && b->lockstep.possible.n > 0;
    s->spent_ns += round_ns;
    s->at_stake_ns +=
        round_ns - fdim(cost_time(&busy, (double)lead->last_share), HIDDEN_NS);
    return b->lockstep.possible.n > 0 ||
           s->at_stake_ns >= fmax(LEAST_STAKE_NS, SLACK * s->spent_ns);
}

/* New shares would put it off, because their first steps are not timed. */
static int
is_rest_near(const struct wasted_time *t)
{
    return t->n > 0 && t->n < FEW_ROUNDS;
}

int
solo_choose(struct balance *b)
{
    struct solo *s = &b->lockstep.solo;
    double round_ns = lockstep_get_last_round(b);
    const struct worker *lead = find_soloist(b);

    if (!lead || b->n_present < 2 || round_ns == 0 || s->is_awaited)
        return 0;
    if (!is_due(b, &lead->lockstep, round_ns))
        return s->n > 0 && is_rest_near(&b->lockstep.by_workers);
    s->worker = (uint32_t)(lead - b->workers);
    s->is_on = s->is_awaited = 1;
    return 1;
}

/* A loader that reads ahead brings the solo some rounds late. */
int
solo_observe(struct balance *b, const struct ebsp_event *e)
{
    struct solo *s = &b->lockstep.solo;

    if (!s->is_awaited || e->worker != s->worker || e->samples != e->total)
        return 0;
    s->is_awaited = 0;
    s->n++;
    s->total = e->total;
    s->ns = fmax(s->ns, (double)(e->compute_ns + e->data_ns));
    return 1;
}

int
solo_spares(const struct balance *b, uint32_t worker)
{
    return b->lockstep.solo.is_on && worker != b->lockstep.solo.worker;
}

double
solo_get_time(const struct balance *b, const struct worker *w)
{
    const struct solo *s = &b->lockstep.solo;
    int holds = w == &b->workers[s->worker] && s->total == b->total &&
                !cost_is_known(&w->lockstep.alone);

    return holds ? s->ns : 0;
}
