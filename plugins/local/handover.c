/* SPDX-License-Identifier: Apache-2.0 */
#include "handover.h"

#include "act.h"

#include <stdlib.h>

struct holder {
    /* Age stamp of the worker's model; larger is newer. 0: it has no model.
     * Odd: its own result of a round. The next even number: that round's
     * mean. */
    uint64_t stamp;
    double weight;                /* the weight of its result in the mean */
    double transfer_ns, n_pushes; /* sums */
    struct ebsp_action order;
    bool has_order; /* an order waits for the model to arrive */
    bool is_taker;  /* it receives the copy that is under way */
};

struct handover {
    const struct ebsp_host *host;
    struct ebsp_edge *edge; /* room for a mix */
    uint64_t rounds;        /* that have begun */
    bool has_orders;
    bool is_mixing; /* MIXED is due */
    uint32_t giver; /* the source of that mix */
    struct holder holder[];
};

struct handover *
handover_new(const struct ebsp_host *host)
{
    struct handover *h =
        calloc(1, sizeof *h + host->max_workers * sizeof *h->holder);

    if (!h)
        return NULL;
    h->host = host;
    h->edge = calloc(host->max_workers, sizeof *h->edge);
    if (h->edge)
        return h;
    free(h);
    return NULL;
}

void
handover_free(struct handover *h)
{
    if (h)
        free(h->edge);
    free(h);
}

static bool
is_result(const struct holder *w)
{
    return w->stamp % 2 == 1;
}

/* Returns the worker whose transfers were fastest among those that have the
 * newest model. */
static uint32_t
find_best(const struct handover *h)
{
    uint32_t best = 0;

    for (uint32_t i = 1; i < h->host->max_workers; i++) {
        const struct holder *a = &h->holder[i], *b = &h->holder[best];

        if (a->stamp > b->stamp ||
            (a->stamp == b->stamp &&
             a->transfer_ns * b->n_pushes < b->transfer_ns * a->n_pushes))
            best = i;
    }
    return best;
}

/* Gives `to` the mean of the results with this stamp. */
static int32_t
average(struct handover *h, uint32_t to, uint64_t stamp, uint32_t flags)
{
    uint32_t n = 0;
    double sum = 0;

    for (uint32_t i = 0; i < h->host->max_workers; i++) {
        if (h->holder[i].stamp != stamp)
            continue;
        h->edge[n++] = (struct ebsp_edge){to, i, h->holder[i].weight};
        sum += h->holder[i].weight;
    }
    for (uint32_t k = 0; k < n; k++)
        h->edge[k].weight /= sum;
    return act_mix(h->host, h->edge, n, flags);
}

static int32_t
snapshot(struct handover *h)
{
    struct ebsp_edge copy = {EBSP_SERVER, find_best(h), 1};
    const struct holder *best = &h->holder[copy.from];

    if (is_result(best))
        return average(h, EBSP_SERVER, best->stamp, 0);
    return best->stamp > 0 ? act_mix(h->host, &copy, 1, 0) : 0;
}

/* Notes that the takers now have the giver's model. If the giver was lost, they
 * keep what they had. */
static void
on_mixed(struct handover *h)
{
    uint64_t stamp = h->holder[h->giver].stamp;

    h->is_mixing = false;
    for (uint32_t i = 0; i < h->host->max_workers; i++) {
        if (h->holder[i].is_taker && stamp > 0)
            h->holder[i].stamp = stamp;
        h->holder[i].is_taker = false;
    }
}

/* Forgets the model of a worker that leaves. A finished worker keeps its model,
 * unless its last order was to pull one, which it then never got. */
static void
on_leave(struct holder *w, uint32_t reason)
{
    if (reason != EBSP_LEAVE_FINISHED || !(w->order.flags & EBSP_RELEASE_KEEP))
        *w = (struct holder){0};
}

int32_t
handover_on_event(struct handover *h, const struct ebsp_event *e)
{
    switch (e->kind) {
    case EBSP_EVENT_PUSH:
        h->holder[e->worker].transfer_ns +=
            (double)(e->interval_ns - e->compute_ns);
        h->holder[e->worker].n_pushes++;
        return 0;
    case EBSP_EVENT_LEAVE:
        on_leave(&h->holder[e->worker], e->reason);
        return 0;
    case EBSP_EVENT_MIXED:
        on_mixed(h);
        return 0;
    case EBSP_EVENT_SNAPSHOT:
        return snapshot(h);
    default:
        return 0;
    }
}

int32_t
handover_add(struct handover *h, uint32_t worker, double weight, double rate)
{
    h->holder[worker].stamp = 2 * h->rounds + 1;
    h->holder[worker].weight = weight;
    return act_add(h->host, worker, rate);
}

void
handover_order(struct handover *h, uint32_t worker, struct ebsp_action how)
{
    how.contribution = EBSP_PUSH_LOCAL;
    h->holder[worker].order = how;
    h->holder[worker].has_order = h->has_orders = true;
}

/* Makes edges from the giver to the members that lack its model; returns their
 * number. */
static uint32_t
list_takers(struct handover *h)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < h->host->max_workers; i++) {
        struct holder *w = &h->holder[i];

        w->is_taker = w->has_order && w->stamp < h->holder[h->giver].stamp;
        if (w->is_taker)
            h->edge[n++] = (struct ebsp_edge){i, h->giver, 1};
    }
    return n;
}

/* Gives the members their orders. If no worker has a model, they pull the last
 * snapshot. */
static int32_t
give_orders(struct handover *h)
{
    h->rounds++;
    h->has_orders = false;
    for (uint32_t i = 0; i < h->host->max_workers; i++) {
        struct holder *w = &h->holder[i];

        if (!w->has_order)
            continue;
        w->has_order = false;
        if (w->stamp > 0)
            w->order.flags |= EBSP_RELEASE_KEEP;
        else
            w->stamp = 2 * h->rounds;
        if (act_order(h->host, i, w->order) != 0)
            return -1;
    }
    return 0;
}

int32_t
handover_advance(struct handover *h)
{
    struct holder *giver;
    uint32_t n;

    if (h->is_mixing || !h->has_orders)
        return 0;
    h->giver = find_best(h);
    giver = &h->holder[h->giver];
    if (is_result(giver)) {
        if (average(h, h->giver, giver->stamp, EBSP_MIX_OUTER) != 0)
            return -1;
        giver->stamp++;
    }
    n = list_takers(h);
    h->is_mixing = n > 0;
    return n > 0 ? act_mix(h->host, h->edge, n, EBSP_MIX_REPORT)
                 : give_orders(h);
}
