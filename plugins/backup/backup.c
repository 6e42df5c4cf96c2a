/* SPDX-License-Identifier: Apache-2.0 */
/* Backup workers (Chen et al., "Revisiting distributed synchronous SGD", 2016),
 * also known as K-sync SGD (Dutta et al., "Slow and stale gradients can win the
 * race", AISTATS 2018): a round ends when all but `backups` of its workers have
 * pushed, or when k have.  Their mean is applied as one update, and they are
 * released.  A later push is based on an old version: it is dropped, its
 * mini-batch returns to the queue, and its worker joins the current round.
 *
 * Only pushes computed on the current version are kept, and nothing is
 * committed while they wait, so the staleness is 0.  The clock gap has no bound
 * (a slow enough worker is late every time), unless the round waits for all
 * workers: then it is 1, as for bsp.
 *
 * As in bsp, pushes are added in the order of the worker numbers.
 *
 * With `shared` the coordinator adds steps of its own to each round, and a push
 * counts the more the rarer its worker is in time (Sun et al., "Stochastic
 * coded federated learning", 2022). */
#include "act.h"

#include <stdlib.h>

/* A FINISHED worker has no mini-batches left, but its data are still a part of
 * all. */
enum { ABSENT, FINISHED, WAITING, RUNNING, PUSHED };

struct worker {
    unsigned char state;
    uint64_t samples;   /* of its push in this round */
    uint64_t n_in_time; /* its pushes that counted, in the last n_rounds */
};

struct backup {
    const struct ebsp_host *host;
    uint32_t n_workers; /* numbers below this have been seen */
    uint32_t n_running, n_pushed;
    uint64_t n_samples; /* of this round */
    uint64_t n_rounds;  /* since a worker has last come or gone */
    uint32_t backups;   /* used when k is 0 */
    uint32_t k, steps;
    double shared;
    int is_started;
    struct worker worker[];
};

static void
backup_destroy(void *self)
{
    free(self);
}

static void *
backup_create(const struct ebsp_host *host)
{
    const double shared = host->option_number(host->ctx, "shared");
    struct backup *b;

    if (shared > 0 && !(host->can & EBSP_CAN_SHARED)) {
        host->fail(host->ctx,
                   "shared needs a job with shared samples, which a program "
                   "cannot have: ebsp train --set shared.samples=300");
        return NULL;
    }
    b = calloc(1, sizeof *b + host->max_workers * sizeof *b->worker);
    if (!b) {
        host->fail(host->ctx, "out of memory");
        return NULL;
    }
    b->host = host;
    b->backups = (uint32_t)host->option_number(host->ctx, "backups");
    b->k = (uint32_t)host->option_number(host->ctx, "k");
    b->steps = (uint32_t)host->option_number(host->ctx, "steps");
    b->shared = shared;
    return b;
}

/* Pushes that end the round: at most the number of workers that can push, and
 * at least one if there are any. */
static uint32_t
get_quorum(const struct backup *b)
{
    uint32_t n = b->n_running + b->n_pushed;

    if (b->k > 0)
        return b->k < n ? b->k : n;
    if (n > b->backups)
        return n - b->backups;
    return n > 0;
}

/* Weights every sample alike. */
static int32_t
add_mean(const struct backup *b)
{
    for (uint32_t w = 0; w < b->n_workers; w++)
        if (b->worker[w].state == PUSHED &&
            act_add(b->host, w,
                    (double)b->worker[w].samples / (double)b->n_samples) != 0)
            return -1;
    return 0;
}

/* A worker that is in time with the probability p counts 1 / p times as much,
 * so that on average all count alike.  Who is in time depends on who else is
 * there, so the estimate of p begins anew when workers come or go. */
static int32_t
add_with_shared(struct backup *b)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < b->n_workers; i++) {
        n += b->worker[i].state != ABSENT;
        if (b->n_rounds == 0)
            b->worker[i].n_in_time = 0;
    }
    b->n_rounds++;
    for (uint32_t i = 0; i < b->n_workers; i++) {
        struct worker *w = &b->worker[i];
        double p;

        if (w->state != PUSHED)
            continue;
        p = (double)(++w->n_in_time + 1) / (double)(b->n_rounds + 1);
        if (act_add(b->host, i, (1 - b->shared) / (n * p)) != 0)
            return -1;
    }
    return act_add_shared(b->host, b->steps > 1 ? b->steps : 0, b->shared);
}

static int32_t
update(struct backup *b)
{
    if ((b->shared > 0 ? add_with_shared(b) : add_mean(b)) != 0)
        return -1;
    b->n_samples = 0;
    return act_commit(b->host, 1.0);
}

static int32_t
release(struct backup *b, uint32_t worker)
{
    b->worker[worker].state = RUNNING;
    b->n_running++;
    if (b->steps == 1)
        return act_release(b->host, worker);
    return act_order(b->host, worker,
                     (struct ebsp_action){.steps = b->steps,
                                          .contribution = EBSP_PUSH_DELTA});
}

/* Ends the round when enough workers have pushed, or no other can push. */
static int32_t
end_round(struct backup *b)
{
    if (!b->is_started || b->n_pushed < get_quorum(b))
        return 0;
    if (b->n_pushed > 0 && update(b) != 0)
        return -1;
    b->n_pushed = 0;
    for (uint32_t w = 0; w < b->n_workers; w++)
        if ((b->worker[w].state == PUSHED || b->worker[w].state == WAITING) &&
            release(b, w) != 0)
            return -1;
    return 0;
}

static int32_t
take_push(struct backup *b, const struct ebsp_event *e)
{
    b->n_running--;
    if (e->base_version != e->version) /* late: its round is over */
        return act_drop(b->host, e->worker) != 0 ? -1 : release(b, e->worker);
    b->worker[e->worker].state = PUSHED;
    b->worker[e->worker].samples = e->samples;
    b->n_samples += e->samples;
    b->n_pushed++;
    return end_round(b);
}

static void
forget(struct backup *b, uint32_t worker, uint32_t reason)
{
    if (b->worker[worker].state == RUNNING)
        b->n_running--;
    if (b->worker[worker].state == PUSHED) {
        b->n_pushed--;
        b->n_samples -= b->worker[worker].samples;
    }
    b->worker[worker].state = reason == EBSP_LEAVE_FINISHED ? FINISHED : ABSENT;
    b->n_rounds = 0;
}

static int32_t
backup_on_event(void *self, const struct ebsp_event *e)
{
    struct backup *b = self;

    switch (e->kind) {
    case EBSP_EVENT_START:
        b->is_started = 1;
        return end_round(b);
    case EBSP_EVENT_JOIN:
        /* held until the end of the current round */
        b->worker[e->worker].state = WAITING;
        b->n_rounds = 0;
        if (e->worker >= b->n_workers)
            b->n_workers = e->worker + 1;
        return end_round(b);
    case EBSP_EVENT_PUSH:
        return take_push(b, e);
    case EBSP_EVENT_LEAVE:
        forget(b, e->worker, e->reason);
        return end_round(b);
    default:
        return 0;
    }
}

static void
backup_bounds(void *self, struct ebsp_bounds *bounds)
{
    const struct backup *b = self;

    bounds->flags = EBSP_BOUND_STALENESS;
    bounds->max_staleness = 0;
    if (b->k == 0 && b->backups == 0) {
        bounds->flags |= EBSP_BOUND_GAP;
        bounds->max_gap = 1;
    }
}

static const struct ebsp_option options[] = {
    {
        .name = "backups",
        .fallback = "1",
        .help = "workers that a round does not wait for",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 0,
        .maximum = 1e6,
    },
    {
        .name = "k",
        .fallback = "0",
        .help = "pushes that end a round (K-sync); 0: workers minus backups",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 0,
        .maximum = 1e6,
    },
    {
        .name = "steps",
        .fallback = "1",
        .help = "above 1: local steps in a round, whose deltas are pushed",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 4096,
    },
    {
        .name = "shared",
        .fallback = "0",
        .help = "share of an update that comes from the job's shared samples",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
};

static const struct ebsp_policy backup = {
    EBSP_POLICY_HEAD,
    .name = "backup",
    .version = "1.0",
    .summary = "rounds that do not wait for the slowest few; late pushes drop",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = backup_create,
    .destroy = backup_destroy,
    .on_event = backup_on_event,
    .bounds = backup_bounds,
};

EBSP_POLICY_EXPORT(backup);
