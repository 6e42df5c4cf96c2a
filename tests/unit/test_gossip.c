/* SPDX-License-Identifier: Apache-2.0 */
/* The policies without a server: their actions in chosen situations, and all
 * topologies and options on random schedules. */
#include "base/mem.h"
#include "core/policy/conform/workload.h"
#include "core/policy/exchange.h"
#include "plugins.h"
#include "script.h"
#include "tap.h"

static struct script s;
static struct policy_lib lib;
static struct policy_host_progress progress;

/* A group as "=01", rows as "0<01 1<1", a snapshot as "S<01"; "*" a weight. */
static int
log_exchange(void *ctx, struct exchange *x, struct err *err)
{
    (void)err;
    if (x->n_tries++ > 0)
        return 0;
    for (const struct ebsp_edge *e = x->edge; e < x->edge + x->n_edges; e++) {
        if (e == x->edge && (x->is_group || x->is_snapshot))
            script_log(ctx, "%s", x->is_group ? "=" : "S<");
        else if (e == x->edge || e[-1].to != e->to)
            script_log(ctx, "%s%u<", e == x->edge ? "" : " ", e->to);
        script_log(ctx, "%u", e->from);
    }
    if (x->rate < 1)
        script_log(ctx, "*%g", x->rate);
    if (!exchange_is_whole(x))
        script_log(ctx, "[%g,%g]", x->begin, x->end);
    script_log(ctx, " ");
    return 0;
}

static struct policy_host_progress
get_progress(void *ctx, uint32_t worker)
{
    (void)ctx;
    (void)worker;
    return progress;
}

static void
close_policy(void)
{
    script_close(&s);
    policy_lib_close(&lib);
}

static void
begin(const char *spec, uint32_t n)
{
    close_policy();
    script_init(&s, 8, NULL);
    s.config.lib = &lib;
    s.driver.add = NULL;
    s.driver.exchange = log_exchange;
    s.driver.get_progress = get_progress;
    progress = (struct policy_host_progress){.lr = 1, .batches = 1};
    if (plugin_open(&lib, spec, NULL) != 0 || script_start(&s, n) != 0)
        abort();
}

/* The oldest `most` exchanges end, and have moved models so far. */
static void
end_exchanges(int most, double distance)
{
    struct exchange *x;

    while (most-- > 0 && (x = policy_host_get_exchanges(s.host))) {
        x->distance = distance;
        policy_host_exchanged(s.host, 0, x, &s.err);
    }
}

/* A digit: that worker pushes a step of length 1; behind "-" it is lost, behind
 * "+" it joins.  "S": snapshot.  ".": all exchanges end, ">": one, with the
 * distance 1.  Returns what the driver gets, or the error: the exchanges as
 * log_exchange writes them, and "R0k" for an order that lets worker 0 keep its
 * model. */
static const char *
play(const char *events)
{
    const struct policy_host_push push = {
        .samples = 1, .steps = 1, .gradient_norm = 1};

    s.log[0] = '\0';
    for (const char *c = events; *c; c++)
        if (*c == '.' || *c == '>')
            end_exchanges(*c == '.' ? 100 : 1, *c == '>');
        else if (*c == 'S')
            policy_host_snapshot(s.host, 0, &s.err);
        else if (*c == '-')
            policy_host_leave(s.host, 0, (uint32_t)(*++c - '0'), &s.err);
        else if (*c == '+')
            policy_host_join(s.host, 0, (uint32_t)(*++c - '0'), &s.err);
        else
            policy_host_push(s.host, 0, (uint32_t)(*c - '0'), &push, &s.err);
    return s.err.code == ERR_OK ? s.log : s.err.text;
}

/* Worker `leaves` is lost, and `joins` comes.  Returns the same as `play`. */
static const char *
replace(uint32_t leaves, uint32_t joins)
{
    s.log[0] = '\0';
    policy_host_leave(s.host, 0, leaves, &s.err);
    policy_host_join(s.host, 0, joins, &s.err);
    end_exchanges(100, 0);
    return s.err.code == ERR_OK ? s.log : s.err.text;
}

static void
test_groups(void)
{
    begin("gossip:topology=hypercube", 4);
    is_str(play("01."), "=01 R0k R1k ", "a pair does not wait for the others");
    is_str(play("02."), "", "but for a partner that is a step behind");
    is_str(play("-3.2."), "2<2 R2k 0<02 2<02 R0k R2k ",
           "a hypercube goes on as base after a loss");
    is_str(play("+3."), "3<0 R3k ", "a newcomer gets the next one's model");
    is_str(play("31."), "=13 R1k R3k ", "and the step of the slowest");
    begin("gossip:topology=lattice,degree=4,shrink=1", 4);
    is_str(play("0123"), "=0123 ", "a wide lattice is a group");
    play(".");
    progress.epochs = 1;
    is_str(play("0123"), "0<013 1<012 2<123 3<023 ", "and shrinks to a ring");
    begin("gossip:loss=1", 2);
    is_str(play("01"), "0<0 1<1 ", "edges fail");
}

/* "0<1 R0k" says that worker 0 gets the model of 1, and then an order. */
static void
test_givers(void)
{
    begin("adpsgd", 3);
    is_str(replace(0, 0), "0<1 R0k ", "a newcomer asks the next worker");
    is_str(replace(0, 0), "0<2 R0k ", "if it has not pushed, another one");
    is_str(replace(0, 0), "0<1 R0k ", "and so all others in turn");
    play("0.");
    is_str(replace(0, 0), "0<1 R0k ", "after a push the next one again");
}

/* Base of three leaves one position alone in each step.  Workers 1 and 3 come
 * and go so that it is always that of worker 2. */
static void
test_gap(void)
{
    const char *const step_of_2 = "2.", *const step_of_others = "01.";
    const char *last = NULL;

    begin("gossip", 3);
    for (int round = 0; round < 4; round++) {
        play(step_of_2);
        replace(1, 3);
        play(step_of_2);
        replace(3, 1);
        last = play(step_of_2);
    }
    is_str(last, "", "a worker that meets nobody is held within the gap");
    ok(strstr(play(step_of_others), "R2k"), "until the slowest go on");
}

static void
test_end(void)
{
    begin("gossip", 8);
    play("01234567.");
    s.finish_from = 0;
    play("02.");
    is_str(play("134657"), "=13 =46 =57 ",
           "the last step keeps its graph while workers finish");
    play(".-7");
    is_str(play("S."), "S<0123456 ", "their models count until they are lost");
    s.finish_from = 8;
    is_str(play("+0"), "R0k ", "who comes back keeps its model");
    begin("gossip:overlap=1", 2);
    is_str(play("00"), "R0k ", "overlap goes one step ahead");
    s.finish_from = 0;
    is_str(play("1."), "R1k! =01 R0k! 0<0 ", "and mixes after the last order");
}

static void
test_options(void)
{
    begin("gossip:late=0.25", 2);
    is_str(play("01."), "=01[0,0.75] R0k R1k =01[0.75,1] ",
           "the late part follows the orders");
    begin("gossip:consensus=2,consensus_min=0.2", 2);
    play("01.");
    progress.lr = 0.5;
    is_str(play("01"), "=01*0.4 ", "consensus follows the learning rate");
    begin("gossip:consensus=2", 2);
    play("01.");
    progress.lr = 0;
    is_str(play("01"), "R0k R1k ", "down to no mix");
    begin("gossip:share=0,merge_from=0.5,merge_to=0.6", 2);
    is_str(play("0.0."), "0<0 R0k 0<0 R0k ", "share=0 waits for nobody");
    progress.share = 0.5;
    is_str(play("01.0"), "=01 R0k R1k ", "a merge takes all, at any step");
    progress.share = 0.7;
    is_str(play("1"), "1<1 0<0 ", "and ends");
}

static void
test_control(void)
{
    begin("gossip:control=1", 2);
    is_str(play("01>"), "=01 R0k R1k ", "control accepts a small distance");
    begin("gossip:control=0.5", 4);
    play("0123");
    is_str(play(">"), "0<02 1<13 2<02 3<13 ", "else takes the next graph");
    play(">>>>>>>>>");
    is_str(play(">"), "R0k R1k R2k R3k ", "ten times at most");
}

/* The workers that 0 meets in 100 steps, as bits. */
static unsigned
find_partners(const char *spec)
{
    unsigned bits = 0;

    begin(spec, 8);
    for (int i = 0; i < 100; i++)
        bits |= 1u << (play("0.")[2] - '0');
    return bits;
}

static void
test_adpsgd(void)
{
    begin("adpsgd", 3);
    is_str(play("-10."), "=02 R0k ", "adpsgd swaps with one that computes");
    begin("adpsgd:exchange=pull", 2);
    is_str(play("0."), "0<01 R0k ", "or pulls");
    is_int(find_partners("adpsgd"), 0xfe, "from all others");
    is_int(find_partners("adpsgd:neighbours=ring"), 0x82, "from a ring");
    is_int(find_partners("adpsgd:neighbours=exponential,loss=0.3"), 0x17,
           "from 1, 2 and 4, or nobody");
}

static void
test_handover(void)
{
    const struct policy_host_push quick = {
        .samples = 1, .steps = 1, .compute_ns = 9};

    begin("local:via=worker", 4);
    is_str(play("0123."), "0<0123 1<0 2<0 3<0 R0k R1k R2k R3k ",
           "a member averages a round for the next");
    is_str(play("-0S."), "S<1 ", "whose members can stand in for it");
    play("123>");
    is_str(play("-1."), "2<23 3<2 R2k R3k ",
           "if it is lost before, another one averages again");
    play("2");
    policy_host_push(s.host, 9, 3, &quick, &s.err);
    is_str(s.log, "2<23 ", "among equals the lowest rank averages");
    begin("local:via=worker", 2);
    script_push(&s, 9, 0);
    policy_host_push(s.host, 9, 1, &quick, &s.err);
    is_str(s.log, "R0 R1 1<01 ", "else the one with the quickest transfers");
}

/* ---- random schedules ---- */

static void
check_schedules(const char *policy, const char *options)
{
    static uint64_t n_drawn;
    struct err err = ERR_INIT;
    char spec[PLUGIN_SPEC_MAX];
    int r = 0;

    close_policy();
    str_printf(spec, sizeof spec, "%s,%s", policy, options);
    if (plugin_open(&lib, spec, NULL) != 0)
        abort();
    for (int i = 0; r == 0 && i < 200; i++) {
        struct workload_config c = {.lib = &lib};
        struct workload w;

        workload_draw(&c, ++n_drawn);
        r = workload_init(&w, &c, &err) == 0 ? workload_run(&w, &err) : -1;
        workload_release(&w);
    }
    ok(r == 0, "%s uses each mini-batch once %s", spec, err.text);
}

static void
test_schedules(void)
{
    static const char *const graphs[] = {
        "gossip:topology=base",
        "gossip:degree=3",
        "gossip:topology=hypercube",
        "gossip:topology=alternating",
        "gossip:topology=matching",
        "gossip:share=0.6",
        "gossip:topology=ring",
        "gossip:topology=torus",
        "gossip:topology=onepeer",
        "gossip:topology=exponential",
        "gossip:topology=lattice,degree=8,shrink=2",
        "gossip:topology=complete"};
    static const char *const options[] = {
        "steps=1", "overlap=1", "steps=3,late=0.5,consensus=3",
        "packed=0.4,overlap=1,merge_from=0.3,merge_to=0.6",
        "loss=0.3,merge_from=0.8"};

    for (size_t i = 0; i < ARRAY_LEN(graphs); i++) {
        for (size_t k = 0; k < ARRAY_LEN(options); k++)
            check_schedules(graphs[i], options[k]);
        if (!strstr(graphs[i], "share"))
            check_schedules(graphs[i], "control=0.5,packed=1");
    }
    check_schedules("adpsgd:neighbours=all", "steps=3");
    check_schedules("adpsgd:neighbours=ring", "exchange=pull");
    check_schedules("adpsgd:neighbours=exponential", "loss=0.5");
    check_schedules("local:via=worker", "epochs=1");
    check_schedules("local:via=worker", "steps=1,share=0");
    check_schedules("local:via=worker", "limit=5,share=0.5,quorum=0.6");
}

int
main(void)
{
    test_groups();
    test_givers();
    test_gap();
    test_end();
    test_options();
    test_control();
    test_adpsgd();
    test_handover();
    test_schedules();
    close_policy();
    return done();
}
