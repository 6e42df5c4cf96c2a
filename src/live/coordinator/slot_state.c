/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/slot_state.h"

#include "live/coordinator/coordinator_impl.h"

#include <stdlib.h>

#define TO(state) (1u << SLOT_##state)
/* A lost worker is replaced, or the run goes on or ends without it. */
#define IF_LOST (TO(EXPECTED) | TO(ABSENT))
/* A connected worker may also lose only its connection, or be told to end. */
#define IF_CONNECTED (IF_LOST | TO(CUT) | TO(STOPPING))
#define COUNTED      (SLOT_IN_RUN | SLOT_REMAINING)

static const struct {
    const char *name, *shown;
    unsigned properties;
    unsigned next; /* the states that may follow, besides itself */
} states[SLOT_N_STATES] = {
    /* The run starts, a worker is added, or its host is tried again. */
    [SLOT_ABSENT] = {"ABSENT", "absent", 0, TO(EXPECTED)},
    /* The process connects. */
    [SLOT_EXPECTED] = {"EXPECTED", "starting", COUNTED | SLOT_ARRIVING,
                       IF_LOST | TO(JOINED)},
    /* The worker has prepared, or becomes a member in lockstep. */
    [SLOT_JOINED] = {"JOINED", "reading", COUNTED | SLOT_ARRIVING,
                     IF_CONNECTED | TO(READY)},
    /* The worker runs out of work, or ceases to be a member in lockstep. */
    [SLOT_READY] = {"READY", "held", COUNTED | SLOT_TAKING_PART,
                    IF_CONNECTED | TO(IDLE) | TO(JOINED)},
    /* There is work again. */
    [SLOT_IDLE] = {"IDLE", "idle", COUNTED | SLOT_TAKING_PART,
                   IF_CONNECTED | TO(READY)},
    /* The process connects again, or is kept while the run goes on. */
    [SLOT_CUT] = {"CUT", "cut", COUNTED, IF_LOST | TO(JOINED) | TO(AWAY)},
    /* The run needs the worker, or the worker returns or is given up. */
    [SLOT_AWAY] = {"AWAY", "cut", SLOT_IN_RUN, TO(CUT)},
    /* The worker has gone, or all ranks of --ddp start again. */
    [SLOT_STOPPING] = {"STOPPING", "leaving", 0, TO(ABSENT) | TO(EXPECTED)},
};

void
slot_report_change(const struct worker_slot *w, const char *from,
                   const char *to)
{
    struct err err = ERR_INIT;

    err_set(&err, ERR_BUG, "internal error: worker %u goes from %s to %s",
            w->rank, from, to);
    log_warn(w->coordinator->c.log, "run", "%s; the run goes on", err.text);
    if (getenv("EBSP_TEST_STRICT"))
        coordinator_remember_failure(w->coordinator, &err);
}

void
slot_set_state(struct worker_slot *w, enum slot_state to)
{
    if (to != w->state && !(states[w->state].next & (1u << to)))
        slot_report_change(w, states[w->state].name, states[to].name);
    w->state = to;
}

bool
slot_is(const struct worker_slot *w, enum slot_property property)
{
    return states[w->state].properties & property;
}

const char *
slot_show_state(const struct worker_slot *w)
{
    if (w->state == SLOT_JOINED &&
        ASK_OPTIONAL(w->coordinator->engine->is_resting, w))
        return "resting";
    return w->state == SLOT_EXPECTED && w->is_vacant ? "vacant"
                                                     : states[w->state].shown;
}

uint32_t
coordinator_count(const struct coordinator *co, enum slot_property property)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < co->n_slots; i++)
        n += slot_is(&co->slot[i], property);
    return n;
}

uint32_t
coordinator_count_in(const struct coordinator *co, enum slot_state state)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < co->n_slots; i++)
        n += co->slot[i].state == state;
    return n;
}
