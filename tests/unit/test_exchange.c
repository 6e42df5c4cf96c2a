/* SPDX-License-Identifier: Apache-2.0 */
/* The host under a decentralized policy: what it refuses, and in which order
 * the driver gets the rest. */
#include "core/policy/conform/workload.h"
#include "core/policy/exchange.h"
#include "script.h"
#include "tap.h"

#define NEEDS (EBSP_CAN_STAY | EBSP_CAN_PEERS | EBSP_CAN_PARTS)
#define EDGES(...)                                                             \
    .edges = (const struct ebsp_edge[]){__VA_ARGS__},                          \
    .n_edges = sizeof((const struct ebsp_edge[]){__VA_ARGS__}) /               \
               sizeof(struct ebsp_edge)
#define PAIR(a, b) EDGES({EBSP_GROUP, a, 0.5}, {EBSP_GROUP, b, 0.5})
#define MIX(...)                                                               \
    ((struct ebsp_action){.kind = EBSP_ACTION_MIX,                             \
                          .edge_stride = sizeof(struct ebsp_edge),             \
                          __VA_ARGS__})

static struct script s;
static struct ebsp_action planned; /* for the next push or snapshot */

static int32_t
order(struct script *self, uint32_t worker, uint32_t flags)
{
    return ACT(self, RELEASE, .worker = worker, .flags = flags,
               .contribution = EBSP_PUSH_LOCAL);
}

/* Workers 0 to 3 work. */
static int32_t
follow_plan(struct script *self, const struct ebsp_event *e)
{
    for (uint32_t i = 0; e->kind == EBSP_EVENT_START && i < 4; i++)
        if (order(self, i, 0) != 0)
            return -1;
    if (e->kind == EBSP_EVENT_SNAPSHOT)
        return script_act(self, planned);
    if (e->kind != EBSP_EVENT_PUSH)
        return 0;
    if (ACT(self, ADD, .worker = e->worker, .weight = 1) != 0 ||
        script_act(self, planned) != 0)
        return -1;
    return order(self, e->worker, EBSP_RELEASE_KEEP);
}

static int
log_exchange(void *ctx, struct exchange *x, struct err *err)
{
    (void)err;
    script_log(ctx, "X%llu ", (unsigned long long)x->id);
    return 0;
}

/* Worker 4 is held without a model; 5 is not there. */
static void
begin(uint64_t promises)
{
    script_close(&s);
    script_init(&s, 6, follow_plan);
    s.lib.p.needs = NEEDS;
    s.bounds.flags = promises;
    s.driver.exchange = log_exchange;
    if (script_start(&s, 5) != 0)
        abort();
}

/* These return what has happened, or the error. */

static const char *
outcome(int result)
{
    return result == 0 ? s.log : s.err.text;
}

static const char *
push(uint32_t worker, struct ebsp_action mix)
{
    planned = mix;
    s.log[0] = '\0';
    return outcome(script_push(&s, 0, worker));
}

static const char *
snapshot(struct ebsp_action mix)
{
    planned = mix;
    s.log[0] = '\0';
    return outcome(policy_host_snapshot(s.host, 0, &s.err));
}

static const char *
end(uint64_t id)
{
    struct exchange *x = policy_host_find_exchange(s.host, id);

    s.log[0] = '\0';
    return x ? outcome(policy_host_exchanged(s.host, 0, x, &s.err))
             : "not started";
}

static const char *
lose(uint32_t worker)
{
    s.log[0] = '\0';
    return outcome(policy_host_leave(s.host, 0, worker, &s.err));
}

static void
check_error(const char *got, const char *why)
{
    if (!ok(s.err.code == ERR_POLICY && strstr(got, why), "refused: %s", why))
        printf("# got: %s\n", got);
}

static void
refuses(struct ebsp_action a, const char *why)
{
    begin(EBSP_BOUND_MEAN);
    check_error(push(0, a), why);
}

static void
test_refusals(void)
{
    refuses(MIX(EDGES({0, 0, 1.5}, {0, 1, -0.5})), "outside of 0 to 1");
    refuses(MIX(EDGES({0, 0, 0.5}, {0, 1, 0.4})), "do not add up to 1");
    refuses(MIX(PAIR(1, 1)), "given twice");
    refuses(MIX(PAIR(0, 4)), "worker 4: it has no model");
    refuses(MIX(PAIR(0, 5)), "worker 5: it is not there");
    refuses(MIX(PAIR(0, 99)), "worker 99: it is not there");
    refuses(MIX(PAIR(0, EBSP_SERVER)), "an edge from the server");
    refuses(MIX(EDGES({EBSP_GROUP, 0, 1}, {1, 1, 1})), "beside other rows");
    refuses(MIX(EDGES({EBSP_SERVER, 0, 1})), "the one answer to SNAPSHOT");
    refuses(MIX(EDGES({4, 0, 1}), .weight = 0.5), "its first model");
    refuses(MIX(PAIR(0, 1), .flags = 8), "unknown flags");
    refuses(MIX(PAIR(0, 1), .begin = 0.5, .end = 0.5), "begin < end");
    refuses(MIX(PAIR(0, 1), .flags = EBSP_MIX_PACKED, .end = 0.5),
            "with a range");
    refuses(MIX(EDGES({0, 0, 0.5}, {0, 1, 0.5})), "worker 0 add up to 0.5");
    refuses(MIX(EDGES({EBSP_GROUP, 0, 0.75}, {EBSP_GROUP, 1, 0.25})),
            "worker 0 add up to 1.5");
    refuses((struct ebsp_action){.kind = EBSP_ACTION_RELEASE}, "are LOCAL");
    begin(0);
    check_error(snapshot(MIX(EDGES({EBSP_SERVER, 0, 1}), .weight = 0.5)),
                "server with flags, a weight");
    begin(EBSP_BOUND_MEAN);
    is_str(push(0, MIX(EDGES({4, 0, 1}))), "P0 +0*1 X1 ",
           "a first model does not count for the mean");
}

static void
test_queues(void)
{
    begin(0);
    is_str(push(0, MIX(PAIR(0, 1))), "P0 +0*1 X1 ",
           "an order waits for the mix before it");
    is_str(push(2, MIX(PAIR(2, 3))), "P2 +2*1 X2 ", "other workers do not");
    is_str(push(1, MIX(PAIR(1, 2), .flags = EBSP_MIX_REPORT, .cookie = 7)),
           "P1 ", "ADD waits, too");
    is_str(end(2), "R2k ", "a mix waits for all of its members");
    is_str(end(1), "R0k +1*1 X3 ", "and starts with the last one");
    ok(policy_host_get_histogram(s.host)[1] == 1,
       "staleness counts the mixes under an order");
    is_str(snapshot(MIX(EDGES({EBSP_SERVER, 1, 1}))), "G ",
           "a snapshot has its place in the queue");
    is_str(end(3), "R1k X4 M7 ", "a report has its cookie");
}

static void
test_losses(void)
{
    begin(0);
    push(0, MIX(PAIR(0, 1)));
    push(1, MIX(PAIR(1, 2), .flags = EBSP_MIX_REPORT));
    is_str(lose(1), "X1 X2 -1 L1 ",
           "mixes go on without a lost worker, whose push is dropped");
    is_str(end(2), "M0 ", "the report comes after LEAVE");
    s.finish_from = 0;
    is_str(end(1), "R0k! L0 ", "a worker finishes when its order is due");
    is_str(push(2, MIX(PAIR(0, 2))), "P2 +2*1 X3 ", "and keeps its model");
    is_str(lose(0), "X3 L0 ", "until it leaves a second time");
    check_error(push(3, MIX(PAIR(0, 3))), "worker 0: it is not there");
}

static void
test_repair(void)
{
    struct exchange *x = exchange_new(
        &MIX(EDGES({0, 0, 0.25}, {0, 1, 0.25}, {0, 2, 0.5})), NULL);

    if (!x)
        abort();
    x->member[2].is_lost = true;
    ok(exchange_make_row(x, x->member) == 2 && x->row[0].weight == 0.5,
       "a row is divided by what a loss leaves of it");
    x->member[2].is_lost = false;
    ok(exchange_cut(x, 2, 0, NULL) == 0 &&
           exchange_make_row(x, x->member) == 2 && x->row[0].weight == 0.75,
       "the weight of a cut edge stays with the receiver");
    exchange_resolve(x);
    ok(x->member[1].gives && !x->member[2].gives, "and nothing flows along it");
    exchange_free(x);
}

/* ---- wrong policies in a whole schedule ---- */

static int32_t
ignore_snapshots(struct script *self, const struct ebsp_event *e)
{
    return e->kind == EBSP_EVENT_SNAPSHOT ? 0 : follow_plan(self, e);
}

static int32_t
mix_for_ever(struct script *self, const struct ebsp_event *e)
{
    return e->kind == EBSP_EVENT_MIXED ? script_act(self, planned)
                                       : ignore_snapshots(self, e);
}

static void
check_fails(script_fn *policy, struct ebsp_action mix, const char *why)
{
    struct workload_config c = {
        .lib = &s.lib, .n_workers = 4, .n_start = 4, .n_batches = 2};
    struct workload w;

    script_close(&s);
    script_init(&s, 4, policy);
    s.lib.p.needs = NEEDS;
    planned = mix;
    if (workload_init(&w, &c, NULL) != 0)
        abort();
    check_error(outcome(workload_run(&w, &s.err)), why);
    workload_release(&w);
}

int
main(void)
{
    test_refusals();
    test_queues();
    test_losses();
    test_repair();
    check_fails(ignore_snapshots, MIX(PAIR(0, 2)),
                "the work that worker 1 carries");
    check_fails(ignore_snapshots, MIX(PAIR(0, 1)), "names no model");
    check_fails(mix_for_ever, MIX(PAIR(0, 1), .flags = EBSP_MIX_REPORT),
                "mixes for ever");
    return done();
}
