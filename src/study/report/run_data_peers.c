/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/mem.h"
#include "study/report/peer_graph.h"
#include "study/report/run_data_impl.h"

#include <math.h>

int
run_data_on_mix(void *ctx, const struct timeline_mix *v, struct err *err)
{
    struct run_data *a = ctx;
    struct run_data_peers *p = &a->peers;
    bool is_snapshot = mix_effect_is_snapshot(v->effect);

    if (!p->graph && !(p->graph = mem_alloc(1, sizeof *p->graph)))
        return err_nomem(err);
    peer_graph_add(p->graph, v->effect);
    p->n_cut += v->effect->n_cut;
    if (!is_snapshot)
        p->bytes += (double)v->event->mix.bytes;
    if (v->effect->n_flows == 0)
        return 0;
    return curve_add(is_snapshot ? &p->distance : &p->moved,
                     v->end_s - a->zero_s, (double)a->samples,
                     v->event->mix.distance, err);
}

int
run_data_on_own_eval(void *ctx, const struct timeline_eval *v, struct err *err)
{
    struct run_data *a = ctx;

    (void)err;
    a->peers.next_worst = fmin(a->peers.next_worst, v->accuracy);
    a->peers.next_best = fmax(a->peers.next_best, v->accuracy);
    return 0;
}

void
run_data_peers_start(struct run_data_peers *p, double trained_s)
{
    curve_cut(&p->distance, 0, trained_s);
    curve_cut(&p->moved, 0, trained_s);
    curve_cut(&p->own, 0, trained_s);
    curve_cut(&p->worst, 0, trained_s);
    curve_cut(&p->best, 0, trained_s);
    p->next_worst = p->next_best = NAN;
}

/* The three curves always have the same points. */
int
run_data_peers_evaluated(struct run_data_peers *p,
                         const struct timeline_eval *v, struct err *err)
{
    double own = v->own_accuracy, samples = (double)v->samples;
    double worst = fmin(p->next_worst, own), best = fmax(p->next_best, own);

    p->next_worst = p->next_best = NAN;
    if (isnan(own))
        return 0;
    if (curve_add(&p->worst, v->trained_s, samples, worst, err) != 0 ||
        curve_add(&p->best, v->trained_s, samples, best, err) != 0)
        return -1;
    return curve_add(&p->own, v->trained_s, samples, own, err);
}

void
run_data_peers_release(struct run_data_peers *p)
{
    mem_free(p->graph);
    curve_release(&p->distance);
    curve_release(&p->moved);
    curve_release(&p->own);
    curve_release(&p->worst);
    curve_release(&p->best);
}

bool
run_data_have_peers(const struct run_data *a, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (a[i].peers.graph)
            return true;
    return false;
}
