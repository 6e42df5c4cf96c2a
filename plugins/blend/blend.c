/* SPDX-License-Identifier: Apache-2.0 */
/* Asynchronous merging of models: FedAsync (Xie et al. 2019), elastic averaging
 * (Zhang et al. 2015), the refresh of FedASMU (Jia et al. 2025), and the
 * correction of old models on shared samples of FedADT (2025).  All work
 * is LOCAL; a MIX after each stint moves the server, or both sides.  Every
 * event but START takes O(1). */
#include "act.h"

#include <math.h>
#include <stdlib.h>

enum { ABSENT, FINISHED, READY, BEFORE_REFRESH, BEFORE_MERGE };

struct blend {
    const struct ebsp_host *host;
    uint32_t steps, early_steps; /* early_steps: those before the refresh */
    uint32_t correct;
    double server, age, worker, elastic, refresh;
    /* This count includes workers that have run out of work. Otherwise the last
     * model of a run would replace most of the parameters. */
    uint32_t n_workers;
    bool is_started;
    unsigned char state[]; /* of each worker */
};

static void *
blend_create(const struct ebsp_host *host)
{
    const uint32_t correct =
        (uint32_t)host->option_number(host->ctx, "correct");
    struct blend *s;

    if (correct > 0 && !(host->can & EBSP_CAN_SHARED)) {
        host->fail(host->ctx,
                   "correct needs a job with shared samples, which a program "
                   "cannot have: ebsp train --set shared.samples=300");
        return NULL;
    }
    s = calloc(1, sizeof *s + host->max_workers);
    if (!s) {
        host->fail(host->ctx, "out of memory");
        return NULL;
    }
    s->host = host;
    s->correct = correct;
    s->steps = (uint32_t)host->option_number(host->ctx, "steps");
    s->server = host->option_number(host->ctx, "server");
    s->age = host->option_number(host->ctx, "age");
    s->worker = host->option_number(host->ctx, "worker");
    s->elastic = host->option_number(host->ctx, "elastic");
    s->refresh = host->option_number(host->ctx, "refresh");
    s->early_steps = s->refresh > 0 ? s->steps / 2 : 0;
    if (s->refresh > 0 && s->early_steps == 0)
        host->log(host->ctx, EBSP_LOG_WARNING,
                  "refresh has no effect with steps=1: it lies between steps");
    return s;
}

static void
blend_destroy(void *self)
{
    free(self);
}

static int32_t
release(struct blend *s, uint32_t i, uint32_t flags)
{
    bool is_early = s->early_steps > 0 && s->state[i] != BEFORE_REFRESH;
    struct ebsp_action how = {.flags = flags,
                              .steps = is_early ? s->early_steps
                                                : s->steps - s->early_steps,
                              .contribution = EBSP_PUSH_LOCAL};

    s->state[i] = is_early ? BEFORE_REFRESH : BEFORE_MERGE;
    return act_order(s->host, i, how);
}

/* Moves the server's parameters the fraction `server` towards the model of
 * worker i, and that model the fraction `worker` towards the parameters.  The
 * coordinator first trains its copy of the model for `steps` steps. */
static int32_t
attract(const struct blend *s, uint32_t i, double server, double worker,
        uint32_t steps)
{
    const struct ebsp_edge edges[] = {{EBSP_SERVER, EBSP_SERVER, 1 - server},
                                      {EBSP_SERVER, i, server},
                                      {i, i, 1 - worker},
                                      {i, EBSP_SERVER, worker}};

    return act_mix_with(s->host, edges, worker > 0 ? 4 : 2,
                        (struct ebsp_action){.steps = steps});
}

static int32_t
on_push(struct blend *s, const struct ebsp_event *e)
{
    uint64_t age = e->version - e->base_version;
    double server = s->server * pow(1 + (double)age, -s->age),
           worker = s->worker;
    uint32_t flags = EBSP_RELEASE_KEEP;

    if (s->state[e->worker] == BEFORE_REFRESH) {
        server = 0;
        worker = age > 0 ? s->refresh : 0;
    } else if (s->elastic > 0) {
        server = worker = s->elastic / s->n_workers;
    } else if (worker == 1) { /* it pulls the result */
        worker = 0;
        flags = 0;
    }
    if (act_add(s->host, e->worker, 1) != 0 ||
        (server + worker > 0 &&
         attract(s, e->worker, server, worker,
                 server > 0 && age > 1 ? s->correct : 0) != 0))
        return -1;
    return release(s, e->worker, flags);
}

static int32_t
blend_on_event(void *self, const struct ebsp_event *e)
{
    struct blend *s = self;

    switch (e->kind) {
    case EBSP_EVENT_START:
        s->is_started = true;
        for (uint32_t i = 0; i < s->host->max_workers; i++)
            if (s->state[i] == READY && release(s, i, 0) != 0)
                return -1;
        return 0;
    case EBSP_EVENT_JOIN:
        s->n_workers += s->state[e->worker] == ABSENT;
        s->state[e->worker] = READY;
        return s->is_started ? release(s, e->worker, 0) : 0;
    case EBSP_EVENT_PUSH:
        return on_push(s, e);
    case EBSP_EVENT_LEAVE:
        s->state[e->worker] =
            e->reason == EBSP_LEAVE_FINISHED ? FINISHED : ABSENT;
        s->n_workers -= s->state[e->worker] == ABSENT;
        return 0;
    default:
        return 0;
    }
}

static const struct ebsp_option options[] = {
    {
        .name = "steps",
        .fallback = "10",
        .help = "local steps between two exchanges",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 4096,
    },
    {
        .name = "server",
        .fallback = "0.6",
        .help = "how far the parameters move towards a fresh model",
        .type = EBSP_OPTION_NUMBER,
        .minimum = 0.001,
        .maximum = 1,
    },
    {
        .name = "age",
        .fallback = "0.5",
        .help = "a model that is s updates old counts (1 + s)^-age as much",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 10,
    },
    {
        .name = "worker",
        .fallback = "1",
        .help = "how far the worker's model moves towards the parameters",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "elastic",
        .fallback = "0",
        .help = "above 0: parameters and model each move by elastic / workers",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "refresh",
        .fallback = "0",
        .help =
            "how far a model moves to newer parameters after half of its steps",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "correct",
        .fallback = "0",
        .help = "steps on shared samples that correct a model 2 or more "
                "updates old",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 4096,
    },
};

static const struct ebsp_policy blend = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_LOCAL_STEPS | EBSP_CAN_STAY | EBSP_CAN_MIX,
    .name = "blend",
    .version = "1.0",
    .summary = "blends each arriving model into the server's parameters",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = blend_create,
    .destroy = blend_destroy,
    .on_event = blend_on_event,
};

EBSP_POLICY_EXPORT(blend);
