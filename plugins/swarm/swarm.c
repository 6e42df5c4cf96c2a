/* SPDX-License-Identifier: Apache-2.0 */
/* SWARM parallelism (Ryabinin et al. 2023): each stage of the network has a
 * pool of workers, any of which can do any of its passes.  A round is one
 * update, with the same mini-batches whoever has computed them. */
#include "swarm.h"

#include <stdlib.h>
#include <string.h>

static void
swarm_destroy(void *self)
{
    struct swarm *s = self;

    free(s->worker);
    free(s->pool);
    free(s->sorted);
    free(s);
}

static void *
swarm_create(const struct ebsp_host *host)
{
    struct swarm *s = calloc(1, sizeof *s);

    if (!s) {
        host->fail(host->ctx, "out of memory");
        return NULL;
    }
    s->host = host;
    s->is_by_speed = !strcmp(host->option_text(host->ctx, "wiring"), "speed");
    s->gain = host->option_number(host->ctx, "gain");
    s->n_stages = host->n_tasks / 2;
    s->worker = calloc(host->max_workers, sizeof *s->worker);
    s->sorted = calloc(host->max_workers, sizeof *s->sorted);
    s->pool = calloc(s->n_stages, sizeof *s->pool);
    if (!s->worker || !s->sorted || !s->pool) {
        host->fail(host->ctx, "out of memory");
        swarm_destroy(s);
        return NULL;
    }
    return s;
}

/* ---- a round ------------------------------------------------------------- */

/* A forward pass leads to passes of all stages, and a backward pass to those of
 * the stages before it.  This counts the stages that a task keeps busy. */
static uint32_t
count_reached(const struct swarm *s, uint32_t task)
{
    return task == swarm_forward_task(task / 2) ? s->n_stages : task / 2 + 1;
}

/* Returns the first stage that has no more passes in this round. */
static uint32_t
find_first_done(const struct swarm *s)
{
    uint32_t n = 0;

    for (uint32_t task = 0; task < s->host->n_tasks; task++)
        if (s->host->ready[task] > 0 && count_reached(s, task) > n)
            n = count_reached(s, task);
    for (const struct swarm_worker *w = s->worker; w < s->worker + s->n_workers;
         w++)
        if (w->state == SWARM_PASSING && count_reached(s, w->task) > n)
            n = count_reached(s, w->task);
    return n;
}

/* The sums of late stages travel while the early ones still compute. */
static int32_t
hand_out(struct swarm *s)
{
    uint32_t first_done;

    for (uint32_t k = 0; k < s->n_stages; k++)
        if (swarm_wire(s, k) != 0)
            return -1;
    for (uint32_t k = 0; k < s->n_stages; k++)
        if (s->pool[k].size == 0 && swarm_has_ready(s, k) &&
            swarm_refill(s, k) != 0)
            return -1;
    first_done = find_first_done(s);
    for (uint32_t i = 0; i < s->n_workers; i++) {
        const struct swarm_worker *w = &s->worker[i];

        if (w->state == SWARM_HELD && w->has_sum && w->stage >= first_done &&
            swarm_collect(s, i) != 0)
            return -1;
    }
    return 0;
}

/* Is nothing ready, and no worker running or holding a sum? */
static bool
is_quiet(const struct swarm *s)
{
    for (const struct swarm_worker *w = s->worker; w < s->worker + s->n_workers;
         w++)
        if (w->state > SWARM_HELD || w->has_sum)
            return false;
    return find_first_done(s) == 0;
}

/* When no round follows, the host answers each release with LEAVE. */
static int32_t
go_on(struct swarm *s)
{
    if (s->has_added && is_quiet(s)) {
        s->has_added = false;
        if (act_commit_covered(s->host, 1) != 0)
            return -1;
        swarm_balance(s);
    }
    if (!is_quiet(s))
        return hand_out(s);
    for (uint32_t i = 0; i < s->n_workers; i++)
        if (s->worker[i].state == SWARM_HELD && swarm_order_pass(s, i, 0) != 0)
            return -1;
    return 0;
}

/* ---- events -------------------------------------------------------------- */

static void
on_join(struct swarm *s, uint32_t worker)
{
    s->worker[worker] = (struct swarm_worker){.state = SWARM_HELD};
    if (worker >= s->n_workers)
        s->n_workers = worker + 1;
    swarm_guess_times(s);
    if (s->is_started)
        swarm_place(s, worker);
}

static void
on_leave(struct swarm *s, uint32_t worker)
{
    s->pool[s->worker[worker].stage].size -= s->is_started;
    s->worker[worker] = (struct swarm_worker){.state = SWARM_ABSENT};
}

static void
on_passed(struct swarm *s, const struct ebsp_event *e)
{
    struct swarm_worker *w = &s->worker[e->worker];

    w->state = SWARM_HELD;
    w->has_sum |= e->task == swarm_backward_task(e->task / 2);
    swarm_time_pass(s, e->worker, e->interval_ns);
    swarm_guess_times(s);
}

static int32_t
swarm_on_event(void *self, const struct ebsp_event *e)
{
    struct swarm *s = self;

    switch (e->kind) {
    case EBSP_EVENT_START:
        s->is_started = true;
        swarm_deal(s);
        break;
    case EBSP_EVENT_JOIN:
        on_join(s, e->worker);
        break;
    case EBSP_EVENT_LEAVE:
        on_leave(s, e->worker);
        break;
    case EBSP_EVENT_PASSED:
        on_passed(s, e);
        break;
    case EBSP_EVENT_PUSH:
        s->worker[e->worker].state = SWARM_HELD;
        s->has_added = true;
        if (act_add(s->host, e->worker, (double)e->samples) != 0)
            return -1;
        break;
    default:
        return 0;
    }
    s->now_ns = e->now_ns;
    return s->is_started ? go_on(s) : 0;
}

static void
swarm_bounds(void *self, struct ebsp_bounds *b)
{
    (void)self;
    b->flags = EBSP_BOUND_STALENESS;
    b->max_staleness = 0;
}

static const struct ebsp_option options[] = {
    {
        .name = "wiring",
        .fallback = "speed",
        .help = "who gets a pass: the worker that would finish it first, or "
                "any idle one",
        .words = "speed|idle",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "gain",
        .fallback = "0.05",
        .help = "least gain in speed for which a worker changes its stage; 0: "
                "never",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 100,
    },
};

static const struct ebsp_policy swarm = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_STAGES,
    .name = "swarm",
    .version = "1.0",
    .summary =
        "each worker holds one stage of a network that is too large for it",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = swarm_create,
    .destroy = swarm_destroy,
    .on_event = swarm_on_event,
    .bounds = swarm_bounds,
};

EBSP_POLICY_EXPORT(swarm);
