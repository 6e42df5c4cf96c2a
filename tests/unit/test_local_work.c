/* SPDX-License-Identifier: Apache-2.0 */
/* The formulas of local work, on numbers that are exact in float32, and the
 * policies that use them, on random schedules. */
#include "base/mem.h"
#include "core/policy/conform/workload.h"
#include "core/step/model.h"
#include "core/store/store.h"
#include "nn/subnet.h"
#include "plugins.h"
#include "script.h"
#include "tap.h"

#define N 32

static struct segment segments[] = {
    {.kind = SEGMENT_WEIGHT, .count = 1},
    {.kind = SEGMENT_STAT, .offset = 16, .count = 1}};
static const struct segtab table = {segments, 2, N, 1};
static const struct optim_config sgd = {.lr = 1};

/* A worker whose steps move its one parameter by a given amount. */
struct rig {
    struct worker_model m;
    const float *params;
    float push[N];
};

static double
work(struct rig *r, uint32_t contribution, struct msg_terms terms, float by)
{
    struct msg_order o = {.contribution = contribution, .terms = terms};

    if (worker_model_begin(&r->m, &table, &o, &r->params, NULL) != 0)
        abort();
    r->m.now[0] += by;
    return worker_model_end(&r->m, &table, contribution, r->push);
}

static void
test_model(void)
{
    static const float x[N] = {100};
    const struct msg_terms all = {.kept = 1}, half = {.kept = 0.5}, none = {0};
    struct rig r = {.params = x};

    ok(work(&r, EBSP_PUSH_LOCAL, none, 1) == 1, "the base is what was pulled");
    ok(work(&r, EBSP_PUSH_LOCAL, all, 4) == 5 && r.push[0] == 4,
       "the distance counts from there, the norm from the order");
    ok(work(&r, EBSP_PUSH_LOCAL, half, 8) == 11, "ADD weighs the work");
    work(&r, EBSP_PUSH_DELTA, none, 16);
    ok(r.push[0] == 19, "a delta has what was added, not what was dropped");
    ok(work(&r, EBSP_PUSH_MODEL, none, 2) == 2 && r.push[0] == 121,
       "and begins a new base");
    r.params = x;
    ok(work(&r, EBSP_PUSH_MODEL,
            (struct msg_terms){.own = 0.75, .pulled = 0.25}, 0) == 0 &&
           r.push[0] == 115.75f,
       "so does a mix");
    worker_model_release(&r.m);
}

/* Two updates by a delta of 8, at the local rates 1 and 1/2. */
static void
check_outer(struct optim_config outer, float want, const char *what)
{
    static const float delta[N] = {[0] = 8, [16] = 8};
    struct store *s = store_new(&table, &sgd, &(struct store_options){0}, NULL);

    if (!s || store_set_outer(s, &outer, NULL) != 0)
        abort();
    for (int i = 1; i <= 2; i++)
        if (store_add(s, delta, EBSP_PUSH_DELTA, 1, NULL) != 0 ||
            store_commit(s, 1, 1.0 / i, NULL) != 0)
            abort();
    ok(store_peek(s)[0] == want && store_peek(s)[16] == 16, "outer %s: %g",
       what, (double)store_peek(s)[0]);
    store_free(s);
}

static void
test_outer(void)
{
    struct optim_config c = {.lr = 0.5, .momentum = 0.5};

    check_outer(c, 4 + 6, "with momentum");
    c.scaled = true;
    check_outer(c, 4 + 5, "scaled");
    c.scaled = false;
    c.nesterov = true;
    check_outer(c, 6 + 7, "nesterov");
}

/* Gradients of 8 and 4; the second lacks the weight, and at last comes alone.
 */
static void
test_cover(void)
{
    static const float a[N] = {8}, b[N] = {4};
    static const struct optim_config heavy = {.lr = 1, .momentum = 0.5};
    const struct store_part rest = {.first = 16, .end = N};
    struct store *s =
        store_new(&table, &heavy, &(struct store_options){0}, NULL);

    if (!s || store_add(s, a, EBSP_PUSH_GRADIENT, 2, NULL) != 0)
        abort();
    for (int i = 0; i < 2; i++) {
        if (store_add_part(s, b, &rest, EBSP_PUSH_GRADIENT, 1, NULL) != 0 ||
            store_average(s, NULL) != 0 || store_commit(s, 1, 1, NULL) != 0)
            abort();
        ok(store_peek(s)[0] == -8 && store_get_plane(s, 0).v[0] == 8, "%s",
           i ? "value and momentum stay where nothing covers"
             : "the mean is of those that cover");
    }
    store_free(s);
}

/* The second update lacks the weight; two empty rounds precede the last one. */
static void
test_debias(void)
{
    static struct segment both[] = {
        {.kind = SEGMENT_WEIGHT, .count = 1},
        {.kind = SEGMENT_BIAS, .offset = 16, .count = 1}};
    static const struct segtab two_tensors = {both, 2, N, 2};
    static const float g[N] = {[0] = 1, [16] = 1};
    static const struct {
        size_t first;
        uint32_t rounds;
        float weight, bias; /* their steps */
    } update[] = {
        {0, 1, 1, 1}, {16, 1, 0, 1}, {0, 1, 1.5f, 1}, {0, 3, 2, 1.5f}};
    struct store *s =
        store_new(&two_tensors, &sgd, &(struct store_options){0}, NULL);

    for (size_t i = 0; s && i < ARRAY_LEN(update); i++) {
        const struct store_part part = {.first = update[i].first, .end = N};

        memset(store_edit(s), 0, sizeof g);
        if (store_add_part(s, g, &part, EBSP_PUSH_GRADIENT, 1, NULL) != 0 ||
            store_debias(s, update[i].rounds, NULL) != 0 ||
            store_average(s, NULL) != 0 || store_commit(s, 1, 1, NULL) != 0)
            abort();
        ok(store_peek(s)[0] == -update[i].weight &&
               store_peek(s)[16] == -update[i].bias,
           "update %zu divides by the share of the rounds that covered", i + 1);
    }
    store_free(s);
}

/* Two halves of a convolution with 4 filters of 2x2 pixels, before 3 outputs.
 */
static void
test_subnets(void)
{
    static const char text[] =
        "{\"input\": [1, 2, 2], \"layers\": ["
        "{\"type\": \"conv2d\", \"filters\": 4, \"kernel\": 1},"
        "{\"type\": \"dense\", \"units\": 3}, {\"type\": \"mse\"}]}";
    enum { BIAS = 16, DENSE = 32, OUT = 80, ALL = 96 };
    unsigned owners[ALL] = {0}, wrong = 0, first = 0;
    uint32_t place[ALL];
    struct subnet s = {0};
    struct json_doc doc = {0};
    struct jcur root;
    struct graph *g;

    if (json_doc_parse(&doc, "job", text, strlen(text), NULL) != 0)
        abort();
    root = jcur_root(&doc);
    g = graph_new(&root, NULL);
    for (unsigned half = 0; half < 2; half++) {
        if (!g || subnet_set(&s, g, &doc, 0.5, NULL) != 0 ||
            subnet_place(&s, g, &(struct subnet_choice){half / 2.0, 7, NULL},
                         place, NULL) != 0)
            abort();
        for (size_t i = 0; i < graph_get_segments(s.graph)->n_floats; i++)
            if (place[i] != SUBNET_GAP)
                owners[place[i]] += 1 + half;
    }
    for (int filter = 0; filter < 4; filter++) {
        first += owners[filter] == 1;
        wrong +=
            owners[filter] % 3 == 0 || owners[BIAS + filter] != owners[filter];
    }
    for (int i = 0; i < 3 * 16; i++)
        wrong += owners[DENSE + i] != owners[i % 16 / 4];
    ok(first == 2 && wrong == 0,
       "a filter has one owner, with all that reads it");
    ok(owners[OUT] == 3, "the output belongs to both");
    ok(parts_count_missing(g, 0.3) == ALL &&
           parts_count_missing(g, 0.95) == DENSE,
       "the last layer is ready first");
    subnet_release(&s);
    graph_free(g);
    json_doc_release(&doc);
}

#define EMBEDDING "{\"type\": \"embedding\", \"tokens\": 3, \"units\": 3},"
#define XIELU                                                                  \
    "{\"type\": \"dense\", \"units\": 8}, {\"type\": \"xielu\"},"              \
    "{\"type\": \"dense\", \"units\": 3},"

/* A subnet with half of the hidden units of a small network. */
struct half {
    struct graph *whole;
    struct subnet s;
    uint32_t place[256];
};

static void
half_init(struct half *h, const char *layers)
{
    char *text = mem_printf("{\"input\": [2], \"layers\": [%s"
                            "{\"type\": \"softmax_cross_entropy\"}]}",
                            layers);
    struct json_doc doc;
    struct jcur root;

    if (!text || json_doc_parse(&doc, "job", text, strlen(text), NULL) != 0)
        abort();
    root = jcur_root(&doc);
    *h = (struct half){.whole = graph_new(&root, NULL)};
    if (!h->whole || subnet_set(&h->s, h->whole, &doc, 0.5, NULL) != 0 ||
        subnet_place(&h->s, h->whole, &(struct subnet_choice){0.5, 7, NULL},
                     h->place, NULL) != 0)
        abort();
    json_doc_release(&doc);
    mem_free(text);
}

static void
half_release(struct half *h)
{
    subnet_release(&h->s);
    graph_free(h->whole);
}

/* Returns where the whole network has element i of a segment of the subnet. */
static size_t
half_find(const struct half *h, size_t segment, size_t i)
{
    return h->place[graph_get_segments(h->s.graph)->seg[segment].offset + i] -
           graph_get_segments(h->whole)->seg[segment].offset;
}

/* `alpha` is the first segment of the activation. */
static void
check_shared(const char *layers, size_t alpha, const char *what)
{
    struct half h;

    half_init(&h, layers);
    ok(half_find(&h, alpha, 0) == 0 && half_find(&h, alpha + 1, 0) == 0 &&
           graph_get_segments(h.s.graph)->seg[alpha - 1].count == 4 &&
           half_find(&h, alpha + 2, 3) == half_find(&h, alpha - 1, 3),
       "a subnet of %s has the parameters of its activation", what);
    half_release(&h);
}

/* The hidden units of a language model are a row of one matrix and a column of
 * the other, whichever way these are stored. */
static void
check_perceptron(bool is_transposed)
{
    enum { OUTER = 3, HIDDEN = 8, KEPT = 4, FIRST = 2 /* its first segment */ };
    const char *how = is_transposed ? "true" : "false";
    char *layers = mem_printf(
        EMBEDDING "{\"type\": \"dense\", \"units\": 8, \"transposed\": %s},"
                  "{\"type\": \"relu\"}, {\"type\": \"dense\", \"units\": 3, "
                  "\"transposed\": %s},",
        how, how);
    unsigned wrong = 0;
    struct half h;

    half_init(&h, layers);
    for (size_t k = 0; k < KEPT; k++) {
        const size_t unit = half_find(&h, FIRST + 1, k); /* by its bias */

        for (size_t i = 0; i < OUTER; i++) {
            wrong += half_find(&h, is_transposed ? FIRST + 2 : FIRST,
                               k * OUTER + i) != unit * OUTER + i;
            wrong += half_find(&h, is_transposed ? FIRST : FIRST + 2,
                               i * KEPT + k) != i * HIDDEN + unit;
        }
    }
    ok(wrong == 0, "a hidden unit keeps its weights; transposed: %s", how);
    half_release(&h);
    mem_free(layers);
}

static int32_t
never_collect(struct script *s, const struct ebsp_event *e)
{
    if (e->kind == EBSP_EVENT_START)
        return ACT(s, RELEASE, .contribution = EBSP_PUSH_LOCAL);
    if (e->kind != EBSP_EVENT_PUSH || ACT(s, ADD, .weight = 1) != 0)
        return 0;
    return ACT(s, RELEASE, .contribution = EBSP_PUSH_LOCAL,
               .flags = EBSP_RELEASE_KEEP);
}

static void
check_refused(script_fn *policy, uint64_t needs, const char *why)
{
    static struct script s;
    struct workload_config c = {
        .lib = &s.lib, .n_workers = 1, .n_start = 1, .n_batches = 3};
    struct workload w;

    script_init(&s, 1, policy);
    s.lib.p.needs = needs;
    script_now = &s;
    if (workload_init(&w, &c, NULL) != 0)
        abort();
    ok(workload_run(&w, &s.err) != 0 && strstr(s.err.text, why), "refused: %s",
       why);
    workload_release(&w);
}

static struct ebsp_edge edges[2];

static int32_t
mix_at_start(struct script *s, const struct ebsp_event *e)
{
    if (e->kind != EBSP_EVENT_START)
        return 0;
    return ACT(s, MIX, .edges = edges, .n_edges = 2,
               .edge_stride = sizeof *edges);
}

static void
test_wrong_edges(void)
{
    const uint32_t x = EBSP_SERVER;
    const struct {
        struct ebsp_edge edges[2];
        const char *why;
    } cases[] = {
        {{{x, x, 1.5}, {x, 0, -0.5}}, "outside of 0 to 1"},
        {{{x, x, 0.5}, {x, 0, 0.4}}, "for the server do not add up"},
        {{{0, x, 0.5}, {0, 0, 0.4}}, "for a worker do not add up"},
        {{{x, 0, 0.5}, {x, 0, 0.5}}, "given twice"},
        {{{0, 0, 0.5}, {0, 1, 0.5}}, "needs EBSP_CAN_PEERS"},
        {{{x, x, 0.5}, {x, 7, 0.5}}, "the highest number is 0"},
        {{{x, x, 0.5}, {x, 0, 0.5}}, "it has no model"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        memcpy(edges, cases[i].edges, sizeof edges);
        check_refused(mix_at_start, EBSP_CAN_MIX, cases[i].why);
    }
}

static void
check_schedules(const char *spec)
{
    struct err err = ERR_INIT;
    struct policy_lib lib;
    int r = 0;

    if (plugin_open(&lib, spec, &err) != 0)
        abort();
    for (uint64_t seed = 0; r == 0 && seed < 500; seed++) {
        struct workload_config c = {.lib = &lib};
        struct workload w;

        workload_draw(&c, seed);
        r = workload_init(&w, &c, &err) == 0 ? workload_run(&w, &err) : -1;
        workload_release(&w);
    }
    ok(r == 0, "%s uses each mini-batch once %s", spec, err.text);
    policy_lib_close(&lib);
}

int
main(void)
{
    test_model();
    test_outer();
    test_cover();
    test_debias();
    test_subnets();
    check_perceptron(false);
    check_perceptron(true);
    check_shared(XIELU, 2, "a perceptron");
    check_shared(EMBEDDING XIELU, 4, "a language model");
    test_wrong_edges();
    check_refused(never_collect, 0, "without EBSP_CAN_STAY");
    check_refused(never_collect, EBSP_CAN_STAY, "is never collected");
    /* what the conformance suite seldom or never draws */
    check_schedules("local:limit=12,quorum=0.7");
    check_schedules("local:steps=10000");
    check_schedules("local:steps=5,overlap=2,quorum=0.7,from=0.2");
    check_schedules("fedbuff:steps=10000,max_age=1");
    check_schedules("local:steps=10000,threshold=9");
    check_schedules("local:threshold=0.5,subset=1,state=fresh");
    check_schedules("subnet:fit=1,every=3");
    check_schedules("subnet:keep=0.3,rank=change");
    return done();
}
