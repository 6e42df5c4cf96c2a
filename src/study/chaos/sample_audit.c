/* SPDX-License-Identifier: Apache-2.0 */
#include "study/chaos/sample_audit_impl.h"

#include "base/err.h"
#include "base/mem.h"

#include <ebsp/policy.h>

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct sample_audit *
sample_audit_new(struct err *err)
{
    struct sample_audit *o = mem_alloc(1, sizeof *o);

    if (!o)
        err_nomem(err);
    return o;
}

static void
free_one(struct sample_audit *o)
{
    for (uint32_t i = 0; i < o->n_ranks; i++) {
        mem_free(o->rank[i].order.v);
        mem_free(o->rank[i].carried.v);
    }
    mem_free(o->rank);
    mem_free(o->added.v);
    mem_free(o->applied.v);
    mix_effect_release(&o->mix);
    mem_free(o);
}

void
sample_audit_free(struct sample_audit *o)
{
    if (!o)
        return;
    for (uint32_t m = 0; m < o->n_models; m++)
        free_one(o->model[m]);
    free_one(o);
}

static int
append(struct batches *to, const struct batch *p, size_t n, struct err *err)
{
    if (n > to->cap - to->n) {
        size_t cap = (to->n + n) * 2;
        struct batch *more = mem_resize(to->v, to->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        to->v = more;
        to->cap = cap;
    }
    if (n > 0)
        memcpy(to->v + to->n, p, n * sizeof *p);
    to->n += n;
    return 0;
}

int
sample_audit_move(struct batches *to, struct batches *from, struct err *err)
{
    size_t n = from->n;

    from->n = 0;
    return append(to, from->v, n, err);
}

struct rank *
sample_audit_get_rank(struct sample_audit *o, uint32_t rank, struct err *err)
{
    if (rank >= o->n_ranks) {
        struct rank *more =
            mem_resize(o->rank, o->n_ranks, rank + 1, sizeof *more);

        if (!more) {
            err_nomem(err);
            return NULL;
        }
        o->rank = more;
        o->n_ranks = rank + 1;
    }
    return &o->rank[rank];
}

void
sample_audit_undo(struct sample_audit *o, uint64_t version, bool keeps_skips)
{
    struct batches *all = &o->applied;
    size_t end = all->n;

    while (all->n > 0 && all->v[all->n - 1].version > version)
        all->n--;
    for (size_t i = all->n; keeps_skips && i < end; i++)
        if (all->v[i].is_skipped)
            all->v[all->n++] = all->v[i];
    o->unmerged = 0;
}

/* ---- events -------------------------------------------------------------- */

static int
on_release(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct rank *r = sample_audit_get_rank(o, e->rank, err);
    struct data_cursor c;

    if (!r)
        return -1;
    r->order.n = 0; /* a push that was not added is dropped */
    if (!e->release.how.keep || r->is_overwritten)
        r->carried.n = 0;
    r->is_mixed = r->is_overwritten = false;
    r->is_local = e->release.how.contribution == EBSP_PUSH_LOCAL;
    r->is_limited = e->release.how.limit_ns > 0;
    for (uint32_t i = 0; !o->is_program && i < e->release.steps; i++)
        if (event_get_batch(e, i, &c, err) != 0 ||
            append(&r->order,
                   &(struct batch){.epoch = c.epoch,
                                   .first = c.first,
                                   .count = c.count,
                                   .shard = c.shard},
                   1, err) != 0)
            return -1;
    return 0;
}

static int
append_dealt(struct batches *to, const struct event *e, uint64_t version,
             struct err *err)
{
    struct data_cursor c;

    for (size_t i = 0; i < event_count_dealt(e); i++)
        if (event_get_dealt(e, i, &c, err) != 0 ||
            append(to,
                   &(struct batch){c.epoch, 0, 1, c.first, version,
                                   e->kind == EVENT_SKIP},
                   1, err) != 0)
            return -1;
    return 0;
}

static int
on_push(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct rank *r = sample_audit_get_rank(o, e->rank, err);

    if (!r)
        return -1;
    if (r->is_caught)
        return jcur_fail(&e->at, err, "a push of a worker that was caught");
    if (r->is_limited && e->push.steps < r->order.n)
        r->order.n = e->push.steps;
    return append_dealt(&r->order, e, 0, err);
}

/* They count from the next update on, or from a checkpoint before it. */
static int
on_skip(struct sample_audit *o, const struct event *e, struct err *err)
{
    return append_dealt(&o->applied, e, o->version + 1, err);
}

/* If two checkpoints have the same version, the first one counts. */
static int
on_snapshot(struct sample_audit *o, const struct event *e, struct err *err)
{
    (void)err;
    if (!e->snapshot.is_checkpoint || o->saved == o->version + 1)
        return 0;
    o->saved = o->version + 1;
    for (size_t i = o->applied.n;
         i-- > 0 && o->applied.v[i].version > o->version;)
        o->applied.v[i].version = o->version;
    return 0;
}

static int
on_add(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct rank *r = sample_audit_get_rank(o, e->rank, err);

    if (!r)
        return -1;
    if (r->order.n + (o->has_peers ? 0 : r->carried.n) == 0 && !r->is_mixed &&
        !o->is_program)
        return jcur_fail(&e->at, err, "added twice, or never given out");
    if (sample_audit_move(&r->carried, &r->order, err) != 0)
        return -1;
    return e->add.is_local ? 0 : sample_audit_move(&o->added, &r->carried, err);
}

static int
on_mix(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct ebsp_edge x;

    for (size_t i = 0; !o->has_peers && i < e->mix.n_edges; i++) {
        if (event_get_edge(e, i, &x, err) != 0)
            return -1;
        if (x.from >= o->n_ranks)
            continue;
        if (x.to == EBSP_SERVER)
            o->rank[x.from].is_mixed = true;
        else if (x.weight == 0)
            o->rank[x.from].is_overwritten = true;
    }
    return 0;
}

/* New parameters overwrite what it carries; an empty order gets the last of
 * that. */
static int
on_retry(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct rank *r = sample_audit_get_rank(o, e->rank, err);

    if (!r || (r->order.n == 0 && r->carried.n > 0 &&
               append(&r->order, &r->carried.v[r->carried.n - 1], 1, err) != 0))
        return -1;
    r->carried.n = 0;
    return 0;
}

/* The push was dropped, or its worker left: another worker gets the
 * mini-batches. */
static int
on_drop(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct rank *r = sample_audit_get_rank(o, e->rank, err);

    if (!r)
        return -1;
    r->order.n = 0;
    if (e->kind == EVENT_LEAVE || !r->is_local)
        r->carried.n = 0;
    return 0;
}

/* Nothing more may come of a process that was caught, up to the next one. */
static int
on_caught_or_spawn(struct sample_audit *o, const struct event *e,
                   struct err *err)
{
    struct rank *r = sample_audit_get_rank(o, e->rank, err);

    if (!r)
        return -1;
    r->is_caught = e->kind == EVENT_CAUGHT;
    if (r->is_caught)
        r->order.n = 0;
    return 0;
}

static int
on_commit(struct sample_audit *o, const struct event *e, struct err *err)
{
    uint64_t version = (uint64_t)e->commit.version, sum = 0;

    if (version != o->version + 1)
        return jcur_fail(&e->at, err,
                         "update %" PRIu64 " follows update %" PRIu64, version,
                         o->version);
    o->version = version;
    for (size_t i = 0; i < o->added.n; i++) {
        o->added.v[i].version = o->version;
        sum += o->added.v[i].count;
    }
    if (!o->is_program && sum != (uint64_t)e->commit.samples)
        return jcur_fail(&e->at, err,
                         "an update of %" PRId64 " samples, but %" PRIu64
                         " were added",
                         e->commit.samples, sum);
    if (append(&o->applied, o->added.v, o->added.n, err) != 0)
        return -1;
    o->added.n = 0;
    return 0;
}

static int
on_run(struct sample_audit *o, const struct event *e, struct err *err)
{
    (void)e;
    (void)err;
    for (uint32_t i = 0; i < o->n_ranks; i++) {
        o->rank[i].order.n = o->rank[i].carried.n = 0;
        o->rank[i].has_model = false;
        o->rank[i].retained = 0;
    }
    o->added.n = 0;
    o->merged = o->version; /* "start" tells what is left */
    return 0;
}

static int
on_policy(struct sample_audit *o, const struct event *e, struct err *err)
{
    (void)err;
    o->has_peers = e->policy.has_peers;
    return 0;
}

/* The session starts from the parameters of `version`: later updates are
 * undone. */
static int
on_start(struct sample_audit *o, const struct event *e, struct err *err)
{
    uint64_t version = (uint64_t)e->start.version;

    if (version > o->version)
        return jcur_fail(&e->at, err,
                         "continues from update %" PRIu64 ", but the last "
                         "one recorded is %" PRIu64,
                         version, o->version);
    o->is_program = e->start.is_program;
    o->is_lockstep = e->start.is_lockstep;
    o->n_stages = e->start.stages;
    o->saved = version + 1;
    o->version = version;
    o->merged = version;
    sample_audit_undo(o, version, false);
    return 0;
}

typedef int take_fn(struct sample_audit *o, const struct event *e,
                    struct err *err);

static take_fn *const takers[EVENT_KINDS] = {
    [EVENT_RELEASE] = on_release,
    [EVENT_ADD] = on_add,
    [EVENT_COMMIT] = on_commit,
    [EVENT_DROP] = on_drop,
    [EVENT_LEAVE] = on_drop,
    [EVENT_RUN] = on_run,
    [EVENT_START] = on_start,
    [EVENT_PUSH] = on_push,
    [EVENT_SKIP] = on_skip,
    [EVENT_SNAPSHOT] = on_snapshot,
    [EVENT_RETRY] = on_retry,
    [EVENT_MIX] = on_mix,
    [EVENT_POLICY] = on_policy,
    [EVENT_CAUGHT] = on_caught_or_spawn,
    [EVENT_SPAWN] = on_caught_or_spawn,
};

int
sample_audit_take_one(struct sample_audit *o, const struct event *e,
                      struct err *err)
{
    if (o->n_stages > 0 && sample_audit_take_stages(o, e, err) != 0)
        return -1;
    if ((takers[e->kind] && takers[e->kind](o, e, err) != 0) ||
        sample_audit_take_retained(o, e, err) != 0)
        return -1;
    if (o->is_lockstep)
        sample_audit_take_lockstep(&o->count, e);
    return o->has_peers ? sample_audit_take_peers(o, e, err) : 0;
}

int
sample_audit_take(struct sample_audit *o, const struct event *e,
                  struct err *err)
{
    if (o->n_models > 0 || e->kind == EVENT_MODEL_START)
        return models_audit_take(o, e, err);
    return sample_audit_take_one(o, e, err);
}

/* ---- the check ----------------------------------------------------------- */

static int
by_place(const void *x, const void *y)
{
    const struct batch *a = x, *b = y;

    if (a->epoch != b->epoch)
        return a->epoch < b->epoch ? -1 : 1;
    if (a->shard != b->shard)
        return a->shard < b->shard ? -1 : 1;
    return a->first < b->first ? -1 : a->first > b->first;
}

static int
report_overlap(const struct batch *p, const struct batch *q, struct err *err)
{
    return err_set(err, ERR_FAIL,
                   "epoch %u, samples from %" PRIu64 " of shard %u: applied "
                   "in update %" PRIu64 " and in update %" PRIu64,
                   q->epoch, q->first, q->shard, p->version, q->version);
}

/* Sorts the mini-batches: no two may overlap.  Without overlaps their sum shows
 * whether one is missing. */
int
sample_audit_check(struct sample_audit *o, uint64_t n, uint32_t epochs,
                   bool complete, size_t *applied, struct err *err)
{
    struct batches *all = &o->applied;
    uint64_t sum = 0;
    uint32_t done = 0;

    *applied = all->n;
    if (all->n > 0)
        qsort(all->v, all->n, sizeof *all->v, by_place);
    for (size_t i = 0; i < all->n; i++) {
        const struct batch *p = &all->v[i], *before = i > 0 ? p - 1 : NULL;

        if (before && before->epoch != p->epoch)
            sum = 0;
        else if (before && before->shard == p->shard &&
                 before->first + before->count > p->first)
            return report_overlap(before, p, err);
        sum += p->count;
        if (p->epoch >= epochs || p->first + p->count > n || sum > n)
            return err_set(err, ERR_FAIL,
                           "epoch %u, samples from %" PRIu64 ": there are "
                           "%u epochs of %" PRIu64 " samples",
                           p->epoch, p->first, epochs, n);
        if (i + 1 == all->n || p[1].epoch != p->epoch) {
            if (complete && (sum != n || p->epoch != done))
                return err_set(err, ERR_FAIL,
                               "epoch %u: %" PRIu64 " of %" PRIu64
                               " samples were applied",
                               p->epoch != done ? done : p->epoch,
                               p->epoch != done ? 0 : sum, n);
            done++;
        }
    }
    if (complete && done != epochs)
        return err_set(err, ERR_FAIL, "%u of %u epochs were applied", done,
                       epochs);
    return 0;
}

int
sample_audit_check_repeated(struct sample_audit *o, uint64_t total,
                            bool complete, size_t *applied, struct err *err)
{
    uint64_t sum = 0;

    if (sample_audit_check(o, total, UINT32_MAX, false, applied, err) != 0)
        return -1;
    for (size_t i = 0; i < o->applied.n; i++)
        sum += o->applied.v[i].count;
    if (complete ? sum == total : sum <= total)
        return 0;
    return err_set(err, ERR_FAIL,
                   "%" PRIu64 " of %" PRIu64 " samples were applied", sum,
                   total);
}
