/* SPDX-License-Identifier: Apache-2.0 */
/* Several models: the host's records for each, the spread of pushes, and the
 * quotas of fedbuff. */
#include "script.h"
#include "tap.h"

#include "core/job/models/models.h"
#include "core/ledger/models.h"
#include "plugins.h"

#include <math.h>

#define WORKERS 16

static const double cost[] = {1, 1, 1};
static struct policy_host_model model[3];

static struct policy_host_model
get_model(void *ctx, uint32_t m)
{
    (void)ctx;
    return model[m];
}

static void
give_models(struct script *s, const struct policy_host_tasks *tasks)
{
    for (size_t m = 0; m < 3; m++)
        model[m] = (struct policy_host_model){.left = 9};
    s->config.tasks = tasks;
    s->driver.get_model = get_model;
}

/* ---- the host ---- */

static const struct policy_host_tasks two = {
    .kind = EBSP_CAN_MODELS, .n = 2, .cost = cost};

/* Worker i computes for model i.  The push of worker s->n is not committed. */
static int32_t
each_its_own(struct script *s, const struct ebsp_event *e)
{
    if (e->kind == EBSP_EVENT_START)
        return ACT(s, RELEASE, .worker = 0) ||
               ACT(s, RELEASE, .worker = 1, .task = 1);
    if (e->kind != EBSP_EVENT_PUSH)
        return 0;
    return ACT(s, ADD, .worker = e->worker, .weight = 1) ||
           ((int)e->worker != s->n &&
            ACT(s, COMMIT, .weight = 1, .task = e->task)) ||
           ACT(s, RELEASE, .worker = e->worker,
               .task = s->lent->ready[e->task] ? e->task : 0);
}

static void
start_two(struct script *s, script_fn *on_event)
{
    script_init(s, 2, on_event);
    s->lib.p.offers = EBSP_CAN_MODELS;
    give_models(s, &two);
    model[1].version = 7;
    script_start(s, 2);
    *s->log = '\0';
}

static void
each_model_has_its_records(void)
{
    struct policy_host_stats stats;
    struct script s;

    start_two(&s, each_its_own);
    script_push(&s, 1, 0);
    script_push(&s, 2, 1);
    script_push(&s, 3, 1);
    is_str(s.log, "P0 +0*1 R0 P1 +1*1 1:C1(1,10) 1:R1 P1 +1*1 1:C1(1,10) 1:R1 ",
           "a COMMIT takes the pushes of its model alone");
    ok(s.last.task == 1 && s.last.version == 8 && s.last.base_version == 8,
       "a PUSH has the versions of its model");
    script_push(&s, 4, 0);
    ok(s.last.version == 0, "which the updates of others leave alone");
    policy_host_get_stats(s.host, &stats);
    ok(stats.uncommitted == 2 && stats.max_staleness == 0,
       "the host counts over all models");

    model[1] = (struct policy_host_model){.has_ended = true};
    *s.log = '\0';
    script_push(&s, 5, 1);
    is_str(s.log, "P1 -1 R1 ", "a late push is dropped, its COMMIT ignored");
    script_close(&s);
}

static int32_t
keeps_for_another(struct script *s, const struct ebsp_event *e)
{
    if (e->kind != EBSP_EVENT_PUSH)
        return each_its_own(s, e);
    return ACT(s, DROP, .worker = 0) ||
           ACT(s, RELEASE, .task = 1, .flags = EBSP_RELEASE_KEEP);
}

static void
wrong_policies_are_refused(void)
{
    struct script s;

    start_two(&s, keeps_for_another);
    script_push(&s, 1, 0);
    ok(strstr(s.err.text, "it has the parameters of model 0"),
       "KEEP for another model is refused");
    script_close(&s);

    script_init(&s, 2, NULL);
    s.lib.p.needs = EBSP_CAN_MODELS | EBSP_CAN_MIX;
    give_models(&s, &two);
    script_open(&s);
    ok(strstr(s.err.text, "which a job with \"models\" cannot do"),
       "a policy that mixes is refused");
}

/* ---- the spread ---- */

static void
spread_follows_its_formula(void)
{
    static const char text[] =
        "{\"input\": [2], \"batch\": 1, \"data\": {\"type\": \"blobs\"},"
        " \"optimizer\": {\"lr\": 1}, \"layers\": [{\"type\": \"dense\","
        " \"units\": 1, \"bias\": false}, {\"type\": \"mse\"}]}";
    struct order order = {.contribution = EBSP_PUSH_DELTA};
    float first[64] = {4, 0}, second[64] = {0, 8};
    struct spread spread = {0};
    struct job job;
    struct ledger ledger = {.job = &job};
    double value;

    if (job_parse(&job, "job", ".", text, strlen(text), NULL) != 0)
        abort();
    spread_add(&spread, &ledger, &order, first, &value, NULL);
    ok(value == 0, "one push has no spread");
    /* u = (3, 2), and q = 16 + (64 - 16) / 4 */
    spread_add(&spread, &ledger, &order, second, &value, NULL);
    ok(value == 28.0 / 13 - 1, "two that disagree have q / |u|^2 - 1");
    order.contribution = EBSP_PUSH_LOCAL;
    spread_add(&spread, &ledger, &order, first, &value, NULL);
    ok(value == 0 && spread.square == 28, "work that stays does not count");
    spread_release(&spread);
    job_release(&job);
}

/* ---- fedbuff ---- */

static uint32_t model_of[WORKERS], buffer[3];

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    (void)ctx, (void)err;
    model_of[worker] = how->task;
    *finished = false;
    return 0;
}

static int
on_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
          bool is_covered, uint32_t task, struct err *err)
{
    (void)ctx, (void)pushes, (void)samples, (void)is_covered, (void)err;
    buffer[task] = (uint32_t)lround(1 / weight);
    return 0;
}

/* Lets all workers push several times.  Returns "WORKERS/BUFFER" for each
 * model. */
static const char *
settle(struct script *s, const double spread[3])
{
    uint32_t n[3] = {0};

    for (uint32_t i = 0; i < 20 * WORKERS; i++) {
        struct policy_host_push push = {
            .samples = 1, .steps = 1, .spread = spread[model_of[i % WORKERS]]};

        policy_host_push(s->host, 0, i % WORKERS, &push, &s->err);
    }
    for (size_t i = 0; i < WORKERS; i++)
        n[model_of[i]]++;
    *s->log = '\0';
    for (size_t m = 0; m < 3; m++)
        script_log(s, "%u/%u ", n[m], n[m] ? buffer[m] : 0);
    return s->log;
}

static void
start_fedbuff(struct script *s, const char *spec)
{
    static const struct policy_host_tasks three = {
        .kind = EBSP_CAN_MODELS, .n = 3, .cost = cost};

    script_init(s, WORKERS, NULL);
    give_models(s, &three);
    s->driver.release = on_release;
    s->driver.commit = on_commit;
    if (plugin_open(&s->lib, spec, &s->err) != 0 ||
        script_start(s, WORKERS) != 0)
        abort();
}

static void
fedbuff_divides_the_workers(void)
{
    struct script s;

    start_fedbuff(&s, "fedbuff");
    is_str(settle(&s, (double[]){1, 9, 16}), "6/3 5/3 5/3 ",
           "equal quotas ignore the spread");
    script_close(&s);
    policy_lib_close(&s.lib);

    start_fedbuff(&s, "fedbuff:allocate=spread");
    is_str(settle(&s, (double[]){1, 9, 16}), "2/1 6/3 8/4 ",
           "quotas follow the roots of the spreads");
    is_str(settle(&s, (double[]){1e-6, 1e-6, 1}), "2/1 2/1 12/6 ",
           "each model keeps `ratio` workers");
    model[2] = (struct policy_host_model){.has_ended = true};
    is_str(settle(&s, (double[]){1, 9, 16}), "4/2 12/6 0/0 ",
           "the workers of a model that has ended go to the others");
    script_close(&s);
    policy_lib_close(&s.lib);
}

int
main(void)
{
    each_model_has_its_records();
    wrong_policies_are_refused();
    spread_follows_its_formula();
    fedbuff_divides_the_workers();
    return done();
}
