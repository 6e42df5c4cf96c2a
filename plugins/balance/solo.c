/* SPDX-License-Identifier: Apache-2.0 */
/* Times the lead on a whole mini-batch, while the others stay members.
 *
 * No share shows how fast a worker is alone.  Dividing a pass takes time that
 * passes for computing, and the kernels of a GPU may wait for their launches.
 * A rest would show it, but the others must then catch up.  So if much time is
 * at stake, they get no samples for a single round.  A lead that wins this solo
 * gets a second one before the others have to rest, because its mini-batch may
 * have been a short one.
 *
 * A run that only estimates its gain asks for solos.  It gets one in every
 * second round, because two in a row would make the others leave. */
#include "balance/balance.h"

#include <math.h>

#define MOST_SOLOS     2
#define LEAST_STAKE_NS 1e8
/* The time of such a lead alone is no standard for the run. */
#define TOO_SLOW 1.25

static int
is_asked(const struct worker *w)
{
    return (w->lockstep.flags & EBSP_SHARE_WANTS_SOLOS) != 0;
}

/* Unasked, the lead must be known to have room, and a window needs no solo. */
static int
may_play(const struct balance *b, const struct worker *lead)
{
    const struct member *m = &lead->lockstep;

    if (is_asked(lead))
        return (m->most == 0 || m->most >= b->total) &&
               rest_get_slowness(b, lead) < TOO_SLOW;
    return b->lockstep.window == 0 && m->proven >= b->total &&
           !cost_is_known(&m->alone) && b->lockstep.solo.n_awaited == 0;
}

static struct worker *
find_soloist(struct balance *b)
{
    if (b->steps > 1 || !rest_is_possible(b))
        return NULL;
    for (struct worker *w = b->workers; w < b->workers + b->n_workers; w++)
        if (lockstep_takes_part(w) && (w->lockstep.flags & EBSP_SHARE_LEADS) &&
            w->lockstep.busy.n > 0 &&
            w->lockstep.last_share < lockstep_get_total(b) && may_play(b, w))
            return w;
    return NULL;
}

static int
is_due(struct balance *b, const struct member *lead, double round_ns)
{
    struct solo *s = &b->lockstep.solo;

    if (s->n > 0)
        return s->n < MOST_SOLOS && b->lockstep.possible.n > 0;
    stake_count(&s->stake, lead, (double)lead->last_share, round_ns);
    return b->lockstep.possible.n > 0 ||
           stake_is_high(&s->stake, LEAST_STAKE_NS);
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

    if (!lead || b->n_present < 2 || (round_ns == 0 && !is_asked(lead)))
        return 0;
    if (!is_asked(lead) && !is_due(b, &lead->lockstep, round_ns))
        return s->n > 0 && is_rest_near(&b->lockstep.by_workers);
    s->worker = (uint32_t)(lead - b->workers);
    s->is_on = 1;
    s->n_awaited++;
    return 1;
}

/* A loader that reads ahead brings the solo some rounds late. */
int
solo_observe(struct balance *b, const struct ebsp_event *e)
{
    struct solo *s = &b->lockstep.solo;

    if (s->n_awaited == 0 || e->worker != s->worker ||
        e->samples != e->steps * e->total)
        return 0;
    s->n_awaited--;
    s->n++;
    s->total = e->total;
    s->ns =
        fmax(s->ns, (double)(e->compute_ns + e->data_ns) / (double)e->steps);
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

    return holds ? s->ns * fmax(b->lockstep.window, 1) : 0;
}
