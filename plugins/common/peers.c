/* SPDX-License-Identifier: Apache-2.0 */
#include "common/peers.h"

#include "act.h"

#include <stdlib.h>

bool
peers_init(struct peers *p, const struct ebsp_host *host)
{
    *p = (struct peers){.host = host,
                        .steps =
                            (uint32_t)host->option_number(host->ctx, "steps"),
                        .peer = calloc(host->max_workers, sizeof *p->peer),
                        .edge = calloc(host->max_workers, sizeof *p->edge)};
    return p->peer && p->edge;
}

void
peers_release(struct peers *p)
{
    free(p->peer);
    free(p->edge);
}

int32_t
peers_order(struct peers *p, uint32_t worker)
{
    struct ebsp_action how = {
        .flags = p->flags | (p->peer[worker].has_model ? EBSP_RELEASE_KEEP : 0),
        .steps = p->steps,
        .contribution = EBSP_PUSH_LOCAL};

    p->peer[worker].has_model = true;
    return act_order(p->host, worker, how);
}

static int32_t
start(struct peers *p)
{
    p->is_started = true;
    for (uint32_t i = 0; i < p->host->max_workers; i++)
        if (p->peer[i].is_present && peers_order(p, i) != 0)
            return -1;
    return 0;
}

/* Chooses the worker that gives its model to a newcomer: the next one that is
 * at work, or else one that has finished, or EBSP_NO_WORKER. Each further try
 * takes the worker after that, because a link may be broken. */
static uint32_t
find_giver(const struct peers *p, uint32_t newcomer)
{
    uint32_t n = p->host->max_workers, giver = EBSP_NO_WORKER;
    uint32_t skip =
        p->n_present > 1 ? p->peer[newcomer].n_tries % (p->n_present - 1) : 0;

    for (uint32_t i = (newcomer + 1) % n; i != newcomer; i = (i + 1) % n) {
        if (p->peer[i].is_present && skip-- == 0)
            return i;
        if (p->peer[i].has_model)
            giver = i;
    }
    return giver;
}

static int32_t
welcome(struct peers *p, uint32_t worker)
{
    struct ebsp_edge copy = {worker, find_giver(p, worker), 1};

    if (!p->peer[worker].has_model && copy.from != EBSP_NO_WORKER) {
        if (act_mix(p->host, &copy, 1, 0) != 0)
            return -1;
        p->peer[worker].has_model = true;
        p->peer[worker].n_tries++;
    }
    return peers_order(p, worker);
}

static int32_t
snapshot(struct peers *p)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < p->host->max_workers; i++)
        if (p->peer[i].has_model)
            p->edge[n++] = (struct ebsp_edge){EBSP_SERVER, i, 0};
    for (uint32_t k = 0; k < n; k++)
        p->edge[k].weight = 1.0 / n;
    return n > 0 ? act_mix(p->host, p->edge, n, 0) : 0;
}

int32_t
peers_on_event(struct peers *p, const struct ebsp_event *e)
{
    switch (e->kind) {
    case EBSP_EVENT_START:
        return start(p);
    case EBSP_EVENT_JOIN:
        p->n_present++;
        p->peer[e->worker].is_present = true;
        return p->is_started ? welcome(p, e->worker) : 0;
    case EBSP_EVENT_LEAVE: /* twice for one that finishes and then is lost */
        p->n_present -= p->peer[e->worker].is_present;
        p->peer[e->worker].is_present = false;
        p->peer[e->worker].has_model &= e->reason == EBSP_LEAVE_FINISHED;
        return 0;
    case EBSP_EVENT_PUSH:
        p->peer[e->worker].n_tries = 0;
        return 0;
    case EBSP_EVENT_SNAPSHOT:
        return snapshot(p);
    default:
        return 0;
    }
}
