/* SPDX-License-Identifier: Apache-2.0 */
/* The members do not wait for a worker that is late outside of its steps, if
 * their programs allow that with EBSP_COLLECT_GOES_ON.  They wait about as long
 * as its return would cost them.  Then they leave it behind, and it catches up
 * like any newcomer. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

#define LEAST_S       0.1
#define REPLAY_S      1.0 /* that a newcomer may need for the last steps */
#define STATE_COSTS   3   /* a state is made, sent and loaded */
#define PART_OF_STEP  0.5
#define LIKE_ABSENCE  0.75
#define SHORT_STAY    8 /* all-reduces, which have not paid for a return */
#define MAX_DOUBLINGS 10

/* It doubles for a worker that is late again and again. */
static double
get_patience(const struct worker_slot *w)
{
    const struct slot_lockstep *s = w->lockstep;

    return ldexp(LEAST_S + STATE_COSTS * lockstep_time_state(w) +
                     PART_OF_STEP * admission_time_step(w->coordinator) +
                     (s->membership == MEMBER_ON_PROBATION ? REPLAY_S : 0),
                 s->lateness.n_in_row);
}

void
lateness_note_call(struct worker_slot *w)
{
    struct slot_lateness *l = &w->lockstep->lateness;
    const struct msg_collect *m = &w->lockstep->call;

    if (m->flags & EBSP_COLLECT_BEGINS)
        l->has_begun = true;
    else if (!(m->flags & EBSP_COLLECT_OPTIONAL))
        l->has_begun = false;
    l->n_steps += m->kind == EBSP_COLLECT_STEP;
    if (l->n_steps > SHORT_STAY)
        l->n_in_row = 0;
    if (l->paid_ns > 0 && w->lockstep->called_ns < l->paid_ns)
        l->telling_s = 0;
    l->paid_ns = 0;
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

    return l->n_in_row == 0 && l->telling_s > get_patience(w) &&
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
    l->paid_ns = clock_now_ns() + llround(get_patience(w) * NS_PER_S);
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
        lockstep_ends_training(&lead->call))
        return;
    EACH_MEMBER (w, co)
        if (is_late(w, lead))
            leave_behind(w);
}

bool
lateness_allows_start(const struct coordinator *co)
{
    const struct worker_slot *first = &co->slot[0];

    return (first->lockstep->call.flags & EBSP_COLLECT_GOES_ON) &&
           admission_may_begin_with(first) &&
           program_has_waited_for_start(co, STATE_COSTS *
                                                lockstep_time_state(first));
}
