/* SPDX-License-Identifier: Apache-2.0 */
/* Ranked units and retained pushes: the ledger, and the rules of the host. */
#include "base/mem.h"
#include "core/ledger/ledger.h"
#include "nn/layer.h"
#include "script.h"
#include "tap.h"

#include <math.h>

/* ---- the ledger ---- */

#define UNITS 4 /* with one input each: the first floats of the vector */

struct rig {
    struct job job;
    struct ledger ledger;
    struct order order;
};

/* A ledger with a store, but without data. */
static void
rig_open(struct rig *r, const float weight[UNITS])
{
    static const char text[] =
        "{\"input\": [1], \"layers\": [{\"type\": \"dense\", \"units\": 4},"
        "{\"type\": \"dense\", \"units\": 1}, {\"type\": \"mse\"}],"
        "\"data\": {\"type\": \"idx\"}, \"batch\": 1, \"optimizer\": {\"lr\": "
        "1}}";

    *r = (struct rig){.ledger.job = &r->job};
    if (job_parse(&r->job, "job", ".", text, strlen(text), NULL) != 0)
        abort();
    r->ledger.store = store_new(job_get_segments(&r->job), &r->job.optim,
                                &(struct store_options){0}, NULL);
    if (!r->ledger.store)
        abort();
    memcpy(store_edit(r->ledger.store), weight, UNITS * sizeof *weight);
}

static void
rig_close(struct rig *r)
{
    order_release(&r->order);
    ledger_release(&r->ledger);
    job_release(&r->job);
}

/* Orders a subnet, and returns its units as digits. */
static const char *
narrow(struct rig *r, enum unit_order order, double begin, double end,
       uint64_t draw)
{
    static char units[UNITS + 1];
    struct policy_host_release how = {.contribution = EBSP_PUSH_MODEL,
                                      .lr_factor = 1,
                                      .begin = begin,
                                      .end = end,
                                      .draw = draw,
                                      .ranked = order};

    order_begin(&r->order, &how);
    if (order_narrow(&r->order, &r->ledger, &how, NULL) != 0)
        abort();
    memset(units, 0, sizeof units);
    for (size_t i = 0; i < UNITS && r->order.narrow.place[i] != SUBNET_GAP; i++)
        units[i] = (char)('0' + r->order.narrow.place[i]);
    return units;
}

static void
test_ranking(void)
{
    struct rig r;
    float *x;

    rig_open(&r, (const float[]){1, -3, 1, 2});
    x = store_edit(r.ledger.store);
    is_str(narrow(&r, UNITS_BY_NORM, 0, 0.25, 0), "1",
           "the largest norm comes first");
    x[2] = 9;
    is_str(narrow(&r, UNITS_BY_NORM, 0, 0.5, 0), "13",
           "a part contains a narrower one");
    is_str(narrow(&r, UNITS_BY_NORM, 0, 0.75, 0), "013", "ties go by number");
    is_str(narrow(&r, UNITS_BY_NORM, 0.75, 1.25, 0), "12",
           "the first unit follows the last");
    is_str(narrow(&r, UNITS_BY_NORM, 0, 0.25, 1), "2",
           "another draw ranks anew");
    graph_init_params(r.job.graph, r.job.seed, x);
    for (int i = 0; i < UNITS; i++) {
        x[i] += 1e-4f * (float)(i + 1);
        is_int(*narrow(&r, UNITS_BY_CHANGE, 0, 0.25, (uint64_t)i + 1) - '0', i,
               "the largest change comes first");
    }
    rig_close(&r);
}

static void
test_ranking_of_a_language_model(void)
{
    static const char text[] =
        "{\"input\": [2], \"layers\": ["
        "{\"type\": \"embedding\", \"tokens\": 2, \"units\": 2},"
        "{\"type\": \"dense\", \"units\": 4, \"transposed\": true}, {\"type\": "
        "\"relu\"},"
        "{\"type\": \"dense\", \"units\": 2}, {\"type\": "
        "\"softmax_cross_entropy\"}]}";
    float x[256] = {0};
    uint32_t ranking[256];
    struct json_doc doc = {0};
    struct err err = ERR_INIT;
    struct jcur root;
    struct graph *g;
    size_t at;

    if (json_doc_parse(&doc, "job", text, strlen(text), NULL) != 0)
        abort();
    root = jcur_root(&doc);
    g = graph_new(&root, &err);
    if (ok(g && graph_get_segments(g)->n_floats <= ARRAY_LEN(x),
           "a small model %s", err.text)) {
        at = graph_get_segments(g)->seg[g->layer[1].seg].offset;
        x[at + 3] = 1; /* of the first input */
        ok(subnet_rank(g, x, NULL, ranking, NULL) == 0 && ranking[at] == 3,
           "a unit of transposed weights is a column");
    }
    graph_free(g);
    json_doc_release(&doc);
}

static void
test_reuse(void)
{
    alignas(64) float push[64] = {10, 20};
    const float *x;
    struct rig r;

    rig_open(&r, (const float[]){1, 4, 2, 3});
    narrow(&r, UNITS_BY_NORM, 0, 0.5, 0); /* units 1 and 3 */
    if (ledger_retain(&r.ledger, &r.order, push, NULL) != 0)
        abort();
    narrow(&r, UNITS_BY_NORM, 0.25, 0.75, 0); /* 2 and 3 */
    push[0] = 30;
    push[1] = 40;
    if (ledger_reuse(&r.ledger, &r.order, 3, NULL) != 0 ||
        ledger_add(&r.ledger, &r.order, push, 1, NULL) != 0 ||
        store_average(r.ledger.store, NULL) != 0 ||
        store_commit(r.ledger.store, 1, 1, NULL) != 0)
        abort();
    x = store_peek(r.ledger.store);
    ok(x[0] == 1 && x[1] == 10 && x[2] == 30 && x[3] == 25,
       "a retained push keeps its numbers and its places");
    rig_close(&r);
}

/* ---- the host ---- */

static int
log_reuse(void *ctx, uint32_t worker, double weight, struct err *err)
{
    (void)err;
    script_log(ctx, "again%u*%g ", worker, weight);
    return 0;
}

/* Retains the push of worker 0, and adds it again with each of worker 1;
 * without the flag if s->n says so. */
static int32_t
reuse_first(struct script *s, const struct ebsp_event *e)
{
    bool is_last = e->worker == 1 && s->n;

    if (e->kind == EBSP_EVENT_START)
        return ACT(s, RELEASE, .worker = 0) || ACT(s, RELEASE, .worker = 1) ? -1
                                                                            : 0;
    if (e->kind != EBSP_EVENT_PUSH)
        return 0;
    if (ACT(s, ADD, .weight = 2, .flags = is_last ? 0 : EBSP_ADD_RETAIN) != 0 ||
        (e->worker == 1 && ACT(s, ADD, .worker = 1, .weight = 1) != 0) ||
        ACT(s, COMMIT, .weight = 1) != 0)
        return -1;
    return ACT(s, RELEASE, .worker = e->worker);
}

static void
start(struct script *s, uint64_t needs)
{
    script_init(s, 2, reuse_first);
    s->lib.p.needs = needs;
    s->driver.reuse = log_reuse;
    if (script_start(s, 2) != 0)
        abort();
}

static void
ends_with(struct script *s, int result, const char *why)
{
    ok(result != 0 && strstr(s->err.text, why), "%s: %s", why, s->err.text);
    script_close(s);
}

static void
test_retention(void)
{
    static struct script s;
    struct policy_host_stats stats;

    start(&s, EBSP_CAN_RANKED);
    script_push(&s, 1, 0);
    script_push(&s, 2, 1);
    ok(strstr(s.log, "P1 again0*2 +1*1 C1(2,10)"), "its samples count once: %s",
       s.log);
    policy_host_get_stats(s.host, &stats);
    is_int(stats.applied, 2, "and so does its staleness");
    s.n = 1;
    is_int(script_push(&s, 3, 1), 0, "an ADD without the flag is the last");
    ends_with(&s, script_push(&s, 4, 1), "ADD of worker 0: it is running");

    start(&s, EBSP_CAN_RANKED);
    script_push(&s, 1, 0);
    policy_host_leave(s.host, 2, 0, NULL);
    ends_with(&s, script_push(&s, 3, 1), "ADD of worker 0: it is not there");

    start(&s, EBSP_CAN_RANKED);
    s.finish_from = 0;
    script_push(&s, 1, 0);
    is_int(script_push(&s, 2, 1), 0, "the push of a finished worker stays");
    script_close(&s);

    script_init(&s, 2, reuse_first);
    s.lib.p.needs = EBSP_CAN_RANKED;
    s.bounds =
        (struct ebsp_bounds){.flags = EBSP_BOUND_STALENESS, .max_staleness = 1};
    script_start(&s, 2);
    script_push(&s, 1, 0);
    script_push(&s, 2, 1);
    ends_with(&s, script_push(&s, 3, 1), "push of worker 0 is 2 updates old");

    start(&s, 0);
    ends_with(&s, script_push(&s, 1, 0), "ADD with a value in \"flags\"");
}

static struct ebsp_action wrong[2]; /* a RELEASE, and what answers its push */

static int32_t
do_wrong(struct script *s, const struct ebsp_event *e)
{
    if (e->kind == EBSP_EVENT_START)
        return script_act(s, wrong[0]);
    if (e->kind != EBSP_EVENT_PUSH)
        return 0;
    if (wrong[1].kind == EBSP_ACTION_COMMIT && ACT(s, ADD, .weight = 1) != 0)
        return -1;
    return script_act(s, wrong[1]);
}

static void
test_refusals(void)
{
    enum { ALL = EBSP_CAN_STAY | EBSP_CAN_PARTS | EBSP_CAN_RANKED };
    static const struct {
        uint64_t needs;
        struct ebsp_action release, then;
        const char *why;
    } cases[] = {
        {EBSP_CAN_PARTS,
         {.flags = EBSP_RELEASE_RANKED},
         {0},
         "without EBSP_CAN_RANKED"},
        {ALL,
         {.flags = EBSP_RELEASE_BY_CHANGE},
         {0},
         "BY_CHANGE without RANKED"},
        {ALL, {.flags = EBSP_RELEASE_ANCHOR}, {0}, "unknown flags"},
        {ALL, {.begin = 0.5, .end = 1.2}, {0}, "end <= 1"},
        {ALL,
         {.flags = EBSP_RELEASE_RANKED, .begin = 0.1, .end = 1.2},
         {0},
         "end <= 1"},
        {ALL,
         {.contribution = EBSP_PUSH_LOCAL},
         {.kind = EBSP_ACTION_ADD, .flags = EBSP_ADD_RETAIN},
         "no numbers to retain"},
        {ALL,
         {0},
         {.kind = EBSP_ACTION_COMMIT, .flags = EBSP_COMMIT_DEBIASED},
         "without COVERED"},
        {ALL,
         {0},
         {.kind = EBSP_ACTION_COMMIT, .steps = 2},
         "a value in \"steps\""},
    };
    static struct script s;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        wrong[0] = cases[i].release;
        wrong[0].kind = EBSP_ACTION_RELEASE;
        wrong[1] = cases[i].then;
        script_init(&s, 1, do_wrong);
        s.lib.p.needs = cases[i].needs;
        ends_with(&s, script_start(&s, 1) || script_push(&s, 1, 0),
                  cases[i].why);
    }
}

int
main(void)
{
    test_ranking();
    test_ranking_of_a_language_model();
    test_reuse();
    test_retention();
    test_refusals();
    return done();
}
