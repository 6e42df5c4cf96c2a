/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/pipeline/pipeline.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/job.h"
#include "core/job/policy_fit.h"

#include <string.h>

/* The forward pass has this share of the arithmetic of a step. */
#define FORWARD_SHARE (1.0 / 3)

static const char *const pipeline_keys[] = {"stages", "round", "compress",
                                            NULL};
/* These are the first of enum codec_kind.  The others need error feedback. */
static const char *const compress_names[] = {"none", "fp16", "bf16", "int8",
                                             NULL};

/* ---- reading ------------------------------------------------------------- */

static int
read_count(struct pipeline *p, const struct jcur *at, struct err *err)
{
    struct jcur stages = jcur_key(at, "stages");
    int64_t n = (int64_t)json_array_size(stages.v) + 1;

    if (!json_is_array(stages.v) &&
        jcur_int(at, "stages", 1, PIPELINE_MAX_STAGES, &n, err) != 0)
        return -1;
    if (n > PIPELINE_MAX_STAGES)
        return jcur_fail(&stages, err, "expected at most %d names",
                         PIPELINE_MAX_STAGES - 1);
    p->n_stages = (uint32_t)n;
    return 0;
}

/* null stands for no pipeline, so that --set can take one away. */
int
pipeline_read(struct pipeline *p, const struct jcur *root, struct err *err)
{
    struct jcur at = jcur_key(root, "pipeline");
    int64_t round = PIPELINE_ROUND;
    int compress = CODEC_NONE;

    if (!at.v || json_is_null(at.v))
        return 0;
    if (jcur_object(&at, pipeline_keys, err) != 0 ||
        read_count(p, &at, err) != 0 ||
        jcur_int_or(&at, "round", 1, PIPELINE_MAX_ROUND, &round, err) != 0 ||
        jcur_enum_or(&at, "compress", compress_names, &compress, err) != 0)
        return -1;
    p->round = (uint32_t)round;
    p->compress = (enum codec_kind)compress;
    return 0;
}

json_int_t
pipeline_peek_round(const json_t *job)
{
    const json_t *pipeline = json_object_get(job, "pipeline");
    const json_t *round = json_object_get(pipeline, "round");

    if (!json_is_object(pipeline))
        return 0;
    return round ? json_get_whole(round) : PIPELINE_ROUND;
}

static int
untie(struct json_doc *job, json_t *layer, size_t i, struct err *err)
{
    json_t *keys = json_pack("{s:s, s:b, s:s}", "units", "classes", "bias",
                             false, "init", "embedding");
    char path[48];

    if (json_object_update_new(layer, keys) != 0)
        return err_nomem(err);
    str_printf(path, sizeof path, "layers[%zu].type", i);
    return json_doc_set(job, path, "dense", PIPELINE_UNTIED, err);
}

int
pipeline_untie(struct json_doc *job, struct err *err)
{
    const json_t *stages =
        json_object_get(json_object_get(job->root, "pipeline"), "stages");
    json_t *layers = json_object_get(job->root, "layers"), *layer;
    size_t i;

    if (json_get_whole(stages) < 2 && json_array_size(stages) == 0)
        return 0;
    json_array_foreach(layers, i, layer)
    {
        const char *type = json_string_value(json_object_get(layer, "type"));

        /* The layer keeps the name that it has by its former type. */
        if (type && !strcmp(type, "unembedding") &&
            (graph_name_layers(layers, err) != 0 ||
             untie(job, layer, i, err) != 0))
            return -1;
    }
    return 0;
}

/* ---- the stages ---------------------------------------------------------- */

static size_t
larger(size_t a, size_t b)
{
    return a > b ? a : b;
}

static int
copy_tensors(struct pipeline_stage *x, const struct segtab *all,
             struct err *err)
{
    struct segtab *t = &x->tensors;

    t->seg = mem_alloc(x->range.n_seg, sizeof *t->seg);
    if (!t->seg)
        return err_nomem(err);
    t->n_floats = x->range.n_floats;
    for (; t->n < x->range.n_seg; t->n++) {
        t->seg[t->n] = all->seg[x->range.seg + t->n];
        t->seg[t->n].offset -= x->range.offset;
    }
    return 0;
}

/* Completes stage s, of which only `first` is known. */
static int
measure(struct job *j, uint32_t s, const struct jcur *at, struct err *err)
{
    struct pipeline *p = &j->pipeline;
    struct pipeline_stage *x = &p->stage[s];
    bool is_last = s + 1 == p->n_stages;
    struct layer_info l;
    double flop = 0;

    x->end = is_last ? graph_get_layers(j->graph) : x[1].first;
    x->range = graph_get_range(j->graph, x->first, x->end);
    x->width = s > 0 ? shape_count(graph_get_cut(j->graph, x->first)) : 0;
    for (size_t i = x->first; i < x->end; i++) {
        graph_get_layer(j->graph, i, &l);
        flop += l.flop;
        if (l.borrowed && l.borrowed->offset < x->range.offset)
            return jcur_fail(at, err,
                             "two stages would share the tensor \"%s\": "
                             "begin a new run with --init-from, in which the "
                             "layer \"%s\" gets a copy of it",
                             l.borrowed->name, l.name);
    }
    graph_get_layer(j->graph, x->first, &l);
    if (x->range.n_floats == 0)
        return jcur_fail(at, err, "the stage from \"%s\" on has no parameters",
                         l.name);
    if (x->width > UINT32_MAX / j->batch)
        return jcur_fail(at, err,
                         "more than 2^32 numbers would cross the cut before "
                         "\"%s\": lower \"batch\"",
                         l.name);
    p->cost[2 * (size_t)s + 1] = flop / graph_get_flop(j->graph);
    if (!is_last)
        p->cost[2 * (size_t)s] = FORWARD_SHARE * p->cost[2 * (size_t)s + 1];
    p->most_floats = larger(p->most_floats, x->range.n_floats);
    p->most_numbers = larger(p->most_numbers, x->width * j->batch);
    return copy_tensors(x, graph_get_segments(j->graph), err);
}

int
pipeline_cut(struct job *j, const struct jcur *root, struct err *err)
{
    struct pipeline *p = &j->pipeline;
    struct jcur at = jcur_key(root, "pipeline"), stages;

    if (p->n_stages == 0)
        return 0;
    stages = jcur_key(&at, "stages");
    p->stage = mem_alloc(p->n_stages, sizeof *p->stage);
    p->cost = mem_alloc(2 * (size_t)p->n_stages, sizeof *p->cost);
    if (!p->stage || !p->cost)
        return err_nomem(err);
    if (policy_fit_check_stages(j, err) != 0 ||
        pipeline_find_cuts(p, j->graph, &stages, err) != 0)
        return -1;
    for (uint32_t s = 0; s < p->n_stages; s++)
        if (measure(j, s, &stages, err) != 0)
            return -1;
    p->codec = codec_new(&(struct codec_spec){.kind = p->compress},
                         &(struct codec_part){.n = p->most_numbers}, 1,
                         p->most_numbers, err);
    return p->codec ? 0 : -1;
}

void
pipeline_release(struct pipeline *p)
{
    for (uint32_t s = 0; p->stage && s < p->n_stages; s++)
        mem_free(p->stage[s].tensors.seg);
    codec_free(p->codec);
    mem_free(p->stage);
    mem_free(p->cost);
}

/* ---- passes -------------------------------------------------------------- */

struct pipeline_pass
pipeline_get_pass(const struct pipeline *p, uint32_t task, size_t samples)
{
    uint32_t s = task / 2;
    size_t before = samples * p->stage[s].width;
    size_t behind = s + 1 < p->n_stages ? samples * p->stage[s + 1].width : 0;

    if (task % 2 == 0)
        return (struct pipeline_pass){s, false, before, 0, behind};
    return (struct pipeline_pass){s, true, before, behind, before};
}

size_t
pipeline_count_bytes(const struct pipeline *p, size_t numbers)
{
    return numbers > 0 ? codec_bound(p->codec, 0, numbers) : 0;
}

size_t
pipeline_get_max_bulk(const struct pipeline *p)
{
    return larger(p->most_floats * sizeof(float),
                  pipeline_count_bytes(p, p->most_numbers));
}

int
pipeline_decode(const struct pipeline *p, const void *bytes, size_t n,
                float *to, struct err *err)
{
    return n > 0 ? codec_decode(p->codec, 0, 0, n, bytes,
                                pipeline_count_bytes(p, n), to, err)
                 : 0;
}
