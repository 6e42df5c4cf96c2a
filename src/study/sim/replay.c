/* SPDX-License-Identifier: Apache-2.0 */
#include "study/sim/replay.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/ledger/models.h"
#include "core/ledger/stages.h"
#include "study/sim/replay_impl.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int
replay_get_rank(const struct replay *p, uint32_t *rank, struct err *err)
{
    uint32_t n = p->l ? learner_get_workers(p->l)
                      : faults_max_workers(&p->job->faults, p->job->workers);

    *rank = p->e.rank;
    return *rank < n
               ? 0
               : jcur_fail(&p->e.at, err,
                           "worker %u, but the job has %u workers", *rank, n);
}

int
replay_get_shard(const struct replay *p, uint32_t *shard, struct err *err)
{
    /* an empty order names none: its own was used up */
    *shard = p->e.release.steps > 0 ? p->e.release.first.shard
                                    : p->e.rank % p->job->workers;
    return *shard < p->job->workers
               ? 0
               : jcur_fail(&p->e.at, err, "shard %u, but the job has %u",
                           *shard, p->job->workers);
}

int
replay_check_rest(const struct replay *p, const struct order *s,
                  struct err *err)
{
    struct jcur rest = jcur_key(&p->e.at, "rest");
    struct data_cursor then;

    for (uint32_t i = 1; i < s->n; i++) {
        const struct data_cursor *now = &s->cursor[i];
        struct jcur at = jcur_at(&rest, i - 1);

        if (event_get_batch(&p->e, i, &then, err) != 0)
            return -1;
        if (then.epoch != now->epoch || then.first != now->first ||
            then.count != now->count || then.shard != now->shard)
            return jcur_fail(&at, err, REPLAY_OTHER_JOB);
    }
    return 0;
}

int
replay_idle(struct replay *p, uint32_t rank, struct err *err)
{
    return p->l && !p->has_peers ? learner_forget(p->l, rank, err) : 0;
}

const char *
replay_describe(const struct replay *p, char *to, size_t cap)
{
    if (p->e.rank == EVENT_NO_RANK)
        str_printf(to, cap, "%s", p->e.name);
    else
        str_printf(to, cap, "%s of worker %" PRIu32, p->e.name, p->e.rank);
    return to;
}

/* ---- the policy ---------------------------------------------------------- */

/* True if both specs mean the same policy with the same options.  Without its
 * plugin only the names are compared. */
static bool
is_same_policy(const struct policy_lib *recorded, const char *spec,
               const char *of_job)
{
    size_t n = strcspn(spec, ":");
    struct policy_lib lib;
    bool same;

    if (strcspn(of_job, ":") != n || strncmp(spec, of_job, n) != 0)
        return false;
    if (!recorded || policy_lib_open(&lib, of_job, NULL) != 0)
        return true;
    same = !strcmp(lib.spec, recorded->spec);
    policy_lib_close(&lib);
    return same;
}

/* Fills *why if the run was made by other rules than its plugin has today.  The
 * plugin is opened by its name alone, because its options may have changed,
 * too. */
static bool
has_changed(const char *spec, const char *version, struct err *why)
{
    char *name = mem_printf("%.*s", (int)strcspn(spec, ":"), spec);
    struct policy_lib lib = {0};
    bool is_changed = name && policy_lib_open(&lib, name, NULL) == 0 &&
                      strcmp(lib.p.version, version) != 0;

    if (is_changed)
        err_set(why, ERR_POLICY,
                "\"%s\" was not asked, because the run had its version %.60s "
                "and this is %.60s; the actions were followed as recorded",
                name, version, lib.p.version);
    policy_lib_close(&lib);
    mem_free(name);
    return is_changed;
}

/* Opens the plugin that takes part; fills *why if none does. */
static int
open_policy(struct replay *p, struct err *why, struct err *err)
{
    const char *spec = p->e.policy.spec, *of_job = p->job->policy;
    const char *version = p->e.policy.plugin_version;
    struct err refusal = ERR_INIT;
    struct jcur at;
    bool is_open;

    if (p->c->policy)
        return policy_lib_open(&p->lib, p->c->policy, err);
    if (p->c->follow) {
        err_set(why, ERR_POLICY, "as asked for");
        return 0;
    }
    if (policy_lib_is_path(spec) || policy_lib_is_path(of_job)) {
        p->result->misses_policy = true;
        err_set(
            why, ERR_POLICY,
            "a plugin that is a file (\"%.200s\") is loaded only when asked "
            "for with --policy",
            policy_lib_is_path(spec) ? spec : of_job);
        return 0;
    }
    is_open = policy_lib_open(&p->lib, spec, &refusal) == 0;
    if (!is_same_policy(is_open ? &p->lib : NULL, spec, of_job)) {
        at = jcur_key(&p->e.at, "spec");
        return jcur_fail(&at, err,
                         "the run was made with the policy \"%.100s\", but "
                         "job.json has \"%.100s\"",
                         spec, of_job);
    }
    if (p->lib.ignored_version)
        version = p->lib.ignored_version;
    if (!has_changed(spec, version, why) && !is_open) {
        p->result->misses_policy = true;
        *why = refusal;
    }
    return 0;
}

static int
on_policy(struct replay *p, struct err *err)
{
    struct policy_host_config hc = {
        .lib = &p->lib,
        .driver = &replay_driver,
        .ctx = p,
        .max_workers = p->e.policy.max_workers,
        .lacks = shared_get_lacks(&p->job->shared),
        .seed = p->job->seed,
        .is_lockstep = p->job->program.is_lockstep,
        .tasks = p->job->models ? &p->job->models->tasks : NULL};
    bool missed_policy = p->result->misses_policy;
    struct err why = ERR_INIT;

    if (p->has_policy)
        return jcur_fail(&p->e.at, err, "a second policy in one session");
    if ((p->l ? learners_reserve(p->learners, hc.max_workers, err)
              : replay_program_open(p, hc.max_workers, err)) != 0)
        return -1;
    if (p->l && ledger_open_stages(learner_get_ledger(p->l), hc.max_workers,
                                   &hc.tasks, err) != 0)
        return -1;
    for (uint32_t i = 0; p->l && i < p->learners->n; i++)
        p->learners->ledger[i]->scaling =
            (struct scaling){.cancels = p->e.policy.cancels_weights};
    p->has_policy = true;
    p->has_peers = p->e.policy.has_peers;
    if (p->l && ledger_set_peers(learner_get_ledger(p->l), p->e.policy.n_peers,
                                 p->e.policy.is_recounted, err) != 0)
        return -1;
    p->now_ns = INT64_MIN;
    if (replay_take_time(p, err) != 0)
        return -1;
    p->zero_ns = p->e.policy.clock_ns - p->now_ns;
    p->now_ns = p->e.policy.clock_ns;
    if (open_policy(p, &why, err) != 0)
        return -1;
    if (why.code != ERR_OK) {
        /* A missing plugin fails the replay, so its reason stays. */
        if (!missed_policy)
            str_printf(p->result->why_alone, sizeof p->result->why_alone, "%s",
                       why.text);
        return 0;
    }
    p->host = policy_host_new(&hc, err);
    if (p->host && policy_host_has_peers(p->host) != p->has_peers)
        return err_set(
            err, ERR_FAIL,
            "%s:%d: the policy now trains %s a server, unlike the recording",
            p->trace.path, p->trace.number, p->has_peers ? "with" : "without");
    return p->host ? 0 : -1;
}

/* ---- the recording ------------------------------------------------------- */

#define HEX_DIGITS "0123456789abcdef"

static int
on_end(struct replay *p, struct err *err)
{
    struct jcur at = jcur_key(&p->e.at, "params_hash");
    const char *hash = p->e.end.params_hash;
    bool has_numbers = p->l && !p->result->has_devices;

    if (strlen(hash) != 16 || strspn(hash, HEX_DIGITS) != 16)
        return jcur_fail(&at, err, "expected 16 digits of " HEX_DIGITS);
    if (has_numbers && p->e.end.is_recalibrated &&
        learner_recalibrate(p->l, err) != 0)
        return -1;
    p->result->recorded_hash = strtoull(hash, NULL, 16);
    p->result->has_recorded = true;
    if (has_numbers &&
        ledger_models_hash(p->learners->ledger, p->learners->n) !=
            p->result->recorded_hash)
        p->result->differs = true;
    p->over = true;
    return p->l && p->has_peers ? ledger_undo(learner_get_ledger(p->l), err)
                                : 0;
}

static int
on_action(struct replay *p, struct err *err)
{
    char then[64];

    if (!p->host)
        return replay_follow(p, err);
    return err_set(err, ERR_FAIL,
                   "%s:%d: the recording has \"%s\", the policy now does "
                   "nothing more",
                   p->trace.path, p->trace.number,
                   replay_describe(p, then, sizeof then));
}

static int
on_idle(struct replay *p, struct err *err)
{
    uint32_t rank;

    if (p->host && p->has_peers && !p->l)
        return replay_on_finish(p, err);
    if (p->host)
        return on_action(p, err);
    if (replay_get_rank(p, &rank, err) != 0)
        return -1;
    return replay_idle(p, rank, err);
}

static int
on_mix(struct replay *p, struct err *err)
{
    return (p->has_peers ? replay_on_exchange : on_action)(p, err);
}

/* This event only tells the policy's driver that no more actions were
 * recorded. */
static int
on_failure(struct replay *p, struct err *err)
{
    (void)p;
    (void)err;
    return 0;
}

static int
on_caught(struct replay *p, struct err *err)
{
    (void)err;
    if (p->l)
        ledger_distrust_round(learner_get_ledger(p->l));
    return 0;
}

typedef int handle_fn(struct replay *p, struct err *err);

/* The events that a replay needs besides those `in_passing`; it skips all
 * others. */
static handle_fn *const handlers[EVENT_KINDS] = {
    [EVENT_RUN] = replay_begin_session,
    [EVENT_POLICY] = on_policy,
    [EVENT_READY] = replay_on_ready,
    [EVENT_JOIN] = replay_on_join,
    [EVENT_START] = replay_on_start,
    [EVENT_PUSH] = replay_on_push,
    [EVENT_PASSED] = replay_on_push,
    [EVENT_CAUGHT] = on_caught,
    [EVENT_RETRY] = replay_on_retry,
    [EVENT_LEAVE] = replay_on_leave,
    [EVENT_RECOVER] = replay_on_recover,
    [EVENT_WAKE] = replay_on_wake,
    [EVENT_ADD] = on_action,
    [EVENT_RETAIN] = on_action,
    [EVENT_REUSE] = on_action,
    [EVENT_DEBIAS] = on_action,
    [EVENT_SHARED_ADD] = on_action,
    [EVENT_COMMIT] = on_action,
    [EVENT_DROP] = on_action,
    [EVENT_RELEASE] = on_action,
    [EVENT_IDLE] = on_idle,
    [EVENT_FAILURE] = on_failure,
    [EVENT_END] = on_end,
    [EVENT_MODEL_END] = replay_on_model_end,
    [EVENT_MIX] = on_mix,
    [EVENT_GATHER] = replay_on_gather,
};

static int
on_snapshot(struct replay *p, struct err *err)
{
    return replay_turn_to_event(p, err) != 0 ? -1 : replay_on_snapshot(p, err);
}

static int
on_plan(struct replay *p, struct err *err)
{
    bool differs;

    if (p->c->follow)
        return 0;
    if (event_plan_repeat(&p->plan, &p->e, &differs, err) != 0)
        return -1;
    if (differs)
        return err_set(err, ERR_FAIL,
                       "%s:%d: the planner of windows now decides otherwise "
                       "than in the recording",
                       p->trace.path, p->trace.number);
    p->result->decisions += p->plan.n_decisions;
    p->result->misses_planner |= !p->plan.planner;
    return 0;
}

/* These events may come between the actions of the policy. */
static handle_fn *const in_passing[EVENT_KINDS] = {
    [EVENT_SNAPSHOT] = on_snapshot,
    [EVENT_PLAN] = on_plan,
};

static int
open_recording(struct replay *p, const char *path, struct err *err)
{
    if (events_reader_open(&p->trace, path, err) != 0)
        return -1;
    p->trace.wanted = 0;
    for (int k = 0; k < EVENT_KINDS; k++)
        if (handlers[k] || in_passing[k])
            p->trace.wanted |= EVENT_SET(k);
    return 0;
}

/* Reads the next event that matters, of this session or the next. */
static int
read_event(struct replay *p, struct err *err)
{
    int r;

    if (p->peeked || p->at_end) {
        p->peeked = false;
        return 0;
    }
    while ((r = events_reader_next(&p->trace, &p->e, err)) == 1 &&
           in_passing[p->e.kind])
        if (in_passing[p->e.kind](p, err) != 0)
            return -1;
    if (r == 0)
        p->at_end = p->over = true;
    if (r == 1 && job_is_program(p->c->job))
        replay_program_follow(p);
    if (r <= 0)
        return r;
    return p->over ? 0 : replay_turn_to_event(p, err);
}

int
replay_next(struct replay *p, struct err *err)
{
    if (p->over)
        return 0;
    if (read_event(p, err) != 0)
        return -1;
    /* the session ended here without an "end" event */
    if (!p->at_end && p->e.kind == EVENT_RUN)
        p->over = p->peeked = true;
    return 0;
}

int
replay_peek(struct replay *p, struct err *err)
{
    if (replay_next(p, err) != 0)
        return -1;
    p->peeked |= !p->over; /* the next session's first event may wait already */
    return 0;
}

static int
handle(struct replay *p, handle_fn *fn, struct err *err)
{
    if (p->e.kind != EVENT_RUN && !p->now && replay_begin_session(p, err) != 0)
        return -1;
    return p->over && p->e.kind != EVENT_RUN ? 0 : fn(p, err);
}

static int
replay_events(struct replay *p, const char *path, struct err *err)
{
    unsigned n = 0;
    int r = 0;

    if (replay_find_sessions(p, path, err) != 0 ||
        open_recording(p, path, err) != 0)
        return -1;
    while ((r = read_event(p, err)) == 0 && !p->at_end) {
        handle_fn *fn = handlers[p->e.kind];
        int line = p->trace.number;

        if (p->c->progress && n++ % 64 == 0)
            p->c->progress(p->c->ctx, events_reader_get_share(&p->trace));
        if ((r = handle(p, fn, err)) != 0) {
            /* these have a position already */
            if (err->code != ERR_CONFIG && err->code != ERR_FAIL)
                err_wrap(err, "%s:%d", path, line);
            /* The recording has led to an impossible state, or contains an
             * action that no policy may take. */
            if (err->code == ERR_BUG || err->code == ERR_PROTO ||
                (err->code == ERR_POLICY && !p->host &&
                 (fn == on_action || fn == on_mix)))
                err->code = ERR_CONFIG;
            break;
        }
    }
    events_reader_close(&p->trace);
    return r;
}

static int
describe_end(const struct learners *all, struct replay_result *result,
             struct err *err)
{
    result->samples = result->updates = 0;
    result->hash = ledger_models_hash(all->ledger, all->n);
    for (uint32_t m = 0; m < all->n; m++) {
        result->samples += ledger_get_samples(all->ledger[m]);
        result->updates += store_get_version(all->ledger[m]->store);
        if (result->has_devices)
            continue;
        if (learner_evaluate(all->of[m], &result->eval[m], err) != 0)
            return -1;
        result->error[m] = evaluation_get_error(learner_get_data(all->of[m]),
                                                result->eval[m].loss);
    }
    return 0;
}

int
replay_run(const struct replay_config *c, struct replay_result *result,
           struct err *err)
{
    struct replay p = {.c = c, .result = result, .left = UINT32_MAX};
    char *path = fs_join(c->run, "events.jsonl");
    int r = path ? 0 : err_nomem(err);

    memset(result, 0, sizeof *result);
    if (r == 0)
        r = replay_events(&p, path, err);
    if (r == 0 && !p.now) /* the recording is empty */
        r = replay_begin_session(&p, err);
    if (r == 0 && p.l)
        r = describe_end(p.learners, result, err);
    replay_end_session(&p);
    mem_free(p.session);
    mem_free(path);
    return r;
}
