/* SPDX-License-Identifier: Apache-2.0 */
/* An exchange in a live run. Each member adds up its row of the mix and reports
 * that. When all have, they get INSTALL. After a loss or a broken connection
 * they get the next try instead. So a mix is installed by all its members or by
 * none. */
#include "base/buf.h"
#include "base/clock.h"
#include "core/job/policy_fit.h"
#include "live/coordinator/mix_event.h"
#include "live/coordinator/peers/peering.h"

/* ---- the start ---- */

static bool
may_take(const struct exchange *x, const struct exchange_member *m,
         uint32_t from)
{
    for (size_t i = 0; !x->is_group && i < m->n; i++)
        if (x->edge[m->first + i].from == from)
            return true;
    return x->is_group;
}

/* Lists the partners of member `of`: itself, the workers whose models it
 * fetches, and those that fetch its model. Returns their number. */
static uint32_t
list_partners(struct coordinator *co, struct exchange *x,
              const struct exchange_member *of)
{
    const struct ebsp_edge *e = x->row, *end = e + exchange_make_row(x, of);
    uint32_t n = 0;

    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        double weight = e < end && e->from == m->worker ? (e++)->weight : 0;

        if (m == of || weight > 0 || (m->takes && may_take(x, m, of->worker)))
            co->peering->partner[n++] =
                peering_describe(&co->slot[m->worker], weight);
    }
    return n;
}

static void
send_mix(struct coordinator *co, struct exchange *x,
         const struct exchange_member *m)
{
    struct msg_mix mix = {.attempt = {x->id, x->n_tries},
                          .way = exchange_is_split(x) ? MSG_MIX_SPLIT
                                                      : MSG_MIX_DIRECT,
                          .flags = x->flags,
                          .rate = x->rate,
                          .begin = x->begin,
                          .end = x->end,
                          .generation = x->generation,
                          .n = list_partners(co, x, m),
                          .partner = co->peering->partner};

    peering_send_mix(&co->slot[m->worker], &mix);
}

static void
send_want(struct worker_slot *w)
{
    struct buf body = BUF_INIT(64);

    msg_put_want(&body,
                 &(struct msg_want){.count = w->model->t->n_floats,
                                    .may_share = w->shared.base != NULL});
    peering_ask(w, MSG_WANT, &body);
}

int
peering_start(struct coordinator *co, struct exchange *x, struct err *err)
{
    if (x->n_tries++ == 0)
        x->began_ns = co->clock.now_ns;
    x->n_owed = 0;
    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        struct worker_slot *w = &co->slot[m->worker];

        if (m->is_lost)
            continue;
        if (policy_fit_check_exchange(co->c.job, x, m,
                                      order_is_pending(&w->order), err) != 0)
            return -1;
        if (!x->is_snapshot)
            send_mix(co, x, m);
        else if (m->gives && x->n_tries == 1) /* a loss spoils no other model */
            send_want(w);
        w->peering->exchange = x;
        x->n_owed += w->peering->owes_answer;
    }
    co->peering->has_complete |= x->n_owed == 0;
    return 0;
}

void
peering_take_answer(struct worker_slot *w)
{
    w->peering->owes_answer = false;
    if (--w->peering->exchange->n_owed > 0)
        return;
    w->coordinator->peering->has_complete = true;
    coordinator_settle(w->coordinator);
}

/* ---- the end ---- */

/* Do all workers mix, each edge in both directions? */
static bool
is_symmetric(const struct coordinator *co, const struct exchange *x)
{
    for (size_t i = 0; !x->is_group && i < x->n_edges; i++)
        if (!may_take(x, exchange_find(x, x->edge[i].from), x->edge[i].to))
            return false;
    return x->n == co->model->ledger.n_replicas;
}

/* Warns of settings of the job that do not suit the policy, once, at the first
 * mix that moves a model. */
static void
warn_of_job(struct coordinator *co, const struct exchange *x)
{
    const struct optim_config *o = &co->c.job->optim;

    if (co->peering->has_mixed || !(x->distance > 0))
        return;
    co->peering->has_mixed = true;
    if (co->c.job->compress.kind != CODEC_NONE && !(x->flags & EBSP_MIX_PACKED))
        log_warn(co->c.log, "run",
                 "\"compress\" has no effect: the policy mixes whole models "
                 "(gossip packs them with its option \"packed\")");
    if (!policy_host_averages_all(co->host))
        return;
    if (co->c.job->global_batch && (o->clip_norm > 0 || o->kind != OPTIM_SGD))
        log_warn(co->c.log, "run",
                 "%s acts on each worker's own part of global_batch, so more "
                 "workers learn less in an epoch: see ebsp-policy-gossip(7)",
                 o->clip_norm > 0 ? "optimizer.clip_norm" : "adam");
    if (co->c.job->outer.momentum > 0 && (x->flags & EBSP_MIX_OUTER) &&
        ((x->flags & EBSP_MIX_PACKED) || !is_symmetric(co, x)))
        log_warn(co->c.log, "run",
                 "outer.momentum may diverge with packed models, or on a graph "
                 "that changes or is directed; it is made for "
                 "gossip:topology=ring, torus or complete");
}

static void
send_install(struct coordinator *co, struct exchange *x)
{
    double squares = 0;

    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        const struct worker_slot *w = &co->slot[m->worker];

        if (m->is_lost)
            continue;
        squares += w->peering->square;
        if (conn_send_type(w->conn, MSG_INSTALL) != 0)
            conn_close(w->conn, false);
    }
    exchange_set_distance(x, squares);
    peering_count_cuts(co, x);
    warn_of_job(co, x);
}

static const float *
get_model(void *ctx, uint32_t worker)
{
    struct coordinator *co = ctx;

    co->slot[worker].peering->is_in_snapshot = true;
    return co->slot[worker].push;
}

static int
record(struct coordinator *co, struct exchange *x, struct err *err)
{
    uint64_t done = ledger_get_samples(&co->model->ledger);
    uint32_t n_givers = 0;
    double lr;

    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        struct worker_slot *w = &co->slot[m->worker];

        if (m->is_lost)
            continue;
        w->peering->exchange = NULL;
        w->held_since_ns +=
            exchange_get_overlap_ns(x, w->held_since_ns, co->clock.now_ns);
        n_givers += m->gives;
        co->n_given_back += m->gives || m->keeps ? 0 : w->order.carried.n;
        if (ledger_exchange_member(&co->model->ledger, &w->order, m, err) != 0)
            return -1;
    }
    if (ledger_exchange(&co->model->ledger, x, get_model, co, &lr, err) != 0)
        return -1;
    co->peering->bytes += x->bytes;
    mix_event_of_exchange(co->c.events, co->clock.now_ns, x);
    coordinator_commit_event(co->model, 1, lr, n_givers,
                             ledger_get_samples(&co->model->ledger) - done,
                             false, 0);
    return 0;
}

/* A snapshot whose models were all lost is asked for again. */
static bool
answers_requests(struct exchange *x)
{
    return x->is_snapshot &&
           (!exchange_has_loss(x) || exchange_make_row(x, NULL) > 0);
}

static void
install(struct coordinator *co, struct exchange *x)
{
    bool grants = answers_requests(x);
    struct err err = ERR_INIT;

    co->clock.now_ns = clock_now_ns();
    if (x->is_snapshot) /* its members have waited since it began */
        co->model->saved.prepared_ns = co->clock.now_ns - x->began_ns;
    else
        send_install(co, x);
    if (record(co, x, &err) != 0 ||
        policy_host_exchanged(co->host, co->clock.now_ns, x, &err) != 0)
        coordinator_fail(co, &err);
    else if (grants)
        peering_grant(co);
}

/* Installs an exchange, unless a member could not fetch its model. That member
 * would continue from an old model and spoil the others with it, so it rejoins,
 * and its leave starts the next try. */
static void
conclude(struct coordinator *co, struct exchange *x)
{
    const struct exchange_member *m = exchange_find_stranded(x);

    if (m)
        peering_start_over(&co->slot[m->worker]);
    else
        install(co, x);
}

void
peering_install(struct coordinator *co)
{
    while (co->peering->has_complete &&
           co->state.phase == COORDINATOR_TRAINING) {
        struct exchange *x = policy_host_get_exchanges(co->host);

        while (x && (x->n_tries == 0 || x->n_owed > 0))
            x = x->next;
        co->peering->has_complete = x != NULL;
        if (x)
            conclude(co, x);
    }
}
