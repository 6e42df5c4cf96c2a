/* SPDX-License-Identifier: Apache-2.0 */
/* Which member leads.  That is the oldest of the run's own workers, until the
 * policy wants it to rest.  Then it gives its state to a successor, if its
 * program allows that and the successor's files will reach the user.  A joiner
 * that leads does so as soon as a worker of the run's own is there. */
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

/* A newcomer is a member before it has got the model. */
static bool
has_model(const struct worker_slot *w)
{
    return !w->lockstep->is_newcomer ||
           w->lockstep->call.kind != EBSP_COLLECT_ENTER;
}

/* A newcomer comes last even if its rank is lower, because its script lacks
 * what the others have counted and remembered, such as the best loss.  A joiner
 * comes after the run's own workers, because its files stay on its machine. */
static bool
comes_before(const struct worker_slot *a, const struct worker_slot *b)
{
    bool prefers_a = !a->seat && has_model(a);
    bool prefers_b = !b->seat && has_model(b);

    if (a->lockstep->is_newcomer != b->lockstep->is_newcomer)
        return b->lockstep->is_newcomer;
    if (prefers_a != prefers_b)
        return prefers_a;
    return a->lockstep->entry < b->lockstep->entry;
}

static void
set_lead(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;

    co->lead = w->rank;
    if (co->first_output != FIRST_HIDDEN)
        co->first_output = w->rank ? FIRST_SHOWN_UNTIL_REPLACED : FIRST_SHOWN;
    co->lockstep->is_lead_told = co->lockstep->may_hand_over = false;
}

void
lockstep_choose_lead(struct coordinator *co)
{
    const struct worker_slot *lead = NULL;

    if (lockstep_has_state(&co->slot[co->lead]) && co->lockstep->is_lead_told)
        return;
    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++)
        if (lockstep_has_state(w) && (!lead || comes_before(w, lead)))
            lead = w;
    if (lead && lead->rank != co->lead)
        set_lead(lead);
}

void
lockstep_watch_lead(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    const struct msg_collect *m = &w->lockstep->call;

    if (w->rank != co->lead || m->kind == EBSP_COLLECT_ENTER ||
        m->kind == EBSP_COLLECT_PLAIN)
        return;
    co->lockstep->may_hand_over = m->flags & EBSP_COLLECT_MAY_HAND_OVER;
    co->lockstep->has_lead_saved = m->flags & EBSP_COLLECT_HAS_SAVED;
}

/* True if the worker's files are no harder to get than those of the lead.  A
 * lead that has saved may need its file again, such as the best model at the
 * end, so it does not hand over to a copy of the folder. */
static bool
writes_as_well(const struct worker_slot *w, const struct worker_slot *lead)
{
    const struct coordinator *co = w->coordinator;
    enum files_way way;

    if (w->seat || lead->seat)
        return !w->seat;
    way = co->c.starter->get_files_way(co->c.starter_ctx, w->rank);
    if (way == FILES_ARE_HERE ||
        (way == FILES_ARE_FETCHED && !co->lockstep->has_lead_saved))
        return true;
    return !co->c.starter->is_here(co->c.starter_ctx, lead->rank) &&
           !strcmp(co->c.starter->get_host(co->c.starter_ctx, w->rank),
                   co->c.starter->get_host(co->c.starter_ctx, lead->rank));
}

/* A newcomer takes over only from a lead that has come late itself, or from a
 * joiner: what that remembers is of little use while its files stay there.  Nor
 * does a worker lose its claim because the run has not waited for it. */
static bool
knows_enough(const struct worker_slot *w, const struct worker_slot *lead)
{
    return !w->lockstep->is_newcomer ||
           ((lead->lockstep->is_newcomer || lead->seat ||
             w->lockstep->rank.may_lead_late) &&
            has_model(w));
}

bool
lockstep_may_take_lead(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct worker_slot *lead = &co->slot[co->lead];

    return co->lockstep->may_hand_over && w != lead && lockstep_is_member(w) &&
           knows_enough(w, lead) && writes_as_well(w, lead);
}

/* The largest share marks the worker that is least likely to rest later. */
struct worker_slot *
lockstep_find_successor(const struct coordinator *co)
{
    const struct worker_slot *lead = &co->slot[co->lead];
    struct worker_slot *best = NULL;

    if (!lead->lockstep->rests && !lead->seat)
        return NULL;
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++)
        if (!w->lockstep->rests && lockstep_may_take_lead(w) &&
            (!best || w->lockstep->share > best->lockstep->share))
            best = w;
    return best;
}

struct worker_slot *
lockstep_hand_over(struct coordinator *co)
{
    struct worker_slot *old = &co->slot[co->lead];
    struct worker_slot *successor = lockstep_find_successor(co);
    uint64_t entry = old->lockstep->entry;

    if (!successor)
        return NULL;
    old->lockstep->entry = successor->lockstep->entry;
    successor->lockstep->entry = entry;
    set_lead(successor);
    co->first_output = FIRST_HIDDEN;
    log_warn(co->c.log, "run",
             "worker %u (%s) takes over the lead from worker %u: from now on "
             "it evaluates and saves, and its output is shown",
             successor->rank, successor->host, old->rank);
    return successor;
}
