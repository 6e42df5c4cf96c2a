/* SPDX-License-Identifier: Apache-2.0 */
/* The driver of a workload: hands out mini-batches, draws durations, calls the
 * observer. */
#include "base/err.h"
#include "base/exact.h"
#include "base/mem.h"
#include "core/policy/conform/workload_impl.h"
#include "core/policy/mix.h"
#include "core/policy/passes.h"

#include <ebsp/policy.h>

#include <string.h>

/* ---- observer ------------------------------------------------------------ */

static void
digest(struct workload *s, uint64_t a, uint64_t b)
{
    s->digest = rng_hash(s->digest, a, b);
}

static uint64_t
get_bits(double v)
{
    uint64_t bits;

    memcpy(&bits, &v, sizeof bits);
    return bits;
}

void
workload_digest(struct workload *s, uint64_t a, double b)
{
    digest(s, a, get_bits(b));
}

int
workload_see(struct workload *s, const struct workload_seen *seen,
             struct err *err)
{
    if (!s->config.see)
        return 0;
    return s->config.see(s->config.ctx, s, seen, err);
}

int
workload_see_event(struct workload *s, enum workload_kind kind, uint32_t worker,
                   struct err *err)
{
    struct workload_seen seen = {.kind = kind, .worker = worker};

    return workload_see(s, &seen, err);
}

/* Reports an action, and adds it to the digest. */
static int
see_action(struct workload *s, const struct workload_seen *seen,
           struct err *err)
{
    digest(s, seen->kind, (uint64_t)s->now_ns);
    digest(s, seen->worker, get_bits(seen->weight));
    return workload_see(s, seen, err);
}

/* ---- mini-batches -------------------------------------------------------- */

bool
workload_has_work(const struct workload *s)
{
    return s->n_returned > 0 || s->n_claimed < s->config.n_batches ||
           (s->stages.passes && passes_count_batches(s->stages.passes) > 0);
}

/* Claims up to n mini-batches for an iteration of n steps. */
static int
claim(struct workload *s, struct workload_worker *w, uint32_t n,
      struct err *err)
{
    while (n-- > 0 && workload_has_work(s)) {
        if (w->n_batches == w->cap_batches) {
            size_t cap = w->cap_batches ? 2 * w->cap_batches : 4;
            uint32_t *v =
                mem_resize(w->batches, w->cap_batches, cap, sizeof *v);

            if (!v)
                return err_nomem(err);
            w->batches = v;
            w->cap_batches = cap;
        }
        w->batches[w->n_batches++] =
            s->n_returned > 0 ? s->returned[--s->n_returned] : s->n_claimed++;
    }
    return 0;
}

void
workload_give_back(struct workload *s, struct workload_worker *w, size_t n)
{
    while (w->n_batches > n)
        s->returned[s->n_returned++] = w->batches[--w->n_batches];
    if (w->n_carried > n)
        w->n_carried = n;
}

static uint32_t
take_carried(struct workload_worker *w)
{
    uint32_t b = w->batches[--w->n_carried];

    w->batches[w->n_carried] = w->batches[--w->n_batches];
    return b;
}

void
workload_give_back_carried(struct workload *s, struct workload_worker *w)
{
    while (w->n_carried > 0)
        s->returned[s->n_returned++] = take_carried(w);
}

int
workload_use_carried(struct workload *s, struct workload_worker *w,
                     struct err *err)
{
    while (w->n_carried > 0) {
        uint32_t b = take_carried(w);

        if (s->uses[b]++ > 0)
            return err_set(err, ERR_BUG, "mini-batch %u is used twice", b);
        s->used[s->n_used++] = b;
    }
    return 0;
}

static int
use(struct workload *s, struct workload_worker *w, struct err *err)
{
    w->n_carried = w->n_batches;
    return workload_use_carried(s, w, err);
}

/* ---- the host's driver --------------------------------------------------- */

static int
drive_add(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct workload *s = ctx;
    struct workload_seen seen = {
        .kind = WORKLOAD_ADD, .worker = worker, .weight = weight};
    struct workload_worker *w = &s->workers[worker];

    s->n_uncommitted += !w->is_local;
    if (w->is_local)
        w->n_carried = w->n_batches;
    else if (use(s, w, err) != 0)
        return -1;
    return see_action(s, &seen, err);
}

static int
drive_retain(void *ctx, uint32_t worker, struct err *err)
{
    (void)err;
    digest(ctx, EBSP_ADD_RETAIN, worker);
    return 0;
}

static int
drive_reuse(void *ctx, uint32_t worker, double weight, struct err *err)
{
    struct workload *s = ctx;
    struct workload_seen seen = {
        .kind = WORKLOAD_ADD, .worker = worker, .weight = weight};

    s->n_uncommitted++;
    return see_action(s, &seen, err);
}

static int
drive_debias(void *ctx, uint32_t rounds, struct err *err)
{
    (void)err;
    digest(ctx, EBSP_COMMIT_DEBIASED, rounds);
    return 0;
}

static int
drive_commit(void *ctx, double weight, uint32_t pushes, uint64_t samples,
             bool is_covered, uint32_t task, struct err *err)
{
    struct workload *s = ctx;
    struct workload_seen seen = {.kind = WORKLOAD_COMMIT,
                                 .weight = weight,
                                 .pushes = pushes,
                                 .samples = samples};

    if (pushes != s->n_uncommitted)
        return err_set(err, ERR_BUG, "commit of %u pushes instead of %u",
                       pushes, s->n_uncommitted);
    s->n_uncommitted = 0;
    digest(s, pushes, (uint64_t)task << 1 | is_covered);
    return see_action(s, &seen, err);
}

static int
drive_drop(void *ctx, uint32_t worker, struct err *err)
{
    struct workload *s = ctx;
    struct workload_seen seen = {.kind = WORKLOAD_DROP, .worker = worker};
    struct workload_worker *w = &s->workers[worker];

    workload_give_back(s, w, w->is_local ? w->n_carried : 0);
    return see_action(s, &seen, err);
}

/* Waits once, as in a live run; members may be lost meanwhile. */
static int
drive_mix(void *ctx, struct mix *m, bool *waits, struct err *err)
{
    struct workload *s = ctx;

    *waits = s->is_fetching = !s->is_fetching;
    for (size_t i = 0; !*waits && i < m->n; i++) {
        struct mix_member *x = &m->member[i];
        struct workload_worker *w = &s->workers[x->worker];

        digest(s, (uint64_t)m->steps << 32 | x->worker, get_bits(x->to_server));
        digest(s, get_bits(x->own), get_bits(x->from_server));
        w->is_lost |= rng_unit(&s->rng) < s->config.churn;
        x->is_lost = w->is_lost;
        if (mix_gives(x) && use(s, w, err) != 0)
            return -1;
        if (mix_takes(x) && x->own == 0)
            workload_give_back(s, w, 0);
    }
    return 0;
}

/* Waits once, too. */
static int
drive_add_shared(void *ctx, double weight, uint32_t steps, bool *waits,
                 struct err *err)
{
    struct workload *s = ctx;

    (void)err;
    *waits = s->is_fetching = !s->is_fetching;
    digest(s, steps, get_bits(weight));
    return 0;
}

int64_t
workload_draw_duration(struct workload *s, const struct workload_worker *w)
{
    switch (s->config.speed) {
    case WORKLOAD_JITTER:
        return w->pace_ns / 2 +
               (int64_t)(rng_unit(&s->rng) * (double)w->pace_ns);
    case WORKLOAD_TAIL:
        return (int64_t)((1 - exact_log(1 - rng_unit(&s->rng))) *
                         (double)w->pace_ns);
    case WORKLOAD_TICKS:
        return WORKLOAD_MS * (1 + (int64_t)rng_below(&s->rng, 4));
    default:
        return w->pace_ns;
    }
}

int
workload_see_release(struct workload *s, uint32_t worker,
                     const struct policy_host_release *how, struct err *err)
{
    struct workload_seen seen = {
        .kind = WORKLOAD_RELEASE, .worker = worker, .how = *how};

    digest(s, how->keep, how->steps);
    digest(s, how->contribution, how->batch);
    digest(s, get_bits(how->lr_factor),
           (uint64_t)how->limit_ns << 1 | how->fresh);
    digest(s, get_bits(how->begin), get_bits(how->end));
    digest(s, how->draw, (uint64_t)how->task << 1 | how->partial);
    digest(s, how->ranked, how->anchors);
    return see_action(s, &seen, err);
}

int
workload_finish_worker(struct workload *s, uint32_t worker, struct err *err)
{
    s->workers[worker].has_finished = true;
    s->n_present--;
    return workload_see_event(s, WORKLOAD_FINISH, worker, err);
}

static int
drive_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
              bool *finished, struct err *err)
{
    struct workload *s = ctx;
    struct workload_worker *w = &s->workers[worker];
    bool has_peers = policy_host_has_peers(s->host);

    if (!how->keep)
        workload_give_back(s, w, 0);
    w->is_local = how->contribution == EBSP_PUSH_LOCAL;
    if (workload_see_release(s, worker, how, err) != 0 ||
        claim(s, w, how->steps, err) != 0)
        return -1;
    *finished = w->n_batches == (has_peers ? w->n_carried : 0);
    if (*finished)
        return workload_finish_worker(s, worker, err);
    w->has_model = has_peers;
    w->done_ns = s->now_ns;
    for (size_t i = w->n_carried; i < w->n_batches; i++) {
        w->done_ns += workload_draw_duration(s, w);
        if (how->limit_ns > 0 && w->done_ns - s->now_ns >= how->limit_ns)
            workload_give_back(s, w, i + 1);
    }
    w->begin = 0;
    if (how->partial && w->done_ns - s->now_ns > how->limit_ns) {
        w->done_ns = s->now_ns + how->limit_ns;
        w->begin = (double)(1 + rng_below(&s->rng, 3)) / 3;
    }
    w->tie = rng_u64(&s->rng);
    return 0;
}

static void
drive_timer(void *ctx, int64_t at_ns)
{
    ((struct workload *)ctx)->timer_ns = at_ns;
}

static void
drive_note(void *ctx, const char *name, const struct policy_host_value *values,
           size_t n)
{
    struct workload *s = ctx;
    struct workload_seen seen = {
        .kind = WORKLOAD_NOTE, .name = name, .values = values, .n_values = n};

    for (size_t i = 0; i < n; i++)
        digest(s, get_bits(values[i].value), i);
    if (see_action(s, &seen, s->err) != 0)
        s->has_failed = true;
}

/* Reports the progress of an imagined job with a falling learning rate. */
static struct policy_host_progress
drive_get_progress(void *ctx, uint32_t worker)
{
    const struct workload *s = ctx;
    uint64_t n = s->n_used;
    double share;

    for (uint32_t i = 0; i < s->config.n_workers; i++)
        n += s->workers[i].n_carried;
    share = n > 0 ? (double)n / s->config.n_batches : 0;
    return (struct policy_host_progress){.share = share,
                                         .epochs = 4 * share,
                                         .lr = 0.1 * (1 - share),
                                         .batches = 1 + worker % 3};
}

const struct policy_host_driver workload_driver = {
    .add = drive_add,
    .retain = drive_retain,
    .reuse = drive_reuse,
    .debias = drive_debias,
    .commit = drive_commit,
    .drop = drive_drop,
    .release = drive_release,
    .mix = drive_mix,
    .add_shared = drive_add_shared,
    .exchange = workload_start_exchange,
    .timer = drive_timer,
    .note = drive_note,
    .get_progress = drive_get_progress,
    .select_model = workload_select_model,
    .get_model = workload_get_model,
};
