/* SPDX-License-Identifier: Apache-2.0 */
/* Buffered asynchronous aggregation (Nguyen et al. 2022): workers push what
 * their local steps have moved and go on at once; k pushes, weighted by their
 * age, are one update.  With a period the clock makes the updates (Hu et al.
 * 2021).  With several models quotas.c says what a push is computed for, and
 * when it makes an update.
 *
 * A push takes O(1), a LEAVE O(workers), a period O(pushes log pushes). */
#include "act.h"
#include "fedbuff/quotas.h"
#include "steps.h"

#include <stdlib.h>

#define MAX_WEIGHT 1e12 /* and its inverse: sums stay finite and above 0 */

struct worker {
    bool is_running, has_finished;
    uint32_t model;
    struct stint stint;
    uint64_t most_samples; /* the most samples in one of its pushes */
};

/* A push that waits for the end of a period. */
struct push {
    uint32_t worker;
    uint64_t base_version, samples;
    double priority; /* the highest is chosen first */
};

struct fedbuff {
    const struct ebsp_host *host;
    uint32_t k, max_age, active, count;
    int64_t period_ns;
    double age;
    bool is_exponential;
    char choose; /* first letter of the word */

    struct worker *worker;
    uint32_t *ready; /* held workers without a push */
    struct push *push;
    uint32_t n_ready, n_pushes, n_running, n_added;
    uint32_t n_finished;   /* workers that are out of work */
    struct quotas *quotas; /* NULL: the job has no "models" */
    bool is_started, has_timer;
    int64_t start_ns;
};

static void
fedbuff_destroy(void *self)
{
    struct fedbuff *s = self;

    free(s->worker);
    free(s->ready);
    free(s->push);
    free(s->quotas);
    free(s);
}

static void
read_options(struct fedbuff *s, const struct ebsp_host *host)
{
    s->k = (uint32_t)host->option_number(host->ctx, "k");
    s->max_age = (uint32_t)host->option_number(host->ctx, "max_age");
    s->active = (uint32_t)host->option_number(host->ctx, "active");
    s->count = (uint32_t)host->option_number(host->ctx, "count");
    s->period_ns =
        (int64_t)ceil(host->option_number(host->ctx, "period") * 1e6);
    s->age = host->option_number(host->ctx, "age");
    s->is_exponential = host->option_text(host->ctx, "decay")[0] == 'e';
    s->choose = host->option_text(host->ctx, "choose")[0];
    if (s->count > 0 && s->period_ns == 0)
        host->log(
            host->ctx, EBSP_LOG_WARNING,
            "count has no effect without period: k pushes make an update");
    if (s->choose != 'r' && s->count == 0)
        host->log(host->ctx, EBSP_LOG_WARNING,
                  "choose has no effect without count: all pushes are used");
}

/* Returns why an option does not go with several models, or NULL. */
static const char *
check_models(const struct ebsp_host *host, bool has_models)
{
    if (!has_models && (host->option_text(host->ctx, "allocate")[0] != 'e' ||
                        host->option_number(host->ctx, "ratio") != 2))
        host->log(host->ctx, EBSP_LOG_WARNING,
                  "allocate and ratio have no effect without \"models\"");
    if (!has_models)
        return NULL;
    if (host->option_number(host->ctx, "k") != 10)
        return "with \"models\" k follows from a model's workers: use ratio";
    if (host->option_number(host->ctx, "epochs") > 0)
        return "each of the \"models\" has epochs of another length: use steps";
    return host->option_number(host->ctx, "period") > 0
               ? "period does not work with \"models\""
               : NULL;
}

static void *
fedbuff_create(const struct ebsp_host *host)
{
    bool has_models = host->can & EBSP_CAN_MODELS;
    const char *why = check_models(host, has_models);
    struct fedbuff *s = why ? NULL : calloc(1, sizeof *s);

    if (s) {
        s->host = host;
        read_options(s, host);
        s->worker = calloc(host->max_workers, sizeof *s->worker);
        s->ready = calloc(host->max_workers, sizeof *s->ready);
        s->push = calloc(host->max_workers, sizeof *s->push);
        s->quotas = has_models ? quotas_new(host) : NULL;
        if (s->worker && s->ready && s->push && (s->quotas || !has_models))
            return s;
        fedbuff_destroy(s);
    }
    host->fail(host->ctx, why ? why : "out of memory");
    return NULL;
}

static double
weigh(const struct fedbuff *s, uint64_t age)
{
    double w = s->is_exponential ? pow(s->age, (double)age)
                                 : pow(1 + (double)age, -s->age);

    return fmin(fmax(w, 1 / MAX_WEIGHT), MAX_WEIGHT);
}

static bool
is_too_old(const struct fedbuff *s, uint64_t age)
{
    return s->max_age > 0 && age > s->max_age;
}

static int32_t
order(struct fedbuff *s, uint32_t worker, const struct ebsp_event *push)
{
    struct ebsp_action how = stint_next(&s->worker[worker].stint, push);

    how.flags |= EBSP_RELEASE_LEVELS;
    if (s->quotas && !push) /* its momentum may be that of another model */
        how.flags |= EBSP_RELEASE_FRESH;
    how.task = s->worker[worker].model;
    return act_order(s->host, worker, how);
}

static int32_t
release(struct fedbuff *s, uint32_t worker)
{
    struct worker *w = &s->worker[worker];

    w->is_running = true;
    w->stint.given = 0;
    s->n_running++;
    if (s->quotas)
        w->model = quotas_begin(s->quotas);
    return order(s, worker, NULL);
}

static void
stop_running(struct fedbuff *s, struct worker *w)
{
    if (w->is_running && s->quotas)
        quotas_end(s->quotas, w->model);
    s->n_running -= w->is_running;
    w->is_running = false;
}

/* Releases all that are ready, or draws as many as may be active. */
static int32_t
release_ready(struct fedbuff *s)
{
    if (s->active == 0) {
        for (uint32_t i = 0; i < s->n_ready; i++)
            if (release(s, s->ready[i]) != 0)
                return -1;
        s->n_ready = 0;
    }
    while (s->n_ready > 0 && s->n_running < s->active) {
        uint32_t *lot = &s->ready[s->host->random(s->host->ctx) % s->n_ready];

        if (release(s, *lot) != 0)
            return -1;
        *lot = s->ready[--s->n_ready];
    }
    return 0;
}

/* ---- an update for k pushes ---- */

static int32_t
commit(struct fedbuff *s)
{
    s->n_added = 0;
    return act_commit(s->host, 1.0 / s->k);
}

static int32_t
add_push(struct fedbuff *s, const struct ebsp_event *e)
{
    uint64_t age = e->version - e->base_version;

    s->ready[s->n_ready++] = e->worker;
    if (is_too_old(s, age))
        return act_drop(s->host, e->worker);
    if (act_add(s->host, e->worker, weigh(s, age)) != 0)
        return -1;
    if (s->quotas)
        return quotas_add(s->quotas, e);
    return ++s->n_added == s->k ? commit(s) : 0;
}

/* ---- an update in each period ---- */

static void
keep_push(struct fedbuff *s, const struct ebsp_event *e)
{
    struct worker *w = &s->worker[e->worker];

    if (e->samples > w->most_samples)
        w->most_samples = e->samples;
    s->push[s->n_pushes++] =
        (struct push){.worker = e->worker,
                      .base_version = e->base_version,
                      .samples = e->samples,
                      .priority = s->choose == 'n' ? e->gradient_norm
                                                   : -(double)e->base_version};
}

static int
by_priority(const void *x, const void *y)
{
    const struct push *a = x, *b = y;

    if (a->priority != b->priority)
        return a->priority < b->priority ? -1 : 1;
    return a->worker > b->worker ? -1 : a->worker < b->worker;
}

/* Returns a push's part of the divisor. A push on a small remainder of the data
 * counts as a whole one. Otherwise a step on two samples, alone in its period,
 * would make a full-sized update. */
static uint64_t
count_samples(const struct fedbuff *s, const struct push *p)
{
    uint64_t whole = s->worker[p->worker].most_samples;

    return 2 * p->samples < whole ? whole : p->samples;
}

/* Workers that are out of work count as standing still.  Otherwise a run would
 * end with the oldest pushes, each of them a whole update. */
static int32_t
end_period(struct fedbuff *s, uint64_t version)
{
    uint32_t wanted = s->count > 0 ? s->count : s->n_pushes;
    double present = s->n_running + s->n_ready + s->n_pushes, sum = 0;

    s->has_timer = false;
    for (uint32_t i = 0; s->choose == 'r' && i < s->n_pushes; i++)
        s->push[i].priority = (double)s->host->random(s->host->ctx);
    qsort(s->push, s->n_pushes, sizeof *s->push, by_priority);
    while (s->n_pushes > 0 && wanted > 0) {
        const struct push *p = &s->push[--s->n_pushes];
        uint64_t age = version - p->base_version;
        double weight = weigh(s, age);

        s->ready[s->n_ready++] = p->worker;
        if (is_too_old(s, age)) {
            if (act_drop(s->host, p->worker) != 0)
                return -1;
            continue;
        }
        if (act_add(s->host, p->worker, (double)p->samples * weight) != 0)
            return -1;
        sum += (double)count_samples(s, p) * weight;
        wanted--;
    }
    return sum > 0
               ? act_commit(s->host, present / (present + s->n_finished) / sum)
               : 0;
}

/* Only a period in which pushes wait gets a timer. */
static int32_t
set_timer(struct fedbuff *s, const struct ebsp_event *e)
{
    int64_t left_ns;

    if (s->n_pushes == 0 || s->has_timer)
        return 0;
    s->has_timer = true;
    left_ns = s->period_ns - (e->now_ns - s->start_ns) % s->period_ns;
    return act_wake(s->host, e->now_ns + left_ns);
}

/* ---- events ---- */

static int32_t
on_join(struct fedbuff *s, const struct ebsp_event *e)
{
    uint64_t steps = steps_count(s->host, e);

    s->n_finished -= s->worker[e->worker].has_finished;
    s->worker[e->worker] = (struct worker){.stint = stint_plan(steps, 1)};
    s->ready[s->n_ready++] = e->worker;
    return steps > 0 ? 0 : -1;
}

static int32_t
on_push(struct fedbuff *s, const struct ebsp_event *e)
{
    struct worker *w = &s->worker[e->worker];

    if (!stint_is_over(&w->stint)) {
        if (act_add(s->host, e->worker, 1) != 0)
            return -1;
        return order(s, e->worker, e);
    }
    stop_running(s, w);
    if (s->period_ns == 0)
        return add_push(s, e);
    keep_push(s, e);
    return 0;
}

static int32_t
on_leave(struct fedbuff *s, uint32_t worker, bool has_finished)
{
    s->worker[worker].has_finished = has_finished;
    s->n_finished += has_finished;
    stop_running(s, &s->worker[worker]);
    for (uint32_t i = 0; i < s->n_ready; i++)
        if (s->ready[i] == worker)
            s->ready[i] = s->ready[--s->n_ready];
    for (uint32_t i = 0; i < s->n_pushes; i++)
        if (s->push[i].worker == worker)
            s->push[i] = s->push[--s->n_pushes];
    return s->n_running + s->n_ready == 0 && s->n_added > 0 ? commit(s) : 0;
}

/* Workers that are out of work still count, so that buffers keep their size
 * until the end. */
static int32_t
settle_models(struct fedbuff *s)
{
    uint32_t n = s->n_running + s->n_ready + s->n_finished;

    quotas_set_workers(s->quotas,
                       s->active > 0 && s->active < n ? s->active : n);
    return quotas_flush(s->quotas, n == s->n_finished);
}

static int32_t
fedbuff_on_event(void *self, const struct ebsp_event *e)
{
    struct fedbuff *s = self;
    int32_t r = 0;

    switch (e->kind) {
    case EBSP_EVENT_START:
        s->is_started = true;
        s->start_ns = e->now_ns;
        break;
    case EBSP_EVENT_JOIN:
        r = on_join(s, e);
        break;
    case EBSP_EVENT_PUSH:
        r = on_push(s, e);
        break;
    case EBSP_EVENT_LEAVE:
        r = on_leave(s, e->worker, e->reason == EBSP_LEAVE_FINISHED);
        break;
    case EBSP_EVENT_WAKE:
        r = end_period(s, e->version);
        break;
    default:
        return 0;
    }
    if (r != 0 || set_timer(s, e) != 0 || (s->quotas && settle_models(s) != 0))
        return -1;
    return s->is_started ? release_ready(s) : 0;
}

static const struct ebsp_option options[] = {
    {
        .name = "k",
        .fallback = "10",
        .help = "pushes that make one update",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 1000000,
    },
    {
        .name = "steps",
        .fallback = "10",
        .help = "local steps before each push",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 1000000,
    },
    {
        .name = "epochs",
        .fallback = "0",
        .help = "above 0, instead of steps: passes over a worker's data",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1000,
    },
    {
        .name = "decay",
        .fallback = "power",
        .help = "formula for the weight of a stale push",
        .words = "power|exponential",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "age",
        .fallback = "0.5",
        .help = "parameter of the formula that decay selects",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 10,
    },
    {
        .name = "max_age",
        .fallback = "0",
        .help = "pushes older than this many updates are dropped; 0: no limit",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 1000000,
    },
    {
        .name = "active",
        .fallback = "0",
        .help = "most workers that compute at a time; 0: no limit",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 1000000,
    },
    {
        .name = "period",
        .fallback = "0",
        .help = "above 0, instead of k: milliseconds between updates",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 3600000,
    },
    {
        .name = "count",
        .fallback = "0",
        .help = "with period: most pushes in one update; 0: no limit",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 1000000,
    },
    {
        .name = "choose",
        .fallback = "random",
        .help = "with count: the pushes that are used first",
        .words = "random|norm|oldest",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "allocate",
        .fallback = "equal",
        .help = "with several models: how they share the workers",
        .words = "equal|spread",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "ratio",
        .fallback = "2",
        .help = "with several models, instead of k: workers for each push of "
                "an update",
        .type = EBSP_OPTION_NUMBER,
        .minimum = 1,
        .maximum = 1000000,
    },
};

static const struct ebsp_policy fedbuff = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_LOCAL_STEPS | EBSP_CAN_STAY,
    .offers = EBSP_CAN_MODELS,
    .name = "fedbuff",
    .version = "1.0",
    .summary = "one update for every k pushes of local steps",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = fedbuff_create,
    .destroy = fedbuff_destroy,
    .on_event = fedbuff_on_event,
};

EBSP_POLICY_EXPORT(fedbuff);
