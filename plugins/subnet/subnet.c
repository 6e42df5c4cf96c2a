/* SPDX-License-Identifier: Apache-2.0 */
/* Independent subnets (Yuan et al. 2019): each round deals the hidden units
 * anew to the workers.  With `keep`, asynchronous dropout (Dun et al. 2023): no
 * rounds, and random units for each order.  An update takes O(workers). */
#include "round.h"

#include <stdlib.h>

struct subnet {
    struct round round;
    uint32_t steps, parts;
    double keep, rate;
    unsigned char state[]; /* of the round */
};

static void *
subnet_create(const struct ebsp_host *host)
{
    struct subnet *s = calloc(1, sizeof *s + host->max_workers);

    if (!s) {
        host->fail(host->ctx, "out of memory");
        return NULL;
    }
    s->round = (struct round){.host = host, .state = s->state};
    s->steps = (uint32_t)host->option_number(host->ctx, "steps");
    s->parts = (uint32_t)host->option_number(host->ctx, "parts");
    s->keep = host->option_number(host->ctx, "keep");
    s->rate = s->keep > 0 ? host->option_number(host->ctx, "rate") : 1;
    return s;
}

static void
subnet_destroy(void *self)
{
    free(self);
}

static int32_t
release_held(struct subnet *s)
{
    const struct ebsp_host *host = s->round.host;
    struct ebsp_action how = {
        .steps = s->steps, .contribution = EBSP_PUSH_MODEL, .end = s->keep};
    uint32_t parts = s->parts > 0 ? s->parts : s->round.n_present;

    for (uint32_t i = 0, k = 0; i < host->max_workers; i++) {
        if (s->state[i] != ROUND_HELD)
            continue;
        if (k == 0 || s->keep > 0)
            how.draw = host->random(host->ctx);
        if (s->keep == 0) {
            how.begin = (double)(k % parts) / parts;
            how.end = (double)(k % parts + 1) / parts;
        }
        if (round_release(&s->round, i, how) != 0)
            return -1;
        k++;
    }
    return 0;
}

static int32_t
subnet_on_event(void *self, const struct ebsp_event *e)
{
    struct subnet *s = self;
    int32_t n;

    if (!round_see(&s->round, e) || (s->keep == 0 && s->round.n_running > 0))
        return 0;
    n = round_add(&s->round);
    if (n < 0 || (n > 0 && act_commit_covered(s->round.host, s->rate) != 0))
        return -1;
    return release_held(s);
}

static void
subnet_bounds(void *self, struct ebsp_bounds *b)
{
    const struct subnet *s = self;

    b->flags = s->keep > 0 ? 0 : EBSP_BOUND_STALENESS;
    b->max_staleness = 0;
}

static const struct ebsp_option options[] = {
    {
        .name = "steps",
        .fallback = "20",
        .help = "local steps before each push",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 4096,
    },
    {
        .name = "parts",
        .fallback = "0",
        .help = "parts of each hidden layer in a round",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 65536,
    },
    {
        .name = "keep",
        .fallback = "0",
        .help = "above 0, instead of rounds: share of the units that a worker "
                "trains",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "rate",
        .fallback = "0.5",
        .help = "with keep: how far the parameters move towards a push",
        .type = EBSP_OPTION_NUMBER,
        .minimum = 0.001,
        .maximum = 1,
    },
};

static const struct ebsp_policy subnet = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_LOCAL_STEPS | EBSP_CAN_PARTS,
    .name = "subnet",
    .version = "1.0",
    .summary = "each worker trains a part of every hidden layer",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = subnet_create,
    .destroy = subnet_destroy,
    .on_event = subnet_on_event,
    .bounds = subnet_bounds,
};

EBSP_POLICY_EXPORT(subnet);
