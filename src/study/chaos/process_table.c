/* SPDX-License-Identifier: Apache-2.0 */
#include "study/chaos/process_table.h"

#include "base/err.h"
#include "base/mem.h"

#include <string.h>
#include <unistd.h>

/* The event that is being handled. */
struct taking {
    struct process_table *s;
    const struct event *e;
    process_table_enter_fn *enter;
    void *ctx;
    struct process *a; /* process of the event's rank; NULL: it has none */
    uint32_t rank;
};

int
process_table_init(struct process_table *s, struct err *err)
{
    *s = (struct process_table){0};
    /* Workers put this host name into their HELLO. */
    if (gethostname(s->host, sizeof s->host - 1) != 0)
        return err_errno(err, "name of this host");
    return 0;
}

void
process_table_release(struct process_table *s)
{
    mem_free(s->rank);
}

const struct process *
process_table_get(const struct process_table *s, uint32_t rank)
{
    return rank < s->n ? &s->rank[rank] : NULL;
}

bool
process_table_is_in(const struct process_table *s, enum chaos_state state,
                    uint32_t rank)
{
    const struct process *a = process_table_get(s, rank);

    switch (state) {
    case CHAOS_COORDINATOR:
        return s->starting;
    case CHAOS_TRAINING:
    case CHAOS_COMMITTING:
        return s->training;
    case CHAOS_CHECKPOINTING:
        return s->checkpointing > 0;
    case CHAOS_EVALUATING:
        return s->evaluating > 0;
    case CHAOS_ENDING:
        return s->ending;
    case CHAOS_PUSHING: /* no event marks its start */
        return a && a->has_state && a->state == CHAOS_COMPUTING;
    case CHAOS_MIXING: /* nor of this one: inject.c waits for it */
        return a && a->has_state && a->state != CHAOS_STOPPING;
    default:
        return a && a->has_state && a->state == state;
    }
}

uint32_t
process_table_count_connected(const struct process_table *s)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->n; i++)
        n += s->rank[i].connected;
    return n;
}

/* ---- workers ------------------------------------------------------------- */

static void
enter(const struct taking *t, enum chaos_state state)
{
    t->a->has_state = true;
    t->a->state = state;
    t->enter(t->ctx, state, t->rank);
}

static void
on_spawn(struct taking *t)
{
    *t->a = (struct process){.exists = true, .spawned = ++t->s->spawned};
    enter(t, CHAOS_STARTING);
}

static void
on_hello(struct taking *t)
{
    t->a->exists = t->a->connected = true;
    t->a->is_remote = strcmp(t->e->hello.host, t->s->host) != 0;
    t->a->pid = t->e->hello.pid;
    enter(t, CHAOS_READING);
}

static void
on_ready(struct taking *t)
{
    enter(t, CHAOS_HELD);
}

static void
on_join(struct taking *t)
{
    if (t->a->has_state && t->a->state == CHAOS_IDLE)
        enter(t, CHAOS_HELD);
}

static void
on_push(struct taking *t)
{
    enter(t, CHAOS_HELD);
    t->enter(t->ctx, CHAOS_TRAINING, 0);
}

static void
on_release(struct taking *t)
{
    enter(t, CHAOS_COMPUTING);
    t->enter(t->ctx, CHAOS_PUSHING, t->rank);
    if (t->s->has_peers)
        t->enter(t->ctx, CHAOS_MIXING, t->rank);
}

static void
on_idle(struct taking *t)
{
    enter(t, CHAOS_IDLE);
}

static void
on_leave(struct taking *t)
{
    t->a->has_state = t->a->connected = false;
}

static void
on_lost(struct taking *t)
{
    t->a->connected = t->a->has_state = false;
    t->a->exists = !strcmp(t->e->lost_then, "remove");
    if (t->a->exists) /* the coordinator tells it to end */
        enter(t, CHAOS_STOPPING);
}

/* ---- the coordinator ----------------------------------------------------- */

void
process_table_clear(struct process_table *s)
{
    for (uint32_t i = 0; i < s->n; i++)
        s->rank[i] = (struct process){0};
    s->training = s->ending = s->over = s->starting = false;
    s->checkpointing = s->evaluating = 0;
}

static void
on_run(struct taking *t)
{
    process_table_clear(t->s);
    t->s->sessions++;
    t->s->starting = true;
    t->enter(t->ctx, CHAOS_COORDINATOR, 0);
}

static void
on_policy(struct taking *t)
{
    t->s->has_peers = t->e->policy.has_peers;
}

static void
on_start(struct taking *t)
{
    t->s->starting = false;
    t->s->training = true;
}

static void
on_commit(struct taking *t)
{
    t->enter(t->ctx, CHAOS_COMMITTING, 0);
}

static void
on_snapshot(struct taking *t)
{
    bool save = t->e->snapshot.is_checkpoint;

    ++*(save ? &t->s->checkpointing : &t->s->evaluating);
    t->enter(t->ctx, save ? CHAOS_CHECKPOINTING : CHAOS_EVALUATING, 0);
}

/* A snapshot that waited may have been replaced by a newer one. */
static void
on_checkpoint(struct taking *t)
{
    t->s->checkpointing = 0;
}

static void
on_eval(struct taking *t)
{
    t->s->evaluating -= t->s->evaluating > 0;
}

static void
on_end(struct taking *t)
{
    t->s->training = t->s->starting = false;
    t->s->ending = true;
    t->enter(t->ctx, CHAOS_ENDING, 0);
    for (t->rank = 0; t->rank < t->s->n; t->rank++) {
        t->a = &t->s->rank[t->rank];
        if (t->a->connected)
            enter(t, CHAOS_STOPPING);
    }
}

static void
on_over(struct taking *t)
{
    t->s->training = t->s->ending = false;
    t->s->over = true;
}

typedef void take_fn(struct taking *t);

static take_fn *const takers[EVENT_KINDS] = {
    [EVENT_PUSH] = on_push,
    [EVENT_PASSED] = on_push,
    [EVENT_RELEASE] = on_release,
    [EVENT_RETRY] = on_release,
    [EVENT_COMMIT] = on_commit,
    [EVENT_RUN] = on_run,
    [EVENT_SPAWN] = on_spawn,
    [EVENT_HELLO] = on_hello,
    [EVENT_READY] = on_ready,
    [EVENT_JOIN] = on_join,
    [EVENT_IDLE] = on_idle,
    [EVENT_LEAVE] = on_leave,
    [EVENT_LOST] = on_lost,
    [EVENT_POLICY] = on_policy,
    [EVENT_START] = on_start,
    [EVENT_SNAPSHOT] = on_snapshot,
    [EVENT_CHECKPOINT] = on_checkpoint,
    [EVENT_CHECKPOINT_FAILED] = on_checkpoint,
    [EVENT_EVAL] = on_eval,
    [EVENT_MODEL_EVAL] = on_eval,
    [EVENT_END] = on_end,
    [EVENT_OVER] = on_over,
};

/* Finds the process of the event's rank, and adds new ranks. */
static int
find_process(struct taking *t, struct err *err)
{
    struct process_table *s = t->s;

    if (t->rank >= s->n) {
        struct process *more =
            mem_resize(s->rank, s->n, t->rank + 1, sizeof *more);

        if (!more)
            return err_nomem(err);
        s->rank = more;
        s->n = t->rank + 1;
    }
    t->a = &s->rank[t->rank];
    return 0;
}

int
process_table_take(struct process_table *s, const struct event *e,
                   process_table_enter_fn *enter_fn, void *ctx, struct err *err)
{
    struct taking t = {
        .s = s, .e = e, .enter = enter_fn, .ctx = ctx, .rank = e->rank};

    if (!takers[e->kind])
        return 0;
    if (e->rank != EVENT_NO_RANK && find_process(&t, err) != 0)
        return -1;
    takers[e->kind](&t);
    return 0;
}
