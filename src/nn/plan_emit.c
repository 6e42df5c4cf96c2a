/* SPDX-License-Identifier: Apache-2.0 */
/* Appends tensors and operations to a plan. */
#include "nn/plan.h"

#include "base/err.h"
#include "base/mem.h"
#include "nn/cpu/reorder.h"

#include <string.h>

/* Makes room for one more element of an array. */
static int
grow(void *array, size_t n, size_t *cap, size_t size, struct err *err)
{
    void **a = array, *p;
    size_t more = *cap ? 2 * *cap : 64;

    if (n < *cap)
        return 0;
    p = mem_resize(*a, *cap, more, size);
    if (!p)
        return err_nomem(err);
    *a = p;
    *cap = more;
    return 0;
}

/* Makes the memory object of t. */
static int
bind(struct plan *p, struct tensor *t, struct err *err)
{
    struct binding *b;

    if (grow(&p->binding, p->n_bindings, &p->cap_bindings, sizeof *p->binding,
             err) != 0 ||
        dnn_memory_new(p->dnn, t->layout, &t->mem, err) != 0)
        return -1;
    b = &p->binding[p->n_bindings++];
    b->mem = t->mem;
    b->place = t->place;
    return 0;
}

int
plan_new_tensor(struct plan *p, const struct dnn_layout *layout,
                struct tensor *t, struct err *err)
{
    if (grow(&p->buffer, p->n_buffers, &p->cap_buffers, sizeof *p->buffer,
             err) != 0)
        return -1;
    t->layout = layout;
    t->place = (struct place){PLACE_ARENA, p->n_buffers};
    p->buffer[p->n_buffers++] = (struct buffer){.bytes = layout->bytes};
    return bind(p, t, err);
}

int
plan_new_scratch(struct plan *p, size_t n_floats, struct tensor *t,
                 struct err *err)
{
    const int64_t dim = (int64_t)n_floats;
    const struct dnn_layout *layout;

    if (dnn_layout(p->dnn, &layout, 1, &dim, DNN_PLAIN, err) != 0)
        return -1;
    return plan_new_tensor(p, layout, t, err);
}

int
plan_new_rows(struct plan *p, size_t rows, int64_t width, struct tensor *t,
              struct err *err)
{
    const int64_t dim[2] = {(int64_t)rows, width};
    const struct dnn_layout *layout;

    if (dnn_layout(p->dnn, &layout, 2, dim, DNN_PLAIN, err) != 0)
        return -1;
    return plan_new_tensor(p, layout, t, err);
}

int
plan_segment(struct plan *p, const struct layer *l, size_t which,
             enum place_kind kind, int n_dims, const int64_t *dim,
             struct tensor *t, struct err *err)
{
    const struct segment *s = &p->graph->segments.seg[l->seg + which];

    if (l->index < p->first)
        return err_set(err, ERR_CONFIG, "\"%s\" belongs to an earlier stage",
                       s->name);
    if (dnn_layout(p->dnn, &t->layout, n_dims, dim, DNN_PLAIN, err) != 0)
        return -1;
    if (kind == PLACE_GRADS && l->frozen)
        return plan_new_tensor(p, t->layout, t, err);
    t->place = (struct place){kind, s->offset - p->range.offset};
    return bind(p, t, err);
}

int
plan_own_segment(struct plan *p, const struct layer *l, size_t which,
                 enum place_kind kind, struct tensor *t, struct err *err)
{
    const struct segment *s = &p->graph->segments.seg[l->seg + which];

    return plan_segment(p, l, which, kind, s->n_dims, s->dim, t, err);
}

int
plan_view(struct plan *p, const struct tensor *from,
          const struct dnn_layout *layout, struct tensor *to, struct err *err)
{
    struct place place = from->place;

    if (from->layout == layout) {
        *to = *from;
        return 0;
    }
    to->layout = layout;
    to->place = place;
    return bind(p, to, err);
}

/* Adds `desc` to the plan, which takes it over; -1 if it is NULL. */
static int
keep_desc(struct plan *p, struct dnn_desc *desc, const struct dnn_desc **to,
          struct err *err)
{
    if (!desc)
        return -1;
    if (grow(&p->desc, p->n_descs, &p->cap_descs, sizeof *p->desc, err) != 0) {
        dnn_desc_free(desc);
        return -1;
    }
    p->desc[p->n_descs++] = desc;
    *to = desc;
    return 0;
}

int
plan_desc(struct plan *p, const struct dnn_operation *o, enum dnn_pass pass,
          const struct dnn_desc *forward, const struct dnn_desc **desc,
          struct err *err)
{
    return keep_desc(p, dnn_describe(p->dnn, o, pass, forward, err), desc, err);
}

static struct op *
new_op(struct plan *p, const struct layer *l, const char *what, struct err *err)
{
    struct op *o;

    if (grow(&p->op, p->n_ops, &p->cap_ops, sizeof *p->op, err) != 0)
        return NULL;
    o = &p->op[p->n_ops++];
    o->layer = l;
    o->what = what;
    o->pass = p->pass;
    return o;
}

static void
add_place(struct op *o, const struct tensor *t)
{
    o->place[o->n_places++] = t->place;
    if (t->layout->n_dims > 1) /* scratch memory has one */
        o->bytes += t->layout->bytes;
}

static void
add_arg(struct op *o, enum dnn_arg arg, const struct tensor *t)
{
    o->bound[o->n_places] = (struct dnn_bound){arg, t->mem};
    add_place(o, t);
}

int
plan_primitive(struct plan *p, const struct layer *l, const char *what,
               const struct dnn_desc *desc, const struct plan_arg *arg,
               size_t n_args, struct err *err)
{
    const struct dnn_layout *scratch = desc->layout[DNN_SCRATCHPAD];
    struct op *o = new_op(p, l, what, err);

    if (!o || dnn_primitive_new(desc, &o->primitive, err) != 0)
        return -1;
    o->how = dnn_primitive_name(o->primitive);
    for (size_t i = 0; i < n_args; i++)
        if (arg[i].t && desc->layout[arg[i].arg])
            add_arg(o, arg[i].arg, arg[i].t);
    if (scratch) {
        struct tensor t;

        if (plan_new_tensor(p, scratch, &t, err) != 0)
            return -1;
        add_arg(o, DNN_SCRATCHPAD, &t);
    }
    return 0;
}

struct op *
plan_kernel(struct plan *p, const struct layer *l, const char *what,
            const char *how,
            void (*run)(const struct plan *, const struct op *),
            const struct tensor *const *t, size_t n_tensors, size_t ctx_size,
            struct err *err)
{
    struct op *o = new_op(p, l, what, err);

    if (!o)
        return NULL;
    o->how = how;
    o->run = run;
    for (size_t i = 0; i < n_tensors; i++)
        add_place(o, t[i]);
    o->ctx = mem_alloc(1, ctx_size);
    if (!o->ctx) {
        err_nomem(err);
        return NULL;
    }
    return o;
}

void
plan_done(struct plan *p, const struct layer *l, size_t first, size_t n)
{
    struct op *o = &p->op[p->n_ops - 1];

    o->done = l->seg + first;
    o->n_done = n;
}

static void
run_reorder(const struct plan *p, const struct op *o)
{
    reorder_run(o->ctx, plan_at(p, o->place[0]), plan_at(p, o->place[1]));
}

static int
own_reorder(struct plan *p, const struct layer *l, const struct tensor *from,
            const struct tensor *to, struct err *err)
{
    const struct tensor *const t[] = {from, to};
    struct op *o = plan_kernel(p, l, "reorder", "own", run_reorder, t,
                               ARRAY_LEN(t), reorder_bytes(to->layout), err);

    if (!o)
        return -1;
    reorder_init(o->ctx, from->layout, to->layout);
    return 0;
}

static int
reorder(struct plan *p, const struct layer *l, const struct tensor *from,
        const struct tensor *to, struct err *err)
{
    const struct plan_arg args[] = {{DNN_SRC, from}, {DNN_DST, to}};
    const struct dnn_desc *desc;

    if (!dnn_can_reorder(from->layout, to->layout))
        return own_reorder(p, l, from, to, err);
    if (keep_desc(p,
                  dnn_describe_reorder(p->dnn, from->layout, to->layout, err),
                  &desc, err) != 0)
        return -1;
    return plan_primitive(p, l, "reorder", desc, args, ARRAY_LEN(args), err);
}

/* plan_as for layouts of the same dimensions. */
static int
reordered(struct plan *p, const struct layer *l, const struct tensor *from,
          const struct dnn_layout *layout, struct tensor *to, struct err *err)
{
    struct tensor t;

    if (dnn_same_bytes(from->layout, layout))
        return plan_view(p, from, layout, to, err);
    if (plan_new_tensor(p, layout, &t, err) != 0 ||
        reorder(p, l, from, &t, err) != 0)
        return -1;
    *to = t;
    return 0;
}

int
plan_as(struct plan *p, const struct layer *l, const struct tensor *from,
        const struct dnn_layout *layout, struct tensor *to, struct err *err)
{
    const struct dnn_layout *plain;
    struct tensor a, b;

    if (from->layout->n_dims == layout->n_dims)
        return reordered(p, l, from, layout, to, err);
    /* Plain images and plain rows have the same order of elements. */
    if (dnn_relayout(p->dnn, &plain, from->layout, DNN_PLAIN, err) != 0 ||
        reordered(p, l, from, plain, &a, err) != 0 ||
        dnn_relayout(p->dnn, &plain, layout, DNN_PLAIN, err) != 0 ||
        plan_view(p, &a, plain, &b, err) != 0)
        return -1;
    return reordered(p, l, &b, layout, to, err);
}

int
plan_as_plain(struct plan *p, const struct layer *l, const struct tensor *from,
              struct tensor *to, struct err *err)
{
    const struct dnn_layout *layout;

    if (dnn_relayout(p->dnn, &layout, from->layout, DNN_PLAIN, err) != 0)
        return -1;
    return plan_as(p, l, from, layout, to, err);
}

int
plan_as_rows(struct plan *p, const struct layer *l, const struct tensor *from,
             struct tensor *to, struct err *err)
{
    int64_t dim[2] = {from->layout->dim[0], 1};
    const struct dnn_layout *layout;

    for (int i = 1; i < from->layout->n_dims; i++)
        dim[1] *= from->layout->dim[i];
    if (dnn_layout(p->dnn, &layout, 2, dim, DNN_PLAIN, err) != 0)
        return -1;
    return plan_as(p, l, from, layout, to, err);
}

int
plan_result(struct plan *p, const struct tensor *end,
            const struct dnn_layout *layout, struct tensor *t, struct err *err)
{
    if (dnn_same_bytes(end->layout, layout))
        return plan_view(p, end, layout, t, err);
    return plan_new_tensor(p, layout, t, err);
}

int
plan_store(struct plan *p, const struct layer *l, const struct tensor *t,
           const struct tensor *end, struct err *err)
{
    if (dnn_same_bytes(end->layout, t->layout))
        return 0;
    return reorder(p, l, t, end, err);
}
