/* SPDX-License-Identifier: Apache-2.0 */
/* Passes actions to the driver.  To a policy every action happens at once, but
 * an exchange takes time.  So each worker of a decentralized policy has a queue
 * of commands, and an exchange starts when it is first in the queues of all its
 * members.  All queues have the policy's one order, so no two exchanges wait
 * for each other. */
#include "core/policy/host_impl.h"

#include "base/mem.h"

static int
run_add(struct policy_host *h, uint32_t worker, double weight)
{
    const struct policy_host_driver *d = h->config.driver;

    if (d->add && d->add(h->config.ctx, worker, weight, &h->err) != 0)
        return policy_host_driver_failed(h, "add");
    if (!h->has_peers)
        return 0;
    h->n_drops = 0;
    return policy_host_count_push(h, worker, h->peers[worker].staleness);
}

static int
run_drop(struct policy_host *h, uint32_t worker)
{
    const struct policy_host_driver *d = h->config.driver;

    if (d->drop && d->drop(h->config.ctx, worker, &h->err) != 0)
        return policy_host_driver_failed(h, "drop");
    h->stats.dropped++;
    return 0;
}

static int
run_release(struct policy_host *h, uint32_t worker,
            struct policy_host_release how)
{
    const struct policy_host_driver *d = h->config.driver;
    struct policy_host_peer *p = h->has_peers ? &h->peers[worker] : NULL;
    bool finished = false;

    if (p &&
        !p->has_model) /* its source was lost, which the policy cannot know */
        how.keep = false;
    if (d->release &&
        d->release(h->config.ctx, worker, &how, &finished, &h->err) != 0)
        return policy_host_driver_failed(h, "release");
    if (finished)
        h->finished[h->n_finished++] = worker;
    if (p) {
        p->awaits_order = false;
        p->has_model |= !finished;
        p->staleness = 0;
    }
    return 0;
}

static int
start(struct policy_host *h, struct exchange *x)
{
    const struct policy_host_driver *d = h->config.driver;

    for (struct exchange_member *m = x->member; m < x->member + x->n; m++)
        m->is_blank = !m->is_lost && !h->peers[m->worker].has_model;
    x->generation = h->exchanges.generation;
    exchange_resolve(x);
    if (d->exchange && d->exchange(h->config.ctx, x, &h->err) != 0)
        return policy_host_driver_failed(h, "exchange");
    return 0;
}

static int
run(struct policy_host *h, uint32_t worker, const struct policy_host_command *c)
{
    switch (c->kind) {
    case EBSP_ACTION_ADD:
        return run_add(h, worker, c->weight);
    case EBSP_ACTION_DROP:
        return run_drop(h, worker);
    case EBSP_ACTION_RELEASE:
        return run_release(h, worker, c->how);
    default:
        return --c->exchange->n_busy == 0 ? start(h, c->exchange) : 0;
    }
}

/* ---- the queues ---- */

static void
remove_first(struct policy_host_peer *p)
{
    struct policy_host_command *c = p->first;

    p->first = c->next;
    p->n_commands--;
    mem_free(c);
}

/* Runs the worker's commands up to its next exchange. */
static int
advance(struct policy_host *h, uint32_t worker)
{
    for (struct policy_host_peer *p = &h->peers[worker]; p->first;
         remove_first(p)) {
        if (run(h, worker, p->first) != 0)
            return -1;
        if (p->first->kind == EBSP_ACTION_MIX)
            break;
    }
    return 0;
}

static int
enqueue(struct policy_host *h, uint32_t worker,
        const struct policy_host_command *c)
{
    struct policy_host_peer *p = &h->peers[worker];
    struct policy_host_command *copy;

    if (p->n_commands >= POLICY_HOST_MAX_PENDING(h->config.max_workers))
        return policy_host_fail(h, "%zu actions wait for a MIX of worker %u",
                                p->n_commands, worker);
    copy = mem_alloc(1, sizeof *copy);
    if (!copy)
        return err_nomem(&h->err);
    *copy = *c;
    *(p->first ? &p->last->next : &p->first) = copy;
    p->last = copy;
    p->awaits_order |= c->kind == EBSP_ACTION_RELEASE;
    return ++p->n_commands == 1 ? advance(h, worker) : 0;
}

int
policy_host_command(struct policy_host *h, uint32_t worker,
                    const struct policy_host_command *c)
{
    return h->has_peers ? enqueue(h, worker, c) : run(h, worker, c);
}

int
policy_host_cancel_commands(struct policy_host *h, uint32_t worker)
{
    struct policy_host_peer *p = &h->peers[worker];

    h->exchanges.generation++;
    for (bool is_first = true; p->first; remove_first(p), is_first = false) {
        struct exchange *x;

        if (p->first->kind != EBSP_ACTION_MIX) {
            h->workers[worker].has_push |=
                p->first->kind != EBSP_ACTION_RELEASE;
            continue;
        }
        x = p->first->exchange;
        exchange_find(x, worker)->is_lost = true;
        x->n_busy -= !is_first;
        if (x->n_busy == 0 && start(h, x) != 0)
            return -1;
    }
    *p = (struct policy_host_peer){0};
    return 0;
}

/* ---- the exchanges ---- */

int
policy_host_queue_exchange(struct policy_host *h, struct exchange *x)
{
    struct policy_host_command c = {.kind = EBSP_ACTION_MIX, .exchange = x};

    x->id = ++h->exchanges.n;
    x->n_busy = x->n;
    x->before = h->exchanges.last;
    *(x->before ? &x->before->next : &h->exchanges.first) = x;
    h->exchanges.last = x;
    h->exchanges.has_snapshot |= x->is_snapshot;
    for (size_t i = 0; i < x->n; i++)
        if (enqueue(h, x->member[i].worker, &c) != 0)
            return -1;
    return 0;
}

static void
remove_exchange(struct policy_host *h, struct exchange *x)
{
    *(x->before ? &x->before->next : &h->exchanges.first) = x->next;
    *(x->next ? &x->next->before : &h->exchanges.last) = x->before;
    h->exchanges.has_snapshot &= !x->is_snapshot;
    exchange_free(x);
}

int
policy_host_end_exchange(struct policy_host *h, struct exchange *x)
{
    int r = 0;

    h->model->version++;
    h->exchanges.generation += x->n_cut > 0 || exchange_has_loss(x);
    for (size_t i = 0; r == 0 && i < x->n; i++) {
        const struct exchange_member *m = &x->member[i];
        struct policy_host_peer *p = &h->peers[m->worker];

        if (m->is_lost)
            continue;
        p->has_model |= m->takes;
        p->staleness += m->takes;
        remove_first(p);
        r = advance(h, m->worker);
    }
    remove_exchange(h, x);
    return r;
}

void
policy_host_free_commands(struct policy_host *h)
{
    for (uint32_t i = 0; h->peers && i < h->config.max_workers; i++)
        while (h->peers[i].first)
            remove_first(&h->peers[i]);
    while (h->exchanges.last)
        remove_exchange(h, h->exchanges.last);
    mem_free(h->peers);
}

struct exchange *
policy_host_get_exchanges(const struct policy_host *h)
{
    return h->exchanges.first;
}

struct exchange *
policy_host_find_exchange(const struct policy_host *h, uint64_t id)
{
    struct exchange *x = h->exchanges.first;

    while (x && x->id != id)
        x = x->next;
    return x && x->n_busy == 0 ? x : NULL;
}

bool
policy_host_has_snapshot(const struct policy_host *h)
{
    return h->exchanges.has_snapshot;
}

bool
policy_host_is_drained(const struct policy_host *h)
{
    return h->stats.running + h->stats.held == 0 && !h->exchanges.first;
}
