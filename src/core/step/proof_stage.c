/* SPDX-License-Identifier: Apache-2.0 */
/* Proofs in a job with stages.  A pass is computed again on what its worker was
 * sent, and a sum by all its backward passes.  So a worker is judged by its own
 * work, even if an earlier stage has lied. */
#include "core/step/proof.h"

#include "base/vec.h"

#include <ebsp/policy.h>

#include <math.h>

static size_t
count_answer(const struct pipeline *pipeline, const struct msg_order *o)
{
    return pipeline_get_pass(pipeline, o->task, o->step[0].count).answer;
}

static int
run_passes(const struct proof *p, struct network *n, struct step_state *honest,
           struct err *err)
{
    const struct pipeline *pipeline = &n->job.pipeline;
    const uint8_t *next = p->inputs;
    struct msg_order o = {.flags = MSG_ORDER_STAGE,
                          .contribution = EBSP_PUSH_PASS,
                          .task = p->order.task,
                          .n_steps = 1};

    for (o.step = p->order.step; o.step < p->order.step + p->order.n_steps;
         o.step++) {
        struct pipeline_pass x =
            pipeline_get_pass(pipeline, o.task, o.step->count);

        honest->stage.value = next;
        next += pipeline_count_bytes(pipeline, x.value);
        honest->stage.gradient = next;
        next += pipeline_count_bytes(pipeline, x.gradient);
        if (network_run(n, honest, &o, 0, err) != 0)
            return -1;
    }
    return 0;
}

/* Behind the truth about a pass there is room for the worker's answer. */
static int
take_truth(struct proof *p, struct network *n, struct step_state *honest,
           struct err *err)
{
    const struct pipeline *pipeline = &n->job.pipeline;
    size_t count = count_answer(pipeline, &p->order);

    if (p->order.contribution == EBSP_PUSH_PASS)
        return vec_need(&p->truth, 2 * count, err) == 0
                   ? pipeline_decode(pipeline, honest->stage.answer, count,
                                     p->truth, err)
                   : -1;
    if (network_run(n, honest, &p->order, 0, err) != 0)
        return -1;
    p->truth = honest->push;
    honest->push = NULL;
    return 0;
}

int
proof_compute_stage(struct proof *p, struct network *n, struct err *err)
{
    const struct pipeline_stage *x = &n->job.pipeline.stage[p->order.task / 2];
    struct step_state honest = {.params = p->params + x->range.offset};
    int r = run_passes(p, n, &honest, err);

    if (r == 0)
        r = take_truth(p, n, &honest, err);
    step_state_release(&honest);
    return r;
}

bool
proof_refutes_stage(const struct proof *p, const struct job *j,
                    const void *answer, struct proof_gap *g)
{
    const struct pipeline *pipeline = &j->pipeline;
    size_t count = count_answer(pipeline, &p->order);

    if (p->order.contribution != EBSP_PUSH_PASS)
        return proof_refutes_tensors(
            j, &pipeline->stage[p->order.task / 2].tensors, 0, answer, p->truth,
            g);
    *g = (struct proof_gap){0};
    if (pipeline_decode(pipeline, answer, count, p->truth + count, NULL) != 0)
        g->distance = NAN;
    proof_compare(g, p->truth + count, p->truth, count);
    return proof_is_false(j, g);
}
