/* SPDX-License-Identifier: Apache-2.0 */
#include "study/chaos/injected_fault.h"

#include <string.h>

/* Events that end a state of the coordinator. */
static const uint64_t coordinator_left[CHAOS_STATES] = {
    [CHAOS_COORDINATOR] = EVENT_SET(EVENT_START),
    [CHAOS_TRAINING] = EVENT_SET(EVENT_END),
    [CHAOS_COMMITTING] = EVENT_SET(EVENT_END),
    [CHAOS_CHECKPOINTING] =
        EVENT_SET(EVENT_CHECKPOINT) | EVENT_SET(EVENT_CHECKPOINT_FAILED),
    [CHAOS_EVALUATING] = EVENT_SET(EVENT_EVAL) | EVENT_SET(EVENT_MODEL_EVAL),
    [CHAOS_ENDING] = EVENT_SET(EVENT_OVER),
};

#define ANSWERS (EVENT_SET(EVENT_PUSH) | EVENT_SET(EVENT_PASSED))
/* Events that only the worker itself can cause. */
#define BY_WORKER (EVENT_SET(EVENT_HELLO) | EVENT_SET(EVENT_READY) | ANSWERS)
/* Events by which the coordinator moves a worker to another state. */
#define BY_OTHERS (EVENT_SET(EVENT_RELEASE) | EVENT_SET(EVENT_IDLE))
#define LOSSES    (EVENT_SET(EVENT_LEAVE) | EVENT_SET(EVENT_LOST))

static bool
is_one_of(const struct event *e, uint64_t kinds)
{
    return (kinds & EVENT_SET(e->kind)) != 0;
}

static void
recovered(struct injected_fault *s, int64_t now_ns)
{
    s->outcome = FAULT_RECOVERED;
    s->recovered_ns = now_ns;
}

static void
update_coordinator(struct injected_fault *s, const struct event *e,
                   int64_t now_ns)
{
    if (!s->noticed) {
        if (e->kind == EVENT_RUN)
            s->noticed = true;
        else if (is_one_of(e, coordinator_left[s->fault.state]))
            s->late = true;
    } else if (e->kind == EVENT_COMMIT || e->kind == EVENT_OVER) {
        recovered(s, now_ns);
    }
}

/* Returns whether the event shows that the worker had left the state before it
 * was hit.  A worker that was hit while pushing may still complete its push. */
static bool
shows_late(const struct injected_fault *s, const struct event *e)
{
    if (s->fault.state == CHAOS_MIXING) /* the coordinator has confirmed it */
        return false;
    if (is_one_of(e, BY_WORKER))
        return s->fault.state != CHAOS_PUSHING || !is_one_of(e, ANSWERS);
    /* The coordinator does not know that a worker is stopped, and moves it on,
     * too. */
    if (s->fault.action == CHAOS_STOP || s->fault.state == CHAOS_PUSHING)
        return false;
    return is_one_of(e, BY_OTHERS) ||
           (s->fault.state == CHAOS_IDLE && e->kind == EVENT_JOIN);
}

static bool
shows_severed(const struct injected_fault *s, const struct event *e)
{
    const json_t *cuts = json_object_get(e->at.v, "cut");

    for (size_t i = 0; i < json_array_size(cuts); i++) {
        const json_t *pair = json_array_get(cuts, i);

        if (json_integer_value(json_array_get(pair, 0)) == s->fault.rank ||
            json_integer_value(json_array_get(pair, 1)) == s->fault.rank)
            return true;
    }
    return false;
}

static void
update_worker(struct injected_fault *s, const struct event *e, int64_t now_ns)
{
    bool mine = e->rank == s->fault.rank;

    if (mine && e->kind == EVENT_LOST)
        s->dropped = strcmp(e->lost_then, "replace") != 0;
    if (!s->noticed) {
        if (e->kind == EVENT_RUN || (mine && is_one_of(e, LOSSES)) ||
            (s->fault.action == CHAOS_SEVER && shows_severed(s, e)) ||
            /* a worker that took no part reconnects without a "leave" */
            (mine && s->fault.action == CHAOS_CUT && e->kind == EVENT_HELLO))
            s->noticed = true;
        else if (mine && shows_late(s, e))
            s->late = true;
        return;
    }
    if ((mine && (is_one_of(e, ANSWERS) || e->kind == EVENT_IDLE)) ||
        (s->dropped && e->kind == EVENT_COMMIT))
        recovered(s, now_ns);
}

void
injected_fault_see(struct injected_fault *s, const struct event *e,
                   int64_t now_ns)
{
    if (s->outcome != FAULT_OPEN)
        return;
    if (chaos_is_coordinator(s->fault.state))
        update_coordinator(s, e, now_ns);
    else
        update_worker(s, e, now_ns);
}

void
injected_fault_went_on(struct injected_fault *s)
{
    s->resume_ns = 0;
    s->noticed = true;
}

const char *
injected_fault_outcome_name(enum injected_fault_outcome o)
{
    static const char *const names[] = {
        [FAULT_OPEN] = "open",           [FAULT_RECOVERED] = "recovered",
        [FAULT_OVERTAKEN] = "overtaken", [FAULT_LOST] = "lost",
        [FAULT_MISSED] = "missed",
    };

    return names[o];
}
