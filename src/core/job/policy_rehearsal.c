/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a policy for a moment in virtual time, with workers that compute
 * nothing, to see whether the run could carry out its actions. */
#include "base/clock.h"
#include "base/err.h"
#include "core/job/job.h"
#include "core/job/liars/defence.h"
#include "core/job/models/models.h"
#include "core/job/policy_fit.h"
#include "core/policy/exchange.h"
#include "core/policy/host.h"
#include "core/policy/passes.h"

#include <ebsp/policy.h>

#define MOST_WORKERS    32
#define EVENTS_EACH     100 /* pushes and timers, for each worker */
#define STEP_NS         (NS_PER_S / 10)
#define SLOWNESS        3 /* of worker 0: some policies act only on differences */
#define SAMPLES_OF_STEP 32
#define BATCHES_OF_PASS 10 /* mini-batches of a worker in an epoch */

struct rehearsal {
    const struct job *job;
    struct run_mode mode;
    struct policy_host *host;
    uint32_t n_workers, n_events;
    int64_t now_ns, timer_ns;
    bool has_packed; /* a mix had EBSP_MIX_PACKED */
    bool has_steps;  /* a release had several */
    struct rehearsed_worker {
        bool is_computing;
        int64_t done_ns;
        struct policy_host_push push; /* which it makes then */
    } worker[MOST_WORKERS];
    /* Only this error counts.  Others are the policy's own, and may be due to
     * the made-up workers. */
    struct err conflict;
};

/* ---- the driver ---- */

static int
fail_with_conflict(const struct rehearsal *r, struct err *err)
{
    return err_set(err, r->conflict.code, "%s", r->conflict.text);
}

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct rehearsal *r = ctx;
    uint64_t samples = how->batch ? how->batch : SAMPLES_OF_STEP;
    int64_t ns = (worker == 0 ? SLOWNESS : 1) * STEP_NS;
    double falling = 1 / (1 + (double)r->n_events / r->n_workers);

    *finished = false;
    r->has_steps |= how->steps > 1;
    r->worker[worker] =
        (struct rehearsed_worker){.is_computing = true,
                                  .done_ns = r->now_ns + ns,
                                  .push = {.samples = samples * how->steps,
                                           .steps = how->steps,
                                           .compute_ns = ns,
                                           .loss = falling,
                                           .gradient_norm = falling,
                                           .distance = falling}};
    if (policy_fit_check_release(r->job, r->mode, how, &r->conflict) != 0 ||
        policy_fit_check_order(r->job, how, &r->conflict) != 0)
        return fail_with_conflict(r, err);
    return 0;
}

static int
on_mix(void *ctx, struct mix *m, bool *waits, struct err *err)
{
    struct rehearsal *r = ctx;

    (void)m;
    *waits = false;
    return policy_fit_check_mix(r->job, &r->conflict) == 0
               ? 0
               : fail_with_conflict(r, err);
}

static int
on_exchange(void *ctx, struct exchange *x, struct err *err)
{
    struct rehearsal *r = ctx;

    r->has_packed |= (x->flags & EBSP_MIX_PACKED) != 0;
    for (const struct exchange_member *m = x->member; m < x->member + x->n; m++)
        if (policy_fit_check_exchange(r->job, x, m,
                                      r->worker[m->worker].is_computing,
                                      &r->conflict) != 0)
            return fail_with_conflict(r, err);
    return 0;
}

static void
on_timer(void *ctx, int64_t at_ns)
{
    struct rehearsal *r = ctx;

    r->timer_ns = at_ns;
}

/* The rehearsal stands for the whole run, so that it reaches what a policy does
 * only in a later phase. */
static struct policy_host_progress
get_progress(void *ctx, uint32_t worker)
{
    const struct rehearsal *r = ctx;
    double share = (double)r->n_events / (EVENTS_EACH * r->n_workers);

    (void)worker;
    return (struct policy_host_progress){.share = share,
                                         .epochs = share * r->job->epochs,
                                         .lr = 1,
                                         .batches = BATCHES_OF_PASS};
}

/* ---- events ---- */

/* The worker that pushes next, or NULL. */
static struct rehearsed_worker *
find_next(struct rehearsal *r)
{
    struct rehearsed_worker *next = NULL;

    for (struct rehearsed_worker *w = r->worker; w < r->worker + r->n_workers;
         w++)
        if (w->is_computing && (!next || w->done_ns < next->done_ns))
            next = w;
    return next;
}

/* Exchanges take no time.  The oldest one waits for no other, so it is under
 * way. */
static int
send_event(struct rehearsal *r, struct err *err)
{
    struct exchange *x = policy_host_get_exchanges(r->host);
    struct rehearsed_worker *w = find_next(r);

    if (x)
        return policy_host_exchanged(r->host, r->now_ns, x, err);
    if (w && w->done_ns <= r->timer_ns) {
        struct policy_host_push push = w->push;

        r->now_ns = w->done_ns;
        w->is_computing = false;
        return policy_host_push(r->host, r->now_ns, (uint32_t)(w - r->worker),
                                &push, err);
    }
    if (r->timer_ns > INT64_MAX / 2) /* nothing more will happen */
        return -1;
    r->now_ns = r->timer_ns;
    return policy_host_advance(r->host, r->now_ns, err);
}

static void
play(struct rehearsal *r, uint32_t n_workers)
{
    uint32_t most = policy_host_get_max_workers(r->host);
    struct err ignored = ERR_INIT;

    if (most > MOST_WORKERS)
        most = MOST_WORKERS;
    r->n_workers = n_workers < most ? n_workers : most;
    for (uint32_t i = 0; i < r->n_workers; i++)
        (void)policy_host_join(r->host, 0, i, &ignored);
    if (policy_host_start(r->host, 0, &ignored) != 0)
        return;
    while (r->n_events < EVENTS_EACH * r->n_workers &&
           send_event(r, &ignored) == 0)
        r->n_events++;
}

/* The host itself knows all that a job with stages allows. */
static int
try_stages(const struct job *j, struct policy_host_config config,
           struct err *err)
{
    const struct pipeline *p = &j->pipeline;
    struct passes *books = passes_new(
        &(struct passes_config){p->n_stages, 1, config.max_workers, p->cost},
        err);
    struct policy_host *host = NULL;
    int r;

    if (books) {
        config.tasks = passes_get_tasks(books);
        host = policy_host_new(&config, err);
    }
    r = host ? policy_fit_check_central(j, err) : -1;
    policy_host_free(host);
    passes_free(books);
    return r;
}

int
policy_fit_rehearse(const struct job *j, const struct policy_lib *lib,
                    bool has_servers, struct policy_traits *traits,
                    struct err *err)
{
    static const struct policy_host_driver driver = {.release = on_release,
                                                     .mix = on_mix,
                                                     .exchange = on_exchange,
                                                     .timer = on_timer,
                                                     .get_progress =
                                                         get_progress};
    struct rehearsal r = {.job = j,
                          .mode = policy_fit_get_mode(j, has_servers),
                          .timer_ns = INT64_MAX};
    struct policy_host_config config = {
        .lib = lib,
        .driver = &driver,
        .ctx = &r,
        .max_workers = faults_max_workers(&j->faults, j->workers),
        .lacks = policy_fit_get_lacks(r.mode) | shared_get_lacks(&j->shared),
        .lacking = policy_fit_get_lacking(r.mode),
        .seed = j->seed,
        .tasks = j->models ? &j->models->tasks : NULL};

    *traits = (struct policy_traits){0};
    if (policy_fit_check_engine(j, r.mode, err) != 0)
        return -1;
    if (r.mode.placement == PLACEMENT_STAGES)
        return try_stages(j, config, err);
    r.host = policy_host_new(&config, err);
    if (!r.host)
        return -1;
    traits->has_peers = policy_host_has_peers(r.host);
    if (traits->has_peers) {
        r.mode.placement = PLACEMENT_PEERS;
        if (policy_fit_check_peers(j, &r.conflict) == 0)
            play(&r, j->workers);
        if (!r.has_packed)
            (void)policy_fit_check_unpacked(j, &r.conflict);
    } else if (policy_fit_check_central(j, &r.conflict) == 0 &&
               (policy_fit_limits_releases(r.mode) ||
                j->compress_back.kind != CODEC_NONE || liars_get_defence(j) ||
                robust_has_tensors(&j->robust))) {
        /* A single worker would not show what a policy does about differences.
         */
        play(&r, j->workers < 2 ? 2 : j->workers);
    }
    traits->has_local_steps = j->program.is_lockstep && r.has_steps;
    policy_host_free(r.host);
    return r.conflict.code == ERR_OK ? 0 : fail_with_conflict(&r, err);
}
