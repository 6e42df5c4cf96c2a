/* SPDX-License-Identifier: Apache-2.0 */
/* A policy for programs in lockstep that draws new shares in every round, so
 * that tests see all kinds of cuts whatever the speeds of their workers. */
#include <ebsp/policy.h>

#include <stdlib.h>

enum state { ABSENT, HELD, RUNNING, PUSHED };

struct restless {
    const struct ebsp_host *host;
    int is_started;
    enum state state[];
};

static void *
create(const struct ebsp_host *host)
{
    struct restless *r =
        calloc(1, sizeof *r + host->max_workers * sizeof *r->state);

    if (r)
        r->host = host;
    else
        host->fail(host->ctx, "out of memory");
    return r;
}

static int32_t
act(const struct restless *r, struct ebsp_action a)
{
    a.struct_size = sizeof a;
    return r->host->act(r->host->ctx, &a);
}

static uint32_t
count(const struct restless *r, enum state state)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < r->host->max_workers; i++)
        n += r->state[i] == state;
    return n;
}

static int32_t
commit(struct restless *r)
{
    for (uint32_t i = 0; i < r->host->max_workers; i++)
        if (r->state[i] == PUSHED) {
            r->state[i] = HELD;
            if (act(r, (struct ebsp_action){.kind = EBSP_ACTION_ADD,
                                            .worker = i,
                                            .weight = 1}) != 0)
                return -1;
        }
    return act(r,
               (struct ebsp_action){.kind = EBSP_ACTION_COMMIT, .weight = 1});
}

static int32_t
release(struct restless *r, uint32_t worker, uint64_t version)
{
    double rest = r->host->option_number(r->host->ctx, "rest");
    int rests = worker == 1 && rest > 0 && (double)version >= rest;

    r->state[worker] = RUNNING;
    return act(r,
               (struct ebsp_action){
                   .kind = EBSP_ACTION_RELEASE,
                   .worker = worker,
                   .flags = rests ? EBSP_RELEASE_REST : 0,
                   .batch = (uint32_t)(1 + r->host->random(r->host->ctx) % 9)});
}

static int32_t
on_event(void *self, const struct ebsp_event *e)
{
    struct restless *r = self;

    if (e->kind == EBSP_EVENT_START)
        r->is_started = 1;
    else if (e->kind == EBSP_EVENT_JOIN)
        r->state[e->worker] = HELD;
    else if (e->kind == EBSP_EVENT_PUSH)
        r->state[e->worker] = PUSHED;
    else if (e->kind == EBSP_EVENT_LEAVE)
        r->state[e->worker] = ABSENT;
    else
        return 0;
    if (count(r, RUNNING) == 0 && count(r, PUSHED) > 0 && commit(r) != 0)
        return -1;
    for (uint32_t i = 0; r->is_started && i < r->host->max_workers; i++)
        if (r->state[i] == HELD && release(r, i, e->version) != 0)
            return -1;
    return 0;
}

static const struct ebsp_option options[] = {
    {.name = "rest",
     .fallback = "0",
     .help = "worker 1 rests from this round on; 0: never",
     .type = EBSP_OPTION_INTEGER,
     .maximum = 1e6},
};

static const struct ebsp_policy restless = {
    EBSP_POLICY_HEAD,
    .offers = EBSP_OFFERS_SHARES,
    .name = "restless",
    .version = "1.0",
    .summary = "draws new shares in every round",
    .options = options,
    .n_options = 1,
    .create = create,
    .destroy = free,
    .on_event = on_event,
};

EBSP_POLICY_EXPORT(restless);
