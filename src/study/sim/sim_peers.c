/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges and snapshots in virtual time.  An exchange lasts as long as the
 * transfers of its slowest member, and changes the models at its end. */
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "study/sim/learner.h"
#include "study/sim/sim_impl.h"

#include <math.h>

/* Frames of an exchange, one after the other: MIX, WANT, GIVE, SUMMED; a split
 * one has a second WANT and GIVE. */
#define HOPS       4
#define SPLIT_HOPS 6

static const struct job *
get_job(const struct sim *s)
{
    return s->model->learner ? learner_get_ledger(s->model->learner)->job
                             : NULL;
}

int
sim_init_peers(struct sim *s, struct err *err)
{
    struct learner *l = s->model->learner;

    if (l && ledger_set_policy(learner_get_ledger(l), s->host, err) != 0)
        return -1;
    if (!policy_host_has_peers(s->host))
        return 0;
    epoch_timer_start(&s->snapshots, l ? get_job(s)->eval_every : 0, 0);
    s->peer = mem_alloc(s->c->n, sizeof *s->peer);
    return s->peer ? 0 : err_nomem(err);
}

/* ---- what an exchange costs ---- */

static uint64_t
count_model_bytes(const struct sim *s, const struct exchange *x)
{
    double halves = get_job(s) && get_job(s)->optim.tracking ? 2 : 1;

    return (uint64_t)(halves * (x->end - x->begin) *
                      (double)s->model->pull_bytes);
}

/* A packed difference is enough for takers that had the one before. */
static uint64_t
count_bytes(const struct sim *s, const struct exchange *x, uint32_t giver)
{
    if (!(x->flags & EBSP_MIX_PACKED) || !s->model->learner ||
        s->peer[giver].takers != s->peer[giver].known)
        return count_model_bytes(s, x);
    return learner_count_packed(s->model->learner, giver);
}

static void
load_edges(struct sim *s, struct exchange *x)
{
    for (const struct ebsp_edge *e = x->edge; e < x->edge + x->n_edges; e++)
        s->peer[e->from].takers += rng_hash(e->to, x->is_group ? x->n : 0, 0);
    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        size_t n = exchange_make_row(x, m);

        for (const struct ebsp_edge *e = x->row; e < x->row + n; e++) {
            uint64_t bytes = e->from == e->to ? 0 : count_bytes(s, x, e->from);

            s->peer[e->to].in += bytes;
            s->peer[e->from].out += bytes;
        }
    }
}

/* Sets `in` and `out` of the members. */
static void
load_links(struct sim *s, struct exchange *x, bool is_split)
{
    uint64_t n = 0, bytes;

    for (size_t i = 0; i < x->n; i++)
        n += !x->member[i].is_lost;
    bytes = is_split && n > 0 ? 2 * (n - 1) * count_model_bytes(s, x) / n : 0;
    for (size_t i = 0; i < x->n; i++) {
        struct sim_peer *p = &s->peer[x->member[i].worker];

        *p = (struct sim_peer){.in = bytes, .out = bytes, .known = p->known};
    }
    if (!is_split)
        load_edges(s, x);
}

static int64_t
get_member_ns(const struct sim *s, uint32_t worker, int hops)
{
    const struct sim_net *net = &s->c->net;
    struct sim_path path =
        s->c->path ? s->c->path[worker] : (struct sim_path){0};
    double bytes =
        fmax((double)s->peer[worker].in, (double)s->peer[worker].out);
    double rate = fmin(net->bytes_per_s > 0 ? net->bytes_per_s : INFINITY,
                       path.bytes_per_s > 0 ? path.bytes_per_s : INFINITY);

    return speed_clamp(hops *
                           ((double)net->latency_ns + (double)path.latency_ns) +
                       bytes / rate * 1e9);
}

/* When the member's model has reached the coordinator. */
static int64_t
fetch(struct sim *s, const struct exchange_member *m)
{
    uint64_t bytes = m->gives ? s->model->pull_bytes : 0;

    s->r->bytes_pushed += bytes;
    return sim_transfer(
        s, m->worker, &s->in_free_ns,
        sim_transfer(s, m->worker, &s->out_free_ns, s->now_ns, 0), bytes);
}

int
sim_start_exchange(void *ctx, struct exchange *x, struct err *err)
{
    struct sim *s = ctx;
    bool is_split = exchange_is_split(x);

    if (x->n_tries++ == 0)
        x->began_ns = s->now_ns;
    else if (x->is_snapshot) /* the other models are on their way */
        return 0;
    x->ends_ns = s->now_ns;
    load_links(s, x, is_split);
    for (const struct exchange_member *m = x->member; m < x->member + x->n;
         m++) {
        int64_t t;

        if (m->is_lost)
            continue;
        t = x->is_snapshot
                ? fetch(s, m)
                : sim_later(s->now_ns,
                            get_member_ns(s, m->worker,
                                          is_split ? SPLIT_HOPS : HOPS));
        x->ends_ns = t > x->ends_ns ? t : x->ends_ns;
        s->r->bytes_exchanged += s->peer[m->worker].out;
    }
    return time_queue_put(&s->queue, x->ends_ns, x->id | SIM_EXCHANGED) == 0
               ? 0
               : err_nomem(err);
}

/* ---- its end ---- */

static int
account(struct sim *s, const struct exchange *x,
        const struct exchange_member *m, struct err *err)
{
    struct sim_worker *w = &s->worker[m->worker];

    w->held_since_ns += exchange_get_overlap_ns(x, w->held_since_ns, s->now_ns);
    if (x->flags & EBSP_MIX_PACKED)
        s->peer[m->worker].known = s->peer[m->worker].takers;
    if (m->gives)
        sim_collect(s, m->worker);
    return m->keeps ? 0 : sim_forget(s, m->worker, err);
}

int
sim_end_exchange(struct sim *s, uint64_t id, int64_t at_ns, struct err *err)
{
    struct exchange *x = policy_host_find_exchange(s->host, id);

    if (!x || x->ends_ns != at_ns) /* it was started again */
        return 0;
    s->now_ns = at_ns;
    s->r->updates++;
    if (s->model->learner && learner_exchange(s->model->learner, x, err) != 0)
        return -1;
    for (size_t i = 0; i < x->n; i++)
        if (!x->member[i].is_lost && account(s, x, &x->member[i], err) != 0)
            return -1;
    if (x->is_snapshot && s->c->on_update &&
        s->c->on_update(s->c->ctx, s->now_ns, err) != 0)
        return -1;
    return policy_host_exchanged(s->host, s->now_ns, x, err);
}

/* ---- snapshots ---- */

static bool
is_due(struct sim *s)
{
    const struct ledger *l =
        s->model->learner ? learner_get_ledger(s->model->learner) : NULL;

    return l && !ledger_is_computed(l) &&
           epoch_timer_is_due(&s->snapshots, ledger_get_progress(l, 0).epochs);
}

int
sim_ask_snapshot(struct sim *s, struct err *err)
{
    if (policy_host_has_snapshot(s->host))
        return 0;
    if (!policy_host_is_drained(s->host)) {
        s->has_final = false;
        return is_due(s) ? policy_host_snapshot(s->host, s->now_ns, err) : 0;
    }
    if (!s->has_final && policy_host_snapshot(s->host, s->now_ns, err) != 0)
        return -1;
    s->has_final = true;
    return s->carried > 0 && !policy_host_has_snapshot(s->host)
               ? policy_host_fail_uncollected(s->host, err)
               : 0;
}
