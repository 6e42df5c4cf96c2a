/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/proof.h"

#include "base/mem.h"
#include "base/vec.h"

#include <math.h>

/* Where a network has learned its samples, a gradient is little more than
 * rounding, in which processors differ.  A distance below this is never a lie.
 */
#define ROUNDING 1e-5

int
proof_compute(struct proof *p, struct network *n, struct err *err)
{
    struct step_state honest = {.params = p->params};
    int r;

    if (p->order.flags & MSG_ORDER_STAGE)
        return proof_compute_stage(p, n, err);
    r = network_run(n, &honest, &p->order, p->missing, err);
    p->truth = honest.push;
    honest.push = NULL;
    step_state_release(&honest);
    return r;
}

void
proof_release(struct proof *p)
{
    mem_free(p->truth);
    mem_free(p->inputs);
}

void
proof_compare(struct proof_gap *g, const float *pushed, const float *truth,
              size_t n)
{
    g->distance =
        hypot(g->distance, sqrt(vec_square_distance(pushed, truth, n)));
    g->norm = hypot(g->norm, sqrt(vec_sumsq(truth, n)));
}

bool
proof_is_false(const struct job *j, const struct proof_gap *g)
{
    return !(g->distance <= fmax(j->faults.tolerance * g->norm, ROUNDING));
}

/* Statistics are compared apart: they may be far larger than the gradient, and
 * would hide a lie about it. */
bool
proof_refutes_tensors(const struct job *j, const struct segtab *t, size_t first,
                      const float *push, const float *truth,
                      struct proof_gap *g)
{
    struct proof_gap trained = {0}, statistics = {0};

    for (const struct segment *x = t->seg; x < t->seg + t->n; x++) {
        size_t at, n = segment_clip(x, first, SIZE_MAX, &at);

        if (n > 0 && !x->frozen)
            proof_compare(x->kind == SEGMENT_STAT ? &statistics : &trained,
                          push + at, truth + at, n);
    }
    *g = proof_is_false(j, &statistics) ? statistics : trained;
    return proof_is_false(j, g);
}

bool
proof_refutes(const struct proof *p, const struct job *j, const float *push,
              struct proof_gap *g)
{
    if (p->order.flags & MSG_ORDER_STAGE)
        return proof_refutes_stage(p, j, push, g);
    return proof_refutes_tensors(j, job_get_segments(j), p->missing, push,
                                 p->truth, g);
}
