/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/stage.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

void
stage_runner_init(struct stage_runner *r, const struct job *job,
                  struct loader *loader, int threads)
{
    *r =
        (struct stage_runner){.job = job, .loader = loader, .threads = threads};
}

void
stage_runner_keep_only(struct stage_runner *r, uint32_t task)
{
    for (uint32_t s = 0; r->net && s < r->job->pipeline.n_stages; s++)
        if (s != task / 2) {
            net_free(r->net[s]);
            r->net[s] = NULL;
        }
}

void
stage_runner_release(struct stage_runner *r)
{
    stage_runner_keep_only(r, UINT32_MAX);
    mem_free(r->net);
    mem_free(r->gradient);
    mem_free(r->value);
    mem_free(r->false_labels.v);
    codec_memory_free(r->memory);
}

/* The vectors have room for any stage, because a policy may move the worker. */
static int
allocate(struct stage_runner *r, struct step_state *state, struct err *err)
{
    const struct pipeline *p = &r->job->pipeline;
    struct stage_state *w = &state->stage;

    if (!r->net)
        r->net = mem_alloc(p->n_stages, sizeof *r->net);
    if (!w->packed)
        w->packed = mem_alloc(pipeline_count_bytes(p, p->most_numbers), 1);
    if (!r->net || !w->packed)
        return err_nomem(err);
    if (!r->memory && !(r->memory = codec_memory_new(p->codec, err)))
        return -1;
    if (vec_need(&r->gradient, p->most_floats, err) != 0 ||
        vec_need(&r->value, p->most_numbers, err) != 0)
        return -1;
    return vec_need(&state->push, p->most_floats, err);
}

static struct net *
get_net(struct stage_runner *r, uint32_t stage, struct err *err)
{
    const struct pipeline_stage *x = &r->job->pipeline.stage[stage];
    const struct net_options o = {.threads = r->threads,
                                  .first = x->first,
                                  .end = x->end,
                                  .has_input_gradient = stage > 0};

    if (!r->net[stage])
        r->net[stage] = net_new(r->job->graph, &o, err);
    return r->net[stage];
}

/* ---- a pass -------------------------------------------------------------- */

/* The first stage needs the samples and the last one their labels.  Those
 * between them need only the keys of dropout. */
static int
load(struct stage_runner *r, const struct step_state *state,
     const struct pipeline_pass *x, const struct msg_cursor *at,
     struct net_batch *b, struct err *err)
{
    const struct pipeline *p = &r->job->pipeline;
    const struct data_cursor c = {.epoch = at->epoch,
                                  .shard = at->shard,
                                  .first = at->first,
                                  .count = at->count};
    bool is_inner = x->stage > 0 && x->stage + 1 < p->n_stages;

    if ((is_inner ? loader_keys : loader_train)(r->loader, &c, b, err) != 0)
        return -1;
    if (x->stage > 0)
        b->x = r->value;
    if (x->stage + 1 == p->n_stages &&
        lie_change_labels(
            &state->lie, b, b->n * graph_get_positions(r->job->graph),
            graph_get_outputs(r->job->graph), &r->false_labels, err) != 0)
        return -1;
    return pipeline_decode(p, state->stage.value, x->value, r->value, err);
}

/* Sets *answer to numbers that the net owns, or to NULL. */
static int
compute(struct stage_runner *r, const struct step_state *state,
        const struct pipeline_pass *x, const struct net_batch *b,
        struct net_result *result, const float **answer, struct err *err)
{
    const struct pipeline *p = &r->job->pipeline;
    const bool is_last = x->stage + 1 == p->n_stages;
    struct net *net = get_net(r, x->stage, err);

    if (!net || (is_last ? net_step : net_forward)(
                    net, b, state->params, r->gradient, NULL, result, err) != 0)
        return -1;
    if (x->gradient > 0 &&
        (pipeline_decode(p, state->stage.gradient, x->gradient,
                         net_get_output_gradient(net), err) != 0 ||
         net_backward(net, err) != 0))
        return -1;
    *answer =
        x->is_backward ? net_get_input_gradient(net) : net_get_outputs(net);
    return 0;
}

static void
add_to_sum(struct step_state *state, const float *gradient, size_t n,
           uint32_t samples)
{
    if (state->stage.samples == 0)
        vec_set_scaled(state->push, (float)samples, gradient, n);
    else
        vec_axpy(state->push, (float)samples, gradient, n);
    state->stage.samples += samples;
}

/* A lie comes before the compression.  It needs a copy, for which the value at
 * the cut is no longer needed. */
static void
pack_answer(struct stage_runner *r, struct step_state *state,
            const struct msg_order *o, const float *answer, size_t n)
{
    struct segment all = {.count = n};
    const struct segtab t = {.seg = &all, .n = 1, .n_floats = n};
    struct stage_state *w = &state->stage;

    w->answer = w->packed;
    w->answer_bytes = 0;
    if (n == 0)
        return;
    if (state->lie.kind != LIE_NONE) {
        answer = memcpy(r->value, answer, n * sizeof *answer);
        lie_tell(&state->lie, r->job->seed, o->iteration,
                 &(struct lie_subject){.t = &t, .v = r->value});
    }
    w->answer_bytes = codec_encode(r->job->pipeline.codec, r->memory, 0, 0, n,
                                   answer, w->packed);
}

static int
run_pass(struct stage_runner *r, struct step_state *state,
         const struct msg_order *o, struct msg_push *result, struct err *err)
{
    const struct pipeline *p = &r->job->pipeline;
    const struct pipeline_pass x =
        pipeline_get_pass(p, o->task, o->step[0].count);
    const size_t n_floats = p->stage[x.stage].range.n_floats;
    int64_t start = clock_now_ns();
    const float *answer;
    struct net_result outcome;
    struct net_batch b;

    if (load(r, state, &x, o->step, &b, err) != 0)
        return -1;
    result->times.data_ns = clock_now_ns() - start;
    if (compute(r, state, &x, &b, &outcome, &answer, err) != 0)
        return -1;
    result->loss = outcome.loss;
    if (x.is_backward && !vec_all_finite(r->gradient, n_floats))
        result->norm = NAN;
    if (x.is_backward)
        add_to_sum(state, r->gradient, n_floats, o->step[0].count);
    pack_answer(r, state, o, answer, x.answer);
    return 0;
}

/* ---- the sum ------------------------------------------------------------- */

static int
hand_over(const struct job *j, struct step_state *state,
          const struct msg_order *o, uint64_t samples, struct err *err)
{
    const struct segtab *t = &j->pipeline.stage[o->task / 2].tensors;
    struct stage_state *w = &state->stage;

    if (w->samples != samples)
        return err_set(err, ERR_PROTO,
                       "ORDER: a sum of %llu samples, but this one has %llu",
                       (unsigned long long)samples,
                       (unsigned long long)w->samples);
    vec_scale(state->push, 1.0f / (float)samples, t->n_floats);
    lie_tell(&state->lie, j->seed, o->iteration,
             &(struct lie_subject){.t = t, .v = state->push});
    w->answer = state->push;
    w->answer_bytes = t->n_floats * sizeof(float);
    w->samples = 0;
    return 0;
}

int
stage_run(struct stage_runner *r, struct step_state *state,
          const struct msg_order *o, struct msg_push *result, struct err *err)
{
    int64_t start = clock_now_ns();
    int x;

    *result = (struct msg_push){.iteration = o->iteration,
                                .version = o->version,
                                .n_steps = o->n_steps};
    for (uint32_t i = 0; i < o->n_steps; i++)
        result->samples += o->step[i].count;
    if (allocate(r, state, err) != 0)
        return -1;
    if (o->flags & MSG_ORDER_FRESH)
        state->stage.samples = 0;
    x = o->contribution == EBSP_PUSH_PASS
            ? run_pass(r, state, o, result, err)
            : hand_over(r->job, state, o, result->samples, err);
    result->times.compute_ns = clock_now_ns() - start - result->times.data_ns;
    return x;
}
