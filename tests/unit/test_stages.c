/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs with stages: where they are cut, what the host refuses, and that swarm
 * trains as bsp does, whoever is lost at whatever moment. */
#include "base/mem.h"
#include "base/rng.h"
#include "core/ledger/stages.h"
#include "core/policy/conform/conform.h"
#include "core/policy/passes.h"
#include "plugins.h"
#include "script.h"
#include "study/sim/learner.h"
#include "tap.h"

#include <math.h>

#define MAX_WORKERS 6
#define ROUND       5 /* as in the jobs */

/* Each can be cut into five stages.  No bias stands before a normalization:
 * its gradient would be rounding, which adam makes large. */
static const char images[] =
    "\"input\": [2, 6, 6], \"layers\": ["
    "{\"type\": \"conv2d\", \"name\": \"c1\", \"filters\": 4, \"kernel\": 3,"
    " \"bias\": false},"
    "{\"type\": \"batchnorm\", \"name\": \"n1\"},"
    "{\"type\": \"relu\", \"name\": \"r1\"},"
    "{\"type\": \"conv2d\", \"name\": \"c2\", \"filters\": 4, \"kernel\": 1},"
    "{\"type\": \"dropout\", \"name\": \"d1\", \"rate\": 0.25},"
    "{\"type\": \"add\", \"name\": \"a\", \"input\": [\"r1\", \"d1\"]},"
    "{\"type\": \"avgpool\", \"name\": \"p\", \"kernel\": 2},"
    "{\"type\": \"flatten\", \"name\": \"f\"},"
    "{\"type\": \"dense\", \"name\": \"fc1\", \"units\": 12},"
    "{\"type\": \"dropout\", \"name\": \"d2\"},"
    "{\"type\": \"dense\", \"name\": \"fc2\", \"units\": 3},"
    "{\"type\": \"softmax_cross_entropy\", \"name\": \"loss\"}],"
    "\"data\": {\"type\": \"blobs\", \"classes\": 3, \"shape\": [2, 6, 6],"
    " \"train\": 45, \"test\": 6}";

static int
open_job(struct job *j, const char *network, const char *more, struct err *err)
{
    char *text = mem_printf(
        "{%s, \"global_batch\": 20, \"epochs\": 2, \"optimizer\": {\"type\":"
        " \"adam\", \"lr\": 0.01, \"clip_norm\": 1}, \"schedule\": {\"type\":"
        " \"cosine\"}, %s}",
        network, more);
    int r = job_parse(j, "job.json", ".", text, strlen(text), err);

    mem_free(text);
    return r;
}

/* ---- cuts ---------------------------------------------------------------- */

/* The first layers of the stages, or the error. */
static const char *
describe_cuts(const char *network, const char *more)
{
    static struct err err;
    static char text[256];
    struct layer_info l;
    struct job j;

    err = (struct err)ERR_INIT;
    if (open_job(&j, network, more, &err) != 0)
        return err.text;
    for (size_t s = 0, n = 0; s < j.pipeline.n_stages; s++) {
        graph_get_layer(j.graph, j.pipeline.stage[s].first, &l);
        n += (size_t)snprintf(text + n, sizeof text - n, "%s ", l.name);
    }
    job_release(&j);
    return text;
}

static void
is_refused(const char *network, const char *more, const char *why)
{
    const char *text = describe_cuts(network, more);

    ok(strstr(text, why) != NULL, "refused: %s", text);
}

#define STAGES(x) "\"pipeline\": {\"round\": 5, \"stages\": " x "}"

static void
test_cuts(void)
{
    static const char chain[] =
        "\"input\": [10], \"data\": {\"type\": \"blobs\"}, \"layers\": ["
        "{\"type\": \"dense\", \"units\": 10}, {\"type\": \"relu\"},"
        "{\"type\": \"dense\", \"units\": 10}, {\"type\": \"relu\"},"
        "{\"type\": \"dense\", \"units\": 10}, {\"type\": \"relu\"},"
        "{\"type\": \"dense\", \"units\": 30}, {\"type\": \"mse\"}]";
    static const char tied[] =
        "\"input\": [4], \"data\": {\"type\": \"text\", \"path\": \"x\"},"
        "\"layers\": [{\"type\": \"embedding\", \"name\": \"wte\","
        " \"tokens\": 5, \"units\": 4}, {\"type\": \"dense\", \"units\": 4},"
        "{\"type\": \"unembedding\", \"name\": \"head\"},"
        "{\"type\": \"softmax_cross_entropy\"}]";

    is_str(describe_cuts(chain, STAGES("2")), "fc1 fc4 ",
           "the largest stage is as small as it can be");
    is_str(describe_cuts(images, STAGES("5")), "c1 n1 c2 fc1 fc2 ",
           "cuts avoid branches, and take the smallest value");
    is_str(describe_cuts(images, STAGES("[\"r1\", \"p\"]")), "c1 r1 p ",
           "names are the first layers");
    is_str(describe_cuts(tied, STAGES("1")), "wte ", "one stage has no cut");
    is_refused(tied, STAGES("2"), "share the tensor \"wte.weight\"");
    is_refused(images, STAGES("6"), "expected at most 5, got 6");
    is_refused(images, STAGES("[\"d1\"]"), "a branch passes by \"d1\"");
    is_refused(images, STAGES("[\"p\", \"c2\"]"), "\"c2\" does not come after");
    is_refused(images, STAGES("[\"c1\"]"), "\"c1\" does not come after");
    is_refused(images, STAGES("[\"p\", \"f\"]"), "from \"p\" on has no param");
    is_refused(images, STAGES("[\"q\"]"), "no layer is called \"q\"");
    is_refused(images, STAGES("2") ", \"compress\": \"int8\"",
               "compress: does not go with \"pipeline\"");
    is_refused(images, STAGES("2") ", \"servers\": 2", "servers: does not go");
    is_refused(images, STAGES("2") ", \"assignment\": {\"type\": \"iid\"}",
               "assignment: does not go");
}

/* ---- the rules of the host ----------------------------------------------- */

static struct passes *books;
static struct ebsp_action deed;

static int
take_pass(void *ctx, uint32_t worker, const struct policy_host_release *how,
          bool *finished, struct err *err)
{
    (void)ctx, (void)err;
    *finished = false;
    if (how->contribution == EBSP_PUSH_PASS)
        (void)passes_take(books, worker, how->task);
    return 0;
}

/* One worker brings a mini-batch through the first of two stages and back from
 * the second, and hands over its sum if s->n says so.  Then comes the deed. */
static int32_t
two_passes(struct script *s, const struct ebsp_event *e)
{
    if (e->kind == EBSP_EVENT_JOIN)
        return 0;
    if (e->kind == EBSP_EVENT_START || e->task == 0)
        return ACT(s, RELEASE, .contribution = EBSP_PUSH_PASS,
                   .task = e->kind == EBSP_EVENT_START ? 0 : 3);
    if (e->kind == EBSP_EVENT_PASSED && s->n)
        return ACT(s, RELEASE, .task = 3);
    if (e->kind == EBSP_EVENT_PUSH && ACT(s, ADD, .weight = 1) != 0)
        return -1;
    return script_act(s, deed);
}

static void
is_deed_refused(struct ebsp_action a, bool collects, const char *why)
{
    static const double cost[] = {1, 1, 0, 1};
    struct script s;

    books = passes_new(&(struct passes_config){2, 1, 1, cost}, NULL);
    passes_open(books, 1);
    deed = a;
    script_init(&s, 1, two_passes);
    s.n = collects;
    s.lib.p.needs = EBSP_CAN_STAGES;
    s.driver.release = take_pass;
    s.config.tasks = passes_get_tasks(books);
    for (int r = script_start(&s, 1); r == 0; r = script_push(&s, 1, 0))
        (void)passes_finish(books, 0);
    ok(strstr(s.err.text, why) != NULL, "%s", s.err.text);
    script_close(&s);
    passes_free(books);
}

#define DEED(k, ...)                                                           \
    ((struct ebsp_action){.kind = EBSP_ACTION_##k, __VA_ARGS__})

static void
test_rules(void)
{
    is_deed_refused(DEED(ADD, .weight = 1), false,
                    "on PASSED of worker 0: ADD of worker 0: it has no push");
    is_deed_refused(DEED(RELEASE, .contribution = EBSP_PUSH_PASS, .task = 1),
                    false, "it has the sum of another stage");
    is_deed_refused(DEED(RELEASE, .contribution = EBSP_PUSH_PASS, .task = 3),
                    false, "its task is not ready");
    is_deed_refused(DEED(RELEASE, .task = 1), false, "no sum of this task");
    is_deed_refused(DEED(RELEASE, .task = 3, .batch = 2), false,
                    "only a task and a contribution");
    is_deed_refused(DEED(RELEASE, .contribution = EBSP_PUSH_DELTA), false,
                    "a stage is ordered a PASS");
    is_deed_refused(DEED(COMMIT, .weight = 1), true, "has EBSP_COMMIT_COVERED");
    is_deed_refused(DEED(COMMIT, .weight = 1, .flags = EBSP_COMMIT_COVERED),
                    true, "not every mini-batch is added for every stage");
}

static void
test_conformance(void)
{
    char spec[PLUGIN_SPEC_MAX];
    struct conform_config c = {
        .spec = plugin_spec("swarm", spec), .seed = 1, .n_schedules = 200};
    struct conform_report report;
    struct err err = ERR_INIT;

    ok(conform_run(&c, &report, &err) == 0 && report.n_schedules == 200,
       "swarm passes the conformance suite %s", err.text);
}

/* ---- training ------------------------------------------------------------ */

/* A run in which a random running worker answers next, after a random time. */
struct rig {
    struct job job;
    struct policy_lib lib;
    struct learner *learner;
    struct policy_host *host;
    struct rng rng;
    int64_t now_ns;
    unsigned n_lost, n_moves;
};

static int
on_add(void *ctx, uint32_t worker, double weight, struct err *err)
{
    return learner_add(((struct rig *)ctx)->learner, worker, weight, err);
}

static int
on_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
          bool is_covered, uint32_t task, struct err *err)
{
    double lr;

    (void)samples, (void)task;
    return learner_commit(((struct rig *)ctx)->learner, weight, pushes,
                          is_covered, &lr, err);
}

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    return learner_release(((struct rig *)ctx)->learner, worker, worker, how,
                           finished, err);
}

static void
on_note(void *ctx, const char *name, const struct policy_host_value *v,
        size_t n)
{
    (void)v, (void)n;
    ((struct rig *)ctx)->n_moves += !strcmp(name, "move");
}

/* churn: the share of events in which a worker is lost. */
static int
make_event(struct rig *r, double churn, struct err *err)
{
    uint32_t w = (uint32_t)rng_below(&r->rng, r->job.workers);
    enum policy_host_state state = policy_host_get_state(r->host, w);

    r->now_ns += (int64_t)rng_below(&r->rng, 1000 * (w + UINT64_C(1)));
    if (state == POLICY_HOST_ABSENT)
        return churn > 0 && rng_below(&r->rng, 4) == 0
                   ? policy_host_join(r->host, r->now_ns, w, err)
                   : 0;
    if (rng_unit(&r->rng) < churn) {
        r->n_lost++;
        if (learner_lose(r->learner, w, err) != 0)
            return -1;
        return policy_host_leave(r->host, r->now_ns, w, err);
    }
    if (state == POLICY_HOST_HELD)
        return 0;
    learner_deliver(r->learner, w);
    return policy_host_push(r->host, r->now_ns, w,
                            learner_get_push(r->learner, w), err);
}

static int
train(struct rig *r, const char *more, const char *policy, double churn,
      struct err *err)
{
    static const struct policy_host_driver driver = {.add = on_add,
                                                     .commit = on_commit,
                                                     .release = on_release,
                                                     .note = on_note};
    struct policy_host_config c = {.lib = &r->lib,
                                   .driver = &driver,
                                   .ctx = r,
                                   .max_workers = MAX_WORKERS};
    int x = 0;

    if (open_job(&r->job, images, more, err) != 0 ||
        plugin_open(&r->lib, policy, err) != 0 ||
        !(r->learner = learner_new(&r->job, err)) ||
        ledger_open_stages(learner_get_ledger(r->learner), MAX_WORKERS,
                           &c.tasks, err) != 0 ||
        !(r->host = policy_host_new(&c, err)))
        return -1;
    for (uint32_t w = 0; x == 0 && w < r->job.workers; w++)
        x = policy_host_join(r->host, 0, w, err);
    if (x == 0)
        x = policy_host_start(r->host, 0, err);
    while (x == 0 && !ledger_is_done(learner_get_ledger(r->learner)))
        x = make_event(r, churn, err);
    return x;
}

static void
rig_release(struct rig *r)
{
    policy_host_free(r->host);
    learner_free(r->learner);
    policy_lib_close(&r->lib);
    job_release(&r->job);
}

static double
get_largest_difference(struct rig *a, struct rig *b)
{
    const float *x = store_peek(learner_get_ledger(a->learner)->store);
    const float *y = store_peek(learner_get_ledger(b->learner)->store);
    double largest = 0;

    for (size_t i = 0; i < job_get_segments(&a->job)->n_floats; i++)
        largest = isfinite(x[i] - y[i])
                      ? fmax(largest, fabs((double)(x[i] - y[i])))
                      : (double)INFINITY;
    return largest;
}

/* One update moves a parameter by about 0.01, and one mini-batch that is missed
 * or counted twice by a good part of that.  Rounding stays below 1e-5. */
static void
test_equal_to_bsp(void)
{
    static const char *const cuts[] = {
        "1", "2", "3", "5", "[\"r1\", \"f\", \"d2\"]", "[\"n1\", \"p\"]"};
    struct rig bsp = {0};
    struct err err = ERR_INIT;
    uint64_t seed = tap_seed(1);
    unsigned n_lost = 0, n_moves = 0;

    rng_init_key(&bsp.rng, 1, RNG_TEST, 0, 0);
    if (!ok(train(&bsp, "\"workers\": 5", "bsp", 0, &err) == 0, "bsp %s",
            err.text))
        return;
    for (unsigned i = 0; i < 3 * ARRAY_LEN(cuts); i++) {
        unsigned workers = 1 + (i + 2 * (i / MAX_WORKERS) + 3) % MAX_WORKERS;
        struct rig r = {0};
        char more[128];
        double by = NAN;

        snprintf(
            more, sizeof more,
            "\"workers\": %u, \"pipeline\": {\"round\": %d, \"stages\": %s}",
            workers, ROUND, cuts[i % ARRAY_LEN(cuts)]);
        rng_init_key(&r.rng, seed, RNG_TEST, i, 0);
        if (train(&r, more, i % 4 ? "swarm" : "swarm:wiring=idle",
                  i < ARRAY_LEN(cuts) ? 0 : 0.04, &err) == 0)
            by = get_largest_difference(&bsp, &r);
        ok(by < 1e-5, "%s, %u lost: differs by %g %s", more, r.n_lost, by,
           err.text);
        n_lost += r.n_lost;
        n_moves += r.n_moves;
        rig_release(&r);
    }
    ok(n_lost > 20 && n_moves > 20, "%u were lost, %u moved", n_lost, n_moves);
    rig_release(&bsp);
}

int
main(void)
{
    test_cuts();
    test_rules();
    test_conformance();
    test_equal_to_bsp();
    return done();
}
