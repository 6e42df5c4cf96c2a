/* SPDX-License-Identifier: Apache-2.0 */
/* A program that has to read its data up to the members' place does so before
 * it enters.  It learns that place from the lead's notes, which the coordinator
 * passes on without reading them. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"

/* A call with EBSP_COLLECT_IF_SOON waits for both of these. */
#define SOON_EXCHANGES 3
#define SOON_NS        NS_PER_S

void
preparation_expect(struct worker_slot *w)
{
    w->lockstep->newcomer.is_expected = true;
    w->coordinator->lockstep->newcomers.wants_place = true;
}

void
preparation_note_call(struct worker_slot *w)
{
    struct slot_newcomer *n = &w->lockstep->newcomer;

    n->is_preparing |= (w->lockstep->call.flags & EBSP_COLLECT_PREPARES) != 0;
    n->is_place_asked = false;
    n->asked_steps = w->model->ledger.steps;
}

/* Members that wait for a worker, or for their end, make no further step. */
bool
preparation_only_asks(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;

    return (w->lockstep->call.flags & EBSP_COLLECT_PREPARES) &&
           !(lead->has_called && lead->call.kind == EBSP_COLLECT_END) &&
           !admission_is_urgent(co);
}

static bool
has_fallen_behind(const struct worker_slot *w)
{
    const struct slot_lockstep *s = w->lockstep;

    return (s->call.flags & EBSP_COLLECT_IF_SOON) &&
           clock_now_ns() - s->called_ns > SOON_NS &&
           w->model->ledger.steps - s->newcomer.asked_steps >
               (uint64_t)SOON_EXCHANGES *
                   lockstep_get_sync(w->coordinator).steps;
}

void
preparation_count_step(struct coordinator *co)
{
    co->lockstep->newcomers.wants_place = false;
    EACH_SLOT (w, co) {
        struct slot_lockstep *s = w->lockstep;

        s->newcomer.has_place = s->newcomer.is_expected;
        co->lockstep->newcomers.wants_place |= s->newcomer.is_expected;
        if (!lockstep_waits_to_enter(w) || s->call.kind != EBSP_COLLECT_ENTER ||
            !admission_allows(w))
            continue;
        if (s->newcomer.is_place_asked || has_fallen_behind(w))
            lockstep_answer_behind(w);
        else if (preparation_only_asks(w))
            s->newcomer.is_place_asked = co->lockstep->newcomers.wants_place =
                true;
    }
}
