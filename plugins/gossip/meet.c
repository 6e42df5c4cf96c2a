/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when a group mixes: as soon as each member is ready for this step, is
 * past it, or has left.  So the slowest workers wait only for each other, and
 * the graph may change at any moment without a deadlock.
 *
 * A push looks at its own group only.  All workers are looked at once in a
 * step, and when one comes or goes. */
#include "act.h"
#include "gossip.h"

#include <math.h>

#define MAX_REPEATS 10 /* most repetitions of a mix, with `control` */
/* A clock is at most so far ahead of its worker's step: by the push that made
 * it ready, and with overlap by the next one. */
#define CLOCK_LEAD 2

/* ---- workers ---- */

/* With overlap a worker finishes before its last mix. */
static bool
will_mix(const struct gossip *s, uint32_t i)
{
    return s->peers.peer[i].is_present || s->worker[i].is_ready;
}

static void
make_due(struct gossip *s, uint32_t i)
{
    if (!s->worker[i].is_due)
        s->due[s->n_due++] = i;
    s->worker[i].is_due = true;
}

/* A finished worker keeps its position until all have done its steps, so that
 * they do them with the same graph. */
static void
count_worker(struct gossip *s, uint32_t i)
{
    struct gossip_worker *w = &s->worker[i];

    w->has_position =
        will_mix(s, i) || (w->has_position && w->step > s->slowest);
    if (!w->has_position)
        return;
    w->position = s->n_positions++;
    s->rank[w->position] = i;
    s->n_slowest += w->step == s->slowest;
    s->n_ready += w->is_ready;
    s->n_awaited += s->peers.peer[i].is_present && !w->is_ready;
    if (w->is_ready)
        make_due(s, i);
}

static void
regroup(struct gossip *s)
{
    s->slowest = UINT64_MAX;
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (will_mix(s, i) && s->worker[i].step < s->slowest)
            s->slowest = s->worker[i].step;
    s->n_positions = s->n_slowest = s->n_ready = s->n_awaited = 0;
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        count_worker(s, i);
}

static int32_t
add_push(struct gossip *s, uint32_t i)
{
    s->worker[i].has_push = false;
    s->worker[i].is_ready = true;
    s->n_ready++;
    s->n_awaited--;
    make_due(s, i);
    if (act_add(s->host, i, 1) != 0)
        return -1;
    return s->o.overlap ? peers_order(&s->peers, i) : 0;
}

/* Moves worker i on to its next step, after its mix. */
static int32_t
go_on(struct gossip *s, uint32_t i)
{
    struct gossip_worker *w = &s->worker[i];

    w->is_ready = false;
    s->n_ready--;
    s->n_slowest -= w->step++ == s->slowest;
    if (!s->peers.peer[i].is_present)
        return 0;
    s->n_awaited++;
    if (!s->o.overlap)
        return peers_order(&s->peers, i);
    return w->has_push ? add_push(s, i) : 0;
}

/* ---- groups ---- */

static struct topology
get_graph(const struct gossip *s, uint32_t n, uint64_t step)
{
    double degree = s->o.degree - floor(s->o.shrink * s->epochs);

    return (struct topology){.kind = s->o.kind,
                             .n = n,
                             .degree = (uint32_t)fmax(1, degree),
                             .share = s->o.share,
                             .seed = s->seed,
                             .step = step};
}

static int32_t
end_step(struct gossip *s, const struct gossip_group *g)
{
    for (uint32_t k = 0; k < g->members.n; k++) {
        uint32_t i = g->rank[g->members.at[k]];

        if (s->worker[i].is_ready && go_on(s, i) != 0)
            return -1;
    }
    if (gossip_mix_late(s, g) != 0)
        return -1;
    if (s->n_slowest == 0)
        regroup(s);
    return 0;
}

/* Keeps only those workers in the group that are ready for its step. Returns
 * false if another member is still to come. */
static bool
keep_ready(const struct gossip *s, struct gossip_group *g)
{
    uint32_t n = 0;

    for (uint32_t k = 0; k < g->members.n; k++) {
        uint32_t i = g->rank[g->members.at[k]];
        const struct gossip_worker *w = &s->worker[i];

        if (w->step > g->graph.step || !will_mix(s, i))
            continue;
        if (w->step < g->graph.step || !w->is_ready)
            return false;
        g->members.at[n++] = g->members.at[k];
    }
    g->members.n = n;
    return true;
}

/* A steady graph keeps the promised gap by itself, one that changes may not. */
static bool
is_too_far(const struct gossip *s, uint64_t step)
{
    return s->max_gap > 0 && step + 1 + CLOCK_LEAD > s->slowest + s->max_gap;
}

static int32_t
meet_group(struct gossip *s, struct gossip_worker *w)
{
    struct gossip_group g = {.graph = get_graph(s, s->n_positions, w->step),
                             .rank = s->rank,
                             .members = {s->members, 0}};

    w->is_due = false;
    if (!w->is_ready || is_too_far(s, w->step))
        return 0;
    g.is_mean = topology_group(&g.graph, w->position, &g.members);
    if (!keep_ready(s, &g))
        return 0;
    return gossip_mix(s, &g, 0) == 0 ? end_step(s, &g) : -1;
}

/* Makes a group of all workers that are ready, at whatever step; there is at
 * least one. A merge includes the models of finished workers, too. */
static struct gossip_group
gather_all(struct gossip *s, bool is_merge)
{
    struct gossip_group g = {
        .rank = s->everybody, .members = {s->members, 0}, .is_merge = is_merge};
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (is_merge ? s->peers.peer[i].has_model : s->worker[i].is_ready)
            s->everybody[n++] = i;
    g.graph = get_graph(s, n, s->turn);
    g.is_mean = topology_group(&g.graph, 0, &g.members) && g.members.n == n;
    for (g.members.n = 0; g.members.n < n; g.members.n++)
        g.members.at[g.members.n] = g.members.n;
    return g;
}

static int32_t
meet_all(struct gossip *s, bool is_merge)
{
    struct gossip_group g = gather_all(s, is_merge);

    s->turn++;
    if (s->o.control > 0 && !is_merge) {
        s->n_tries++;
        return gossip_mix(s, &g, EBSP_MIX_REPORT);
    }
    return gossip_mix(s, &g, 0) == 0 ? end_step(s, &g) : -1;
}

/* Mixes all groups that are complete. */
static int32_t
advance(struct gossip *s)
{
    int32_t r = 0;

    if (s->is_merging || gossip_joins_all(&s->o))
        while (r == 0 && s->n_ready > 0 && s->n_awaited == 0 && s->n_tries == 0)
            r = meet_all(s, s->is_merging);
    else
        while (r == 0 && s->n_due > 0)
            r = meet_group(s, &s->worker[s->due[--s->n_due]]);
    return r;
}

/* ---- events ---- */

static double
get_mean_length(const struct gossip *s)
{
    double sum = 0;

    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->worker[i].is_ready)
            sum += s->worker[i].length;
    return sum / s->n_ready;
}

/* Consensus control (Kong et al. 2021). */
static int32_t
on_mixed(struct gossip *s, double distance)
{
    if (s->n_ready > 1 && s->n_tries <= MAX_REPEATS &&
        distance > s->o.control * get_mean_length(s))
        return meet_all(s, false);
    s->n_tries = 0;
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->worker[i].is_ready && go_on(s, i) != 0)
            return -1;
    regroup(s);
    return 0;
}

static int32_t
on_push(struct gossip *s, const struct ebsp_event *e)
{
    struct gossip_worker *w = &s->worker[e->worker];
    bool was_merging = s->is_merging;

    s->epochs = e->epochs;
    s->lr = e->lr;
    s->largest_lr = fmax(s->largest_lr, e->lr);
    s->is_merging = s->o.merge_from < 1 && e->progress >= s->o.merge_from &&
                    e->progress <= s->o.merge_to;
    if (was_merging != s->is_merging)
        regroup(s);
    w->length = e->gradient_norm;
    w->has_push = true;
    return w->is_ready ? 0 : add_push(s, e->worker);
}

/* A newcomer's step is the clock of the slowest. */
static void
on_join_or_leave(struct gossip *s, const struct ebsp_event *e)
{
    struct gossip_worker *w = &s->worker[e->worker];

    if (e->kind == EBSP_EVENT_JOIN || e->reason != EBSP_LEAVE_FINISHED)
        *w = (struct gossip_worker){.step = e->clock, .is_due = w->is_due};
    if (s->peers.is_started)
        regroup(s);
}

int32_t
gossip_meet(struct gossip *s, const struct ebsp_event *e)
{
    switch (e->kind) {
    case EBSP_EVENT_START:
        regroup(s);
        return 0;
    case EBSP_EVENT_JOIN:
    case EBSP_EVENT_LEAVE:
        on_join_or_leave(s, e);
        return advance(s);
    case EBSP_EVENT_PUSH:
        return on_push(s, e) == 0 ? advance(s) : -1;
    case EBSP_EVENT_MIXED:
        return on_mixed(s, e->distance) == 0 ? advance(s) : -1;
    default:
        return 0;
    }
}
