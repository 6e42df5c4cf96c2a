/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/network.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "core/step/shared/trainer.h"
#include "data/sets/serialized.h"
#include "net/wire/join.h"

#include <string.h>
#include <unistd.h>

/* ---- set-up -------------------------------------------------------------- */

static int
open_blob(struct network *n, const struct network_setup *s, struct err *err)
{
    struct err why = ERR_INIT;

    n->own_data = serialized_open(s->blob, s->data_hash, &why);
    if (n->own_data)
        return job_take_data(&n->job, n->own_data, &n->augment, err);
    if (why.code != ERR_CONFIG)
        return err_set(err, why.code, "%s", why.text);
    (void)unlink(s->blob);
    return err_set(err, ERR_SYS, "%s; removed: it is sent again the next time",
                   why.text);
}

static int
open_data(struct network *n, const struct network_setup *s, struct err *err)
{
    if (n->own_data)
        return job_take_data(&n->job, n->own_data, &n->augment, err);
    if (s->shared) {
        n->own_data = serialized_attach(JOIN_FD_DATA, s->data_hash, err);
        return n->own_data
                   ? job_take_data(&n->job, n->own_data, &n->augment, err)
                   : -1;
    }
    return s->blob ? open_blob(n, s, err)
                   : job_open_data(&n->job, s->data_dir, &n->own_data,
                                   &n->augment, err);
}

static int
open_net(struct network *n, const struct network_setup *s, struct err *err)
{
    const char *teacher = s->teacher ? s->teacher : n->job.distill.teacher;
    const struct net_options o = {
        .threads = n->threads,
        .device = {s->device, s->python, n->job.devices.has_bfloat16},
        .warm_up = n->job.batch};

    if (objective_init(&n->objective, &n->job,
                       s->ignores_teacher ? NULL : teacher, n->data, &o,
                       err) != 0)
        return -1;
    n->net = objective_new_net(&n->objective, n->job.graph, err);
    return n->net ? 0 : -1;
}

int
network_init(struct network *n, const struct network_setup *setup,
             struct err *err)
{
    memset(n, 0, sizeof *n);
    n->own_data = setup->data;
    n->echo = setup->echo;
    n->threads = setup->threads;
    if (job_parse(&n->job, "job.json", setup->job_dir, setup->job,
                  strlen(setup->job), err) != 0 ||
        (!setup->lent_data && open_data(n, setup, err) != 0))
        return -1;
    n->data = setup->lent_data ? setup->lent_data : n->own_data;
    n->augment = n->job.augment;
    if (shards_init_for(&n->shards, &n->job.assign, n->job.workers, n->data,
                        n->job.seed, err) != 0)
        return -1;
    if (step_batches_init(&n->batches, &n->job, n->data, &n->shards, err) !=
            0 ||
        open_net(n, setup, err) != 0 ||
        step_order_init(&n->order, &n->job, STEP_GRADIENTS, err) != 0)
        return -1;
    if (!n->echo && !setup->device)
        net_warm_up();
    n->order.threads = n->threads;
    stage_runner_init(&n->stages, &n->job, n->batches.v->loader, n->threads);
    return gradient_progress_init(&n->progress, n->order.tensors, err);
}

void
network_release(struct network *n)
{
    shared_trainer_free(n->shared);
    net_free(n->net);
    net_free(n->narrow_net);
    objective_release(&n->objective);
    subnet_release(&n->subnet);
    stage_runner_release(&n->stages);
    step_batches_release(&n->batches);
    shards_release(&n->shards);
    dataset_free(n->own_data);
    gradient_progress_release(&n->progress);
    step_order_release(&n->order);
    job_release(&n->job);
}

/* Returns the tensors of the subnet of this width, or NULL after a failure. */
static const struct segtab *
enter_subnet(struct network *n, double width, struct err *err)
{
    if (!n->narrow_net || n->subnet.width != width) {
        net_free(n->narrow_net);
        n->narrow_net = NULL;
        if (subnet_set(&n->subnet, n->job.graph, &n->job.doc, width, err) == 0)
            n->narrow_net =
                objective_new_net(&n->objective, n->subnet.graph, err);
    }
    return n->narrow_net ? graph_get_segments(n->subnet.graph) : NULL;
}

/* ---- one step ------------------------------------------------------------ */

/* Waits for the parameters below `end`, which are about to be read. */
static int
on_need(void *ctx, size_t end, struct err *err)
{
    struct network *n = ctx;
    int64_t start = clock_now_ns();
    int r = n->flow->need(n->flow->ctx, end, err);

    n->waited_ns += clock_now_ns() - start;
    return r;
}

static void
on_segment(void *ctx, size_t index)
{
    struct network *n = ctx;

    n->flow->final(n->flow->ctx, n->order.state->push,
                   gradient_progress_rise(&n->progress, index));
}

/* Ends a partial gradient at its deadline.  Running statistics never end it,
 * because they may be ready before the loss is. */
static void
on_partial_segment(void *ctx, size_t index)
{
    struct network *n = ctx;
    struct step_order *s = &n->order;
    size_t ready = gradient_progress_rise(&n->progress, index);

    n->is_late |= ready > 0 && s->t->seg[index].kind != SEGMENT_STAT &&
                  clock_now_ns() >= s->deadline_ns;
    if (n->is_late)
        s->missing = s->t->n_floats - ready;
}

static const struct net_batch *
load_next(void *ctx)
{
    struct network *n = ctx;

    return n->next ? step_batches_load_next(&n->batches, n->next,
                                            &n->order.state->lie)
                   : NULL;
}

/* A push counts samples, and a window of a text is correct in part.  Rounding
 * at random keeps the mean right for small mini-batches, too. */
static uint64_t
count_correct(const struct network *n, const struct net_batch *b,
              const struct net_result *r)
{
    const size_t positions = graph_get_positions(n->job.graph);

    return (r->correct + rng_hash(b->key[0], 0, 0) % positions) / positions;
}

/* Adds the share of step i to the result's loss, which is a sum for now. */
static int
compute_step(struct network *n, const float *params, uint32_t i,
             struct err *err)
{
    struct step_order *s = &n->order;
    const struct msg_order *o = s->message;
    struct net *net = o->terms.width > 0 ? n->narrow_net : n->net;
    struct net_progress progress = {.need = on_need,
                                    .load_next = load_next,
                                    .ctx = n,
                                    .is_enough = &n->is_late};
    int64_t start = clock_now_ns(), loaded, waited = n->waited_ns;
    const struct net_batch *b =
        step_batches_take(&n->batches, &o->step[i], &s->state->lie, err);
    struct net_result r;

    if (!b)
        return -1;
    loaded = clock_now_ns();
    n->next = i + 1 < o->n_steps + o->overlap ? &o->step[i + 1]
              : o->next.count > 0             ? &o->next
                                              : NULL;
    if (s->deadline_ns > 0)
        progress.segment = on_partial_segment;
    else if (step_order_may_push_early(s))
        progress.segment = on_segment;
    gradient_progress_clear(&n->progress);
    if (objective_step(&n->objective, net, b, params,
                       step_order_get_gradient(s), n->flow ? &progress : NULL,
                       &r, err) != 0)
        return -1;
    s->result.times.data_ns += loaded - start + r.starved_ns;
    s->result.times.compute_ns +=
        clock_now_ns() - loaded - (n->waited_ns - waited) - r.starved_ns;
    s->result.correct += count_correct(n, b, &r);
    s->result.loss += r.loss * (double)b->n;
    step_order_add_step(s, o->step[i].count);
    return 0;
}

static int
take_step(struct network *n, const float *params, uint32_t i, struct err *err)
{
    struct step_order *s = &n->order;

    if (!n->is_blank)
        return compute_step(n, params, i, err);
    memset(step_order_get_gradient(s), 0, s->t->n_floats * sizeof(float));
    step_order_add_step(s, s->message->step[i].count);
    return 0;
}

/* ---- an order ------------------------------------------------------------ */

static int
take_steps(struct network *n, const float *params, struct err *err)
{
    struct step_order *s = &n->order;
    const struct msg_order *o = s->message;
    int64_t start = s->start_ns;

    n->is_late = false;
    for (uint32_t i = s->result.n_steps; i < o->n_steps; i++) {
        int64_t before = s->result.times.compute_ns;

        if (take_step(n, params, i, err) != 0)
            return -1;
        if (o->terms.limit_ns == 0 || !n->flow)
            continue;
        n->flow->stepped(n->flow->ctx, start,
                         s->result.times.compute_ns - before);
        start = clock_now_ns();
        if (step_order_is_overdue(s, start))
            break;
    }
    if (s->result.samples > 0)
        s->result.loss /= (double)s->result.samples;
    return 0;
}

/* A live worker waits for all that the order needs, and keeps one stage. */
static int
run_stage(struct network *n, struct step_state *state,
          const struct msg_order *o, struct err *err)
{
    if (n->flow)
        stage_runner_keep_only(&n->stages, o->task);
    if ((n->flow && on_need(n, 1, err) != 0) ||
        stage_run(&n->stages, state, o, &n->order.result, err) != 0)
        return -1;
    n->order.result.times.pull_ns = n->waited_ns;
    return 0;
}

static int
run(struct network *n, struct step_state *state, const struct msg_order *o,
    size_t missing, struct err *err)
{
    struct step_order *s = &n->order;
    const struct segtab *subnet = NULL;
    const float *params;

    n->waited_ns = 0;
    if (o->flags & MSG_ORDER_STAGE)
        return run_stage(n, state, o, err);
    if (o->terms.width > 0 && !(subnet = enter_subnet(n, o->terms.width, err)))
        return -1;
    if (n->flow && (n->echo || step_order_reads_params(o)) &&
        on_need(n, s->tensors->n_floats, err) != 0)
        return -1;
    params = step_order_begin(s, state, o, subnet, err);
    if (!params)
        return -1;
    if (o->flags & MSG_ORDER_PARTIAL)
        s->missing = missing;
    if (n->echo)
        step_order_echo(s);
    else if (take_steps(n, params, err) != 0)
        return -1;
    s->result.times.pull_ns = n->waited_ns;
    return step_order_end(s, err);
}

int
network_run(struct network *n, struct step_state *state,
            const struct msg_order *o, size_t missing, struct err *err)
{
    n->flow = NULL;
    return run(n, state, o, missing, err);
}

int
network_run_live(struct network *n, struct step_state *state,
                 const struct msg_order *o, const struct network_flow *flow,
                 struct err *err)
{
    n->flow = flow;
    return run(n, state, o, 0, err);
}

int
network_run_ahead(struct network *n, struct err *err)
{
    const struct msg_order *o = n->order.message;
    const float *params = step_order_begin_ahead(&n->order, err);

    if (!params)
        return -1;
    n->flow = NULL;
    for (uint32_t i = 0; i < o->overlap; i++)
        if (take_step(n, params, o->n_steps + i, err) != 0)
            return -1;
    step_order_end_ahead(&n->order);
    return 0;
}

int
network_run_shared(struct network *n, const struct shared_work *w,
                   struct err *err)
{
    if (!n->shared)
        n->shared = shared_trainer_new(&n->job, n->data, n->threads, err);
    return n->shared ? shared_trainer_run(n->shared, w, err) : -1;
}
