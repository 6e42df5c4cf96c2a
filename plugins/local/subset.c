/* SPDX-License-Identifier: Apache-2.0 */
#include "subset.h"

#include "act.h"
#include "common/peers.h"

#include <math.h>
#include <stdlib.h>

struct worker {
    bool is_running;
    bool is_member; /* of the subset that averages */
    double square;  /* of its distance from the last mean of all */
};

struct subset {
    const struct ebsp_host *host;
    struct peers peers;
    double threshold;
    bool is_fresh;
    struct worker *worker;
    uint32_t *urn;          /* room for a draw */
    struct ebsp_edge *edge; /* room for a mix */
    uint32_t n_running, n_members;
    bool is_testing; /* MIXED is due */
    bool needs_all;  /* a worker came or was lost, so distances tell nothing */
};

struct subset *
subset_new(const struct ebsp_host *host)
{
    struct subset *s = calloc(1, sizeof *s);

    if (!s)
        return NULL;
    s->host = host;
    s->threshold = host->option_number(host->ctx, "threshold");
    s->is_fresh = host->option_text(host->ctx, "state")[0] == 'f';
    s->worker = calloc(host->max_workers, sizeof *s->worker);
    s->urn = calloc(host->max_workers, sizeof *s->urn);
    s->edge = calloc(host->max_workers, sizeof *s->edge);
    if (peers_init(&s->peers, host) && s->worker && s->urn && s->edge)
        return s;
    subset_free(s);
    return NULL;
}

void
subset_free(struct subset *s)
{
    if (!s)
        return;
    peers_release(&s->peers);
    free(s->worker);
    free(s->urn);
    free(s->edge);
    free(s);
}

static void
set_running(struct subset *s, uint32_t i, bool is_running)
{
    s->n_running += (uint32_t)is_running - s->worker[i].is_running;
    s->worker[i].is_running = is_running;
}

static void
enlist(struct subset *s, uint32_t i)
{
    s->n_members += !s->worker[i].is_member;
    s->worker[i].is_member = true;
}

static int32_t
begin_round(struct subset *s, uint32_t flags)
{
    s->n_members = 0;
    for (uint32_t i = 0; i < s->host->max_workers; i++) {
        struct worker *w = &s->worker[i];

        s->peers.flags =
            flags | (s->is_fresh && w->is_member ? EBSP_RELEASE_FRESH : 0);
        w->is_member = false;
        if (!s->peers.peer[i].is_present)
            continue;
        set_running(s, i, true);
        if (peers_order(&s->peers, i) != 0)
            return -1;
    }
    return 0;
}

static int32_t
mix_members(struct subset *s, uint32_t flags)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->worker[i].is_member)
            s->edge[n++] =
                (struct ebsp_edge){EBSP_GROUP, i, 1.0 / s->n_members};
    return n > 1 ? act_mix(s->host, s->edge, n, flags) : 0;
}

/* The models of finished workers count, as they do in the run's result. */
static int32_t
average_all(struct subset *s)
{
    s->n_members = 0;
    for (uint32_t i = 0; i < s->host->max_workers; i++) {
        s->worker[i].is_member = s->peers.peer[i].has_model;
        s->n_members += s->worker[i].is_member;
    }
    s->needs_all = false;
    return mix_members(s, 0) == 0 ? begin_round(s, EBSP_RELEASE_ANCHOR) : -1;
}

static int32_t
test_members(struct subset *s)
{
    s->is_testing = true;
    return mix_members(s, EBSP_MIX_REPORT);
}

/* Triples the subset, whose mean is too far off. */
static int32_t
grow(struct subset *s)
{
    uint32_t wanted = 3 * s->n_members, n = 0;

    if (2 * wanted >= s->peers.n_present)
        return average_all(s);
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->peers.peer[i].is_present && !s->worker[i].is_member)
            s->urn[n++] = i;
    while (s->n_members < wanted && n > 0) {
        uint32_t *lot = &s->urn[s->host->random(s->host->ctx) % n];

        enlist(s, *lot);
        *lot = s->urn[--n];
    }
    return test_members(s);
}

static int32_t
end_round(struct subset *s)
{
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->peers.peer[i].is_present && s->worker[i].square > s->threshold)
            enlist(s, i);
    if (s->needs_all || s->n_members == s->peers.n_present)
        return average_all(s);
    if (s->n_members == 0)
        return begin_round(s, 0);
    return s->n_members == 1 ? grow(s) : test_members(s);
}

/* moved: the root of the mean square of the members' ways to their mean. */
static int32_t
judge_mean(struct subset *s, double moved)
{
    struct ebsp_value values[] = {{"members", s->n_members}, {"distance", 0}};
    struct ebsp_note note = {sizeof note, sizeof *values, "subset", values, 2};
    double square = -moved * moved;

    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->worker[i].is_member)
            square += s->worker[i].square / s->n_members;
    square = fmax(0, square);
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->worker[i].is_member)
            s->worker[i].square = square;
    values[1].value = sqrt(square);
    s->host->note(s->host->ctx, &note);
    return square > s->threshold ? grow(s) : begin_round(s, 0);
}

int32_t
subset_on_event(struct subset *s, const struct ebsp_event *e)
{
    s->peers.flags = EBSP_RELEASE_ANCHOR; /* of the first order of a worker */
    if (peers_on_event(&s->peers, e) != 0)
        return -1;
    switch (e->kind) {
    case EBSP_EVENT_JOIN: /* it has its order, or gets it at START */
        s->needs_all |= s->peers.is_started;
        set_running(s, e->worker, true);
        return 0;
    case EBSP_EVENT_LEAVE:
        s->needs_all |= s->peers.is_started && e->reason != EBSP_LEAVE_FINISHED;
        set_running(s, e->worker, false);
        break;
    case EBSP_EVENT_PUSH:
        s->worker[e->worker].square = e->distance * e->distance;
        set_running(s, e->worker, false);
        if (act_add(s->host, e->worker, 1) != 0)
            return -1;
        break;
    case EBSP_EVENT_MIXED:
        s->is_testing = false;
        if (!s->needs_all)
            return judge_mean(s, e->distance);
        break;
    default:
        return 0;
    }
    if (s->n_running > 0 || s->is_testing || s->peers.n_present == 0)
        return 0;
    return end_round(s);
}
