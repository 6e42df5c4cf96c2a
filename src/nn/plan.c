/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/plan.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "nn/cpu/par.h"

#include <string.h>
#include <time.h>

/* Finds the only reader of each value, if it has just one. */
static void
find_readers(struct plan *p)
{
    const struct graph *g = p->graph;

    for (size_t i = p->first; i < p->end; i++) {
        const struct layer *l = &g->layer[i];

        for (size_t k = 0; k < l->n_in; k++)
            if (l->in[k] > 0 && g->layer[l->in[k] - 1].n_readers == 1)
                p->reader[l->in[k]] = l;
    }
}

static int
set_input(struct plan *p, struct err *err)
{
    const struct shape *s = graph_get_cut(p->graph, p->first);
    const int64_t dim[4] = {(int64_t)p->n, s->dim[0], s->dim[1], s->dim[2]};
    const int64_t rows[2] = {(int64_t)p->rows, s->dim[1]};
    const bool is_rows = shape_is_sequence(s);
    struct value *v = &p->value[p->first];
    const struct dnn_layout *layout;

    v->wants_grad = p->training && p->has_input_gradient;
    v->data.place = (struct place){PLACE_INPUT, 0};
    if (dnn_layout(p->dnn, &layout, is_rows ? 2 : s->n_dims + 1,
                   is_rows ? rows : dim, DNN_PLAIN, err) != 0)
        return -1;
    return plan_view(p, &v->data, layout, &v->data, err);
}

static bool
has_loss(const struct plan *p)
{
    return p->end == p->graph->n;
}

/* A stage without the loss gives its last value to the caller. */
static int
give_outputs(struct plan *p, struct err *err)
{
    const struct layer *last = &p->graph->layer[p->end - 1];

    return plan_as_plain(p, last, &plan_out(p, last)->data, &p->outputs, err);
}

/* It takes the gradient of that value from the caller. */
static int
take_gradient(struct plan *p, struct err *err)
{
    const struct layer *last = &p->graph->layer[p->end - 1];

    if (plan_new_tensor(p, p->outputs.layout, &p->output_gradient, err) != 0)
        return -1;
    return plan_grad_add(p, last, plan_out(p, last), &p->output_gradient, false,
                         err);
}

static int
give_input_gradient(struct plan *p, struct err *err)
{
    const struct value *v = &p->value[p->first];

    return plan_as(p, &p->graph->layer[p->first], &v->grad, v->data.layout,
                   &p->input_gradient, err);
}

static int
build_forward(struct plan *p, struct err *err)
{
    for (size_t i = p->first; i < p->end; i++) {
        const struct layer *l = &p->graph->layer[i];
        struct value *out = plan_out(p, l);

        out->producer = l;
        out->wants_grad = p->training && l->n_seg > 0 && !l->frozen;
        for (size_t k = 0; k < l->n_in; k++)
            out->wants_grad |= plan_in(p, l, k)->wants_grad;
        if (l->type->forward(p, l, err) != 0)
            return err_wrap(err, "layer \"%s\"", l->name);
        p->layout[i] =
            l->type->is_loss ? "-" : dnn_layout_name(out->data.layout);
    }
    if (!has_loss(p) && give_outputs(p, err) != 0)
        return -1;
    p->n_forward = p->n_ops;
    return 0;
}

static int
build_backward(struct plan *p, struct err *err)
{
    if (!has_loss(p) && take_gradient(p, err) != 0)
        return -1;
    for (size_t i = p->end; i-- > p->first;) {
        const struct layer *l = &p->graph->layer[i];

        if (plan_out(p, l)->wants_grad && l->type->backward(p, l, err) != 0)
            return err_wrap(err, "layer \"%s\"", l->name);
    }
    return p->has_input_gradient ? give_input_gradient(p, err) : 0;
}

/* A layer without segments reads only those of earlier ones, which are there.
 */
static void
find_params(struct plan *p)
{
    const struct segtab *t = &p->graph->segments;

    for (size_t i = 0; i < p->n_ops; i++) {
        struct op *o = &p->op[i];
        size_t end = o->layer->seg + o->layer->n_seg;

        for (size_t k = 0; k < o->n_places; k++)
            if (o->place[k].kind == PLACE_PARAMS && o->layer->n_seg > 0)
                o->params_end = t->seg[end - 1].offset + t->seg[end - 1].count -
                                p->range.offset;
    }
}

/* Frees what only building the plan needs. */
static void
end_build(struct plan *p)
{
    for (size_t i = 0; i < p->n_descs; i++)
        dnn_desc_free(p->desc[i]);
    mem_free(p->desc);
    mem_free(p->state);
    mem_free(p->value);
    mem_free(p->reader);
    p->desc = NULL;
    p->n_descs = 0;
    p->state = NULL;
    p->value = NULL;
    p->reader = NULL;
}

/* Builds a plan like `wanted`, which has only graph, dnn, sizes and mode. */
static struct plan *
build(struct plan wanted, struct err *err)
{
    const struct graph *graph = wanted.graph;
    struct plan *p = mem_alloc(1, sizeof *p);

    if (!p) {
        err_nomem(err);
        return NULL;
    }
    *p = wanted;
    if (p->end == 0)
        p->end = graph->n;
    p->range = graph_get_range(graph, p->first, p->end);
    /* The loss of a sequence works in stretches only with the layer before it.
     */
    p->is_open |= !has_loss(p) || p->first + 1 == graph->n;
    p->simd = simd_choose();
    p->rows = p->n * p->positions;
    p->forward = p->training ? DNN_TRAINING : DNN_INFERENCE;
    p->images = plan_choose_images(graph);
    p->value = mem_alloc(graph->n + 1, sizeof *p->value);
    p->reader = mem_alloc(graph->n + 1, sizeof *p->reader);
    p->state = mem_alloc(graph->n, sizeof *p->state);
    p->layout = mem_alloc(graph->n, sizeof *p->layout);
    p->losses = mem_alloc(p->n, sizeof *p->losses);
    if (!p->value || !p->reader || !p->state || !p->layout || !p->losses) {
        err_nomem(err);
        goto fail;
    }
    find_readers(p);
    if (set_input(p, err) != 0 || build_forward(p, err) != 0 ||
        (p->training && build_backward(p, err) != 0) ||
        plan_lay_out(p, err) != 0)
        goto fail;
    find_params(p);
    end_build(p);
    return p;
fail:
    plan_free(p);
    return NULL;
}

struct plan *
plan_new_for(const struct graph *graph, struct dnn *dnn, size_t n,
             bool training, const struct net_options *o, struct err *err)
{
    return build((struct plan){.graph = graph,
                               .dnn = dnn,
                               .n = n,
                               .positions = graph_get_positions(graph),
                               .training = training,
                               .first = o->first,
                               .end = o->end,
                               .is_open = o->is_open,
                               .has_input_gradient = o->has_input_gradient},
                 err);
}

struct plan *
plan_new(const struct graph *graph, struct dnn *dnn, size_t n, bool training,
         struct err *err)
{
    return plan_new_for(graph, dnn, n, training, &(struct net_options){0}, err);
}

struct plan *
plan_new_generating(const struct graph *graph, struct dnn *dnn,
                    size_t positions, struct err *err)
{
    return build((struct plan){.graph = graph,
                               .dnn = dnn,
                               .n = 1,
                               .positions = positions,
                               .generating = true},
                 err);
}

void
plan_free(struct plan *p)
{
    if (!p)
        return;
    end_build(p);
    for (size_t i = 0; i < p->n_ops; i++) {
        dnn_primitive_free(p->op[i].primitive);
        mem_free(p->op[i].ctx);
    }
    for (size_t i = 0; i < p->n_bindings; i++)
        dnn_memory_free(p->binding[i].mem);
    mem_free(p->op);
    mem_free(p->buffer);
    mem_free(p->binding);
    mem_free(p->layout);
    mem_free(p->losses);
    mem_free(p);
}

static size_t
place_offset(const struct plan *p, struct place at)
{
    return at.kind == PLACE_ARENA ? p->buffer[at.at].offset
                                  : at.at * sizeof(float);
}

void *
plan_at(const struct plan *p, struct place place)
{
    return p->base[place.kind] + place_offset(p, place);
}

/* Gives the memory objects of one kind their addresses. */
static int
rebind(struct plan *p, enum place_kind kind, const void *base, struct err *err)
{
    /* oneDNN has one type for memory that it reads and that it writes. */
    char *b = (char *)(uintptr_t)base;

    if (p->base[kind] == b)
        return 0;
    p->base[kind] = NULL; /* unknown until all are set */
    for (size_t i = 0; i < p->n_bindings; i++) {
        const struct binding *x = &p->binding[i];

        if (x->place.kind == kind &&
            dnn_memory_set(x->mem, b + place_offset(p, x->place), err) != 0)
            return -1;
    }
    p->base[kind] = b;
    return 0;
}

/* Clears what no operation writes: gaps and frozen segments. */
static void
zero_rest(const struct plan *p, float *v)
{
    const struct segtab *t = &p->graph->segments;

    for (size_t i = p->range.seg; i < p->range.seg + p->range.n_seg; i++) {
        const struct segment *s = &t->seg[i];
        const size_t written = s->frozen ? 0 : s->count;

        memset(v + (s->offset - p->range.offset) + written, 0,
               (segtab_get_span(t, i) - written) * sizeof *v);
    }
}

/* Waits for the parameters below `end`, unless that is done. */
static int
need(struct plan *p, size_t end, struct err *err)
{
    if (!p->progress || !p->progress->need || end <= p->n_arrived)
        return 0;
    p->n_arrived = end;
    return p->progress->need(p->progress->ctx, end, err);
}

int64_t
plan_clock_ns(void)
{
    struct timespec t;

    clock_gettime(
        par_get_threads() == 1 ? CLOCK_THREAD_CPUTIME_ID : CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * NS_PER_S + t.tv_nsec;
}

void
plan_keep_best(const struct plan *p, int64_t *best_ns)
{
    for (size_t i = 0; i < p->n_ran; i++)
        if (p->spent_ns[i] > 0 &&
            (best_ns[i] == 0 || p->spent_ns[i] < best_ns[i]))
            best_ns[i] = p->spent_ns[i];
}

static int
run_op(const struct plan *p, const struct op *o)
{
    if (!o->run)
        return dnn_run(p->dnn, o->primitive, o->bound, o->n_places);
    o->run(p, o);
    return o->status ? *o->status : 0;
}

static int
start_run(struct plan *p, char *arena, const struct net_batch *b,
          const float *params, float *grads,
          const struct net_progress *progress, struct net_result *result,
          struct err *err)
{
    if (rebind(p, PLACE_ARENA, arena, err) != 0 ||
        rebind(p, PLACE_INPUT, b->x, err) != 0 ||
        rebind(p, PLACE_PARAMS, params, err) != 0 ||
        rebind(p, PLACE_GRADS, grads, err) != 0)
        return -1;
    p->batch = b;
    p->result = result;
    p->progress = progress;
    p->n_arrived = 0;
    memset(p->losses, 0, p->n * sizeof *p->losses);
    if (result)
        *result = (struct net_result){0};
    if (grads)
        zero_rest(p, grads);
    return 0;
}

/* Runs operations first .. end - 1. */
static int
run_ops(struct plan *p, size_t first, size_t end, struct err *err)
{
    const struct net_progress *progress = p->progress;

    for (size_t i = first; i < end; i++) {
        const struct op *o = &p->op[i];
        int64_t start;

        p->n_ran = i;
        if (p->stop && p->stop(p->stop_ctx))
            return 0;
        start = p->spent_ns ? plan_clock_ns() : 0;

        if (need(p, o->params_end, err) != 0)
            return -1;
        if (dnn_check(run_op(p, o), o->what, err) != 0)
            return err_wrap(err, "layer \"%s\"", o->layer->name);
        if (p->spent_ns)
            p->spent_ns[i] = plan_clock_ns() - start;
        for (size_t k = o->n_done; progress && progress->segment && k-- > 0;)
            progress->segment(progress->ctx, o->done + k);
        if (progress && progress->is_enough && *progress->is_enough)
            break;
    }
    p->n_ran = end;
    /* Wait for the rest, too: gaps that no operation reads. */
    return need(p, p->range.n_floats, err);
}

int
plan_run(struct plan *p, char *arena, const struct net_batch *b,
         const float *params, float *grads, const struct net_progress *progress,
         struct net_result *result, struct err *err)
{
    if (start_run(p, arena, b, params, grads, progress, result, err) != 0)
        return -1;
    return run_ops(p, 0, p->n_ops, err);
}

int
plan_run_forward(struct plan *p, char *arena, const struct net_batch *b,
                 const float *params, float *grads,
                 const struct net_progress *progress, struct net_result *result,
                 struct err *err)
{
    if (start_run(p, arena, b, params, grads, progress, result, err) != 0)
        return -1;
    return run_ops(p, 0, p->n_forward, err);
}

int
plan_run_backward(struct plan *p, struct err *err)
{
    return run_ops(p, p->n_forward, p->n_ops, err);
}
