/* SPDX-License-Identifier: Apache-2.0 */
/* The members do not wait for a worker that is late outside of its steps, if
 * their programs allow that with EBSP_COLLECT_GOES_ON.  They wait about as long
 * as its return would cost them.  Then they leave it behind, and it catches up
 * like any newcomer. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

#define LEAST_S         0.1
#define REPLAY_S        1.0 /* that a newcomer may need for the last steps */
#define REPLAY_GROWTH   2   /* from one replay of a newcomer to the next */
#define STATE_COSTS     3   /* a state is made, sent and loaded */
#define PART_OF_STEP    0.5
#define LIKE_ABSENCE    0.75
#define LATENESS_MARGIN 1.5
#define SHORT_STAY      8 /* all-reduces, which have not paid for a return */
#define MAX_DOUBLINGS   10

static double
time_return(const struct worker_slot *w)
{
    const struct slot_lockstep *s = w->lockstep;

    return LEAST_S +
           fmax(s->lateness.return_s,
                STATE_COSTS * lockstep_time_state(w) +
                    PART_OF_STEP * admission_time_step(w->coordinator)) +
           (s->membership == MEMBER_ON_PROBATION
                ? fmax(REPLAY_S, REPLAY_GROWTH * s->lateness.replay_s)
                : 0);
}

/* It doubles for a worker that is late again and again.  If the wait and the
 * return have cost more than its lateness, the members wait that out. */
static double
get_patience(const struct worker_slot *w)
{
    const struct slot_lateness *l = &w->lockstep->lateness;
    double s = ldexp(time_return(w), l->n_in_row);

    return l->late_s < 2 * s ? fmax(s, LATENESS_MARGIN * l->late_s) : s;
}

/* The members stand still from its admission to its first all-reduce, apart
 * from the time of a usual step.  A newcomer that enters after a long replay
 * has given up catching up, so they also wait while it replays the steps that
 * they have made meanwhile. */
static void
time_absence(struct worker_slot *w)
{
    const struct slot_lockstep *s = w->lockstep;
    struct slot_lateness *l = &w->lockstep->lateness;

    if (l->missed_ns > 0)
        l->late_s = clock_seconds(s->called_ns - l->missed_ns);
    l->missed_ns = 0;
    if (s->call.kind == EBSP_COLLECT_ENTER) {
        l->replay_s =
            l->entered_ns < 0 ? clock_seconds(s->called_ns - s->ended_ns) : 0;
        l->entered_ns = -1;
    } else if (l->entered_ns < 0) {
        l->entered_ns = s->ended_ns;
    }
    if (s->call.kind == EBSP_COLLECT_STEP && l->entered_ns > 0 &&
        l->n_steps == 0 && l->late_s > 0)
        l->return_s = clock_seconds(s->called_ns - l->entered_ns) -
                      admission_time_step(w->coordinator);
}

void
lateness_note_call(struct worker_slot *w)
{
    struct slot_lateness *l = &w->lockstep->lateness;
    const struct msg_collect *m = &w->lockstep->call;

    time_absence(w);
    if (m->flags & EBSP_COLLECT_BEGINS)
        l->has_begun = true;
    else if (!(m->flags & EBSP_COLLECT_OPTIONAL))
        l->has_begun = false;
    l->n_steps += m->kind == EBSP_COLLECT_STEP;
    if (l->n_steps > SHORT_STAY)
        l->n_in_row = 0;
}

static double
time_lead_absence(const struct coordinator *co)
{
    const struct worker_slot *lead = &co->slot[co->lead];

    return clock_seconds(lead->lockstep->called_ns - lead->lockstep->ended_ns);
}

/* After an absence like the last one the lead does not wait at all, if the wait
 * would have been long then. */
static bool
is_foreseen(const struct worker_slot *w)
{
    const struct slot_lateness *l = &w->lockstep->lateness;

    return l->n_in_row == 0 && l->telling_s > time_return(w) &&
           l->late_s > 2 * time_return(w) &&
           time_lead_absence(w->coordinator) > l->telling_s;
}

/* The last lines of worker 0 may be the ones that save. */
static bool
is_late(const struct worker_slot *w, const struct slot_lockstep *lead)
{
    const struct slot_lockstep *s = w->lockstep;
    int64_t since_ns =
        lead->called_ns > s->ended_ns ? lead->called_ns : s->ended_ns;
    int64_t waited_ns =
        deadline_get_elapsed(w->coordinator, since_ns, clock_now_ns());

    if (s->has_called || s->lateness.has_begun || s->paused_ns ||
        s->blobs.offer.holds_result ||
        (w->rank == 0 && lead->call.kind == EBSP_COLLECT_END))
        return false;
    return (is_foreseen(w) || clock_seconds(waited_ns) > get_patience(w)) &&
           admission_may_leave_behind(w);
}

static void
leave_behind(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;
    struct slot_lateness *l = &s->lateness;

    log_info(w->coordinator->c.log, "run",
             "the others go on without worker %u (%s), which is late outside "
             "of its steps",
             w->rank, w->host);
    l->telling_s = LIKE_ABSENCE * time_lead_absence(w->coordinator);
    l->missed_ns =
        w->coordinator->slot[w->coordinator->lead].lockstep->called_ns;
    l->n_in_row += l->n_in_row < MAX_DOUBLINGS;
    l->n_steps = 0;
    l->share = s->share;
    s->rank.may_lead_late |= !s->is_newcomer;
    lockstep_dismiss(w, MEMBER_OUTSIDE, "it is late outside of its steps");
    member_set_state(w, MEMBER_GRANTED);
    preparation_expect(w);
}

void
lateness_check(struct coordinator *co)
{
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;

    if (!lockstep_is_member(&co->slot[co->lead]) || !lead->has_called ||
        (lead->call.flags & (EBSP_COLLECT_GOES_ON | EBSP_COLLECT_BY_USER)) !=
            EBSP_COLLECT_GOES_ON ||
        lockstep_ends_training(&lead->call) || co->program->repeats_training)
        return;
    EACH_MEMBER (w, co)
        if (is_late(w, lead))
            leave_behind(w);
}

/* A worker that misses a repeated training, which is short, would be lost to
 * all later ones. */
bool
lateness_allows_start(const struct coordinator *co)
{
    const struct worker_slot *first = &co->slot[0];

    return (first->lockstep->call.flags & EBSP_COLLECT_GOES_ON) &&
           !co->program->repeats_training && admission_may_begin_with(first) &&
           program_has_waited_for_start(co, STATE_COSTS *
                                                lockstep_time_state(first));
}
