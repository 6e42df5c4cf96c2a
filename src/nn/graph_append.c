/* SPDX-License-Identifier: Apache-2.0 */
/* Tensors at the end of the vector that belong to no layer.  They are trained,
 * sent and saved like all others. */
#include "base/str.h"
#include "nn/layer.h"

/* Appends a tensor like s, which is then called "PREFIX.NAME". */
static int
append(struct graph *g, const char *prefix, const struct segment *s,
       const struct init *init, const struct jcur *at, struct err *err)
{
    const struct layer_reader r = {.graph = g, .at = at};
    struct layer owner = {.n_seg = 0};

    str_printf(owner.name, sizeof owner.name, "%s", prefix);
    if (layer_add_segment(&r, &owner, s->name, s->kind, s->n_dims, s->dim, init,
                          err) != 0)
        return -1;
    g->segments.seg[owner.seg].momentum = s->momentum;
    return 0;
}

int
graph_append_graph(struct graph *g, const struct graph *other,
                   const char *prefix, const struct jcur *at, struct err *err)
{
    for (size_t i = 0; i < other->segments.n; i++)
        if (append(g, prefix, &other->segments.seg[i], &other->init[i], at,
                   err) != 0)
            return -1;
    return 0;
}

int
graph_append_zeros(struct graph *g, const char *prefix, const char *name,
                   int64_t n, const struct jcur *at, struct err *err)
{
    struct segment s = {.kind = SEGMENT_BIAS, .n_dims = 1, .dim = {n}};

    str_printf(s.name, sizeof s.name, "%s", name);
    return append(g, prefix, &s, &(struct init){.kind = INIT_CONSTANT}, at,
                  err);
}

struct segtab
graph_get_layer_segments(const struct graph *g)
{
    const struct graph_range r = graph_get_range(g, 0, g->n);
    struct segtab t = {g->segments.seg, r.n_seg, r.n_floats, 0};

    for (size_t i = 0; i < t.n; i++)
        t.n_params += t.seg[i].kind == SEGMENT_STAT ? 0 : t.seg[i].count;
    return t;
}
