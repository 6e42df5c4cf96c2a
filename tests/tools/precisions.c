/* SPDX-License-Identifier: Apache-2.0 */
/* An asynchronous policy whose orders change their precision all the time. */
#include <ebsp/policy.h>

#include <stdlib.h>

struct precisions {
    const struct ebsp_host *host;
    uint32_t n_early; /* workers that have joined before the start */
    uint32_t n_orders;
    int is_started;
};

static void *
create(const struct ebsp_host *host)
{
    struct precisions *p = calloc(1, sizeof *p);

    if (p)
        p->host = host;
    return p;
}

static int32_t
act(const struct precisions *p, uint32_t kind, struct ebsp_action a)
{
    a.struct_size = sizeof a;
    a.kind = kind;
    return p->host->act(p->host->ctx, &a);
}

static int32_t
release(struct precisions *p, uint32_t worker)
{
    static const uint32_t cycle[] = {32, 4, 4, 8, 4, 0, 16};
    uint32_t bits = cycle[p->n_orders++ % (sizeof cycle / sizeof *cycle)];

    return act(p, EBSP_ACTION_RELEASE,
               (struct ebsp_action){.worker = worker, .bits = bits});
}

static int32_t
on_event(void *self, const struct ebsp_event *e)
{
    struct precisions *p = self;
    struct ebsp_action add = {.worker = e->worker, .weight = 1};

    switch (e->kind) {
    case EBSP_EVENT_JOIN:
        p->n_early++;
        return p->is_started ? release(p, e->worker) : 0;
    case EBSP_EVENT_START:
        p->is_started = 1;
        for (uint32_t i = 0; i < p->n_early; i++)
            if (release(p, i) != 0)
                return -1;
        return 0;
    case EBSP_EVENT_PUSH:
        return -(
            act(p, EBSP_ACTION_ADD, add) ||
            act(p, EBSP_ACTION_COMMIT, (struct ebsp_action){.weight = 1}) ||
            release(p, e->worker));
    default:
        return 0;
    }
}

static const struct ebsp_policy precisions = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_BITS,
    .name = "precisions",
    .version = "1.0",
    .summary = "gives each order another precision",
    .create = create,
    .destroy = free,
    .on_event = on_event,
};

EBSP_POLICY_EXPORT(precisions);
