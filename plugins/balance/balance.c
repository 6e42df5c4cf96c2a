/* SPDX-License-Identifier: Apache-2.0 */
/* The policy balance: the rounds of rounds.c, with the steps, overlap and bits
 * that its options say. */
#include "balance/balance.h"

#include "balance/options.h"
#include "steps.h"

#include <stdlib.h>

static void
balance_destroy(void *self)
{
    if (self)
        balance_release(self);
    free(self);
}

/* Reads the options.  Returns why they do not go together, or NULL if they do.
 */
static const char *
configure(struct balance *b, const struct ebsp_host *host)
{
    b->steps = (uint32_t)host->option_number(host->ctx, "steps");
    b->bits = (uint32_t)strtoul(host->option_text(host->ctx, "bits"), NULL, 10);
    b->overlap = (uint32_t)host->option_number(host->ctx, "overlap");
    b->may_overlap = b->overlap > 0;
    if (b->bits != 0 && !(host->can & EBSP_CAN_BITS))
        return "bits does not go with --ddp, where PyTorch carries the "
               "gradients";
    if (b->overlap >= b->steps)
        return "overlap needs more steps than itself";
    if (b->may_overlap && !(host->can & EBSP_CAN_OVERLAP))
        return "overlap does not go with --ddp, nor with the parameter servers "
               "of a job";
    return NULL;
}

static void *
balance_create(const struct ebsp_host *host)
{
    struct balance *b = malloc(sizeof *b);
    const char *why =
        b && balance_init(b, host) == 0 ? configure(b, host) : "out of memory";

    if (!why)
        return b;
    host->fail(host->ctx, why);
    balance_destroy(b);
    return NULL;
}

static int32_t
balance_on_event(void *self, const struct ebsp_event *e)
{
    struct balance *b = self;

    if (balance_take_event(b, e) != 0)
        return -1;
    return balance_is_round_over(b, e) ? balance_end_round(b) : 0;
}

static const struct ebsp_option options[] = {
    BALANCE_OPTIONS,
    {
        .name = "steps",
        .fallback = "1",
        .help = "optimizer steps of each worker between two means of the "
                "parameters",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = STEPS_PER_ORDER,
    },
    {
        .name = "overlap",
        .fallback = "0",
        .help = "steps of the next round that are taken during the exchange",
        .type = EBSP_OPTION_INTEGER,
        .maximum = STEPS_PER_ORDER - 1,
    },
    {
        .name = "bits",
        .fallback = "0",
        .help = "bits of each number that travels; 0: the job's codecs",
        .words = "0|4|8|16|32",
        .type = EBSP_OPTION_WORD,
    },
};

static const struct ebsp_policy balance = {
    EBSP_POLICY_HEAD,
    .offers = EBSP_OFFERS_SHARES,
    .name = "balance",
    .version = "1.15",
    .summary = "rounds whose mini-batches let all workers finish together",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = balance_create,
    .destroy = balance_destroy,
    .on_event = balance_on_event,
    .bounds = balance_bounds,
};

EBSP_POLICY_EXPORT(balance);
