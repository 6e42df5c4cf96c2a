/* SPDX-License-Identifier: Apache-2.0 */
/* Times the lead on a whole mini-batch, while the others stay members.
 *
 * No share shows how fast a worker is alone.  Dividing a pass takes time that
 * passes for computing, and the kernels of a GPU may wait for their launches.
 * A rest would show it, but the others must then catch up.  So if much time is
 * at stake, they get no samples for a single round.  One solo proves little,
 * because its mini-batch may be a short one, and a busy machine changes its
 * speed.  So a lead that wins goes on in every second round, and after three
 * wins in a row the others rest.  One that loses by little is tried again,
 * after pauses that double.
 *
 * A run that only estimates its gain asks for solos.  It gets one in every
 * second round, because two in a row would make the others leave. */
#include "balance/balance.h"
#include "common/median.h"

#include <math.h>

#define LEAST_STAKE_NS 1e8
#define LONGEST_PAUSE  128 /* rounds */
#define WINS           3
#define CLEAR_WIN      1.25 /* a solo that is so much faster counts twice */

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

/* The median of the latest, or the longer one of two. */
static double
get_usual(const struct solo *s)
{
    struct solo copy = *s;

    return s->n < KEPT_SOLOS ? fmax(s->ns[0], s->ns[1])
                             : median_find(copy.ns, KEPT_SOLOS);
}

/* The first solo is slow, and so may lose by SLACK. */
static int
is_due_again(const struct balance *b, double together_ns)
{
    const struct solo *s = &b->lockstep.solo;
    double pause = fmin(exp2(s->n), LONGEST_PAUSE);

    if ((1 - SLACK) * s->ns[(s->n - 1) % KEPT_SOLOS] > together_ns)
        return 0;
    return s->n == 1 || (s->n_won > 0 && s->n_won < WINS) ||
           (double)(b->lockstep.n_rounds - s->round) >= pause;
}

static double
get_rival(const struct balance *b, double round_ns)
{
    return fmin(round_ns, b->lockstep.best_ns);
}

/* The first shares are a guess, so what they waste says nothing. */
static int
is_due(struct balance *b, const struct member *lead, double round_ns)
{
    struct solo *s = &b->lockstep.solo;

    if (s->n > 0)
        return is_due_again(b, get_rival(b, round_ns));
    if (b->lockstep.n_splits == 0)
        return 0;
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
    s->rival_ns = get_rival(b, round_ns);
    s->is_on = 1;
    s->n_awaited++;
    return 1;
}

/* A loader that reads ahead brings the solo some rounds late. */
int
solo_observe(struct balance *b, const struct ebsp_event *e)
{
    struct solo *s = &b->lockstep.solo;
    double ns = (double)(e->compute_ns + e->data_ns) / (double)e->steps;

    if (s->n_awaited == 0 || e->worker != s->worker ||
        e->samples != e->steps * e->total)
        return 0;
    s->n_awaited--;
    s->total = e->total;
    s->round = b->lockstep.n_rounds;
    s->ns[s->n++ % KEPT_SOLOS] = ns;
    if ((1 + MARGIN) * ns < s->rival_ns)
        s->n_won += CLEAR_WIN * ns < s->rival_ns ? 2 : 1;
    else
        s->n_won = 0;
    return 1;
}

/* A run that has asked for the solos needs all of them. */
int
solo_is_won(const struct balance *b, const struct worker *lead)
{
    return b->lockstep.solo.n_won >= WINS && !is_asked(lead) &&
           solo_get_time(b, lead) > 0 && rest_get_slowness(b, lead) < TOO_SLOW;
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

    return holds ? get_usual(s) * fmax(b->lockstep.window, 1) : 0;
}
