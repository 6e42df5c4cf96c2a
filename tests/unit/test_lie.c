/* SPDX-License-Identifier: Apache-2.0 */
/* Emulated lies: their text, and what they do to numbers. */
#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/step/lie.h"
#include "nn/net.h"
#include "tap.h"

#include <math.h>

enum { STAT = 16, FLOATS = 32 };

static struct segment segs[] = {
    {.name = "w", .kind = SEGMENT_WEIGHT, .count = 2},
    {.name = "s", .kind = SEGMENT_STAT, .offset = STAT, .count = 1},
};
static const struct segtab table = {.seg = segs, .n = 2, .n_floats = FLOATS};

static bool
is_valid(const char *text)
{
    char name[] = "test";
    struct json_doc doc = {.name = name,
                           .root = json_pack("{s:s}", "lie", text)};
    struct jcur root = jcur_root(&doc);
    struct err err = ERR_INIT;
    bool r = lie_read(&text, &root, &err) == 0;

    json_decref(doc.root);
    return r;
}

static void
test_text(void)
{
    static const char *const wrong[] = {
        "flip(2)",    "0:flip",      "0:flip()",      "0:flip(",
        "0:flip(-1)", "0:flip(1,2)", "0:flip(1,1,1)", "0:flip(1,)",
        "0:flip(1)x", "0:labels(1)", "x:flip(1)",     "0:flop(1)",
        "0:",         "0:flip(nan)"};
    const char *text = "all:labels;1-3:flip(10);2:none;3:noise(2, 0.25)";
    struct lie l = lie_find(text, 3);

    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        ok(!is_valid(wrong[i]), "\"%s\" is refused", wrong[i]);
    ok(is_valid(text), "several entries are fine");
    ok(l.kind == LIE_NOISE && l.factor == 2 && l.share == 0.25,
       "the last entry about a worker counts");
    ok(lie_find(text, 1).share == 1 && lie_find(text, 2).kind == LIE_NONE &&
           lie_find(text, 9).kind == LIE_LABELS &&
           lie_find(NULL, 0).kind == LIE_NONE,
       "each worker finds its own");
}

/* Returns the lie of worker 0 about (3, 4), with the statistic 5. */
static const float *
tell(const char *text, uint64_t iteration, const float *base, size_t first)
{
    static float v[FLOATS];
    struct lie l = lie_find(text, 0);

    v[0] = 3;
    v[1] = 4;
    v[STAT] = 5;
    lie_tell(&l, 1, iteration, &(struct lie_subject){&table, v, base, first});
    return v;
}

static void
test_numbers(void)
{
    static const float base[FLOATS] = {1, 1};
    const float *v = tell("0:flip(10)", 1, NULL, 0);
    unsigned n_lies = 0;
    float first;

    ok(v[0] == -30 && v[1] == -40 && v[STAT] == 5, "flip spares statistics");
    v = tell("0:flip(2)", 1, base, 0);
    ok(v[0] == -3 && v[1] == -5, "a model is flipped about its base");
    v = tell("0:flip(2)", 1, NULL, 1);
    ok(v[0] == 3 && v[1] == -8, "what is not pushed stays");
    v = tell("0:noise(2)", 1, NULL, 0);
    first = v[0];
    ok(fabs(sqrt(vec_sumsq(v, STAT)) - 10) < 1e-5,
       "noise has F times the norm");
    ok(tell("0:noise(2)", 1, NULL, 0)[0] == first &&
           tell("0:noise(2)", 2, NULL, 0)[0] != first,
       "the iteration draws it");
    for (uint64_t i = 1; i <= 1000; i++)
        n_lies += tell("0:flip(1,0.25)", i, NULL, 0)[0] < 0;
    /* The standard deviation is 14. */
    ok(n_lies > 200 && n_lies < 300, "%u of 1000 orders get a lie", n_lies);
}

static void
test_labels(void)
{
    static const int32_t label[] = {0, 3, 9};
    struct net_batch b = {.label = label};
    struct lie l = lie_find("0:labels", 0);
    struct lie_labels memory = {0};

    ok(lie_change_labels(&l, &b, 3, 10, &memory, NULL) == 0 &&
           b.label[0] == 9 && b.label[1] == 6 && b.label[2] == 0,
       "labels are reversed");
    mem_free(memory.v);
}

int
main(void)
{
    test_text();
    test_numbers();
    test_labels();
    return done();
}
