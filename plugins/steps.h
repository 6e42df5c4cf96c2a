/* SPDX-License-Identifier: Apache-2.0 */
/* The options "steps" and "epochs" of policies with local work. */
#ifndef EBSP_PLUGINS_STEPS_H
#define EBSP_PLUGINS_STEPS_H

#include <ebsp/policy.h>

#include <math.h>

#define STEPS_PER_ORDER 4096 /* at most */

/* The steps between two exchanges of a worker that joins; 0 after host->fail.
 */
static inline uint64_t
steps_count(const struct ebsp_host *host, const struct ebsp_event *join)
{
    double epochs = host->option_number(host->ctx, "epochs");

    if (epochs == 0)
        return (uint64_t)host->option_number(host->ctx, "steps");
    if (join->batches == 0)
        host->fail(host->ctx, "the length of an epoch is unknown: use steps");
    return (uint64_t)ceil(epochs * (double)join->batches);
}

/* The local steps of a worker from a pull to its delta. They are split into
 * orders of nearly equal length, all but the last of them LOCAL. */
struct stint {
    uint64_t steps, orders; /* in all */
    uint64_t given;         /* orders so far */
};

/* Splits the steps into `orders` orders: fewer if there are not enough steps,
 * more if the orders would be too long. */
static inline struct stint
stint_plan(uint64_t steps, uint64_t orders)
{
    uint64_t needed =
        steps > STEPS_PER_ORDER ? (steps - 1) / STEPS_PER_ORDER + 1 : 1;

    if (orders > steps)
        orders = steps;
    return (struct stint){steps, orders > needed ? orders : needed, 0};
}

static inline int
stint_is_over(const struct stint *s)
{
    return s->given == s->orders;
}

/* The next order, for act_order.  push: the answer to the last one, or NULL. */
static inline struct ebsp_action
stint_next(struct stint *s, const struct ebsp_event *push)
{
    if (push && push->steps == 0) /* no mini-batch is left */
        s->given = s->orders - 1;
    s->given++;
    return (struct ebsp_action){
        .flags = push ? EBSP_RELEASE_KEEP : 0,
        .steps = (uint32_t)((s->steps + s->orders - s->given) / s->orders),
        .contribution = stint_is_over(s) ? EBSP_PUSH_DELTA : EBSP_PUSH_LOCAL};
}

#endif
