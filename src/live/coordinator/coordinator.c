/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/coordinator.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/models/models.h"
#include "core/ledger/stages.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/network/step_thread.h"
#include "live/coordinator/waits/waits.h"
#include "net/wire/msg_joiner.h"
#include "net/wire/msg_servers.h"

#include <string.h>

#define TICK_MS       250
#define REFUSED_SHOWN 10 /* refused connections logged one by one */
#define REFUSED_NS    (10 * NS_PER_S) /* period of that limit */
#define JUST_NS       (2 * NS_PER_S)  /* after this process was stopped */

/* ---- addresses ----------------------------------------------------------- */

/* "10.0.0.2" of "10.0.0.2:4711", "::1" of "[::1]:4711". */
static void
peer_host(const struct conn *c, char *to, size_t cap)
{
    const char *peer = conn_get_peer(c), *colon = strrchr(peer, ':');
    size_t n = colon ? (size_t)(colon - peer) : strlen(peer);

    if (n > 1 && *peer == '[' && peer[n - 1] == ']') {
        peer++;
        n -= 2;
    }
    str_printf(to, cap, "%.*s", (int)n, peer);
}

bool
coordinator_is_on_loopback(const struct coordinator *co, const struct conn *c)
{
    char host[WIRE_HOST_CAP];

    peer_host(c, host, sizeof host);
    return strcmp(host, co->c.host) == 0;
}

struct msg_address
coordinator_get_address(const struct coordinator *co, const struct conn *c)
{
    struct msg_address a = {.tls = !co->c.remote_insecure};

    peer_host(c, a.host, sizeof a.host);
    if (!coordinator_is_on_loopback(co, c))
        return a;
    if (co->c.remote_host)
        str_printf(a.host, sizeof a.host, "%s", co->c.remote_host);
    else
        a.tls = co->c.tls_always;
    return a;
}

/* ---- life ---------------------------------------------------------------- */

/* Is a process with this life expected?  Not before the coordinator has started
 * it. */
static bool
is_awaited(const struct worker_slot *w, uint32_t life)
{
    return life == w->life && w->start_at_ns == 0 && slot_is(w, SLOT_IN_RUN);
}

static int
on_peer(void *ctx, struct conn *c, const struct msg_hello *hello,
        struct err *err)
{
    struct coordinator *co = ctx;
    struct worker_slot *w;
    int64_t away_since_ns;

    if (co->joiners && hello->rank >= WIRE_INVITED_RANK)
        return joiners_on_peer(co->joiners, c, hello, err);
    if (hello->rank >= WIRE_SERVER_RANK)
        return co->placement->servers
                   ? co->placement->servers->attach(co, c, hello, err)
                   : err_set(err, ERR_FAIL,
                             "no such parameter server is waited for");
    if (hello->rank >= co->n_slots)
        return err_set(err, ERR_PROTO, "rank %u of %u workers", hello->rank,
                       co->n_slots);
    w = &co->slot[hello->rank];
    if (co->state.phase >= COORDINATOR_ENDING)
        return err_set(err, ERR_FAIL, "the run is ending");
    if (is_awaited(w, hello->life) && w->conn) {
        /* the worker noticed the lost connection first */
        coordinator_worker_cut(co, w, "it connected again");
        coordinator_settle(co);
    }
    if (co->state.phase >= COORDINATOR_ENDING)
        return err_set(err, ERR_FAIL, "the run is ending");
    if (!is_awaited(w, hello->life))
        return err_set(err, ERR_FAIL, "worker %u was replaced or removed",
                       w->rank);
    away_since_ns = outage_end(w);
    w->rejoins += w->state == SLOT_CUT;
    slot_attach(w, c, hello);
    if (away_since_ns)
        outage_tell_return(w, away_since_ns);
    events_begin(co->c.events, clock_now_ns(), "hello");
    slot_describe_process(w);
    events_end(co->c.events);
    coordinator_send_emulation(w);
    if (co->engine->is_idle_until_ready)
        link_meter_begin(w);
    return 0;
}

static bool
find_key(void *ctx, uint32_t rank, uint32_t life, uint8_t key[IO_KEY_BYTES])
{
    const struct coordinator *co = ctx;

    return co->joiners && joiners_find_key(co->joiners, rank, life, key);
}

/* Any host on the network can cause this any number of times: it must not fill
 * the disk with log lines. */
void
coordinator_on_refused(void *ctx, const char *peer, const struct err *why)
{
    struct coordinator *co = ctx;

    str_printf(co->refused.last, sizeof co->refused.last, "%s: %s", peer,
               why->text);
    coordinator_notice_sleep(co, clock_now_ns());
    if (co->clock.woke_ns && clock_now_ns() - co->clock.woke_ns < JUST_NS) {
        log_info(co->c.log, "run", "refused %s", co->refused.last);
        return; /* a worker that tried to reconnect meanwhile */
    }
    if (co->refused.shown == 0)
        co->refused.logged_ns = clock_now_ns();
    if (co->refused.shown++ < REFUSED_SHOWN)
        log_warn(co->c.log, "run", "refused %s", co->refused.last);
    else
        co->refused.hidden++;
}

void
coordinator_log_refused(struct coordinator *co, int64_t now)
{
    if (co->refused.shown == 0 || now - co->refused.logged_ns < REFUSED_NS)
        return;
    if (co->refused.hidden)
        log_warn(co->c.log, "run", "refused %llu more, the last one %s",
                 (unsigned long long)co->refused.hidden, co->refused.last);
    /* While connections keep being refused they are only counted. */
    co->refused.shown = co->refused.hidden ? REFUSED_SHOWN : 0;
    co->refused.hidden = 0;
    co->refused.logged_ns = now;
}

static void
set_mode(struct coordinator *co, struct run_mode mode)
{
    static const struct engine_ops *const engines[] = {
        [ENGINE_NETWORK] = &network_engine,
        [ENGINE_PROGRAM] = &program_engine,
        [ENGINE_LOCKSTEP] = &lockstep_engine,
        [ENGINE_DDP] = &ddp_engine,
        [ENGINE_MODELS] = &models_engine,
    };
    static const struct placement_ops *const placements[] = {
        [PLACEMENT_CENTRAL] = &central_placement,
        [PLACEMENT_SERVERS] = &servers_placement,
        [PLACEMENT_PEERS] = &peers_placement,
        [PLACEMENT_PROGRAMS] = &programs_placement,
        [PLACEMENT_SUMS] = &sums_placement,
        [PLACEMENT_STAGES] = &stages_placement,
        [PLACEMENT_DDP] = &ddp_placement,
        [PLACEMENT_MODELS] = &models_placement,
    };

    co->mode = mode;
    /* With stages the network gets orders for passes. */
    co->engine = mode.placement == PLACEMENT_STAGES ? &stages_engine
                                                    : engines[mode.engine];
    co->placement = placements[mode.placement];
}

/* Creates the policy.  Only then is it known whether it is decentralized, and
 * with that where the parameters live. */
static int
open_policy(struct coordinator *co, struct err *err)
{
    const struct coordinator_config *c = &co->c;
    struct policy_host_config config = {
        .lib = c->policy,
        .driver = &coordinator_driver,
        .ctx = co,
        .max_workers = co->n_slots,
        .lacks =
            policy_fit_get_lacks(co->mode) | shared_get_lacks(&c->job->shared),
        .lacking = policy_fit_get_lacking(co->mode),
        .seed = c->job->seed,
        .is_lockstep = c->job->program.is_lockstep,
        .version = store_get_version(co->model->ledger.store),
        .tasks = c->job->models ? &c->job->models->tasks : NULL,
        .log = c->log};

    if (ledger_open_stages(&co->model->ledger, co->n_slots, &config.tasks,
                           err) != 0)
        return -1;
    co->host = policy_host_new(&config, err);
    if (!co->host)
        return -1;
    for (uint32_t m = 0; m < co->n_models; m++)
        if (ledger_set_policy(&co->model[m].ledger, co->host, err) != 0)
            return -1;
    if (co->model->ledger.has_peers)
        set_mode(co, (struct run_mode){co->mode.engine, PLACEMENT_PEERS,
                                       co->mode.has_devices});
    return co->placement->open(co, err);
}

/* Creates the models and the slots of the workers. */
static int
load(struct coordinator *co, struct err *err)
{
    uint32_t n_models = job_count_models(co->c.job);

    co->selected = co->model = mem_alloc(n_models, sizeof *co->model);
    if (!co->model)
        return err_nomem(err);
    co->n_models = n_models;
    co->waits = waits_new(co->n_slots);
    co->slot = co->waits ? mem_alloc(co->n_slots, sizeof *co->slot) : NULL;
    if (!co->slot)
        return err_nomem(err);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        co->slot[i].coordinator = co;
        co->slot[i].model = co->model;
        co->slot[i].rank = co->slot[i].order.rank = i;
        co->slot[i].shared = SHM_NONE;
    }
    return co->engine->load(co, err);
}

static int
open_models(struct coordinator *co, struct err *err)
{
    for (uint32_t m = 0; m < co->n_models; m++)
        if (trained_model_open(&co->model[m], err) != 0)
            return -1;
    return co->engine->open(co, err);
}

/* Ends the threads that compute, evaluate and write checkpoints. */
static void
close_threads(struct coordinator *co)
{
    step_thread_close(co->step_thread);
    co->step_thread = NULL;
    for (uint32_t m = 0; m < co->n_models; m++)
        trained_model_close(&co->model[m]);
}

struct coordinator *
coordinator_new(uv_loop_t *loop, const struct coordinator_config *c,
                struct err *err)
{
    static const struct listener_handlers handlers = {
        .on_peer = on_peer,
        .on_refused = coordinator_on_refused,
        .find_key = find_key};
    struct coordinator *co = mem_alloc(1, sizeof *co);

    if (!co) {
        err_nomem(err);
        return NULL;
    }
    co->c = *c;
    co->verdict = c->found.verdict;
    memcpy(co->obstacle, c->found.obstacle, sizeof co->obstacle);
    co->loop = loop;
    co->clock.made_ns = clock_now_ns();
    co->timer_at_ns = INT64_MAX;
    co->n_slots = faults_max_workers(&c->job->faults, c->job->workers);
    set_mode(co, policy_fit_get_mode(c->job, c->servers > 0));
    if (load(co, err) != 0)
        goto fail;
    if (open_policy(co, err) != 0)
        goto fail;
    co->listener = listener_new(loop, c->host, 0, c->key,
                                (struct io_security){.tls = c->tls_always},
                                &handlers, co, err);
    if (!co->listener)
        goto fail;
    if (c->remote_host) {
        co->remote =
            listener_new(loop, c->remote_host, c->remote_port, c->key,
                         (struct io_security){.tls = !c->remote_insecure,
                                              .insecure = c->remote_insecure},
                         &handlers, co, err);
        if (!co->remote)
            goto fail;
    }
    if (c->joiners && !(co->joiners = joiners_new(co, err)))
        goto fail;
    if (open_models(co, err) != 0)
        goto fail;
    co->tick.data = co->timer.data = co;
    uv_timer_init(loop, &co->tick);
    uv_timer_init(loop, &co->timer);
    co->clock.tick_ns = clock_boot_ns();
    uv_timer_start(&co->tick, coordinator_on_tick, TICK_MS, TICK_MS);
    return co;
fail:
    joiners_close(co->joiners);
    close_threads(co);
    coordinator_close_listeners(co);
    coordinator_free(co);
    return NULL;
}

uint16_t
coordinator_get_port(const struct coordinator *co)
{
    return listener_get_port(co->listener);
}

uint16_t
coordinator_get_remote_port(const struct coordinator *co)
{
    return co->remote ? listener_get_port(co->remote) : 0;
}

void
coordinator_close_listeners(struct coordinator *co)
{
    if (co->listener)
        listener_close(co->listener);
    if (co->remote)
        listener_close(co->remote);
    co->listener = co->remote = NULL;
}

bool
coordinator_is_over(const struct coordinator *co)
{
    if (co->state.phase != COORDINATOR_OVER)
        return false;
    for (uint32_t m = 0; m < co->n_models; m++)
        if (checkpoint_writer_is_busy(co->model[m].writer))
            return false;
    return true;
}

const struct trained_model *
coordinator_get_model(const struct coordinator *co, uint32_t m)
{
    return &co->model[m];
}

uint64_t
coordinator_count_samples(const struct coordinator *co)
{
    uint64_t n = 0;

    for (uint32_t m = 0; m < co->n_models; m++)
        n += ledger_get_samples(&co->model[m].ledger);
    return n;
}

uint64_t
coordinator_count_updates(const struct coordinator *co)
{
    uint64_t n = 0;

    for (uint32_t m = 0; m < co->n_models; m++)
        n += store_get_version(co->model[m].ledger.store);
    return n;
}

const struct err *
coordinator_get_failure(const struct coordinator *co)
{
    return &co->state.failure;
}

bool
coordinator_lacks_saver(const struct coordinator *co)
{
    return co->lacks_saver && co->state.concluded && !co->state.hasty &&
           co->model->saved.path && trained_model_count_unsaved(co->model) == 0;
}

bool
coordinator_is_past_first_training(const struct coordinator *co)
{
    return co->model->earlier_trainings > 0;
}

bool
coordinator_wants_other_policy(const struct coordinator *co)
{
    return co->wants_other_policy;
}

void
coordinator_set_news(struct coordinator *co, coordinator_news_fn *fn, void *ctx)
{
    co->news = fn;
    co->news_ctx = ctx;
}

void
coordinator_close(struct coordinator *co)
{
    co->state.phase = COORDINATOR_OVER;
    for (uint32_t m = 0; m < co->n_models; m++)
        co->model[m].state->phase = COORDINATOR_OVER;
    CALL_OPTIONAL(co->engine->close, co);
    coordinator_close_listeners(co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].conn)
            conn_close(co->slot[i].conn, false);
    joiners_close(co->joiners);
    co->joiners = NULL;
    if (co->placement->servers)
        co->placement->servers->close(co);
    close_threads(co);
    uv_close((uv_handle_t *)&co->tick, NULL);
    uv_close((uv_handle_t *)&co->timer, NULL);
}

void
coordinator_free(struct coordinator *co)
{
    if (!co)
        return;
    policy_host_free(co->host);
    CALL_OPTIONAL(co->placement->release, co);
    for (uint32_t i = 0; co->slot && i < co->n_slots; i++)
        slot_release(&co->slot[i]);
    CALL_OPTIONAL(co->engine->release, co);
    for (uint32_t m = 0; m < co->n_models; m++)
        trained_model_release(&co->model[m]);
    mem_free(co->slot);
    mem_free(co->waits);
    mem_free(co->model);
    mem_free(co->models_dir);
    mem_free(co);
}
