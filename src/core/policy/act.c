/* SPDX-License-Identifier: Apache-2.0 */
/* The actions of a policy: checks them, updates the host's records, calls the
 * driver. */
#include "core/policy/host_impl.h"

#include "base/mem.h"
#include "core/policy/abi.h"

#include <math.h>
#include <string.h>

/* Pushes that wait for a COMMIT; each takes 16 bytes of bookkeeping. */
#define MAX_ADDED ((size_t)1 << 26)
/* Consecutive DROPs without a COMMIT, after which training is taken to make no
 * progress. */
#define MAX_DROPS(n_workers) (100 * (uint64_t)(n_workers) + 1000)
/* WAKEs at one instant that each ask for another immediate one. */
#define MAX_SPINS 10000
/* An event stream keeps such a time to the nanosecond. */
#define MAX_LIMIT_NS (86400 * INT64_C(1000000000))

struct policy_host_worker *
policy_host_get_held(struct policy_host *h, const char *what, uint32_t worker,
                     bool want_push)
{
    struct policy_host_worker *w;
    const char *why = NULL;

    if (worker >= h->config.max_workers) {
        policy_host_fail(h, "%s of worker %u: the highest number is %u", what,
                         worker, h->config.max_workers - 1);
        return NULL;
    }
    w = &h->workers[worker];
    if (w->state == POLICY_HOST_ABSENT)
        why = "it is not there";
    else if (w->state == POLICY_HOST_RUNNING)
        why = "it is running";
    else if (want_push && !w->has_push)
        why = "it has no push, or it was added or dropped already";
    else if (!want_push && w->has_push)
        why = "its push was neither added nor dropped";
    if (why) {
        policy_host_fail(h, "%s of worker %u: %s", what, worker, why);
        return NULL;
    }
    return w;
}

/* Makes room for one more push in h->model->added. */
static int
reserve_added(struct policy_host *h)
{
    struct policy_host_added *v;

    if (h->model->n_added >= MAX_ADDED)
        return policy_host_fail(h, "%zu pushes without a COMMIT",
                                h->model->n_added);
    if (h->model->n_added < h->model->cap_added)
        return 0;
    v = mem_resize(h->model->added, h->model->cap_added,
                   2 * h->model->cap_added, sizeof *v);
    if (!v)
        return err_nomem(&h->err);
    h->model->added = v;
    h->model->cap_added *= 2;
    return 0;
}

static int
retain(struct policy_host *h, uint32_t worker)
{
    const struct policy_host_driver *d = h->config.driver;
    struct policy_host_worker *w = &h->workers[worker];

    if (w->is_local)
        return policy_host_fail(
            h, "ADD of worker %u: a LOCAL push has no numbers to retain",
            worker);
    if (d->retain && d->retain(h->config.ctx, worker, &h->err) != 0)
        return policy_host_driver_failed(h, "retain");
    w->is_retained = true;
    w->retained_version = w->base_version;
    return 0;
}

/* Adds a retained push again; its worker may be running, or have finished. */
static int
reuse(struct policy_host *h, const struct ebsp_action *a)
{
    const struct policy_host_driver *d = h->config.driver;
    struct policy_host_worker *w = &h->workers[a->worker];

    if (reserve_added(h) != 0)
        return -1;
    if (d->reuse && d->reuse(h->config.ctx, a->worker, a->weight, &h->err) != 0)
        return policy_host_driver_failed(h, "reuse");
    w->is_retained = a->flags & EBSP_ADD_RETAIN;
    h->model->added[h->model->n_added++] =
        (struct policy_host_added){w->retained_version, a->worker, true};
    return 0;
}

static bool
has_ranked(const struct policy_host *h)
{
    return h->config.lib->p.needs & EBSP_CAN_RANKED;
}

static int
do_add(struct policy_host *h, const struct ebsp_action *a)
{
    struct policy_host_command add = {.kind = a->kind, .weight = a->weight};
    struct policy_host_worker *w;

    if (a->flags & ~(has_ranked(h) ? EBSP_ADD_RETAIN : 0))
        return policy_host_fail(h,
                                "ADD with a value in \"flags\", expected 0%s",
                                has_ranked(h) ? " or EBSP_ADD_RETAIN" : "");
    if (a->worker < h->config.max_workers && h->workers[a->worker].is_retained)
        return reuse(h, a);
    w = policy_host_get_held(h, "ADD", a->worker, true);
    if (!w || reserve_added(h) != 0 ||
        ((a->flags & EBSP_ADD_RETAIN) && retain(h, a->worker) != 0) ||
        policy_host_command(h, a->worker, &add) != 0)
        return -1;
    w->has_push = false;
    w->carries = w->is_local;
    if (w->is_local)
        return 0;
    h->model->added[h->model->n_added++] =
        (struct policy_host_added){w->base_version, a->worker, false};
    h->model->samples_added += w->samples;
    return 0;
}

static int
check_staleness(struct policy_host *h, uint32_t worker, uint64_t staleness)
{
    if (!(h->bounds.flags & EBSP_BOUND_STALENESS) ||
        staleness <= h->bounds.max_staleness)
        return 0;
    return policy_host_fail(h,
                            "promised a staleness of at most %llu, but the "
                            "push of worker %u is %llu updates old",
                            (unsigned long long)h->bounds.max_staleness, worker,
                            (unsigned long long)staleness);
}

int
policy_host_count_push(struct policy_host *h, uint32_t worker,
                       uint64_t staleness)
{
    uint64_t last = POLICY_HOST_HISTOGRAM - 1;

    if (check_staleness(h, worker, staleness) != 0)
        return -1;
    h->stats.sum_staleness += staleness;
    h->stats.applied++;
    if (staleness > h->stats.max_staleness)
        h->stats.max_staleness = staleness;
    h->histogram[staleness < last ? staleness : last]++;
    return 0;
}

/* The staleness of a push is the number of updates between the parameters it
 * was computed on and the update that applies it. */
int
policy_host_count_staleness(struct policy_host *h)
{
    for (const struct policy_host_added *a = h->model->added;
         a < h->model->added + h->model->n_added; a++)
        if ((a->is_reused ? check_staleness : policy_host_count_push)(
                h, a->worker, h->model->version - a->base_version) != 0)
            return -1;
    return 0;
}

void
policy_host_count_update(struct policy_host *h)
{
    h->model->n_added = 0;
    h->model->samples_added = 0;
    h->n_drops = 0;
    h->model->version++;
}

static bool
has_parts(const struct policy_host *h)
{
    return h->config.lib->p.needs & EBSP_CAN_PARTS;
}

static bool
offers_shares(const struct policy_host *h)
{
    return h->config.lib->p.offers & EBSP_OFFERS_SHARES;
}

static int
debias(struct policy_host *h, const struct ebsp_action *a)
{
    const struct policy_host_driver *d = h->config.driver;

    if (!(a->flags & EBSP_COMMIT_DEBIASED))
        return a->steps == 0
                   ? 0
                   : policy_host_fail(
                         h, "COMMIT with a value in \"steps\", expected 0");
    if (!(a->flags & EBSP_COMMIT_COVERED))
        return policy_host_fail(h, "COMMIT with DEBIASED, but without COVERED");
    if (d->debias &&
        d->debias(h->config.ctx, a->steps ? a->steps : 1, &h->err) != 0)
        return policy_host_driver_failed(h, "debias");
    return 0;
}

static int
check_commit(struct policy_host *h, const struct ebsp_action *a)
{
    const struct policy_host_tasks *t = h->config.tasks;
    const char *why = t->refuse ? t->refuse(t->ctx, a) : NULL;

    if (h->model->n_added == 0)
        return policy_host_fail(h, "COMMIT of nothing: no push was added");
    if (!t->refuse &&
        (a->flags &
         ~(has_parts(h) ? EBSP_COMMIT_COVERED | EBSP_COMMIT_DEBIASED : 0)))
        return policy_host_fail(h, "COMMIT with unknown flags, or without "
                                   "EBSP_CAN_PARTS in \"needs\"");
    return why ? policy_host_fail(h, "COMMIT: %s", why) : 0;
}

static int
do_commit(struct policy_host *h, const struct ebsp_action *a)
{
    const struct policy_host_driver *d = h->config.driver;

    if (check_commit(h, a) != 0 || policy_host_count_staleness(h) != 0 ||
        debias(h, a) != 0)
        return -1;
    if (d->commit &&
        d->commit(h->config.ctx, a->weight, (uint32_t)h->model->n_added,
                  policy_host_count_samples(h), a->flags & EBSP_COMMIT_COVERED,
                  a->task, &h->err) != 0)
        return policy_host_driver_failed(h, "commit");
    policy_host_count_update(h);
    return 0;
}

static int
do_drop(struct policy_host *h, const struct ebsp_action *a)
{
    struct policy_host_worker *w =
        policy_host_get_held(h, "DROP", a->worker, true);

    if (!w)
        return -1;
    if (++h->n_drops > MAX_DROPS(h->most))
        return policy_host_fail(
            h,
            "has dropped %llu pushes in a row and committed "
            "nothing",
            (unsigned long long)h->n_drops);
    w->has_push = false;
    w->carries &= w->is_local;
    return policy_host_command(h, a->worker,
                               &(struct policy_host_command){.kind = a->kind});
}

static const char *
check_parts(const struct policy_host *h, const struct ebsp_action *a)
{
    bool is_partial = a->flags & EBSP_RELEASE_PARTIAL;
    bool is_narrow = a->begin != 0 || a->end != 0 || a->draw != 0;
    bool is_ranked = a->flags & EBSP_RELEASE_RANKED;
    bool wraps = is_ranked && a->begin < 1 && a->end <= a->begin + 1;

    if ((is_partial || is_narrow) && !has_parts(h))
        return "PARTIAL, begin, end or draw without EBSP_CAN_PARTS in "
               "\"needs\"";
    if (is_partial && (a->contribution != EBSP_PUSH_GRADIENT || a->steps > 1))
        return "PARTIAL is for the gradient of one step";
    if (is_ranked && !has_ranked(h))
        return "RANKED without EBSP_CAN_RANKED in \"needs\"";
    if (!is_ranked && (a->flags & EBSP_RELEASE_BY_CHANGE))
        return "BY_CHANGE without RANKED";
    if (is_narrow &&
        !(a->begin >= 0 && a->begin < a->end && (a->end <= 1 || wraps)))
        return "expected 0 <= begin < end <= 1";
    if (is_narrow &&
        (a->contribution != EBSP_PUSH_MODEL || (a->flags & EBSP_RELEASE_KEEP)))
        return "a part of the units is pulled, and pushed as a model";
    return NULL;
}

static const char *
check_overlap(const struct policy_host *h, const struct policy_host_worker *w,
              const struct ebsp_action *a)
{
    bool is_plain = a->contribution == EBSP_PUSH_DELTA && a->limit_ns == 0;

    if (a->overlap > 0 && (h->config.lacks & EBSP_CAN_OVERLAP))
        return "overlap, which this way of running cannot do";
    if (a->overlap > 0 && !policy_host_overlaps(h))
        return "overlap without EBSP_BOUND_OVERLAP";
    if (a->overlap > 0 && !is_plain)
        return "overlap is for a DELTA without a limit";
    if (w->is_ahead && (!is_plain || (a->flags & EBSP_RELEASE_KEEP)))
        return "after an overlap comes a DELTA without KEEP and without a "
               "limit";
    return check_parts(h, a);
}

/* NULL, or what is wrong with a RELEASE. */
static const char *
check_release(const struct policy_host *h, const struct policy_host_worker *w,
              const struct ebsp_action *a)
{
    if (!h->is_started)
        return "START has not come yet";
    if (h->config.tasks->refuse)
        return h->config.tasks->refuse(h->config.tasks->ctx, a);
    if (a->flags &
        ~(EBSP_RELEASE_KEEP | EBSP_RELEASE_FRESH | EBSP_RELEASE_PARTIAL |
          EBSP_RELEASE_LEVELS | EBSP_RELEASE_SCALED | EBSP_RELEASE_RANKED |
          EBSP_RELEASE_BY_CHANGE | (h->has_peers ? EBSP_RELEASE_ANCHOR : 0) |
          (offers_shares(h) ? EBSP_RELEASE_REST | EBSP_RELEASE_RECALL |
                                  EBSP_RELEASE_TRIAL | EBSP_RELEASE_PLANS
                            : 0)))
        return "unknown flags";
    if (a->pause_ns < 0 || a->pause_ns > MAX_LIMIT_NS)
        return "pause_ns is negative, or more than a day";
    if (a->pause_ns > 0 && !(a->flags & EBSP_RELEASE_REST))
        return "pause_ns without REST";
    if ((a->flags & EBSP_RELEASE_KEEP) && !w->has_params)
        return "EBSP_RELEASE_KEEP, but it has no parameters yet";
    if (a->contribution > EBSP_PUSH_LOCAL)
        return "unknown contribution";
    if (!(w->carries && (a->flags & EBSP_RELEASE_KEEP)) &&
        !policy_host_may_order(h, a->task))
        return "its task is not ready";
    if (h->has_peers && a->contribution != EBSP_PUSH_LOCAL)
        return "the orders of a decentralized policy are LOCAL";
    if (!isfinite(a->lr_factor) || a->lr_factor < 0)
        return "lr_factor is not a number from 0";
    if ((h->config.lacks & EBSP_CAN_LOCAL_STEPS) &&
        (a->steps > 1 || a->contribution != EBSP_PUSH_GRADIENT))
        return "local steps, which this way of running cannot do";
    if (a->limit_ns < 0 || a->limit_ns > MAX_LIMIT_NS)
        return "limit_ns is negative, or more than a day";
    if (!(h->config.lib->p.needs & EBSP_CAN_STAY) &&
        (a->contribution == EBSP_PUSH_LOCAL || a->limit_ns > 0 ||
         (a->flags & EBSP_RELEASE_FRESH)))
        return "LOCAL, FRESH or limit_ns without EBSP_CAN_STAY in \"needs\"";
    if (w->carries && (a->flags & EBSP_RELEASE_KEEP) &&
        a->contribution == EBSP_PUSH_GRADIENT)
        return "a gradient, but it carries local work";
    if (a->bits != 0 && a->bits != 4 && a->bits != 8 && a->bits != 16 &&
        a->bits != 32)
        return "bits is none of 0, 4, 8, 16 and 32";
    if (a->bits != 0 && (h->config.lacks & EBSP_CAN_BITS))
        return "bits, which this way of running cannot choose";
    return check_overlap(h, w, a);
}

static int
do_release(struct policy_host *h, const struct ebsp_action *a)
{
    struct policy_host_worker *w =
        policy_host_get_held(h, "RELEASE", a->worker, false);
    const char *why = w ? check_release(h, w, a) : NULL;
    struct policy_host_release how;

    if (!w)
        return -1;
    if (why)
        return policy_host_fail(h, "RELEASE of worker %u: %s", a->worker, why);
    how = (struct policy_host_release){
        .keep = a->flags & EBSP_RELEASE_KEEP,
        .steps = a->steps ? a->steps : 1,
        .contribution = a->contribution,
        .lr_factor = a->lr_factor > 0 ? a->lr_factor : 1,
        .batch = a->batch,
        .bits = a->bits,
        .overlap = a->overlap,
        .task = a->task,
        .rest = a->flags & EBSP_RELEASE_REST,
        .pause_ns = a->pause_ns,
        .recalls = a->flags & EBSP_RELEASE_RECALL,
        .is_trial = a->flags & EBSP_RELEASE_TRIAL,
        .plans = (a->flags & EBSP_RELEASE_PLANS) && h->config.is_lockstep,
        .fresh = a->flags & EBSP_RELEASE_FRESH,
        .scaled = a->flags & EBSP_RELEASE_SCALED,
        .anchors = a->flags & EBSP_RELEASE_ANCHOR,
        .levels = (a->flags & EBSP_RELEASE_LEVELS) &&
                  a->contribution == EBSP_PUSH_DELTA,
        .limit_ns = a->limit_ns,
        .partial = (a->flags & EBSP_RELEASE_PARTIAL) && a->limit_ns > 0,
    };
    if (a->end - a->begin < 1) {
        how.begin = a->begin;
        how.end = a->end;
        how.draw = a->draw;
        if (a->flags & EBSP_RELEASE_RANKED)
            how.ranked = a->flags & EBSP_RELEASE_BY_CHANGE ? UNITS_BY_CHANGE
                                                           : UNITS_BY_NORM;
    }
    if (policy_host_command(
            h, a->worker,
            &(struct policy_host_command){.kind = a->kind, .how = how}) != 0)
        return -1;
    w->state = POLICY_HOST_RUNNING;
    w->released_ns = h->now_ns;
    w->task = how.task;
    w->is_passing = how.contribution == EBSP_PUSH_PASS;
    w->is_ahead = how.overlap > 0;
    w->is_local = how.contribution == EBSP_PUSH_LOCAL;
    if (!how.keep) {
        w->carries = false;
        w->base_version = h->model->version;
        w->has_params = how.end == 0;
    }
    h->stats.held--;
    h->stats.running++;
    h->stats.releases++;
    if (!clocks_has(&h->clocks, a->worker))
        clocks_enter(&h->clocks, a->worker, w->clock);
    return 0;
}

static int
do_wake(struct policy_host *h, const struct ebsp_action *a)
{
    int64_t at_ns = a->at_ns > h->now_ns ? a->at_ns : h->now_ns;

    if (at_ns == h->now_ns && h->sent.event.kind == EBSP_EVENT_WAKE &&
        ++h->n_spins > MAX_SPINS)
        return policy_host_fail(h, "asks to be woken at once for ever");
    if (h->timers.n >= POLICY_HOST_MAX_PENDING(h->config.max_workers))
        return policy_host_fail(h, "has %zu timers pending", h->timers.n);
    if (time_queue_put(&h->timers, at_ns, a->cookie) != 0)
        return err_nomem(&h->err);
    return 0;
}

enum {
    USES_WORKER = 1,
    USES_WEIGHT = 2,
    USES_TIME = 4,
    USES_HOW = 8,
    USES_FLAGS = 16,
    USES_EDGES = 32,
    USES_COOKIE = 64,
    USES_RANGE = 128,
    USES_TASK = 256,
    USES_STEPS = 512
};

static const struct action_kind {
    const char *name;
    unsigned uses;
    int (*run)(struct policy_host *h, const struct ebsp_action *a);
} kinds[] = {
    [EBSP_ACTION_ADD] = {"ADD", USES_WORKER | USES_WEIGHT | USES_FLAGS, do_add},
    [EBSP_ACTION_COMMIT] = {"COMMIT",
                            USES_WEIGHT | USES_FLAGS | USES_TASK | USES_STEPS,
                            do_commit},
    [EBSP_ACTION_DROP] = {"DROP", USES_WORKER, do_drop},
    [EBSP_ACTION_RELEASE] = {"RELEASE",
                             USES_WORKER | USES_HOW | USES_RANGE | USES_FLAGS |
                                 USES_TASK | USES_STEPS,
                             do_release},
    [EBSP_ACTION_WAKE] = {"WAKE", USES_TIME | USES_COOKIE, do_wake},
    [EBSP_ACTION_MIX] = {"MIX",
                         USES_WEIGHT | USES_FLAGS | USES_EDGES | USES_STEPS,
                         policy_host_defer},
};

/* MIX of a decentralized policy. */
static const struct action_kind exchange_kind = {
    "MIX", USES_WEIGHT | USES_FLAGS | USES_EDGES | USES_COOKIE | USES_RANGE,
    policy_host_order_exchange};

/* ADD of EBSP_SERVER. */
static const struct action_kind shared_add_kind = {
    "ADD", USES_WORKER | USES_WEIGHT | USES_STEPS, policy_host_defer};

static const struct action_kind *
get_kind(const struct policy_host *h, const struct ebsp_action *a)
{
    if (a->kind == EBSP_ACTION_MIX && h->has_peers)
        return &exchange_kind;
    return policy_host_is_shared_add(a) ? &shared_add_kind : &kinds[a->kind];
}

int
policy_host_run(struct policy_host *h, const struct ebsp_action *a)
{
    return kinds[a->kind].run(h, a);
}

/* A field that is set although the action does not use it, or NULL.  Refused
 * because a later ABI may give it a meaning. */
static const char *
get_stray_field(const struct ebsp_action *a, unsigned uses)
{
    if (a->reserved != 0 || a->reserved2 != 0 || a->reserved3 != 0)
        return "reserved";
    if (!(uses & USES_EDGES) &&
        (a->edges || a->n_edges != 0 || a->edge_stride != 0))
        return "edges";
    if (!(uses & USES_WORKER) && a->worker != 0)
        return "worker";
    if (!(uses & USES_WEIGHT) && a->weight != 0)
        return "weight";
    if (!(uses & USES_TIME) && a->at_ns != 0)
        return "at_ns";
    if (!(uses & USES_COOKIE) && a->cookie != 0)
        return "cookie";
    if (!(uses & USES_RANGE) && (a->begin != 0 || a->end != 0))
        return a->begin != 0 ? "begin" : "end";
    if (!(uses & USES_FLAGS) && a->flags != 0)
        return "flags";
    if (!(uses & USES_TASK) && a->task != 0)
        return "task";
    if (!(uses & USES_STEPS) && a->steps != 0)
        return "steps";
    if (!(uses & USES_HOW)) {
        if (a->limit_ns != 0 || a->pause_ns != 0)
            return a->limit_ns != 0 ? "limit_ns" : "pause_ns";
        if (a->draw != 0)
            return "draw";
        if (a->bits != 0 || a->overlap != 0)
            return a->bits != 0 ? "bits" : "overlap";
        if (a->batch != 0)
            return "batch";
        if (a->contribution != 0 || a->lr_factor != 0)
            return a->contribution != 0 ? "contribution" : "lr_factor";
    }
    return NULL;
}

/* A plugin built for a later ABI may pass a longer action, but must not use
 * fields that this ABI lacks. */
static int
check_size(struct policy_host *h, const struct ebsp_action *a)
{
    const unsigned char *bytes = (const unsigned char *)a;

    if (!a)
        return policy_host_fail(h, "act(NULL)");
    if (a->struct_size < ABI_1_0_ACTION || a->struct_size > ABI_MAX_SIZE)
        return policy_host_fail(h, "action with struct_size %u, expected %zu",
                                a->struct_size, sizeof *a);
    for (size_t i = sizeof *a; i < a->struct_size; i++)
        if (bytes[i] != 0)
            return policy_host_fail(
                h,
                "action %u uses a field that this ebsp does "
                "not know",
                a->kind);
    return 0;
}

/* Reads the action in place: a copy would wait for the plugin's stores, which
 * would take most of an action's time.  Only that of an older plugin is copied.
 */
int32_t
policy_host_act(void *ctx, const struct ebsp_action *a)
{
    struct policy_host *h = ctx;
    const struct action_kind *kind;
    const char *stray;
    struct ebsp_action whole;
    int r;

    if (h->err.code != ERR_OK)
        return -1;
    if (!h->in_event)
        return policy_host_fail(h, "acts outside of on_event");
    if (h->is_probe)
        return policy_host_fail(h,
                                "acts; a kind that it does not know is to be "
                                "ignored");
    if (check_size(h, a) != 0)
        return -1;
    if (a->struct_size < sizeof *a) {
        memset(&whole, 0, sizeof whole);
        a = memcpy(&whole, a, a->struct_size);
    }
    if (a->kind >= ARRAY_LEN(kinds) || !kinds[a->kind].run)
        return policy_host_fail(h, "unknown action kind %u", a->kind);
    kind = get_kind(h, a);
    stray = get_stray_field(a, kind->uses);
    if (stray)
        return policy_host_fail(h, "%s with a value in \"%s\", expected 0",
                                kind->name, stray);
    if (!isfinite(a->weight))
        return policy_host_fail(h, "%s with a weight that is not finite",
                                kind->name);
    if (a->task >= h->config.tasks->n)
        return policy_host_fail(h, "%s of task %u: the highest number is %u",
                                kind->name, a->task, h->config.tasks->n - 1);
    watchdog_leave();
    r = h->first    ? policy_host_defer(h, a)
        : h->models ? policy_host_act_on_model(h, a)
                    : kind->run(h, a);
    watchdog_return();
    return r;
}
