/* SPDX-License-Identifier: Apache-2.0 */
/* What subnet:fit=1, subnet:rank=change, local:subset=1 and
 * salf:divide=expected decide after pushes with given times, losses and
 * distances. */
#include "core/policy/exchange.h"
#include "plugins.h"
#include "script.h"
#include "tap.h"

#include <math.h>

#define MOST 20

static struct script s;
static struct policy_lib lib;
static struct policy_host_release order[MOST]; /* the last of each worker */
static int64_t now_ns, released_ns[MOST];

static int
keep_order(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    (void)ctx;
    (void)err;
    *finished = false;
    order[worker] = *how;
    released_ns[worker] = now_ns;
    return 0;
}

static int
log_reuse(void *ctx, uint32_t worker, double weight, struct err *err)
{
    return script_add(ctx, worker, weight, err);
}

static int
log_debias(void *ctx, uint32_t rounds, struct err *err)
{
    (void)err;
    script_log(ctx, "D%u ", rounds);
    return 0;
}

static void
start(const char *spec, uint32_t n)
{
    script_init(&s, n, NULL);
    s.config.lib = &lib;
    s.driver.release = keep_order;
    s.driver.reuse = log_reuse;
    s.driver.debias = log_debias;
    now_ns = 0;
    if (plugin_open(&lib, spec, NULL) != 0 || script_start(&s, n) != 0)
        abort();
}

static void
stop(void)
{
    script_close(&s);
    policy_lib_close(&lib);
}

/* The order has taken so long; the rest of the time the program was away. */
static void
push(uint32_t worker, int64_t ns, struct policy_host_push p)
{
    now_ns += ns;
    p.away_ns = now_ns - released_ns[worker] - ns;
    p.samples = p.steps = 1;
    *s.log = '\0';
    if (policy_host_push(s.host, now_ns, worker, &p, NULL) != 0)
        abort();
}

static void
push_loss(uint32_t worker, int64_t ns, double loss)
{
    push(worker, ns, (struct policy_host_push){.loss = loss});
}

static void
test_fit(void)
{
    start("subnet:fit=1,every=2,age=1", 2);
    ok(order[0].end == 0 && order[1].end == 0,
       "all begin with the whole network");
    push_loss(0, 100, 8);
    push_loss(1, 500, 8);
    ok(strstr(s.log, "+0*0.5 +1*0.5 C1(2,1)"),
       "all last pushes, by their age: %s", s.log);
    ok(order[1].end == 0.28 && order[1].ranked == UNITS_BY_NORM &&
           order[1].draw == 1,
       "the slow worker makes up for nine tenths of its lag");
    push_loss(0, 100, 4);
    push_loss(0, 100, 4);
    ok(strstr(s.log, "+0*1 +1*0.25 ") && order[0].end == 0,
       "the fast one stays whole: %s", s.log);
    push_loss(1, 104, 2);
    ok(order[1].end == 0.28, "one lag narrows once");
    push_loss(1, 104, 2);
    ok(order[1].end == 0.28, "a small lag changes nothing");
    push_loss(1, 104, 1.95);
    push_loss(1, 104, 1.95);
    ok(fabs(order[1].end - 0.3) < 1e-9, "a stall raises the least width");
    push_loss(1, 20, 1);
    push_loss(1, 20, 1);
    ok(fabs(order[1].end - 0.3) < 1e-9 && order[0].end == 0,
       "then times no longer count");
    stop();
}

static void
test_gaps(void)
{
    static const int64_t ns[] = {40, 10, 30, 20};
    static const double begin[] = {0, 0.5, 0, 0.75};

    start("subnet:keep=0.5,rank=change", 4);
    for (uint32_t i = 0; i < 8; i++)
        push_loss(i % 4, ns[i % 4], 1);
    for (uint32_t i = 0; i < 4; i++)
        ok(order[i].begin == begin[i] && order[i].end == begin[i] + 0.5 &&
               order[i].ranked == UNITS_BY_CHANGE,
           "the gap of worker %u follows its speed", i);
    stop();
}

static void
test_expected(void)
{
    start("salf:deadline=1,divide=expected", 1);
    push(0, 1, (struct policy_host_push){.begin = 0.5});
    is_str(s.log, "+0*1 D1 C1(1,1) ", "an update stands for its round");
    push(0, 1, (struct policy_host_push){.begin = 1});
    push(0, 1, (struct policy_host_push){0});
    is_str(s.log, "+0*1 D2 C1(1,1) ",
           "and for one without any layer before it");
    stop();
}

/* All push; the first `n_far` have this distance, the others none. */
static void
push_round(uint32_t n_far, double distance)
{
    for (uint32_t i = 0; i < MOST; i++)
        push(i, 1,
             (struct policy_host_push){.distance = i < n_far ? distance : 0});
}

/* Ends the mix that is under way, and returns the number of its members. */
static size_t
mix(double moved)
{
    struct exchange *x = policy_host_get_exchanges(s.host);
    size_t n = x ? x->n : 0;

    if (!x)
        return 0;
    x->distance = moved;
    if (policy_host_exchanged(s.host, now_ns, x, NULL) != 0)
        abort();
    return n;
}

static void
test_subsets(void)
{
    start("local:threshold=10,subset=1", MOST);
    ok(order[0].anchors, "the first model is the reference");
    push_round(2, 3);
    ok(mix(0) == 0 && order[0].keep && !order[0].anchors,
       "within the threshold nobody mixes");
    push_round(2, 5);
    ok(mix(4) == 2 && mix(0) == 0 && !order[0].anchors,
       "two that are 4 from their mean and 5 from the reference are done: %s",
       s.log);
    ok(strstr(s.log, "subset(members=2,distance=3)"),
       "their mean is 3 from it");
    push_round(2, 5);
    ok(mix(3) == 2 && mix(1) == 6 && mix(0) == 0,
       "else twice as many join them");
    push_round(1, 50);
    is_int(mix(0), 3, "one alone is not tested");
    is_int(mix(0), 9, "a subset grows until it passes");
    ok(mix(0) == MOST && order[0].anchors,
       "from half of the workers on all do, and their mean is the reference");
    policy_host_leave(s.host, now_ns, MOST - 1, NULL);
    for (uint32_t i = 0; i < MOST - 1; i++)
        push_loss(i, 1, 1);
    is_int(mix(0), MOST - 1, "so it is after a loss");
    stop();
}

int
main(void)
{
    test_fit();
    test_gaps();
    test_expected();
    test_subsets();
    return done();
}
