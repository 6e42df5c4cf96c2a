/* SPDX-License-Identifier: Apache-2.0 */
/* Output of `ebsp inspect --json`; documented in ebsp-inspect(1). */
#include "base/err.h"
#include "cmd/inspect/inspect.h"
#include "cmd/print_json.h"

static json_t *
shape_json(const int64_t *dim, int n)
{
    json_t *v = json_array();

    for (int i = 0; i < n; i++)
        json_array_append_new(v, json_integer(dim[i]));
    return v;
}

static json_t *
layers_json(const struct graph *g)
{
    json_t *all = json_array();

    for (size_t i = 0; g && i < graph_get_layers(g); i++) {
        struct layer_info l;

        graph_get_layer(g, i, &l);
        json_array_append_new(
            all,
            json_pack("{s:s, s:s, s:o, s:I, s:f, s:s}", "name", l.name, "type",
                      l.type, "output", shape_json(l.out.dim, l.out.n_dims),
                      "parameters", (json_int_t)l.n_params, "flop", l.flop,
                      "inputs", l.inputs));
    }
    return all;
}

static json_t *
stages_json(const struct job *j)
{
    const struct pipeline *p = &j->pipeline;
    json_t *all = json_array();

    for (uint32_t s = 0; s < p->n_stages; s++) {
        const struct pipeline_stage *x = &p->stage[s];
        size_t value = pipeline_count_bytes(p, x->width * j->batch);
        struct layer_info first;

        graph_get_layer(j->graph, x->first, &first);
        json_array_append_new(
            all,
            json_pack("{s:s, s:I, s:I, s:f, s:I}", "first", first.name,
                      "layers", (json_int_t)(x->end - x->first), "bytes",
                      (json_int_t)x->range.n_floats * (json_int_t)sizeof(float),
                      "share", p->cost[2 * (size_t)s + 1], "value_bytes",
                      (json_int_t)value));
    }
    return all;
}

static json_t *
tensors_json(const struct model *m)
{
    const struct segtab *t = job_get_segments(&m->job);
    json_t *all = json_array();

    for (size_t i = 0; i < t->n; i++) {
        const struct segment *s = &t->seg[i];
        struct tensor_range r = model_get_range(m, s);

        json_array_append_new(
            all, json_pack("{s:s, s:s, s:o, s:o?, s:o?, s:o?}", "name", s->name,
                           "kind", inspect_kind_names[s->kind], "shape",
                           shape_json(s->dim, s->n_dims), "norm",
                           json_real(r.norm), "least", json_real(r.least),
                           "greatest", json_real(r.greatest)));
    }
    return all;
}

int
inspect_print_json(const struct model *m, const struct timing *p,
                   struct err *err)
{
    const struct graph *g = m->job.graph;
    json_t *v = json_pack("{s:s, s:o, s:I, s:o?}", "name", m->job.name,
                          "layers", layers_json(g), "parameters",
                          (json_int_t)job_get_segments(&m->job)->n_params,
                          "flop", g ? json_real(graph_get_flop(g)) : NULL);

    if ((m->file && json_object_set_new(v, "model", json_text(m->file)) != 0) ||
        (p &&
         json_object_set_new(v, "time", inspect_time_json(&m->job, p)) != 0) ||
        (m->job.pipeline.n_stages > 0 &&
         json_object_set_new(v, "stages", stages_json(&m->job)) != 0) ||
        ((m->file || !g) &&
         json_object_set_new(v, "tensors", tensors_json(m)) != 0)) {
        json_decref(v);
        v = NULL;
    }
    return print_json(v, 2, err);
}
