/* SPDX-License-Identifier: Apache-2.0 */
/* A policy for programs in lockstep that draws new shares in every round, so
 * that tests see all kinds of cuts whatever the speeds of their workers.  A
 * test may also state the shares; see tests/bats/hold.bash. */
#include <ebsp/policy.h>

#include <stdlib.h>
#include <string.h>

enum state { ABSENT, HELD, RUNNING, PUSHED };

struct restless {
    const struct ebsp_host *host;
    int is_started;
    uint64_t n_rounds;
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
    r->n_rounds++;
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

static double
get_option(const struct restless *r, const char *name)
{
    return r->host->option_number(r->host->ctx, name);
}

static uint32_t
draw(const struct restless *r, uint32_t n)
{
    return (uint32_t)(r->host->random(r->host->ctx) % n);
}

/* The last stated round holds for all later ones, and so does the last rank. */
static uint32_t
choose_share(const struct restless *r, uint32_t worker)
{
    const char *round = getenv("EBSP_TEST_SHARES");
    unsigned long share;
    char *end;

    if (!round)
        return 1 + draw(r, 9);
    for (uint64_t i = 0; i < r->n_rounds && (end = strchr(round, ' ')); i++)
        round = end + 1;
    share = strtoul(round, &end, 10);
    for (uint32_t i = 0; i < worker && *end == ':'; i++)
        share = strtoul(end + 1, &end, 10);
    return (uint32_t)share;
}

static int32_t
release(struct restless *r, uint32_t worker, uint64_t version)
{
    double rest = get_option(r, "rest");
    uint32_t overlap = (uint32_t)get_option(r, "overlap");
    int rests = worker == (uint32_t)get_option(r, "who") && rest >= 0 &&
                (double)version >= rest;
    struct ebsp_action a = {.kind = EBSP_ACTION_RELEASE,
                            .worker = worker,
                            .flags = rests ? EBSP_RELEASE_REST : 0,
                            .steps = (uint32_t)get_option(r, "steps"),
                            .batch = choose_share(r, worker)};

    if (get_option(r, "wild") > 0) {
        a.steps = version % 5 < 3 ? a.steps : 1;
        a.bits = 4u << version % 4;
    }
    a.overlap = a.steps > 1 ? overlap : 0;
    a.contribution =
        a.steps > 1 || overlap > 0 ? EBSP_PUSH_DELTA : EBSP_PUSH_GRADIENT;
    r->state[worker] = RUNNING;
    return act(r, a);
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

static void
bounds(void *self, struct ebsp_bounds *b)
{
    b->flags = get_option(self, "overlap") > 0 ? EBSP_BOUND_OVERLAP : 0;
}

static const struct ebsp_option options[] = {
    {.name = "rest",
     .fallback = "-1",
     .help = "a worker rests from this round on; -1: never",
     .type = EBSP_OPTION_INTEGER,
     .minimum = -1,
     .maximum = 1e6},
    {.name = "who",
     .fallback = "1",
     .help = "the worker that rests",
     .type = EBSP_OPTION_INTEGER,
     .maximum = 1e6},
    {.name = "steps",
     .fallback = "1",
     .help = "steps between two exchanges",
     .type = EBSP_OPTION_INTEGER,
     .minimum = 1,
     .maximum = 1e6},
    {.name = "overlap",
     .fallback = "0",
     .help = "steps during an exchange",
     .type = EBSP_OPTION_INTEGER,
     .maximum = 1e6},
    {.name = "wild",
     .fallback = "0",
     .help = "1: the bits change in every round, and steps come and go",
     .type = EBSP_OPTION_INTEGER,
     .maximum = 1},
};

static const struct ebsp_policy restless = {
    EBSP_POLICY_HEAD,
    .offers = EBSP_OFFERS_SHARES,
    .name = "restless",
    .version = "1.0",
    .summary = "draws new shares in every round",
    .options = options,
    .n_options = sizeof options / sizeof *options,
    .create = create,
    .destroy = free,
    .on_event = on_event,
    .bounds = bounds,
};

EBSP_POLICY_EXPORT(restless);
