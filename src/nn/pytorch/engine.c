/* SPDX-License-Identifier: Apache-2.0 */
/* The engine that computes with PyTorch, in a Python process of its own.
 *
 * The caller's vectors lie anywhere, so this side copies between them and
 * shared memory that the device has pinned.  It does so piece by piece while
 * the device computes: the first layers run while the parameters of the last
 * ones are copied, and the other way round for the gradient. */
#include "nn/engine.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "nn/pytorch/describe.h"
#include "nn/pytorch/process.h"

#include <string.h>

struct pytorch {
    struct net net;
    struct pytorch_process process;
    struct segtab tensors;        /* of the layers */
    uint32_t place;               /* of the mini-batch that was sent last */
    const struct net_batch *next; /* that one, if no call has used it yet */
    struct net_call call;         /* the last one */
};

static void
tell(const struct pytorch *p, enum pytorch_packet_kind kind, size_t index,
     size_t count, bool detail)
{
    pytorch_process_send(&p->process,
                         (struct pytorch_packet){.kind = kind,
                                                 .index = (uint32_t)index,
                                                 .count = count,
                                                 .detail = detail});
}

static int
receive(struct pytorch *p, struct pytorch_packet *packet, struct err *err)
{
    if (pytorch_process_receive(&p->process, packet, err) == 0)
        return 0;
    return err_wrap(err, "device %s", p->net.o.device.name);
}

static float *
get_vector(const struct pytorch *p, enum pytorch_region r)
{
    return (float *)(void *)p->process.region[r].base;
}

/* Returns where a tensor begins, or where the last one ends. */
static size_t
get_offset(const struct pytorch *p, size_t i)
{
    return i < p->tensors.n ? p->tensors.seg[i].offset : p->tensors.n_floats;
}

static size_t
count_outputs(const struct pytorch *p, size_t n_samples)
{
    return n_samples * graph_get_positions(p->net.graph) *
           (size_t)graph_get_outputs(p->net.graph);
}

/* ---- to the device ------------------------------------------------------- */

static int
send_batch(struct pytorch *p, const struct net_batch *b, struct err *err)
{
    const struct graph *g = p->net.graph;
    bool has_targets = graph_get_loss(g) == LOSS_MSE && b->target;
    size_t keys = b->n * sizeof *b->key;
    size_t samples = b->n * shape_count(graph_get_input(g)) * sizeof *b->x;
    size_t answers = has_targets
                         ? count_outputs(p, b->n) * sizeof *b->target
                         : b->n * graph_get_positions(g) * sizeof *b->label;
    char *to;

    p->place = (p->place + 1) % PYTORCH_PLACES;
    to = pytorch_process_reserve(&p->process, PYTORCH_SAMPLES + p->place,
                                 keys + samples + answers, err);
    if (!to)
        return -1;
    if (b->key)
        memcpy(to, b->key, keys);
    memcpy(to + keys, net_reads_tokens(&p->net) ? (const void *)b->token : b->x,
           samples);
    memcpy(to + keys + samples,
           has_targets ? (const void *)b->target : b->label, answers);
    tell(p, PYTORCH_BATCH, p->place, b->n, has_targets);
    return 0;
}

static int
await_params(const struct pytorch *p, size_t end, struct err *err)
{
    const struct net_progress *progress = p->call.progress;

    return progress && progress->need ? progress->need(progress->ctx, end, err)
                                      : 0;
}

/* If the parameters do not come, the device goes on with the old ones, and its
 * result is dropped. */
static int
send_params(const struct pytorch *p, struct err *err)
{
    int r = 0;

    for (size_t i = 0, end; i < p->tensors.n; i = end) {
        size_t first = get_offset(p, i), last;

        end = pytorch_end_piece(&p->tensors, i);
        last = get_offset(p, end);
        if (r == 0 && (r = await_params(p, last, err)) == 0)
            memcpy(get_vector(p, PYTORCH_PARAMS) + first,
                   p->call.params + first, (last - first) * sizeof(float));
        tell(p, PYTORCH_PIECE, i, 0, false);
    }
    return r == 0 ? await_params(p, p->net.graph->segments.n_floats, err) : -1;
}

/* Returns when that was done, or 0.  A failure comes again in the next call. */
static int64_t
send_next_batch(struct pytorch *p)
{
    const struct net_progress *progress = p->call.progress;
    const struct net_batch *b = progress && progress->load_next
                                    ? progress->load_next(progress->ctx)
                                    : NULL;

    if (!b || send_batch(p, b, NULL) != 0)
        return 0;
    p->next = b;
    return clock_now_ns();
}

/* ---- from the device ----------------------------------------------------- */

static void
take_gradient(const struct pytorch *p, size_t i)
{
    const struct net_progress *progress = p->call.progress;
    size_t end = pytorch_end_piece(&p->tensors, i), first = get_offset(p, i);

    memcpy(p->call.grads + first, get_vector(p, PYTORCH_GRADS) + first,
           (get_offset(p, end) - first) * sizeof(float));
    while (progress && progress->segment && end-- > i)
        progress->segment(progress->ctx, end);
}

/* Takes the pieces of the gradient that come before DONE. */
static int
await_done(struct pytorch *p, struct pytorch_packet *done, struct err *err)
{
    while (receive(p, done, err) == 0) {
        if (done->kind == PYTORCH_DONE)
            return 0;
        if (done->kind != PYTORCH_PIECE || done->index >= p->tensors.n ||
            !p->call.grads)
            return err_set(err, ERR_BUG, "packet %u of Python", done->kind);
        take_gradient(p, done->index);
    }
    return -1;
}

static int
finish_call(struct pytorch *p, bool ends_step, struct err *err)
{
    int64_t loaded_ns = ends_step ? send_next_batch(p) : 0;
    struct pytorch_packet done;

    if (await_done(p, &done, err) != 0)
        return -1;
    *p->call.result = (struct net_result){
        .loss = done.loss,
        .correct = done.count,
        .starved_ns = loaded_ns > done.detail ? loaded_ns - done.detail : 0};
    return 0;
}

/* ---- the table ----------------------------------------------------------- */

static int
open_pytorch(struct net *net, struct err *err)
{
    struct pytorch *p = (struct pytorch *)net;
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    struct pytorch_packet done;
    char *to = NULL;

    p->tensors = graph_get_layer_segments(net->graph);
    if (pytorch_describe(&text, net->graph, &net->o, err) == 0 &&
        pytorch_process_start(&p->process, net->o.device.python,
                              p->tensors.n_floats * sizeof(float), err) == 0)
        to = pytorch_process_reserve(&p->process, PYTORCH_OUTPUTS, text.len,
                                     err);
    if (to) {
        memcpy(to, text.data, text.len);
        tell(p, PYTORCH_OPEN, 0, text.len, false);
    }
    buf_release(&text);
    return to ? await_done(p, &done, err) : -1;
}

static void
close_pytorch(struct net *net)
{
    pytorch_process_end(&((struct pytorch *)net)->process);
}

static int
reserve_outputs(struct pytorch *p, struct net_leftovers *to, struct err *err)
{
    size_t n = p->call.batch->n, n_floats = count_outputs(p, n);
    double *losses = (double *)(void *)pytorch_process_reserve(
        &p->process, PYTORCH_OUTPUTS,
        n * sizeof(double) + 2 * n_floats * sizeof(float), err);
    float *outputs;

    if (!losses)
        return -1;
    outputs = (float *)(void *)(losses + n);
    *to = (struct net_leftovers){.losses = losses,
                                 .outputs = outputs,
                                 .output_gradient = outputs + n_floats};
    return 0;
}

static int
run(struct net *net, const struct net_call *c, struct err *err)
{
    static const enum pytorch_packet_kind kinds[] = {
        [NET_EVAL] = PYTORCH_EVAL,
        [NET_EVAL_AGAIN] = PYTORCH_EVAL_AGAIN,
        [NET_STEP] = PYTORCH_STEP,
        [NET_FORWARD] = PYTORCH_FORWARD};
    struct pytorch *p = (struct pytorch *)net;
    size_t n_others = net->graph->segments.n_floats - p->tensors.n_floats;
    bool is_sent = c->batch == p->next;
    bool wants_outputs =
        c->kind != NET_STEP && (net->o.is_open || !net_reads_tokens(net));
    struct net_leftovers left = {0};

    p->call = *c;
    p->next = NULL;
    if ((!is_sent && send_batch(p, c->batch, err) != 0) ||
        (wants_outputs && reserve_outputs(p, &left, err) != 0))
        return -1;
    if (c->grads) /* of the tensors that no layer reads */
        memset(c->grads + p->tensors.n_floats, 0, n_others * sizeof(float));
    tell(p, kinds[c->kind], p->place, 0, wants_outputs);
    if (c->kind != NET_EVAL_AGAIN && send_params(p, err) != 0) {
        p->call.progress = NULL;
        (void)finish_call(p, false, &(struct err)ERR_INIT);
        return -1;
    }
    if (finish_call(p, c->kind == NET_STEP, err) != 0)
        return -1;
    net->last = left;
    return 0;
}

static int
backward(struct net *net, struct err *err)
{
    struct pytorch *p = (struct pytorch *)net;

    tell(p, PYTORCH_BACKWARD, 0, 0, false);
    return finish_call(p, true, err);
}

const struct net_engine net_pytorch_engine = {.size = sizeof(struct pytorch),
                                              .open = open_pytorch,
                                              .close = close_pytorch,
                                              .run = run,
                                              .backward = backward};
