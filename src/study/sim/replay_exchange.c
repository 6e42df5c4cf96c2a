/* SPDX-License-Identifier: Apache-2.0 */
/* Repeats a recorded exchange.  Its event stands where it ended, so to a policy
 * it is news, like a push, and no action. */
#include "base/err.h"
#include "base/mem.h"
#include "study/sim/replay_impl.h"

#include <string.h>

static struct exchange *
read_exchange(const struct replay *p, struct err *err)
{
    const struct event_mix *v = &p->e.mix;
    struct ebsp_edge *edge = replay_read_edges(p, err);
    struct ebsp_action mix = {.flags = (v->is_outer ? EBSP_MIX_OUTER : 0) |
                                       (v->is_packed ? EBSP_MIX_PACKED : 0),
                              .weight = v->rate,
                              .begin = v->begin,
                              .end = v->end,
                              .edges = edge,
                              .n_edges = v->n_edges,
                              .edge_stride = sizeof *edge};
    struct err why = ERR_INIT;
    struct exchange *x = edge ? exchange_new(&mix, &why) : NULL;

    if (x) {
        x->id = (uint64_t)v->id;
        x->generation = v->generation;
        x->keeps_mean = v->keeps_mean;
    } else if (edge) {
        jcur_fail(&p->e.at, err, "%s", why.text);
    }
    mem_free(edge);
    return x;
}

static int
read_members(const struct replay *p, struct exchange *x, struct err *err)
{
    for (struct exchange_member *m = x->member; m < x->member + x->n; m++) {
        if (p->l && m->worker >= learner_get_workers(p->l))
            return jcur_fail(&p->e.at, err, "there is no worker %u", m->worker);
        m->is_lost = event_lists(&p->e, "without", m->worker);
        m->is_blank = p->l && !m->is_lost &&
                      !learner_get_order(p->l, m->worker)->has_replica;
    }
    return 0;
}

static int
read_cuts(const struct replay *p, struct exchange *x, struct err *err)
{
    struct jcur all = jcur_key(&p->e.at, "cut");

    for (size_t i = 0; i < json_array_size(all.v); i++) {
        struct jcur at = jcur_at(&all, i);
        int a, b;

        if (json_unpack(at.v, "[ii!]", &a, &b) != 0 ||
            exchange_cut(x, (uint32_t)a, (uint32_t)b, NULL) != 0)
            return jcur_fail(&at, err, "expected two members of the mix");
    }
    exchange_resolve(x);
    return 0;
}

static bool
is_same(const struct exchange *now, const struct exchange *then)
{
    if ((now->flags & ~EBSP_MIX_REPORT) != then->flags ||
        now->rate != then->rate || now->begin != then->begin ||
        now->end != then->end || now->n_edges != then->n_edges ||
        memcmp(now->edge, then->edge, now->n_edges * sizeof *now->edge) != 0)
        return false;
    for (size_t i = 0; i < now->n; i++)
        if (now->member[i].is_lost != then->member[i].is_lost)
            return false;
    return true;
}

static int
repeat(struct replay *p, struct exchange *recorded, struct err *err)
{
    struct exchange *x =
        p->host ? policy_host_find_exchange(p->host, recorded->id) : recorded;
    double distance = p->e.mix.distance;

    if (!x || !is_same(x, recorded))
        return replay_fail_edges(p, err);
    if (read_cuts(p, x, err) != 0 ||
        (p->host && replay_take_time(p, err) != 0) ||
        (p->l && learner_exchange(p->l, x, err) != 0) ||
        replay_skip_update(p, 0, err) != 0)
        return -1;
    if (!p->host)
        return 0;
    p->result->actions++;
    x->distance = distance;
    return policy_host_exchanged(p->host, p->now_ns, x, err);
}

int
replay_on_exchange(struct replay *p, struct err *err)
{
    struct exchange *x = read_exchange(p, err);
    int r = x && read_members(p, x, err) == 0 ? repeat(p, x, err) : -1;

    exchange_free(x);
    return r;
}

int
replay_on_gather(struct replay *p, struct err *err)
{
    if (!p->host)
        return 0;
    return replay_take_time(p, err) == 0
               ? policy_host_snapshot(p->host, p->now_ns, err)
               : -1;
}
