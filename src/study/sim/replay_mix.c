/* SPDX-License-Identifier: Apache-2.0 */
/* Repeats a recorded MIX. */
#include "base/err.h"
#include "base/mem.h"
#include "study/sim/replay_impl.h"

struct ebsp_edge *
replay_read_edges(const struct replay *p, struct err *err)
{
    struct ebsp_edge *edge = mem_alloc(p->e.mix.n_edges, sizeof *edge);
    int r = edge ? 0 : err_nomem(err);

    for (size_t i = 0; r == 0 && i < p->e.mix.n_edges; i++)
        r = event_get_edge(&p->e, i, &edge[i], err);
    if (r == 0)
        return edge;
    mem_free(edge);
    return NULL;
}

int
replay_fail_edges(const struct replay *p, struct err *err)
{
    return err_set(
        err, ERR_FAIL,
        "%s:%d: the policy now mixes by other edges than in the recording",
        p->trace.path, p->trace.number);
}

static int
read_mix(const struct replay *p, struct mix *m, struct err *err)
{
    struct ebsp_edge *edge = replay_read_edges(p, err);
    struct err why = ERR_INIT;
    int r = edge ? 0 : -1;

    if (r == 0 && mix_init(m, edge, p->e.mix.n_edges, 1, &why) != 0)
        r = jcur_fail(&p->e.at, err, "%s", why.text);
    m->is_outer = p->e.mix.is_outer;
    m->steps = p->e.mix.shared.steps;
    mem_free(edge);
    return r;
}

static bool
is_same(const struct mix *a, const struct mix *b)
{
    if (a->n != b->n || a->is_outer != b->is_outer || a->steps != b->steps)
        return false;
    for (size_t i = 0; i < a->n; i++) {
        const struct mix_member *x = &a->member[i], *y = &b->member[i];

        if (x->worker != y->worker || x->to_server != y->to_server ||
            x->own != y->own || x->from_server != y->from_server)
            return false;
    }
    return true;
}

int
replay_skip_update(struct replay *p, uint32_t n_givers, struct err *err)
{
    for (uint32_t i = 0; i <= n_givers; i++) {
        if (replay_next(p, err) != 0)
            return -1;
        if (!p->over && p->e.kind != (i < n_givers ? EVENT_ADD : EVENT_COMMIT))
            return jcur_fail(&p->e.at, err, "the update of a mix is missing");
    }
    return 0;
}

static int
carry_out(struct replay *p, struct mix *m, struct err *err)
{
    for (size_t i = 0; i < m->n; i++) {
        uint32_t rank = m->member[i].worker;

        if (p->l && (rank >= learner_get_workers(p->l) ||
                     order_is_pending(learner_get_order(p->l, rank))))
            return jcur_fail(&p->e.at, err, "worker %u is not held", rank);
        m->member[i].is_lost = event_lists(&p->e, "without", rank);
    }
    if (p->l &&
        ((m->steps > 0 && replay_check_shared(p, &p->e.mix.shared, err) != 0) ||
         learner_mix(p->l, m, err) != 0))
        return -1;
    return mix_count_givers(m) > 0
               ? replay_skip_update(p, mix_count_givers(m), err)
               : 0;
}

int
replay_mix(struct replay *p, struct mix *of_policy, struct err *err)
{
    struct mix recorded = {0};
    int r = read_mix(p, &recorded, err);

    if (r == 0 && of_policy && !is_same(of_policy, &recorded))
        r = replay_fail_edges(p, err);
    if (r == 0)
        r = carry_out(p, of_policy ? of_policy : &recorded, err);
    mix_release(&recorded);
    return r;
}
