/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps account of who has which mini-batch.  It believes a member only about
 * those that the member holds. */
#include "planner.h"

#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#define MOST_GRANTS   16 /* of one mini-batch in a window */
#define MOST_FAILURES 3  /* then a worker gets only sizes that it has held */

struct window_planner *
window_new(uint32_t max_workers)
{
    struct window_planner *p = calloc(1, sizeof *p);

    if (!p)
        return NULL;
    p->worker = calloc(max_workers, sizeof *p->worker);
    p->member = calloc(max_workers, sizeof *p->member);
    p->plan.machine = calloc(max_workers, sizeof *p->plan.machine);
    p->decision =
        calloc((size_t)max_workers + EBSP_MAX_PLANNED, sizeof *p->decision);
    if (!p->worker || !p->member || !p->plan.machine || !p->decision ||
        !costs_init(&p->costs, max_workers)) {
        window_free(p);
        return NULL;
    }
    p->max_workers = max_workers;
    p->least_size = UINT64_MAX;
    p->wake = HUGE_VAL;
    for (uint32_t i = 0; i < max_workers; i++)
        p->worker[i] =
            (struct worker){.member = NOBODY, .most_size = UINT64_MAX};
    return p;
}

void
window_free(struct window_planner *p)
{
    if (!p)
        return;
    costs_free(&p->costs);
    free(p->worker);
    free(p->member);
    free(p->plan.machine);
    free(p->decision);
    free(p);
}

/* ---- time ---------------------------------------------------------------- */

void
planner_set_time(struct window_planner *p, int64_t now)
{
    if (now > p->opened_at)
        p->now =
            larger(p->now, (double)((uint64_t)now - (uint64_t)p->opened_at));
}

int64_t
window_get_wake(const struct window_planner *p)
{
    int64_t at;

    if (p->wake >= 0x1p53 || ckd_add(&at, p->opened_at, (int64_t)p->wake + 1))
        return WINDOW_NEVER;
    return at;
}

/* ---- members ------------------------------------------------------------- */

static struct member *
find_member(const struct window_planner *p, uint32_t rank)
{
    if (rank >= p->max_workers || p->worker[rank].member == NOBODY)
        return NULL;
    return &p->member[p->worker[rank].member];
}

static void
drop_window(struct window_planner *p)
{
    for (struct member *m = p->member; m < p->member + p->n_members; m++) {
        struct worker *w = &p->worker[m->rank];

        w->member = NOBODY;
        if (m->has_had_any && w->idle_windows == 0)
            w->n_probes = 0;
        w->idle_windows = m->has_had_any ? 0 : w->idle_windows + 1;
    }
    memset(p->batch, 0, p->n_batches * sizeof *p->batch);
    p->n_members = p->n_batches = 0;
    p->now = p->told_at = p->settled_at = 0;
    p->plan.effort = p->allowed_effort = 0;
    p->wake = HUGE_VAL;
}

bool
window_open(struct window_planner *p, int64_t now, uint32_t batches,
            const struct window_member *member, uint32_t n, int64_t exchange_ns)
{
    drop_window(p);
    if (batches < 1 || batches > EBSP_MAX_PLANNED)
        return false;
    for (uint32_t i = 0; i < n; i++) {
        uint32_t rank = member[i].rank;

        if (rank >= p->max_workers || p->worker[rank].member != NOBODY) {
            drop_window(p);
            return false;
        }
        p->worker[rank].member = p->n_members++;
        p->member[i] = (struct member){
            .rank = rank,
            .round_trip = larger(0, (double)member[i].round_trip_ns),
            .most_size = p->worker[rank].most_size};
    }
    p->n_batches = batches;
    p->opened_at = now;
    p->exchange = larger(0, (double)exchange_ns);
    costs_pool(&p->costs);
    return true;
}

void
window_pause(struct window_planner *p, uint32_t rank)
{
    struct member *m = find_member(p, rank);

    if (m)
        m->is_paused = true;
}

void
window_lose(struct window_planner *p, uint32_t rank)
{
    struct member *m = find_member(p, rank);

    if (m)
        m->is_lost = true;
    if (rank < p->max_workers)
        costs_forget(&p->costs, rank);
}

void
window_forget(struct window_planner *p, uint32_t rank)
{
    window_lose(p, rank);
    if (rank < p->max_workers) {
        struct worker *w = &p->worker[rank];

        *w = (struct worker){
            .member = w->member, .share = w->share, .most_size = UINT64_MAX};
    }
}

double
window_get_work(const struct window_planner *p, uint32_t rank)
{
    const struct member *m = find_member(p, rank);

    return m ? m->work : 0;
}

/* ---- memory -------------------------------------------------------------- */

/* The limit lies between a size that fits and this one.  A failure may cost a
 * process, so each further guess is nearer to the safe side. */
static void
lower_limit(const struct window_planner *p, struct worker *w, uint64_t failed)
{
    uint64_t safe = p->least_size < failed ? p->least_size : failed - 1, limit;

    if (w->proven_size >= failed)
        w->proven_size = 0;
    w->n_failures += w->n_failures < MOST_FAILURES;
    if (w->proven_size == 0)
        limit = safe + (failed - safe) / 2;
    else if (w->n_failures < MOST_FAILURES)
        limit = w->proven_size + ((failed - w->proven_size) >> w->n_failures);
    else
        limit = w->proven_size;
    /* Where lengths descend, even the least size so far is not safe. */
    if (w->proven_size == 0 && w->n_failures > 1 && limit > failed / 4 * 3)
        limit = failed / 4 * 3;
    if (limit < w->most_size)
        w->most_size = limit;
}

static void
prove_size(struct worker *w, uint64_t size)
{
    if (size > w->proven_size)
        w->proven_size = size;
    if (size > w->most_size)
        w->most_size = size;
}

/* ---- mini-batches -------------------------------------------------------- */

static void
take_sizes(struct window_planner *p, struct batch *b,
           const struct ebsp_pass *pass)
{
    uint64_t size = window_get_size(pass);

    if (size == 0)
        return;
    b->terms = costs_get_terms(pass);
    if (b->size == 0)
        costs_see(&p->costs, &b->terms);
    b->size = size;
    if (size < p->least_size)
        p->least_size = size;
}

static void
reopen(struct batch *b)
{
    b->state = b->n_grants < MOST_GRANTS ? BATCH_OPEN : BATCH_DROPPED;
    b->planned = b->holder = b->home;
}

static void
end_pass(struct window_planner *p, struct member *m, struct batch *b,
         int64_t ns)
{
    const struct terms *terms = planner_get_terms(p, b);

    b->state = BATCH_ENDED;
    prove_size(&p->worker[m->rank], b->size);
    if (ns > 0) {
        costs_learn(&p->costs, m->rank, terms, (double)ns);
        planner_update_shares(p);
    }
    m->work += costs_get_work(&p->costs, terms);
}

static void
fail_pass(struct window_planner *p, const struct member *m, struct batch *b)
{
    /* Only a mini-batch with a size can be above a limit. */
    if (b->size == 0) {
        b->size = 1;
        b->terms = p->costs.usual;
    }
    lower_limit(p, &p->worker[m->rank], b->size);
}

static bool
may_tell(const struct batch *b, uint32_t who, uint32_t state)
{
    if (state < EBSP_PASS_OFFERED || state > EBSP_PASS_NO_MEMORY)
        return false;
    if (b->state == BATCH_UNTOLD)
        return true;
    return b->holder == who &&
           (b->state != BATCH_ENDED || state == EBSP_PASS_OFFERED ||
            state == EBSP_PASS_NO_MEMORY);
}

static void
take_pass(struct window_planner *p, uint32_t who, const struct ebsp_pass *pass)
{
    struct member *m = &p->member[who];
    struct batch *b = &p->batch[pass->batch];

    if (b->state == BATCH_UNTOLD)
        b->home = b->holder = who;
    take_sizes(p, b, pass);
    m->has_had_any |= pass->state != EBSP_PASS_OFFERED;
    switch (pass->state) {
    case EBSP_PASS_KEPT:
        b->state = BATCH_KEPT;
        break;
    case EBSP_PASS_BEGUN:
        b->state = BATCH_BEGUN;
        m->since = p->now;
        break;
    case EBSP_PASS_ENDED:
        end_pass(p, m, b, pass->ns);
        m->since = larger(p->now, m->arrival);
        break;
    case EBSP_PASS_NO_MEMORY:
        fail_pass(p, m, b);
        m->since = p->now;
        reopen(b);
        break;
    default:
        reopen(b);
    }
}

bool
window_tell(struct window_planner *p, int64_t now, uint32_t rank,
            const struct ebsp_pass *pass, uint32_t n, uint32_t flags,
            int64_t load_ns)
{
    struct member *m = find_member(p, rank);
    bool is_possible = true;
    uint32_t who;

    if (!m || m->is_lost)
        return false;
    who = p->worker[rank].member;
    planner_set_time(p, now);
    p->told_at = p->now;
    if (!m->has_told)
        m->since = p->now;
    m->has_told = true;
    m->is_paused = false;
    m->stays = flags & EBSP_PASSES_STAY;
    m->load = larger(0, (double)load_ns);
    for (uint32_t i = 0; i < n; i++)
        if (pass[i].batch < p->n_batches &&
            may_tell(&p->batch[pass[i].batch], who, pass[i].state))
            take_pass(p, who, &pass[i]);
        else
            is_possible = false;
    if ((flags & EBSP_PASSES_DONE) && !m->is_done) {
        m->is_done = true;
        for (struct batch *b = p->batch; b < p->batch + p->n_batches; b++)
            if (b->state == BATCH_GRANTED && b->holder == who)
                reopen(b);
    }
    return is_possible;
}
