/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/coordinator.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/ledger/stages.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/wire/msg_joiner.h"

#include <math.h>
#include <string.h>

/* Published vectors besides one for each worker: the newest one and those being
 * evaluated or saved. */
#define SPARE_SLOTS   4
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

struct msg_address
coordinator_get_address(const struct coordinator *co, const struct conn *c)
{
    struct msg_address a = {.tls = !co->c.remote_insecure};

    peer_host(c, a.host, sizeof a.host);
    if (strcmp(a.host, co->c.host) != 0)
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
    return life == w->life && w->start_at_ns == 0 && w->state != SLOT_ABSENT &&
           w->state != SLOT_STOPPING;
}

static int
on_peer(void *ctx, struct conn *c, const struct msg_hello *hello,
        struct err *err)
{
    struct coordinator *co = ctx;
    struct worker_slot *w;

    if (co->joiners && hello->rank >= WIRE_INVITED_RANK)
        return joiners_on_peer(co->joiners, c, hello, err);
    if (hello->rank >= WIRE_SERVER_RANK)
        return co->placement->attach_server
                   ? co->placement->attach_server(co, c, hello, err)
                   : err_set(err, ERR_FAIL,
                             "no such parameter server is waited for");
    if (hello->rank >= co->n_slots)
        return err_set(err, ERR_PROTO, "rank %u of %u workers", hello->rank,
                       co->n_slots);
    w = &co->slot[hello->rank];
    if (co->phase >= COORDINATOR_ENDING)
        return err_set(err, ERR_FAIL, "the run is ending");
    if (is_awaited(w, hello->life) && w->conn) {
        /* the worker noticed the lost connection first */
        coordinator_worker_cut(co, w, "it connected again");
        coordinator_settle(co);
    }
    if (co->phase >= COORDINATOR_ENDING)
        return err_set(err, ERR_FAIL, "the run is ending");
    if (!is_awaited(w, hello->life))
        return err_set(err, ERR_FAIL, "worker %u was replaced or removed",
                       w->rank);
    w->rejoins += w->state == SLOT_CUT;
    slot_attach(w, c, hello);
    events_begin(co->c.events, clock_now_ns(), "hello");
    events_uint(co->c.events, "rank", w->rank);
    events_uint(co->c.events, "life", w->life);
    events_str(co->c.events, "host", w->host);
    events_uint(co->c.events, "pid", w->pid);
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

int
coordinator_load(struct coordinator *co, bool share, int reserved_fd,
                 struct err *err)
{
    const struct job *job = co->c.job;
    struct store_options store = {
        .n_slots = share ? co->n_slots + SPARE_SLOTS : 0,
        .reserved = reserved_fd >= 0 ? &reserved_fd : NULL,
        .threads = store_choose_threads(co->t->n_floats),
        .is_remote = co->placement->is_bypassed,
    };

    if (ledger_init(&co->ledger, job, co->c.data, &store, err) != 0)
        return -1;
    co->ledger.suspicion.log = co->c.log;
    if (share && store_get_fd(co->ledger.store) < 0) {
        co->c.share = false;
        log_warn(co->c.log, "run",
                 "no shared memory for the parameters, see \"ulimit -f\"; "
                 "workers here use connections");
    }
    if (!co->c.resume)
        return ledger_init_from(&co->ledger, err);
    if (checkpoint_load(co->c.resume, job, co->ledger.store, co->ledger.assign,
                        &co->before, err) != 0)
        return err_wrap(err, "resume");
    co->eval.best_accuracy = co->before.best_accuracy;
    co->ledger.samples = co->before.samples;
    co->ledger.steps = co->before.steps;
    co->samples_before = ledger_get_samples(&co->ledger);
    co->has_params = true;
    return 0;
}

int
coordinator_open_writer(struct coordinator *co, struct err *err)
{
    const struct coordinator_config *c = &co->c;
    struct checkpoint_writer *writer = checkpoint_writer_new(
        co->loop, c->run, c->job, c->data ? c->data->encoding : NULL, c->resume,
        &coordinator_writer_handlers, co, err);

    if (!writer)
        return -1;
    checkpoint_writer_close(co->writer);
    co->writer = writer;
    return 0;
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
    co->engine = engines[mode.engine];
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
        .version = store_get_version(co->ledger.store),
        .log = c->log};

    if (ledger_open_stages(&co->ledger, co->n_slots, &config.tasks, err) != 0)
        return -1;
    CALL_OPTIONAL(co->engine->configure_host, co, &config);
    co->host = policy_host_new(&config, err);
    if (!co->host || ledger_set_policy(&co->ledger, co->host, err) != 0)
        return -1;
    if (co->ledger.has_peers)
        set_mode(co, (struct run_mode){co->mode.engine, PLACEMENT_PEERS});
    return co->placement->open(co, err);
}

void
coordinator_init(struct coordinator *co, uv_loop_t *loop,
                 const struct coordinator_config *c)
{
    co->c = *c;
    co->loop = loop;
    co->t = job_get_segments(c->job);
    co->eval.accuracy = co->eval.best_accuracy = co->eval.loss = NAN;
    co->eval.own.accuracy = co->eval.worst = NAN;
    co->kept.score = co->kept.test = SCORE_NONE;
    co->clock.made_ns = clock_now_ns();
    co->timer_at_ns = INT64_MAX;
}

int
coordinator_open(struct coordinator *co, struct err *err)
{
    epoch_timer_start(&co->eval.timer, co->c.job->eval_every,
                      ledger_epochs(&co->ledger));
    epoch_timer_start(&co->saved.timer, co->c.job->checkpoint_every,
                      ledger_epochs(&co->ledger));
    return coordinator_open_writer(co, err) == 0 ? co->engine->open(co, err)
                                                 : -1;
}

void
coordinator_close_threads(struct coordinator *co)
{
    step_thread_close(co->step_thread);
    co->step_thread = NULL;
    eval_thread_close(co->eval_thread);
    co->eval_thread = NULL;
    best_free(co->kept.best);
    co->kept.best = NULL;
    checkpoint_writer_close(co->writer);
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
    coordinator_init(co, loop, c);
    co->n_slots = faults_max_workers(&c->job->faults, c->job->workers);
    set_mode(co, policy_fit_get_mode(c->job, c->servers > 0));
    if (co->engine->load(co, err) != 0)
        goto fail;
    co->slot = mem_alloc(co->n_slots, sizeof *co->slot);
    if (!co->slot) {
        err_nomem(err);
        goto fail;
    }
    for (uint32_t i = 0; i < co->n_slots; i++) {
        co->slot[i].coordinator = co->slot[i].model = co;
        co->slot[i].rank = co->slot[i].order.rank = i;
        co->slot[i].shared = SHM_NONE;
    }
    if (job_codec(c->job, &co->codec, err) != 0 || open_policy(co, err) != 0)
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
    if (coordinator_open(co, err) != 0)
        goto fail;
    co->tick.data = co->timer.data = co;
    uv_timer_init(loop, &co->tick);
    uv_timer_init(loop, &co->timer);
    co->clock.tick_ns = clock_boot_ns();
    uv_timer_start(&co->tick, coordinator_on_tick, TICK_MS, TICK_MS);
    return co;
fail:
    joiners_close(co->joiners);
    coordinator_close_threads(co);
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
    return co->phase == COORDINATOR_OVER &&
           !checkpoint_writer_is_busy(co->writer);
}

const float *
coordinator_peek_params(const struct coordinator *co)
{
    return store_peek(co->ledger.store);
}

const struct err *
coordinator_get_failure(const struct coordinator *co)
{
    return &co->failure;
}

const char *
coordinator_get_checkpoint(const struct coordinator *co)
{
    return co->saved.path;
}

bool
coordinator_has_saved(const struct coordinator *co, uint64_t version)
{
    return co->saved.path && co->saved.version >= version;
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
    co->phase = COORDINATOR_OVER;
    coordinator_close_listeners(co);
    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].conn)
            conn_close(co->slot[i].conn, false);
    joiners_close(co->joiners);
    co->joiners = NULL;
    CALL_OPTIONAL(co->placement->close, co);
    coordinator_close_threads(co);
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
    ledger_release(&co->ledger);
    codec_free(co->codec);
    mem_free(co->slot);
    mem_free(co->saved.path);
    mem_free(co);
}
