/* SPDX-License-Identifier: Apache-2.0 */
/* Carries out the policy's actions, and compares them with the recorded
 * ones. */
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/rundir/event_release.h"
#include "study/sim/replay_impl.h"

#include <ebsp/policy.h>

#include <math.h>
#include <stdio.h>
#include <string.h>

/* Reads the next event, which must be this action; *over: there is none. */
static int
expect(struct replay *p, const char *event, uint32_t rank, bool *over,
       struct err *err)
{
    char now[64], then[64];

    if (replay_next(p, err) != 0)
        return -1;
    /* A run that failed or was cut off did not record further actions. */
    *over = p->over || p->e.kind == EVENT_FAILURE;
    if (*over) {
        p->over = true;
        return 0;
    }
    if (!strcmp(p->e.name, event) && p->e.rank == rank) {
        p->result->actions++;
        return 0;
    }
    if (rank == EVENT_NO_RANK)
        str_printf(now, sizeof now, "%s", event);
    else
        str_printf(now, sizeof now, "%s of worker %u", event, rank);
    return err_set(err, ERR_FAIL,
                   "%s:%d: the recording has \"%s\", the policy now does "
                   "\"%s\"",
                   p->trace.path, p->trace.number,
                   replay_describe(p, then, sizeof then), now);
}

#define POLICY "the policy now says"
#define REPLAY "the replay has"

/* Compares a number of the action; `who` introduces the current one. */
static int
compare(const struct replay *p, const char *who, const char *key, double then,
        double now, struct err *err)
{
    if (then == now)
        return 0;
    return err_set(err, ERR_FAIL,
                   "%s:%d: \"%s\" of \"%s\" is %.17g in the recording, but %s "
                   "%.17g",
                   p->trace.path, p->trace.number, key, p->e.name, then, who,
                   now);
}

static int
drive_add(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct replay *p = ctx;
    const struct event_add *v = &p->e.add;
    bool over;

    if (expect(p, "add", worker, &over, err) != 0)
        return -1;
    if (over)
        return 0;
    if (compare(p, POLICY, "weight", v->weight, weight, err) != 0)
        return -1;
    if (!p->l)
        return 0;
    if (compare(p, POLICY, "iteration", (double)v->iteration,
                (double)learner_get_order(p->l, worker)->iteration, err) != 0)
        return -1;
    return learner_add(p->l, worker, weight, err);
}

static int
drive_retain(void *ctx, uint32_t worker, struct err *err)
{
    struct replay *p = ctx;
    bool over;

    if (expect(p, "retain", worker, &over, err) != 0)
        return -1;
    return over ? 0 : replay_follow(p, err);
}

static int
drive_reuse(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct replay *p = ctx;
    bool over;

    if (expect(p, "reuse", worker, &over, err) != 0 ||
        (!over &&
         compare(p, POLICY, "weight", p->e.add.weight, weight, err) != 0))
        return -1;
    return over ? 0 : replay_follow(p, err);
}

static int
drive_debias(void *ctx, uint32_t rounds, struct err *err)
{
    struct replay *p = ctx;
    bool over;

    if (expect(p, "debias", EVENT_NO_RANK, &over, err) != 0 ||
        (!over &&
         compare(p, POLICY, "rounds", p->e.debias_rounds, rounds, err) != 0))
        return -1;
    return over ? 0 : replay_follow(p, err);
}

static int
drive_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
             bool is_covered, uint32_t task, struct err *err)
{
    struct replay *p = ctx;
    const struct event_commit *v = &p->e.commit;
    double lr;
    bool over;

    if (expect(p, "commit", EVENT_NO_RANK, &over, err) != 0)
        return -1;
    if (over)
        return 0;
    if (compare(p, POLICY, "weight", v->weight, weight, err) != 0 ||
        compare(p, POLICY, "covered", v->is_covered, is_covered, err) != 0 ||
        compare(p, POLICY, "task", p->e.task, task, err) != 0 ||
        compare(p, POLICY, "pushes", v->pushes, pushes, err) != 0 ||
        compare(p, POLICY, "samples", (double)v->samples, (double)samples,
                err) != 0)
        return -1;
    if (!p->l)
        return 0;
    if (learner_commit(p->l, weight, pushes, is_covered, &lr, err) != 0 ||
        compare(p, REPLAY, "lr", v->lr, lr, err) != 0)
        return -1;
    return compare(p, REPLAY, "version", (double)v->version,
                   (double)store_get_version(learner_get_ledger(p->l)->store),
                   err);
}

static int
drive_drop(void *ctx, uint32_t worker, struct err *err)
{
    struct replay *p = ctx;
    bool over;

    if (expect(p, "drop", worker, &over, err) != 0)
        return -1;
    return over || !p->l ? 0 : learner_drop(p->l, worker, err);
}

/* Expects an action for which a live run waits.  The run may have ended
 * meanwhile; then it waits here, too. */
static int
await(struct replay *p, const char *event, bool *waits, struct err *err)
{
    if (replay_peek(p, err) != 0)
        return -1;
    *waits = !p->over && p->e.kind == EVENT_END;
    return *waits ? 0 : expect(p, event, EVENT_NO_RANK, waits, err);
}

static int
drive_mix(void *ctx, struct mix *m, bool *waits, struct err *err)
{
    struct replay *p = ctx;

    if (await(p, "mix", waits, err) != 0)
        return -1;
    return *waits ? 0 : replay_mix(p, m, err);
}

static int
drive_add_shared(void *ctx, double weight, uint32_t steps, bool *waits,
                 struct err *err)
{
    struct replay *p = ctx;
    const struct event_add *v = &p->e.add;

    if (await(p, "add", waits, err) != 0)
        return -1;
    if (*waits)
        return 0;
    if (compare(p, POLICY, "weight", v->weight, weight, err) != 0 ||
        compare(p, POLICY, "steps", v->shared.steps, steps, err) != 0)
        return -1;
    return replay_follow(p, err);
}

static int
compare_wishes(const struct replay *p, const struct policy_host_release *how,
               struct err *err)
{
    double then, now;
    const char *key =
        event_release_compare(&p->e.release.how, how, &then, &now);

    return key ? compare(p, POLICY, key, then, now, err) : 0;
}

/* Compares the worker's order. */
static int
compare_order(const struct replay *p, const struct order *s, struct err *err)
{
    const struct event_release *v = &p->e.release;
    const struct data_cursor *now = s->is_empty ? &v->first : s->cursor;
    const struct {
        const char *key;
        double then, now;
    } f[] = {
        {"steps", v->steps, s->n},
        {"iteration", (double)v->iteration, (double)s->iteration},
        {"version", (double)v->version, (double)s->version},
        {"epoch", v->first.epoch, now->epoch},
        {"first", (double)v->first.first, (double)now->first},
        {"count", v->first.count, now->count},
        {"shard", v->first.shard, now->shard},
    };

    for (size_t i = 0; i < ARRAY_LEN(f); i++)
        if (compare(p, REPLAY, f[i].key, f[i].then, f[i].now, err) != 0)
            return -1;
    return replay_check_rest(p, s, err);
}

/* True if the recorded event shows that no mini-batch was left for the worker.
 * Only the coordinator knew which shards of lost workers were free. */
static int
peek_idle(struct replay *p, uint32_t worker, bool *is_idle, struct err *err)
{
    if (replay_peek(p, err) != 0)
        return -1;
    *is_idle = !p->over && p->e.kind == EVENT_IDLE && p->e.rank == worker;
    return 0;
}

static int
drive_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
              bool *finished, struct err *err)
{
    struct replay *p = ctx;
    uint32_t shard;
    bool over, none;

    if (peek_idle(p, worker, finished, err) != 0 ||
        expect(p, *finished ? "idle" : "release", worker, &over, err) != 0)
        return -1;
    if (over)
        return 0;
    if (*finished && replay_idle(p, worker, err) != 0)
        return -1;
    if (*finished)
        return p->l && assign_has(learner_get_ledger(p->l)->assign, worker)
                   ? jcur_fail(&p->e.at, err, REPLAY_OTHER_JOB)
                   : 0;
    if (compare_wishes(p, how, err) != 0)
        return -1;
    if (!p->l)
        return 0;
    if (replay_get_shard(p, &shard, err) != 0 ||
        learner_release(p->l, worker, shard, how, &none, err) != 0)
        return -1;
    if (none)
        return jcur_fail(&p->e.at, err, REPLAY_OTHER_JOB);
    return compare_order(p, learner_get_order(p->l, worker), err);
}

static struct policy_host_progress
drive_get_progress(void *ctx, uint32_t worker)
{
    const struct replay *p = ctx;

    return p->l ? ledger_get_progress(learner_get_ledger(p->l), worker)
                : ledger_get_program_progress(p->job, p->result->samples +
                                                          p->program.carried);
}

const struct policy_host_driver replay_driver = {
    .add = drive_add,
    .retain = drive_retain,
    .reuse = drive_reuse,
    .debias = drive_debias,
    .commit = drive_commit,
    .drop = drive_drop,
    .release = drive_release,
    .mix = drive_mix,
    .add_shared = drive_add_shared,
    .get_progress = drive_get_progress,
    .select_model = replay_select_model,
    .get_model = replay_get_model,
};
