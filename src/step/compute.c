/* SPDX-License-Identifier: Apache-2.0 */
#include "step/compute.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "data/serialized.h"
#include "wire/join.h"

#include <ebsp/policy.h>

#include <string.h>
#include <unistd.h>

#define ECHO_RATIO 1e-3f

static int
open_blob(struct compute *c, const struct compute_setup *s, struct err *err)
{
    struct err why = ERR_INIT;

    c->data = serialized_open(s->blob, s->data_hash, &why);
    if (c->data)
        return job_take_data(&c->job, c->data, &c->augment, err);
    if (why.code != ERR_CONFIG)
        return err_set(err, why.code, "%s", why.text);
    (void)unlink(s->blob);
    return err_set(err, ERR_SYS, "%s; removed: it is sent again the next time",
                   why.text);
}

static int
open_data(struct compute *c, const struct compute_setup *s, struct err *err)
{
    if (s->shared) {
        c->data = serialized_attach(JOIN_FD_DATA, s->data_hash, err);
        return c->data ? job_take_data(&c->job, c->data, &c->augment, err) : -1;
    }
    return s->blob ? open_blob(c, s, err)
                   : job_open_data(&c->job, s->data_dir, &c->data, &c->augment,
                                   err);
}

/* Both regions have the size of the coordinator's network.  The worker's own
 * may differ, which the coordinator finds out from READY. */
int
compute_attach(struct compute *c, int params_fd, int push_fd, struct err *err)
{
    if (shm_attach(&c->published, params_fd, SHM_PEERS_READ, err) != 0 ||
        shm_attach(&c->contribution, push_fd, SHM_PEERS_WRITE, err) != 0)
        return -1;
    if (c->contribution.n_bytes < c->t->n_floats * sizeof(float))
        return err_set(err, ERR_PROTO, "too little memory is shared");
    c->push = (float *)(void *)c->contribution.base;
    return 0;
}

int
compute_init(struct compute *c, const struct compute_setup *setup,
             struct err *err)
{
    struct net_options o = {.threads = setup->threads};
    int r;

    memset(c, 0, sizeof *c);
    c->published = c->contribution = SHM_NONE;
    c->echo = setup->echo;
    c->threads = setup->threads;
    r = job_parse(&c->job, "job.json", setup->job_dir, setup->job,
                  strlen(setup->job), err);
    if (r == 0)
        r = open_data(c, setup, err);
    if (r != 0)
        return -1;
    c->t = graph_get_segments(c->job.graph);
    if (shards_init_for(&c->shards, &c->job.assign, c->job.workers, c->data,
                        c->job.seed, err) != 0)
        return -1;
    c->loader = loader_new(c->data, &c->shards, &c->augment, c->job.seed, err);
    c->net = c->loader ? net_new(c->job.graph, &o, err) : NULL;
    if (!c->net || gradient_progress_init(&c->progress, c->t, err) != 0 ||
        compressor_init(&c->compressor, &c->job, err) != 0)
        return -1;
    return setup->shared ? compute_attach(c, JOIN_FD_PARAMS, JOIN_FD_PUSH, err)
                         : 0;
}

void
compute_release(struct compute *c)
{
    net_free(c->net);
    net_free(c->narrow_net);
    subnet_release(&c->subnet);
    loader_free(c->loader);
    shards_release(&c->shards);
    dataset_free(c->data);
    worker_model_release(&c->model);
    if (!compute_is_shared(c))
        mem_free(c->push);
    gradient_progress_release(&c->progress);
    shm_release(&c->published);
    shm_release(&c->contribution);
    mem_free(c->own);
    mem_free(c->grad);
    compressor_release(&c->compressor);
    job_release(&c->job);
}

bool
compute_is_shared(const struct compute *c)
{
    return c->contribution.base != NULL;
}

const struct segtab *
compute_get_table(const struct compute *c)
{
    return c->is_narrow ? graph_get_segments(c->subnet.graph) : c->t;
}

static int
need(struct compute *c, float **v, struct err *err)
{
    return vec_need(v, c->t->n_floats, err);
}

float *
compute_own(struct compute *c, struct err *err)
{
    if (need(c, &c->own, err) != 0)
        return NULL;
    c->params = c->own;
    return c->own;
}

int
compute_use_slot(struct compute *c, uint32_t slot, struct err *err)
{
    size_t stride = shm_stride(c->t->n_floats * sizeof(float));

    if (!c->published.base || slot >= c->published.n_bytes / stride)
        return err_set(err, ERR_PROTO, "no slot %u of parameters", slot);
    c->params =
        (const float *)(const void *)(c->published.base + slot * stride);
    return 0;
}

/* Waits for the parameters below `end`, which are about to be read. */
static int
on_need(void *ctx, size_t end, struct err *err)
{
    struct compute *c = ctx;
    int64_t start = clock_now_ns();
    int r = c->flow->need(c->flow->ctx, end, err);

    c->waited_ns += clock_now_ns() - start;
    return r;
}

static void
on_segment(void *ctx, size_t index)
{
    struct compute *c = ctx;

    c->flow->final(c->flow->ctx, c->push,
                   gradient_progress_rise(&c->progress, index));
}

/* Statistics may be ready before the loss is. */
static void
on_partial(void *ctx, size_t index)
{
    struct compute *c = ctx;
    size_t ready = gradient_progress_rise(&c->progress, index);

    c->is_late |= ready > 0 && c->t->seg[index].kind != SEGMENT_STAT &&
                  clock_now_ns() >= c->deadline_ns;
    if (c->is_late)
        c->missing = c->t->n_floats - ready;
}

static int
one_step(struct compute *c, const struct msg_cursor *at, float *grad,
         bool is_final, struct msg_push *stats, struct err *err)
{
    struct net_progress progress = {.need = on_need,
                                    .segment = is_final ? on_segment : NULL,
                                    .ctx = c,
                                    .is_enough = &c->is_late};
    struct data_cursor cursor = {.epoch = at->epoch,
                                 .shard = at->shard,
                                 .first = at->first,
                                 .count = at->count};
    struct net_batch b;
    struct net_result r;
    int64_t start = clock_now_ns(), loaded, waited = c->waited_ns;

    if (loader_train(c->loader, &cursor, &b, err) != 0)
        return -1;
    loaded = clock_now_ns();
    if (c->deadline_ns > 0)
        progress.segment = on_partial;
    gradient_progress_clear(&c->progress);
    if (net_step(c->is_narrow ? c->narrow_net : c->net, &b, c->params, grad,
                 c->flow ? &progress : NULL, &r, err) != 0)
        return -1;
    stats->times.data_ns += loaded - start;
    stats->times.compute_ns +=
        clock_now_ns() - loaded - (c->waited_ns - waited);
    stats->samples += at->count;
    stats->n_steps++;
    stats->correct += r.correct;
    stats->loss += r.loss * (double)at->count;
    return 0;
}

void
compute_reset(struct compute *c)
{
    worker_model_reset_optim(&c->model);
    residual_clear(&c->compressor.residual);
}

/* Moves as much memory as the cheapest contribution: reads all parameters,
 * writes all of the contribution. */
static void
echo(struct compute *c, const struct msg_order *o, float *to,
     struct msg_push *stats)
{
    int64_t start = clock_now_ns();

    vec_set_scaled(to, ECHO_RATIO, c->params, compute_get_table(c)->n_floats);
    for (uint32_t i = 0; i < o->n_steps; i++)
        stats->samples += o->step[i].count;
    stats->n_steps = o->n_steps;
    stats->loss = stats->norm = 1; /* unknown and not used */
    stats->times.compute_ns = clock_now_ns() - start;
    stats->times.pull_ns = c->waited_ns;
}

/* Are its gradients added up?  With a limit always: a replay orders only the
 * steps that were done, and must round alike. */
static bool
is_summed(const struct msg_order *o)
{
    return o->n_steps > 1 || o->terms.limit_ns > 0;
}

/* A subnet has other units in each order, so nothing of a model lasts. */
static int
enter_subnet(struct compute *c, double width, struct err *err)
{
    worker_model_release(&c->model);
    if (!c->narrow_net || c->subnet.width != width) {
        net_free(c->narrow_net);
        c->narrow_net = NULL;
        if (subnet_set(&c->subnet, c->job.graph, &c->job.doc, width, err) == 0)
            c->narrow_net = net_new(c->subnet.graph,
                                    &(struct net_options){c->threads}, err);
    }
    c->is_narrow = c->narrow_net != NULL;
    return c->is_narrow ? 0 : -1;
}

/* Allocates what the order needs, and brings the model up to date. */
static int
prepare(struct compute *c, const struct msg_order *o, struct err *err)
{
    bool is_local = o->contribution != EBSP_PUSH_GRADIENT;
    bool needs_all = is_local || c->echo || (o->flags & MSG_ORDER_TERMS);

    if (need(c, &c->push, err) != 0 ||
        ((is_local || is_summed(o)) && need(c, &c->grad, err) != 0) ||
        (needs_all && c->flow && on_need(c, c->t->n_floats, err) != 0) ||
        worker_model_begin(&c->model, compute_get_table(c), o, &c->params,
                           err) != 0)
        return -1;
    if (!is_local || c->model.optim)
        return 0;
    c->model.optim = optim_new(&c->job.optim, compute_get_table(c), err);
    return c->model.optim ? 0 : -1;
}

/* Step i moves the model, or adds its gradient to the contribution. */
static int
take_step(struct compute *c, const struct msg_order *o, uint32_t i,
          struct msg_push *stats, struct err *err)
{
    bool is_local = o->contribution != EBSP_PUSH_GRADIENT;
    float count = (float)o->step[i].count;
    int64_t start;

    if (!is_local && !is_summed(o))
        return one_step(c, o->step, c->push,
                        !compressor_is_for(&c->compressor, o), stats, err);
    if (one_step(c, &o->step[i], c->grad, false, stats, err) != 0)
        return -1;
    start = clock_now_ns();
    if (c->replica)
        replica_step(c->replica, c->grad, o->lr);
    else if (is_local)
        optim_update(c->model.optim, c->model.now, c->grad, o->lr);
    else if (i == 0)
        vec_set_scaled(c->push, count, c->grad, c->t->n_floats);
    else
        vec_axpy(c->push, count, c->grad, c->t->n_floats);
    stats->times.compute_ns += clock_now_ns() - start;
    return 0;
}

static int
take_steps(struct compute *c, const struct msg_order *o, struct msg_push *stats,
           struct err *err)
{
    int64_t first = clock_now_ns(), start = first;

    c->is_late = false;
    c->deadline_ns =
        o->flags & MSG_ORDER_PARTIAL ? first + o->terms.limit_ns : 0;
    if (c->flow || c->deadline_ns == 0)
        c->missing = 0;
    for (uint32_t i = 0; i < o->n_steps; i++) {
        int64_t before = stats->times.compute_ns;

        if (take_step(c, o, i, stats, err) != 0)
            return -1;
        if (o->terms.limit_ns == 0 || !c->flow)
            continue;
        c->flow->stepped(c->flow->ctx, start, stats->times.compute_ns - before);
        start = clock_now_ns();
        if (start - first >= o->terms.limit_ns)
            break;
    }
    return 0;
}

static void
put_levels(struct compute *c)
{
    for (const struct segment *s = c->t->seg; s < c->t->seg + c->t->n; s++)
        if (s->kind == SEGMENT_STAT)
            memcpy(c->push + s->offset, c->model.now + s->offset,
                   s->count * sizeof *c->push);
}

static int
move_replica(struct compute *c, const struct msg_order *o,
             struct msg_push *stats, struct err *err)
{
    int64_t start = clock_now_ns();

    c->params = replica_load(c->replica);
    if (need(c, &c->grad, err) != 0)
        return -1;
    if (c->echo) {
        echo(c, o, c->grad, stats);
        replica_step(c->replica, c->grad, o->lr);
        return 0;
    }
    if (take_steps(c, o, stats, err) != 0)
        return -1;
    stats->loss /= (double)stats->samples;
    stats->norm = stats->distance = replica_measure(c->replica);
    stats->times.compute_ns = clock_now_ns() - start - stats->times.data_ns;
    return 0;
}

static int
execute(struct compute *c, const struct msg_order *o, struct msg_push *stats,
        struct err *err)
{
    size_t n = c->t->n_floats;
    int64_t start;

    *stats = (struct msg_push){.iteration = o->iteration,
                               .version = o->version,
                               .is_long = o->flags & MSG_ORDER_TERMS};
    if (o->contribution == EBSP_PUSH_LOCAL)
        stats->flags = MSG_PUSH_STAYS;
    if (c->replica)
        return move_replica(c, o, stats, err);
    if (prepare(c, o, err) != 0)
        return -1;
    if (c->echo) {
        echo(c, o, c->push, stats);
        return compressor_run(&c->compressor, o, c->push, n, err);
    }
    if (take_steps(c, o, stats, err) != 0)
        return -1;
    start = clock_now_ns();
    if (o->contribution != EBSP_PUSH_GRADIENT)
        stats->distance = worker_model_end(&c->model, compute_get_table(c),
                                           o->contribution, c->push);
    else if (is_summed(o))
        vec_scale(c->push, 1.0f / (float)stats->samples, n);
    if (o->contribution == EBSP_PUSH_DELTA && (o->flags & MSG_ORDER_LEVELS))
        put_levels(c);
    memset(c->push, 0, c->missing * sizeof *c->push);
    stats->missing = c->missing;
    if (compressor_run(&c->compressor, o, c->push, n, err) != 0)
        return -1;
    if (stats->samples > 0)
        stats->loss /= (double)stats->samples;
    stats->norm = optim_norm(compute_get_table(c), c->push);
    stats->times.compute_ns += clock_now_ns() - start;
    stats->times.pull_ns = c->waited_ns;
    return 0;
}

int
compute_order(struct compute *c, const struct msg_order *o,
              const struct compute_flow *flow, struct msg_push *stats,
              const float **push, struct err *err)
{
    int r;

    c->flow = flow;
    c->waited_ns = 0;
    c->is_narrow = false;
    if (o->terms.width > 0 && enter_subnet(c, o->terms.width, err) != 0)
        return -1;
    r = execute(c, o, stats, err);
    *push = c->push;
    if (c->is_narrow) {
        worker_model_release(&c->model);
        c->params = NULL;
    }
    return r;
}
