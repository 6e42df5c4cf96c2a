/* SPDX-License-Identifier: Apache-2.0 */
/* The first layer of a language model, with learned positions as in GPT-2: the
 * output at position t is row token[t] of one table (tokens, units) plus row t
 * of another (positions, units). */
#include "base/json.h"
#include "base/mem.h"
#include "base/vec.h"
#include "nn/cpu/par.h"
#include "nn/layers/types.h"
#include "nn/plan.h"

#include <string.h>

enum { SEG_TOKENS, SEG_POSITIONS };

#define GRAIN ((size_t)4096) /* floats; the least share of a thread */

static int
check_place(const struct layer_reader *r, const struct layer *l,
            struct err *err)
{
    char text[64];

    if (l->index > 0)
        return jcur_fail(r->at, err, "an embedding must be the first layer");
    if (r->in[0]->n_dims != 1)
        return jcur_fail(r->at, err,
                         "expected the number of tokens as \"input\", got %s",
                         shape_text(r->in[0], text));
    return 0;
}

/* Adds the table of positions, which has a name of its own in GPT-2's files. */
static int
read_positions(const struct layer_reader *r, struct layer *l, struct init init,
               struct err *err)
{
    struct jcur key = jcur_key(r->at, "positions");
    struct segtab *t = &r->graph->segments;
    int64_t dim[2] = {l->out.dim[0], l->out.dim[1]};
    const char *name = NULL;

    if (jcur_int_or(r->at, "positions", 1, GRAPH_MAX_DIM, &dim[0], err) != 0 ||
        layer_read_name(r->at, "positions_name", &name, err) != 0)
        return -1;
    if (dim[0] < l->out.dim[0])
        return jcur_fail(&key, err,
                         "expected at least the %lld of \"input\", got %lld",
                         (long long)l->out.dim[0], (long long)dim[0]);
    if (layer_add_segment(r, l, "positions", SEGMENT_WEIGHT, 2, dim, &init,
                          err) != 0)
        return -1;
    return name
               ? layer_rename_segment(r, &t->seg[t->n - 1], name, "weight", err)
               : 0;
}

static int
read_embedding(const struct layer_reader *r, struct layer *l, struct err *err)
{
    struct init init = {.kind = INIT_NORMAL, .arg = 0.02};
    int64_t dim[2];

    if (check_place(r, l, err) != 0 ||
        jcur_int(r->at, "tokens", 1, GRAPH_MAX_DIM, &dim[0], err) != 0 ||
        jcur_int(r->at, "units", 1, GRAPH_MAX_DIM, &dim[1], err) != 0 ||
        init_read(&init, r->at, "init", err) != 0)
        return -1;
    r->graph->n_tokens = dim[0];
    l->out = (struct shape){2, {r->in[0]->dim[0], dim[1]}};
    l->flop = (double)shape_count(&l->out);
    init.fan_in = init.fan_out = (double)dim[1];
    if (layer_add_segment(r, l, "weight", SEGMENT_WEIGHT, 2, dim, &init, err) !=
        0)
        return -1;
    return read_positions(r, l, init, err);
}

/* The constants of an operation.  Its places are the two tables and the output,
 * or the gradients of the three. */
struct lookup {
    size_t units;
    size_t n_floats[2]; /* of the tables */
    bool has_terms;     /* an unembedding has begun the tokens' gradient */
};

/* The arrays at run time. */
struct lookup_job {
    const struct plan *p;
    const struct lookup *d;
    float *table[2], *rows;
};

static struct lookup_job
get_job(const struct plan *p, const struct op *o)
{
    return (struct lookup_job){
        p,
        o->ctx,
        {plan_at(p, o->place[0]), plan_at(p, o->place[1])},
        plan_at(p, o->place[2])};
}

/* The row of a table that belongs to row i of the output. */
static float *
find_row(const struct lookup_job *j, size_t table, size_t i)
{
    const struct plan *p = j->p;
    size_t row = table == SEG_TOKENS ? (size_t)p->batch->token[i]
                                     : p->past + i % p->positions;

    return j->table[table] + row * j->d->units;
}

static void
look_up(void *ctx, size_t begin, size_t end)
{
    const struct lookup_job *j = ctx;
    const size_t units = j->d->units;

    for (size_t i = begin; i < end; i++) {
        memcpy(j->rows + i * units, find_row(j, SEG_TOKENS, i),
               units * sizeof(float));
        vec_add(j->rows + i * units, find_row(j, SEG_POSITIONS, i), units);
    }
}

static void
run_forward(const struct plan *p, const struct op *o)
{
    struct lookup_job j = get_job(p, o);

    par_for(p->rows, GRAIN / j.d->units + 1, look_up, &j);
}

/* Tokens repeat, so the work is divided by tables and not by rows. */
static void
sum_tables(void *ctx, size_t begin, size_t end)
{
    const struct lookup_job *j = ctx;
    const size_t units = j->d->units;

    for (size_t table = begin; table < end; table++) {
        if (table == SEG_POSITIONS || !j->d->has_terms)
            memset(j->table[table], 0, j->d->n_floats[table] * sizeof(float));
        for (size_t i = 0; i < j->p->rows; i++)
            vec_add(find_row(j, table, i), j->rows + i * units, units);
    }
}

static void
run_backward(const struct plan *p, const struct op *o)
{
    struct lookup_job j = get_job(p, o);

    par_for(ARRAY_LEN(j.table), 1, sum_tables, &j);
}

/* `rows` is the output with PLACE_PARAMS, its gradient with PLACE_GRADS. */
static int
append(struct plan *p, const struct layer *l, enum place_kind kind,
       const struct tensor *rows, struct err *err)
{
    const bool is_forward = kind == PLACE_PARAMS;
    const struct segment *s = &p->graph->segments.seg[l->seg];
    struct tensor tokens, positions;
    const struct tensor *const t[] = {&tokens, &positions, rows};
    struct op *o;

    if (plan_own_segment(p, l, SEG_TOKENS, kind, &tokens, err) != 0 ||
        plan_own_segment(p, l, SEG_POSITIONS, kind, &positions, err) != 0)
        return -1;
    o = plan_kernel(p, l, is_forward ? "forward" : "weights", "own",
                    is_forward ? run_forward : run_backward, t, ARRAY_LEN(t),
                    sizeof(struct lookup), err);
    if (!o)
        return -1;
    *(struct lookup *)o->ctx =
        (struct lookup){(size_t)l->out.dim[1],
                        {s[SEG_TOKENS].count, s[SEG_POSITIONS].count},
                        plan_state(p, l)->has_terms};
    o->bytes = ARRAY_LEN(t) * rows->layout->bytes; /* only rows of the tables */
    return 0;
}

static int
forward_embedding(struct plan *p, const struct layer *l, struct err *err)
{
    struct tensor *out = &plan_out(p, l)->data;

    if (plan_new_rows(p, p->rows, l->out.dim[1], out, err) != 0)
        return -1;
    return append(p, l, PLACE_PARAMS, out, err);
}

static int
backward_embedding(struct plan *p, const struct layer *l, struct err *err)
{
    struct tensor g;

    if (plan_grad(p, l, &g, err) != 0 ||
        append(p, l, PLACE_GRADS, &g, err) != 0)
        return -1;
    plan_done(p, l, 0, l->n_seg);
    plan_grad_drop(p, l);
    return 0;
}

static const char *const keys[] = {
    LAYER_KEYS, "tokens", "units", "positions", "positions_name", "init", NULL};

const struct layer_type layer_embedding = {
    .name = "embedding",
    .prefix = "embed",
    .keys = keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .read = read_embedding,
    .forward = forward_embedding,
    .backward = backward_embedding,
    .op = "Embedding",
};
