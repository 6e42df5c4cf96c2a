/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of ebsp chaos that need no run: schedules, the audit of events, and
 * whether the checks can fail. */
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/proc.h"
#include "study/chaos/chaos_impl.h"
#include "study/chaos/growth.h"
#include "study/chaos/injected_fault.h"
#include "study/chaos/process_table.h"
#include "study/chaos/sample_audit.h"
#include "study/chaos/script.h"
#include "tap.h"

#include <unistd.h>

/* ---- schedules ----------------------------------------------------------- */

static void
test_script(void)
{
    static const char text[] = "# comment\n"
                               "worker:1 computing 5 kill\n"
                               "\n"
                               "  worker:* starting 1 stop 3s # behind\n"
                               "coordinator training 20 stop 200ms\n"
                               "worker pushing cut";
    struct err err = ERR_INIT;
    struct script s;

    ok(script_parse(&s, "s", text, strlen(text), &err) == 0, "a schedule");
    is_int(s.n, 4, "faults");
    ok(s.v[0].rank == 1 && s.v[0].state == CHAOS_COMPUTING &&
           s.v[0].step == 5 && s.v[0].action == CHAOS_KILL && s.v[0].line == 2,
       "rank, state, step, action");
    ok(s.v[1].rank == CHAOS_ANY_RANK && s.v[1].stop_s > 2.9 && s.v[1].line == 4,
       "any rank, a time");
    ok(s.v[2].state == CHAOS_TRAINING && s.v[2].stop_s < 0.3, "coordinator");
    ok(s.v[3].step == 1 && s.v[3].action == CHAOS_CUT, "no step is the first");
    script_release(&s);
}

static void
test_bad_scripts(void)
{
    static const struct {
        const char *text, *says;
    } bad[] = {
        {"wroker computing kill", "s:1:1: expected coordinator, worker"},
        {"worker:x computing kill", "s:1:1: expected a rank"},
        {"worker:4294967295 computing kill", "expected a rank"},
        {"\n worker training kill", "s:2:9: expected a state of a worker"},
        {"coordinator held kill", "s:1:13: expected a state of the coord"},
        {"worker held 0 kill", "s:1:13: expected a number from 1, got \"0\""},
        {"worker held 1", "s:1:14: expected kill, stop or cut, got the end"},
        {"worker held 1 kick", "s:1:15: expected kill, stop or cut"},
        {"worker starting cut", "s:1:17: expected kill or stop, got \"cut\""},
        {"coordinator ending cut", "s:1:20: expected kill or stop"},
        {"coordinator ending stop", "s:1:24: expected a time"},
        {"worker held stop 3", "s:1:18: expected a time"},
        {"worker held stop 0s", "expected a time"},
        {"worker held stop 3601s", "expected a time"},
        {"worker held kill 3s", "s:1:18: expected the end of the line"},
        {"worker held stop 3s now", "s:1:21: expected the end of the line"},
    };

    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        struct err err = ERR_INIT;
        struct script s;
        int r = script_parse(&s, "s", bad[i].text, strlen(bad[i].text), &err);

        ok(r == -1 && err.code == ERR_CONFIG && strstr(err.text, bad[i].says),
           "%s", bad[i].says);
        if (!strstr(err.text, bad[i].says))
            printf("# %s\n", err.text);
        script_release(&s);
    }
}

/* ---- events -------------------------------------------------------------- */

/* Passes lines of events, ended by NULL, to a function. */
typedef int taker(void *ctx, const struct event *e, struct err *err);

static int
feed(taker *take, void *ctx, const char *const *lines, struct err *err)
{
    int r = 0;

    for (; *lines && r == 0; lines++) {
        struct json_doc doc;
        struct event e;

        if (json_doc_parse(&doc, "event", *lines, strlen(*lines), err) != 0)
            return -1;
        r = event_read(&e, &doc, err);
        if (r == 0)
            r = take(ctx, &e, err);
        json_doc_release(&doc);
    }
    return r;
}

static int
take_once(void *ctx, const struct event *e, struct err *err)
{
    return sample_audit_take(ctx, e, err);
}

#define RUN      "{\"t\":0,\"event\":\"run\"}"
#define START(v) "{\"t\":0,\"event\":\"start\",\"version\":" #v "}"
#define GIVE(r, f)                                                             \
    "{\"t\":0,\"event\":\"release\",\"rank\":" #r ",\"epoch\":0,\"first\":" #f \
    ",\"count\":10}"
#define ADD(r)   "{\"t\":0,\"event\":\"add\",\"rank\":" #r "}"
#define LEAVE(r) "{\"t\":0,\"event\":\"leave\",\"rank\":" #r "}"
#define COMMIT(v, n)                                                           \
    "{\"t\":0,\"event\":\"commit\",\"version\":" #v ",\"samples\":" #n "}"

/* Audits these events of an epoch of 20 samples; returns the error. */
static const char *
account(const char *const *lines, bool complete)
{
    static struct err err;
    struct sample_audit *o = sample_audit_new(NULL);
    size_t applied;

    err_clear(&err);
    if (feed(take_once, o, lines, &err) == 0)
        (void)sample_audit_check(o, 20, 1, complete, &applied, &err);
    sample_audit_free(o);
    return err.text;
}

static void
test_once(void)
{
    is_str(account((const char *const[]){RUN, START(0), GIVE(0, 0), GIVE(1, 10),
                                         ADD(1), ADD(0), COMMIT(1, 20), NULL},
                   true),
           "", "each sample once");
    ok(strstr(
           account((const char *const[]){RUN, START(0), GIVE(0, 0), GIVE(1, 0),
                                         ADD(1), ADD(0), COMMIT(1, 20), NULL},
                   true),
           "update 1 and in update 1"),
       "twice in one update");
    ok(strstr(account((const char *const[]){RUN, START(0), GIVE(0, 0), ADD(0),
                                            COMMIT(1, 10), GIVE(0, 5), ADD(0),
                                            COMMIT(2, 10), NULL},
                      false),
              "applied in update 1 and in update 2"),
       "half of it twice, in a run that is not complete");
    ok(strstr(account((const char *const[]){RUN, START(0), GIVE(0, 0), ADD(0),
                                            COMMIT(1, 10), NULL},
                      true),
              "10 of 20 samples"),
       "one is missing");
    is_str(account((const char *const[]){RUN, START(0), GIVE(0, 0), ADD(0),
                                         COMMIT(1, 10), NULL},
                   false),
           "", "which is fine when the run was stopped");
    ok(strstr(account((const char *const[]){RUN, START(0), NULL}, true),
              "0 of 1 epochs"),
       "all are missing");
    ok(strstr(account((const char *const[]){RUN, START(0), GIVE(0, 0), ADD(0),
                                            ADD(0), NULL},
                      true),
              "added twice"),
       "a push is added twice");
    ok(strstr(account((const char *const[]){RUN, START(0), GIVE(0, 0), LEAVE(0),
                                            ADD(0), NULL},
                      true),
              "added twice, or never"),
       "a worker that left is added");
    ok(strstr(account((const char *const[]){RUN, START(0), GIVE(0, 0), ADD(0),
                                            COMMIT(1, 20), NULL},
                      true),
              "20 samples, but 10"),
       "an update with another number");
    ok(strstr(account((const char *const[]){RUN, START(0), GIVE(0, 0), ADD(0),
                                            COMMIT(2, 10), NULL},
                      true),
              "update 2 follows update 0"),
       "an update is missing");
    ok(strstr(account((const char *const[]){RUN, START(0), GIVE(0, 20), ADD(0),
                                            COMMIT(1, 10), NULL},
                      false),
              "there are 1 epochs of 20 samples"),
       "more samples than there are");
}

static void
test_once_resumed(void)
{
    static const char *const again[] = {
        RUN,         START(0),    GIVE(0, 0),    ADD(0),        COMMIT(1, 10),
        GIVE(0, 10), ADD(0),      COMMIT(2, 10), GIVE(0, 10),   RUN,
        START(1),    GIVE(1, 10), ADD(1),        COMMIT(2, 10), NULL};
    static const char *const kept[] = {
        RUN,         START(0), GIVE(0, 0),    ADD(0), COMMIT(1, 10),
        GIVE(0, 10), ADD(0),   COMMIT(2, 10), RUN,    START(2),
        GIVE(1, 10), ADD(1),   COMMIT(3, 10), NULL};
    static const char *const steps[] = {
        RUN,
        START(0),
        "{\"t\":0,\"event\":\"release\",\"rank\":0,\"epoch\":0,\"first\":0,"
        "\"count\":5,"
        "\"steps\":3,\"rest\":[[0,5,5,0],[0,10,10,0]]}",
        ADD(0),
        COMMIT(1, 20),
        NULL};
    static const char *const ahead[] = {RUN, START(0), RUN, START(1), NULL};

    is_str(account(again, true), "",
           "what came after the checkpoint is undone");
    ok(strstr(account(kept, true), "update 2 and in update 3"),
       "what came before it is not");
    is_str(account(steps, true), "", "orders of several steps");
    ok(strstr(account(ahead, true), "continues from update 1"),
       "a checkpoint of an unrecorded update");
}

/* ---- states of processes ------------------------------------------------- */

struct watching {
    struct process_table scene;
    char seen[512]; /* "0 starting, ..." */
};

static void
on_enter(void *ctx, enum chaos_state s, uint32_t rank)
{
    struct watching *w = ctx;
    size_t n = strlen(w->seen);

    if (chaos_is_coordinator(s))
        (void)str_printf(w->seen + n, sizeof w->seen - n, "%s ",
                         chaos_state_name(s));
    else
        (void)str_printf(w->seen + n, sizeof w->seen - n, "%u:%s ", rank,
                         chaos_state_name(s));
}

static int
take_scene(void *ctx, const struct event *e, struct err *err)
{
    struct watching *w = ctx;

    return process_table_take(&w->scene, e, on_enter, w, err);
}

static void
test_scene(void)
{
    static const char *const lines[] = {
        RUN,
        "{\"t\":0,\"event\":\"spawn\",\"rank\":1,\"life\":0}",
        "{\"t\":0,\"event\":\"hello\",\"rank\":1,\"life\":0,\"host\":\"h\","
        "\"pid\":7}",
        "{\"t\":0,\"event\":\"ready\",\"rank\":1}",
        START(0),
        GIVE(1, 0),
        "{\"t\":0,\"event\":\"snapshot\",\"of\":\"checkpoint\"}",
        "{\"t\":0,\"event\":\"push\",\"rank\":1}",
        COMMIT(1, 10),
        "{\"t\":0,\"event\":\"idle\",\"rank\":1}",
        "{\"t\":0,\"event\":\"join\",\"rank\":1}",
        "{\"t\":0,\"event\":\"end\"}",
        NULL};
    struct watching w = {0};
    struct err err = ERR_INIT;

    ok(process_table_init(&w.scene, &err) == 0 &&
           feed(take_scene, &w, lines, &err) == 0,
       "events are taken");
    is_str(w.seen,
           "starting 1:starting 1:reading 1:held 1:computing 1:pushing "
           "checkpointing 1:held training committing 1:idle 1:held ending "
           "1:stopping ",
           "states in order");
    ok(process_table_is_in(&w.scene, CHAOS_STOPPING, 1) &&
           !process_table_is_in(&w.scene, CHAOS_HELD, 1) &&
           process_table_is_in(&w.scene, CHAOS_CHECKPOINTING, 0) &&
           !process_table_is_in(&w.scene, CHAOS_TRAINING, 0),
       "and now");
    ok(process_table_get(&w.scene, 1)->is_remote &&
           process_table_get(&w.scene, 1)->pid == 7 &&
           !process_table_get(&w.scene, 2),
       "processes");
    feed(take_scene, &w, (const char *const[]){RUN, NULL}, &err);
    ok(!process_table_is_in(&w.scene, CHAOS_STOPPING, 1) &&
           w.scene.sessions == 2,
       "a new session begins from nothing");
    process_table_release(&w.scene);
}

/* ---- what comes of faults ------------------------------------------------ */

static int
take_fault_event(void *ctx, const struct event *e, struct err *err)
{
    (void)err;
    injected_fault_see(ctx, e, 5);
    return 0;
}

static struct injected_fault
follow(enum chaos_state state, enum chaos_action action,
       const char *const *lines)
{
    struct injected_fault s = {
        .fault = {.state = state, .rank = 1, .action = action}};
    struct err err = ERR_INIT;

    ok(feed(take_fault_event, &s, lines, &err) == 0, "%s",
       chaos_state_name(state));
    return s;
}

#define PUSH(r) "{\"t\":0,\"event\":\"push\",\"rank\":" #r "}"
#define LOST(r, t)                                                             \
    "{\"t\":0,\"event\":\"lost\",\"rank\":" #r ",\"then\":\"" #t "\"}"

static void
test_injected_faults(void)
{
    struct injected_fault s;

    s = follow(CHAOS_COMPUTING, CHAOS_KILL,
               (const char *const[]){PUSH(0), LEAVE(1), LOST(1, replace),
                                     COMMIT(1, 1), PUSH(0), PUSH(1), NULL});
    ok(!s.late && s.outcome == FAULT_RECOVERED && s.recovered_ns == 5,
       "recovered when its rank pushes");
    s = follow(CHAOS_COMPUTING, CHAOS_KILL,
               (const char *const[]){PUSH(1), LEAVE(1), NULL});
    ok(s.late && s.outcome == FAULT_OPEN, "it had pushed: too late");
    s = follow(CHAOS_PUSHING, CHAOS_KILL,
               (const char *const[]){PUSH(1), LEAVE(1), PUSH(1), NULL});
    ok(!s.late && s.outcome == FAULT_RECOVERED, "a push may arrive after all");
    s = follow(CHAOS_HELD, CHAOS_CUT,
               (const char *const[]){GIVE(1, 0), LEAVE(1), NULL});
    ok(s.late, "it was held no more");
    s = follow(CHAOS_HELD, CHAOS_STOP,
               (const char *const[]){GIVE(1, 0), LEAVE(1), NULL});
    ok(!s.late, "a stopped process may be released");
    s = follow(CHAOS_COMPUTING, CHAOS_KILL,
               (const char *const[]){LEAVE(1), LOST(1, drop), PUSH(0),
                                     COMMIT(1, 1), NULL});
    ok(s.dropped && s.outcome == FAULT_RECOVERED, "not replaced: any commit");
    s = follow(CHAOS_CHECKPOINTING, CHAOS_KILL,
               (const char *const[]){RUN, START(1), COMMIT(1, 1), NULL});
    ok(!s.late && s.outcome == FAULT_RECOVERED, "the coordinator commits");
    s = follow(
        CHAOS_CHECKPOINTING, CHAOS_KILL,
        (const char *const[]){"{\"t\":0,\"event\":\"checkpoint\"}", RUN, NULL});
    ok(s.late && s.outcome == FAULT_OPEN, "the checkpoint was written");
}

/* ---- growth -------------------------------------------------------------- */

static enum growth_verdict
conclude(struct growth *g, bool memory)
{
    char text[200];
    enum growth_verdict v = memory ? growth_memory(g, text, sizeof text, NULL)
                                   : growth_files(g, text, sizeof text, NULL);

    growth_release(g);
    return v;
}

/* 40 samples: base, more from sample `from` on, and `slope` with each. */
static enum growth_verdict
grow(uint64_t base, uint64_t step, size_t from, double slope, bool memory)
{
    struct growth g = {0};

    for (size_t i = 0; i < 40; i++) {
        uint64_t x =
            base + (i >= from ? step : 0) + (uint64_t)(slope * (double)i);
        struct growth_sample s = {.session = 1,
                                  .connected = i % 5 ? 3 : 2,
                                  .memory = memory ? x : base,
                                  .files = memory ? 30 : x};

        if (i % 5 == 0) /* one worker is away */
            s.files -= 4;
        (void)growth_add(&g, &s, NULL);
    }
    return conclude(&g, memory);
}

static void
test_growth(void)
{
    static const uint64_t mb = (uint64_t)1 << 20;
    struct growth_sample one = {.session = 1, .files = 1, .memory = 1};
    struct growth g = {0};

    is_int(grow(30, 0, 0, 0, false), GROWTH_NONE, "files: constant");
    is_int(grow(30, 0, 0, 0.5, false), GROWTH_FOUND, "files: a leak");
    is_int(grow(30, 5, 25, 0, false), GROWTH_NONE, "files: more once");
    is_int(grow(20 * mb, 0, 0, 0, true), GROWTH_NONE, "memory: constant");
    is_int(grow(20 * mb, 9 * mb, 20, 0, true), GROWTH_NONE, "memory: once");
    is_int(grow(20 * mb, 0, 0, 0.5 * (double)mb, true), GROWTH_FOUND,
           "memory: a leak");
    (void)growth_add(&g, &one, NULL);
    is_int(conclude(&g, false), GROWTH_UNKNOWN, "too few samples");
}

/* Memory rises by 12 MB during an evaluation, from sample 18 to sample 36. */
static enum growth_verdict
grow_in_evaluation(bool is_first)
{
    struct growth g = {0};

    if (!is_first)
        growth_note_evaluation(&g, 1, 0);
    for (int i = 0; i < 48; i++) {
        uint64_t part = (uint64_t)(i < 18 ? 0 : i < 36 ? i - 18 : 18);
        struct growth_sample s = {
            .session = 1, .memory = ((30 + part) << 21) / 3, .at_s = i};

        (void)growth_add(&g, &s, NULL);
        if (i == 36)
            growth_note_evaluation(&g, 1, 18);
    }
    return conclude(&g, true);
}

static void
test_growth_in_evaluation(void)
{
    is_int(grow_in_evaluation(true), GROWTH_NONE,
           "memory: a slow first evaluation is no trend");
    is_int(grow_in_evaluation(false), GROWTH_FOUND, "memory: a later one is");
}

/* ---- processes ----------------------------------------------------------- */

static void
test_proc(void)
{
    const char *word[3] = {NULL};
    uint64_t memory, files;
    int fd = proc_open(getpid());

    is_int(proc_words("  a  bc\td\n", word, 3), 3, "words");
    ok(*word[0] == 'a' && *word[1] == 'b' && *word[2] == 'd', "their begins");
    is_int(proc_words(" a \n", word, 3), 1, "fewer words");
    ok(proc_usage(getpid(), &memory, &files) && memory > 4096 && files >= 3,
       "memory and descriptors");
    ok(fd >= 0 && proc_signal(fd, 0, NULL) == 0, "a process of ours");
    ok(proc_open(1) < 0 && proc_open(0) < 0, "not one that runs another file");
    close(fd);
}

static void
test_duration(void)
{
    struct chaos_config config = {.duration_s = 0};
    struct chaos_result result = {.begin_ns = 0};
    struct chaos c = {.c = &config, .r = &result, .random_ns = 1};

    c.processes.training = true;
    ok(fault_schedule_next_ns(&c) == 1, "a random fault is due");
    config.duration_s = 1e-9;
    ok(fault_schedule_next_ns(&c) == INT64_MAX, "but none after the duration");
}

int
main(void)
{
    test_script();
    test_bad_scripts();
    test_once();
    test_once_resumed();
    test_scene();
    test_injected_faults();
    test_duration();
    test_growth();
    test_growth_in_evaluation();
    test_proc();
    return done();
}
