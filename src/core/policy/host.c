/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/host_impl.h"

#include "base/mem.h"
#include "base/str.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *
policy_host_kind_name(uint32_t kind)
{
    static const char *const names[] = {
        [EBSP_EVENT_START] = "START", [EBSP_EVENT_PUSH] = "PUSH",
        [EBSP_EVENT_JOIN] = "JOIN",   [EBSP_EVENT_LEAVE] = "LEAVE",
        [EBSP_EVENT_WAKE] = "WAKE",   [EBSP_EVENT_SNAPSHOT] = "SNAPSHOT",
        [EBSP_EVENT_MIXED] = "MIXED", [EBSP_EVENT_PASSED] = "PASSED",
    };

    return kind < ARRAY_LEN(names) ? names[kind] : NULL;
}

const char *
policy_host_event_text(const struct policy_host *h, char *to, size_t cap)
{
    const struct ebsp_event *e = &h->sent.event;
    const char *name = policy_host_kind_name(e->kind);

    if (!name)
        str_printf(to, cap, "event of unknown kind %u", e->kind);
    else if (e->worker == EBSP_NO_WORKER)
        str_printf(to, cap, "%s", name);
    else
        str_printf(to, cap, "%s of worker %u", name, e->worker);
    return to;
}

int
policy_host_fail(struct policy_host *h, const char *fmt, ...)
{
    char where[64];
    va_list ap;

    if (h->err.code != ERR_OK)
        return -1;
    va_start(ap, fmt);
    err_vset(&h->err, ERR_POLICY, fmt, ap);
    va_end(ap);
    if (h->in_event)
        err_wrap(&h->err, "on %s",
                 policy_host_event_text(h, where, sizeof where));
    return err_wrap(&h->err, "policy \"%s\"", policy_host_get_policy(h));
}

int
policy_host_driver_failed(struct policy_host *h, const char *what)
{
    return err_set(&h->err, ERR_BUG, "%s failed without giving a reason", what);
}

/* ---- creation ------------------------------------------------------------ */

int
policy_host_read_bounds(struct policy_host *h)
{
    struct {
        struct ebsp_bounds b;
        unsigned char tail[64];
    } asked;

    if (!h->config.lib->p.bounds)
        return 0;
    memset(&asked, 0, sizeof asked);
    asked.b.struct_size =
        (uint32_t)(h->config.future ? sizeof asked : sizeof asked.b);
    watchdog_enter(&h->name, "bounds", EBSP_NO_WORKER);
    h->config.lib->p.bounds(h->self, &asked.b);
    watchdog_leave();
    h->bounds = asked.b;
    return h->err.code == ERR_OK ? 0 : -1;
}

static int
refuse(struct policy_host *h, const char *deed)
{
    return policy_host_fail(h, "%s, which %s cannot do", deed,
                            h->config.lacking ? h->config.lacking
                                              : "this way of running");
}

static int
decentralize(struct policy_host *h)
{
    if (h->config.lacks & EBSP_CAN_PEERS)
        return refuse(h, "lets workers exchange their models");
    h->peers = mem_alloc(h->config.max_workers, sizeof *h->peers);
    h->has_peers = h->peers != NULL;
    return h->has_peers ? 0 : err_nomem(&h->err);
}

static int
create_policy(struct policy_host *h)
{
    const struct ebsp_policy *p = &h->config.lib->p;

    if (policy_host_check_tasks(h) != 0 ||
        ((p->needs & EBSP_CAN_PEERS) && decentralize(h) != 0))
        return -1;
    if (p->needs & h->config.lacks & (EBSP_CAN_MIX | EBSP_CAN_PARTS))
        return refuse(h, "works on the models of the workers");
    if (p->needs & h->config.lacks & EBSP_CAN_SHARED)
        return policy_host_fail(h, "needs a job with \"shared\"");
    if (p->needs & h->config.lacks & EBSP_CAN_RANKED)
        return refuse(h, "trains parts of the network");
    if (p->needs & h->config.lacks & EBSP_CAN_BITS)
        return refuse(h, "chooses the bits that travel");
    if (p->needs & h->config.lacks)
        return policy_host_fail(
            h,
            "needs what this way of running cannot do "
            "(bits 0x%llx of EBSP_CAN_*)",
            (unsigned long long)(p->needs & h->config.lacks));
    watchdog_enter(&h->name, "create", EBSP_NO_WORKER);
    h->self = p->create(&h->lent.table);
    watchdog_leave();
    if (!h->self)
        return policy_host_fail(h, "could not be created and gave no reason");
    if (h->err.code != ERR_OK || policy_host_read_bounds(h) != 0)
        return -1;
    return (h->bounds.flags & EBSP_BOUND_PEERS) && !h->has_peers
               ? decentralize(h)
               : 0;
}

/* Returns -1 if memory runs out. */
static int
open_updates(struct policy_host *h)
{
    const struct policy_host_tasks *t = h->config.tasks;
    uint32_t n = t->kind == EBSP_CAN_MODELS ? t->n : 1;

    h->model = h->updates = mem_alloc(n, sizeof *h->updates);
    if (!h->updates)
        return -1;
    for (; h->n_models < n; h->n_models++) {
        struct policy_host_updates *u = &h->updates[h->n_models];

        u->version = h->config.version;
        u->cap_added = h->config.max_workers;
        u->added = mem_alloc(u->cap_added, sizeof *u->added);
        if (!u->added)
            return -1;
    }
    return 0;
}

struct policy_host *
policy_host_new(const struct policy_host_config *config, struct err *err)
{
    static const struct policy_host_driver no_driver;
    struct policy_host *h;
    uint32_t n = config->max_workers;

    if (n == 0 || n == EBSP_NO_WORKER) {
        err_set(err, ERR_BUG, "host for %u workers", n);
        return NULL;
    }
    h = mem_alloc(1, sizeof *h);
    if (!h) {
        err_nomem(err);
        return NULL;
    }
    h->config = *config;
    if (!h->config.driver)
        h->config.driver = &no_driver;
    if (!h->config.tasks)
        h->config.tasks = &policy_host_one_task;
    h->config.lacks |= h->config.tasks->lacks;
    watchdog_set_name(&h->name, config->lib->p.name);
    h->now_ns = INT64_MIN;
    h->reported_ns = INT64_MAX;
    h->workers = mem_alloc(n, sizeof *h->workers);
    h->finished = mem_alloc(n, sizeof *h->finished);
    rng_init_key(&h->rng, config->seed, RNG_POLICY, 0, 0);
    policy_host_lend(h);
    if (clocks_init(&h->clocks, n) != 0 || !h->workers ||
        open_updates(h) != 0 || !h->finished)
        err_nomem(&h->err);
    else if (policy_host_open_models(h) == 0)
        create_policy(h);
    if (h->err.code != ERR_OK) {
        err_set(err, h->err.code, "%s", h->err.text);
        policy_host_free(h);
        return NULL;
    }
    return h;
}

void
policy_host_free(struct policy_host *h)
{
    if (!h)
        return;
    if (h->self) {
        watchdog_enter(&h->name, "destroy", EBSP_NO_WORKER);
        h->config.lib->p.destroy(h->self);
        watchdog_leave();
    }
    policy_host_clear_deferred(h);
    policy_host_free_commands(h);
    clocks_release(&h->clocks);
    time_queue_release(&h->timers);
    mem_free(h->models);
    mem_free(h->workers);
    for (uint32_t m = 0; m < h->n_models; m++)
        mem_free(h->updates[m].added);
    mem_free(h->updates);
    mem_free(h->finished);
    mem_free(h->values);
    mem_free(h);
}

/* ---- state --------------------------------------------------------------- */

int
policy_host_check_deadlock(const struct policy_host *h, struct err *err)
{
    char who[160] = "", after[64];
    size_t len = 0;
    uint32_t shown = 0;

    if (h->stats.running > 0 || h->stats.held == 0 || h->exchanges.first ||
        time_queue_next_ns(&h->timers) != INT64_MAX)
        return 0;
    for (uint32_t i = 0; i < h->config.max_workers && shown < 8; i++)
        if (h->workers[i].state == POLICY_HOST_HELD)
            len += (size_t)snprintf(who + len, sizeof who - len, "%s%u",
                                    shown++ ? ", " : "", i);
    return err_set(err, ERR_POLICY,
                   "policy \"%s\": deadlock after %s: it holds worker%s %s%s, "
                   "none is running and no timer is pending",
                   policy_host_get_policy(h),
                   policy_host_event_text(h, after, sizeof after),
                   shown > 1 ? "s" : "", who,
                   shown < h->stats.held ? ", ..." : "");
}

int
policy_host_check_committed(const struct policy_host *h, struct err *err)
{
    size_t n = policy_host_count_added(h);

    if (n == 0)
        return 0;
    return err_set(err, ERR_POLICY,
                   "policy \"%s\": %zu push%s added but not committed when the "
                   "last worker left",
                   policy_host_get_policy(h), n, n > 1 ? "es" : "");
}

int
policy_host_fail_uncollected(const struct policy_host *h, struct err *err)
{
    return err_set(
        err, ERR_POLICY,
        "policy \"%s\": its answer to SNAPSHOT leaves out the models "
        "that hold the work",
        policy_host_get_policy(h));
}

void
policy_host_get_stats(const struct policy_host *h,
                      struct policy_host_stats *stats)
{
    *stats = h->stats;
    stats->version = h->model->version;
    stats->uncommitted = policy_host_count_added(h);
}

const uint64_t *
policy_host_get_histogram(const struct policy_host *h)
{
    return h->histogram;
}

enum policy_host_state
policy_host_get_state(const struct policy_host *h, uint32_t worker)
{
    if (worker >= h->config.max_workers)
        return POLICY_HOST_ABSENT;
    return h->has_peers && h->peers[worker].awaits_order
               ? POLICY_HOST_HELD
               : h->workers[worker].state;
}

bool
policy_host_knows(const struct policy_host *h, uint32_t worker)
{
    return worker < h->config.max_workers &&
           (h->workers[worker].state != POLICY_HOST_ABSENT ||
            (h->has_peers && h->peers[worker].has_finished));
}

bool
policy_host_has_peers(const struct policy_host *h)
{
    return h->has_peers;
}

bool
policy_host_averages_all(const struct policy_host *h)
{
    return h->config.lib->p.needs & EBSP_CAN_PEERS;
}

void
policy_host_fetch(const struct policy_host *h, uint32_t worker)
{
    __builtin_prefetch(&h->workers[worker], 1);
    __builtin_prefetch(&h->clocks.group_of[worker], 1);
}

uint64_t
policy_host_get_clock(const struct policy_host *h, uint32_t worker)
{
    if (worker >= h->config.max_workers)
        return 0;
    if (clocks_has(&h->clocks, worker))
        return clocks_get(&h->clocks, worker);
    return h->workers[worker].clock;
}

const char *
policy_host_get_policy(const struct policy_host *h)
{
    return h->config.lib->p.name;
}

const struct ebsp_bounds *
policy_host_get_bounds(const struct policy_host *h)
{
    return &h->bounds;
}

uint32_t
policy_host_get_max_workers(const struct policy_host *h)
{
    return h->config.max_workers;
}

bool
policy_host_overlaps(const struct policy_host *h)
{
    return h->bounds.flags & EBSP_BOUND_OVERLAP;
}
