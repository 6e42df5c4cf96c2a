/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks the state of each worker, for policies whose rounds wait for all
 * members. */
#ifndef EBSP_PLUGINS_ROUND_H
#define EBSP_PLUGINS_ROUND_H

#include "act.h"

enum { ROUND_ABSENT, ROUND_HELD, ROUND_RUNNING, ROUND_PUSHED };

struct round {
    const struct ebsp_host *host;
    unsigned char *state; /* [max_workers]; the policy's memory */
    uint32_t n_present, n_running;
    bool is_started;
};

/* Records an event.  True: it is one that a started policy may act on. */
static inline bool
round_see(struct round *r, const struct ebsp_event *e)
{
    switch (e->kind) {
    case EBSP_EVENT_START:
        r->is_started = true;
        break;
    case EBSP_EVENT_JOIN:
        r->n_present++;
        r->state[e->worker] = ROUND_HELD;
        break;
    case EBSP_EVENT_PUSH:
        r->n_running--;
        r->state[e->worker] = ROUND_PUSHED;
        break;
    case EBSP_EVENT_LEAVE:
        r->n_present--;
        r->n_running -= r->state[e->worker] == ROUND_RUNNING;
        r->state[e->worker] = ROUND_ABSENT;
        break;
    default:
        return false;
    }
    return r->is_started;
}

/* Adds the pushes by rank, with the weight 1.  Returns their number, or -1. */
static inline int32_t
round_add(struct round *r)
{
    int32_t n = 0;

    for (uint32_t i = 0; i < r->host->max_workers; i++) {
        if (r->state[i] != ROUND_PUSHED)
            continue;
        r->state[i] = ROUND_HELD;
        if (act_add(r->host, i, 1) != 0)
            return -1;
        n++;
    }
    return n;
}

static inline int32_t
round_release(struct round *r, uint32_t worker, struct ebsp_action how)
{
    r->state[worker] = ROUND_RUNNING;
    r->n_running++;
    return act_order(r->host, worker, how);
}

#endif
