/* SPDX-License-Identifier: Apache-2.0 */
/* Asynchronous decentralized SGD (Lian et al. 2018): after its steps a worker
 * averages with a random neighbour, which may be computing.  All mixes are in
 * one order, the host's, so the paper's bipartite graph is not needed against
 * deadlocks.  A push takes O(1), with exponential neighbours O(log workers). */
#include "act.h"
#include "common/peers.h"

#include <stdlib.h>

enum neighbours { ALL = 'a', RING = 'r', EXPONENTIAL = 'e' };

struct adpsgd {
    struct peers peers;
    enum neighbours neighbours;
    bool swaps;
    double loss;
    uint32_t *rank;     /* the present workers, in order */
    uint32_t *position; /* each worker's index in `rank` */
    bool is_counted;    /* these two are up to date */
};

static void
adpsgd_destroy(void *self)
{
    struct adpsgd *s = self;

    peers_release(&s->peers);
    free(s->rank);
    free(s->position);
    free(s);
}

static void *
adpsgd_create(const struct ebsp_host *host)
{
    struct adpsgd *s = calloc(1, sizeof *s);

    if (s) {
        s->neighbours =
            (enum neighbours)host->option_text(host->ctx, "neighbours")[0];
        s->swaps = host->option_text(host->ctx, "exchange")[0] == 's';
        s->loss = host->option_number(host->ctx, "loss");
        s->rank = calloc(host->max_workers, sizeof *s->rank);
        s->position = calloc(host->max_workers, sizeof *s->position);
        if (peers_init(&s->peers, host) && s->rank && s->position)
            return s;
        adpsgd_destroy(s);
    }
    host->fail(host->ctx, "out of memory");
    return NULL;
}

static void
count_positions(struct adpsgd *s)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->peers.host->max_workers; i++) {
        s->position[i] = n;
        if (s->peers.peer[i].is_present)
            s->rank[n++] = i;
    }
    s->is_counted = true;
}

/* Draws the distance to a neighbour among n > 1 positions: from 1 to n - 1. */
static uint32_t
pick_distance(enum neighbours neighbours, uint32_t n, uint64_t lot)
{
    uint32_t powers = 1;

    if (neighbours == ALL)
        return 1 + (uint32_t)(lot % (n - 1));
    if (neighbours == RING)
        return lot % 2 ? 1 : n - 1;
    while (UINT64_C(1) << powers < n)
        powers++;
    return UINT32_C(1) << lot % powers;
}

/* Draws a worker's partner. Returns the worker itself if it is alone, or if the
 * exchange fails. */
static uint32_t
draw_partner(struct adpsgd *s, uint32_t worker)
{
    const struct ebsp_host *host = s->peers.host;
    uint32_t n = s->peers.n_present, distance;

    if (n < 2 || (double)(host->random(host->ctx) >> 11) * 0x1p-53 < s->loss)
        return worker;
    if (!s->is_counted)
        count_positions(s);
    distance = pick_distance(s->neighbours, n, host->random(host->ctx));
    return s->rank[(s->position[worker] + distance) % n];
}

static int32_t
on_push(struct adpsgd *s, uint32_t i)
{
    const struct ebsp_host *host = s->peers.host;
    uint32_t j = draw_partner(s, i), to = s->swaps ? EBSP_GROUP : i;
    const struct ebsp_edge pair[] = {{to, i, 0.5}, {to, j, 0.5}};
    const struct ebsp_edge alone = {i, i, 1}; /* lets `outer` act */

    if (act_add(host, i, 1) != 0 ||
        act_mix(host, i == j ? &alone : pair, i == j ? 1 : 2, EBSP_MIX_OUTER) !=
            0)
        return -1;
    return peers_order(&s->peers, i);
}

static int32_t
adpsgd_on_event(void *self, const struct ebsp_event *e)
{
    struct adpsgd *s = self;

    if (peers_on_event(&s->peers, e) != 0)
        return -1;
    if (e->kind == EBSP_EVENT_JOIN || e->kind == EBSP_EVENT_LEAVE)
        s->is_counted = false;
    return e->kind == EBSP_EVENT_PUSH ? on_push(s, e->worker) : 0;
}

static void
adpsgd_bounds(void *self, struct ebsp_bounds *b)
{
    const struct adpsgd *s = self;

    b->flags = s->swaps ? EBSP_BOUND_MEAN : 0;
}

static const struct ebsp_option options[] = {
    {
        .name = "exchange",
        .fallback = "swap",
        .help = "who gets the mean: both, or the worker that has pushed",
        .words = "swap|pull",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "neighbours",
        .fallback = "all",
        .help = "the workers that a partner is drawn from",
        .words = "all|ring|exponential",
        .type = EBSP_OPTION_WORD,
    },
    PEERS_OPTION_STEPS,
    {
        .name = "loss",
        .fallback = "0",
        .help = "probability that an exchange fails",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
};

static const struct ebsp_policy adpsgd = {
    EBSP_POLICY_HEAD,
    .needs = PEERS_NEEDS,
    .name = "adpsgd",
    .version = "1.1",
    .summary = "no server, no waiting: average with a random neighbour",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = adpsgd_create,
    .destroy = adpsgd_destroy,
    .on_event = adpsgd_on_event,
    .bounds = adpsgd_bounds,
};

EBSP_POLICY_EXPORT(adpsgd);
