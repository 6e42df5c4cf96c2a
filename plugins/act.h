/* SPDX-License-Identifier: Apache-2.0 */
/* Shorthands for the actions, shared by the plugins of this tree.
 * They return the result of host->act. */
#ifndef EBSP_PLUGINS_ACT_H
#define EBSP_PLUGINS_ACT_H

#include <ebsp/policy.h>

static inline int32_t
act_add(const struct ebsp_host *host, uint32_t worker, double weight)
{
    struct ebsp_action a = {.struct_size = sizeof a,
                            .kind = EBSP_ACTION_ADD,
                            .worker = worker,
                            .weight = weight};

    return host->act(host->ctx, &a);
}

/* Adds the coordinator's delta of so many steps on the shared samples, or with
 * 0 steps its gradient. */
static inline int32_t
act_add_shared(const struct ebsp_host *host, uint32_t steps, double weight)
{
    struct ebsp_action a = {.struct_size = sizeof a,
                            .kind = EBSP_ACTION_ADD,
                            .worker = EBSP_SERVER,
                            .weight = weight,
                            .steps = steps};

    return host->act(host->ctx, &a);
}

static inline int32_t
act_commit(const struct ebsp_host *host, double weight)
{
    struct ebsp_action a = {
        .struct_size = sizeof a, .kind = EBSP_ACTION_COMMIT, .weight = weight};

    return host->act(host->ctx, &a);
}

static inline int32_t
act_commit_covered(const struct ebsp_host *host, double weight)
{
    struct ebsp_action a = {.struct_size = sizeof a,
                            .kind = EBSP_ACTION_COMMIT,
                            .flags = EBSP_COMMIT_COVERED,
                            .weight = weight};

    return host->act(host->ctx, &a);
}

static inline int32_t
act_drop(const struct ebsp_host *host, uint32_t worker)
{
    struct ebsp_action a = {
        .struct_size = sizeof a, .kind = EBSP_ACTION_DROP, .worker = worker};

    return host->act(host->ctx, &a);
}

/* Releases a worker with fresh parameters, for one gradient on one
 * mini-batch. */
static inline int32_t
act_release(const struct ebsp_host *host, uint32_t worker)
{
    struct ebsp_action a = {
        .struct_size = sizeof a, .kind = EBSP_ACTION_RELEASE, .worker = worker};

    return host->act(host->ctx, &a);
}

/* Releases a worker with the settings in `how` that differ from act_release. */
static inline int32_t
act_order(const struct ebsp_host *host, uint32_t worker, struct ebsp_action how)
{
    how.struct_size = sizeof how;
    how.kind = EBSP_ACTION_RELEASE;
    how.worker = worker;
    return host->act(host->ctx, &how);
}

static inline int32_t
act_wake(const struct ebsp_host *host, int64_t at_ns)
{
    struct ebsp_action a = {
        .struct_size = sizeof a, .kind = EBSP_ACTION_WAKE, .at_ns = at_ns};

    return host->act(host->ctx, &a);
}

/* `how` has flags, weight and range. */
static inline int32_t
act_mix_with(const struct ebsp_host *host, const struct ebsp_edge *edges,
             size_t n, struct ebsp_action how)
{
    how.struct_size = sizeof how;
    how.kind = EBSP_ACTION_MIX;
    how.edges = edges;
    how.n_edges = n;
    how.edge_stride = sizeof *edges;
    return host->act(host->ctx, &how);
}

static inline int32_t
act_mix(const struct ebsp_host *host, const struct ebsp_edge *edges, uint32_t n,
        uint32_t flags)
{
    return act_mix_with(host, edges, n, (struct ebsp_action){.flags = flags});
}

#endif
