/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a program that is dealt whole steps from holding up the others while it
 * is outside of its steps, as in an evaluation.
 *
 * Such a program reports when it begins a step.  If that is overdue and the
 * policy holds another worker, the late one leaves the policy.  It keeps its
 * step, which the others have skipped.  When it is back, it asks for the newest
 * parameters with an empty push, and so joins the policy again. */
#include "base/clock.h"
#include "base/os/test_hooks.h"
#include "base/str.h"
#include "live/coordinator/program/program.h"

#include <ebsp/policy.h>

#include <string.h>

#define LEAST_NS    (NS_PER_S / 5)
#define USUAL_STEPS 2
#define START_S     1.0
#define BRIEF_RUN_S 6.0

/* A program that starts in a moment may well end in one, so all of its workers
 * get the time to start.  So do those of a trial. */
bool
program_has_waited_for_start(const struct coordinator *co, double more_s)
{
    const struct worker_slot *first = &co->slot[0];
    double waited_s = clock_seconds(clock_now_ns() - first->held_since_ns);

    return first->state == SLOT_READY && waited_s > START_S + more_s &&
           clock_seconds(first->sums.setup_ns) + waited_s > BRIEF_RUN_S &&
           !co->c.job->program.is_trial && !test_start_needs_all();
}

/* Rounds do not depend on any time, so that their runs can be repeated. */
static bool
may_go_on(const struct coordinator *co)
{
    return co->c.job->program.model.has_whole_steps && !program_has_rounds(co);
}

bool
absence_allows_start(const struct coordinator *co)
{
    return may_go_on(co) && program_has_waited_for_start(co, 0);
}

/* A program that begins all the same has a push that no order has asked for.
 * It repeats that after a lost connection. */
void
absence_note_begin(struct worker_slot *w)
{
    struct step_place *own = &w->program->place;

    own->tells_begin = own->has_begun = true;
    if (own->is_absent && w->conn)
        conn_close(w->conn, false);
}

void
absence_rest(struct worker_slot *w, const char *why)
{
    struct step_place *own = &w->program->place;
    char shown[4 * WIRE_TEXT_CAP];

    if (own->rests || own->leads || !may_go_on(w->coordinator))
        return;
    own->rests = true;
    str_escape(shown, sizeof shown, why, strlen(why));
    slot_leave_out(w, shown, "run without it, or with -p balance");
    log_warn(w->coordinator->c.log, "run",
             "worker %u (%s) cannot keep up with the lead, and rests, because "
             "%s",
             w->rank, w->host, shown);
}

static bool
is_overdue(const struct worker_slot *w)
{
    const struct step_place *own = &w->program->place;
    int64_t limit_ns =
        LEAST_NS + USUAL_STEPS * adaptive_timeout_median_ns(&w->steps);

    return w->program->is_working && own->tells_begin && !own->has_begun &&
           !own->leads &&
           deadline_get_elapsed(w->coordinator, w->ordered_ns, clock_now_ns()) >
               limit_ns;
}

/* Work that stays in a worker's own model would be lost. */
static bool
may_leave(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    if (w->state != SLOT_READY || !slot_owes_answer(w) ||
        w->order.contribution != EBSP_PUSH_GRADIENT || w->program->has_model)
        return false;
    EACH_SLOT (other, co)
        if (policy_host_get_state(co->host, other->rank) == POLICY_HOST_HELD)
            return true;
    return false;
}

/* A worker that needs longer outside of the steps than the lead for a whole
 * epoch would delay the end of each, for the sake of a single step. */
static void
count_delay(struct worker_slot *w)
{
    const struct worker_slot *lead =
        &w->coordinator->slot[w->coordinator->lead];
    const struct prefetch_queue *q = program_get_queue(w);
    struct step_place *own = &w->program->place;
    uint64_t awaited = lead->program->place.awaited;

    if (q->n == 0 || q->v->at.first >= awaited || own->delayed == awaited)
        return;
    if (own->delayed > 0 && own->n_since_delay <= 1)
        absence_rest(w, "it needs longer between two epochs than the lead for "
                        "a whole one");
    own->delayed = awaited;
    own->n_since_delay = 0;
}

bool
absence_check(struct coordinator *co)
{
    if (!may_go_on(co))
        return false;
    EACH_SLOT (w, co) {
        if (!is_overdue(w))
            continue;
        count_delay(w);
        if (may_leave(w)) {
            w->program->place.is_absent = true;
            coordinator_worker_pause(co, w, "it is late outside of its steps");
            return true;
        }
    }
    return false;
}
