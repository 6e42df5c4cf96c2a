/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/stages.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/ledger/ledger_impl.h"
#include "core/policy/passes.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

/* What the round keeps at one cut, for each of its mini-batches. */
struct cut {
    uint8_t *value, *gradient; /* [round][stride], as they travel */
    size_t stride;
};

/* The mini-batches of the round are the ledger's `added`. */
struct ledger_stages {
    const struct pipeline *p;
    struct passes *passes;
    struct cut *cut; /* [n_stages]; nothing crosses the first */
    double *loss;    /* [round] */
    float *numbers;  /* of the answer that is measured */
    bool is_distrusted;
};

/* ---- rounds -------------------------------------------------------------- */

/* Takes the mini-batches that as many workers would take under bsp. */
static int
open_round(struct ledger *l, struct err *err)
{
    struct data_cursor at;

    while (l->added.n < l->stages->p->round &&
           assign_take(l->assign, 0, 0, &at))
        if (batch_list_add(&l->added, &at, 1, 0, err) != 0)
            return -1;
    passes_open(l->stages->passes, (uint32_t)l->added.n);
    return 0;
}

static int
allocate(struct ledger_stages *s, uint32_t batch, struct err *err)
{
    const struct pipeline *p = s->p;

    s->cut = mem_alloc(p->n_stages, sizeof *s->cut);
    s->loss = mem_alloc(p->round, sizeof *s->loss);
    if (!s->cut || !s->loss)
        return err_nomem(err);
    for (uint32_t i = 0; i < p->n_stages; i++) {
        struct cut *c = &s->cut[i];

        c->stride = pipeline_count_bytes(p, p->stage[i].width * batch);
        c->value = mem_alloc(p->round * c->stride, 1);
        c->gradient = mem_alloc(p->round * c->stride, 1);
        if (!c->value || !c->gradient)
            return err_nomem(err);
    }
    return vec_need(&s->numbers, p->most_numbers, err);
}

int
ledger_open_stages(struct ledger *l, uint32_t max_workers,
                   const struct policy_host_tasks **tasks, struct err *err)
{
    const struct pipeline *p = &l->job->pipeline;
    const struct passes_config books = {p->n_stages, p->round, max_workers,
                                        p->cost};

    if (p->n_stages == 0)
        return 0;
    l->stages = mem_alloc(1, sizeof *l->stages);
    if (!l->stages)
        return err_nomem(err);
    l->stages->p = p;
    l->stages->passes = passes_new(&books, err);
    if (!l->stages->passes || allocate(l->stages, l->job->batch, err) != 0)
        return -1;
    *tasks = passes_get_tasks(l->stages->passes);
    return open_round(l, err);
}

void
ledger_stages_free(struct ledger_stages *s)
{
    if (!s)
        return;
    for (uint32_t i = 0; s->cut && i < s->p->n_stages; i++) {
        mem_free(s->cut[i].value);
        mem_free(s->cut[i].gradient);
    }
    passes_free(s->passes);
    mem_free(s->cut);
    mem_free(s->loss);
    mem_free(s->numbers);
    mem_free(s);
}

/* For lr_scaling the update is one of a push for each mini-batch. */
static int
commit(struct ledger *l, double weight, uint32_t pushes, bool is_covered,
       double *lr, struct err *err)
{
    (void)pushes;
    if (!is_covered || !passes_is_complete(l->stages->passes))
        return err_set(err, ERR_POLICY, "an update before the end of a round");
    if (ledger_commit_added(l, weight, (uint32_t)l->added.n, true, lr, err) !=
        0)
        return -1;
    return open_round(l, err);
}

/* ---- orders -------------------------------------------------------------- */

static struct pipeline_pass
get_pass(const struct ledger *l, const struct order *s)
{
    return pipeline_get_pass(l->stages->p, s->task, s->samples);
}

static void
take_pass(struct ledger *l, struct order *s)
{
    struct order_pass *o = &s->pass;
    struct pipeline_pass x;

    o->batch = passes_take(l->stages->passes, s->rank, s->task);
    s->cursor[s->n++] = l->added.v[o->batch];
    s->samples = s->cursor[0].count;
    x = get_pass(l, s);
    if (!o->has_params || o->stage != x.stage || o->version != s->version)
        o->follows |= 1u << MSG_VALUES_PARAMS;
    if (x.value > 0)
        o->follows |= 1u << MSG_VALUES_VALUE;
    if (x.gradient > 0)
        o->follows |= 1u << MSG_VALUES_GRADIENT;
    o->answer_bytes = pipeline_count_bytes(l->stages->p, x.answer);
    o->has_params = true;
    o->stage = x.stage;
    o->version = s->version;
}

/* The order names the mini-batches that are in the sum. */
static void
take_sum(struct ledger *l, struct order *s)
{
    const struct ledger_stages *round = l->stages;
    struct order_pass *o = &s->pass;

    o->loss = 0;
    for (uint32_t b = 0; b < l->added.n; b++)
        if (passes_has_summed(round->passes, s->rank, b)) {
            s->cursor[s->n++] = l->added.v[b];
            o->loss += round->loss[b] * l->added.v[b].count;
        }
    s->samples = order_count_samples(s, s->n);
    o->loss /= (double)s->samples;
    o->answer_bytes = round->p->stage[o->stage].range.n_floats * sizeof(float);
}

static int
take(struct ledger *l, struct order *s, uint32_t shard,
     const struct policy_host_release *how, bool *none, struct err *err)
{
    struct passes *passes = l->stages->passes;
    const char *why =
        passes_refuse(passes, s->rank, how->task, how->contribution);
    uint32_t n_summed;

    (void)shard;
    if (why)
        return err_set(err, ERR_POLICY, "RELEASE of worker %u: %s", s->rank,
                       why);
    *none = passes_count_batches(passes) == 0;
    if (*none)
        return 0;
    n_summed = passes_count_summed(passes, s->rank);
    if (order_reserve(s, n_summed + 1, err) != 0)
        return -1;
    s->contribution = how->contribution;
    s->task = how->task;
    s->factor = 1;
    s->flags = MSG_ORDER_STAGE | (n_summed == 0 ? MSG_ORDER_FRESH : 0u);
    s->iteration++;
    s->version = store_get_version(l->store);
    s->n = 0;
    s->pass.follows = 0;
    (s->contribution == EBSP_PUSH_PASS ? take_pass : take_sum)(l, s);
    return 0;
}

static uint8_t *
get_kept(const struct ledger *l, uint32_t batch, uint32_t cut, bool is_gradient)
{
    const struct cut *c = &l->stages->cut[cut];

    return (is_gradient ? c->gradient : c->value) + batch * c->stride;
}

const void *
ledger_get_input(const struct ledger *l, const struct order *s, uint32_t kind,
                 size_t *n_bytes)
{
    const struct pipeline *p = l->stages->p;
    const struct pipeline_pass x = get_pass(l, s);
    const bool is_gradient = kind == MSG_VALUES_GRADIENT;

    if (kind == MSG_VALUES_PARAMS) {
        *n_bytes = p->stage[x.stage].range.n_floats * sizeof(float);
        return store_peek(l->store) + p->stage[x.stage].range.offset;
    }
    *n_bytes = pipeline_count_bytes(p, is_gradient ? x.gradient : x.value);
    return *n_bytes > 0
               ? get_kept(l, s->pass.batch, x.stage + is_gradient, is_gradient)
               : NULL;
}

int
ledger_copy_inputs(const struct ledger *l, const struct order *s, uint8_t **to,
                   struct err *err)
{
    const struct ledger_stages *round = l->stages;
    uint8_t *next;

    if (!round)
        return 0;
    next = *to = mem_alloc(
        s->n, 2 * pipeline_count_bytes(round->p, round->p->most_numbers));
    if (!next)
        return err_nomem(err);
    for (uint32_t b = 0; b < l->added.n; b++) {
        struct pipeline_pass x =
            pipeline_get_pass(round->p, s->task, l->added.v[b].count);
        const size_t n[] = {x.value, x.gradient};

        if (s->contribution == EBSP_PUSH_PASS
                ? b != s->pass.batch
                : !passes_has_summed(round->passes, s->rank, b))
            continue;
        for (uint32_t k = 0; k < ARRAY_LEN(n); k++) {
            size_t n_bytes = pipeline_count_bytes(round->p, n[k]);

            if (n_bytes > 0)
                memcpy(next, get_kept(l, b, x.stage + k, k), n_bytes);
            next += n_bytes;
        }
    }
    return 0;
}

/* ---- answers ------------------------------------------------------------- */

int
ledger_measure_answer(struct ledger *l, const struct order *s,
                      const void *answer, struct msg_push *m, struct err *err)
{
    const float *numbers = answer;
    size_t n = s->pass.answer_bytes / sizeof(float);

    if (s->contribution == EBSP_PUSH_PASS) {
        n = get_pass(l, s).answer;
        numbers = l->stages->numbers;
        if (pipeline_decode(l->stages->p, answer, n, l->stages->numbers, err) !=
            0)
            return -1;
    } else {
        m->loss = s->pass.loss;
    }
    if (isfinite(m->norm))
        m->norm = sqrt(vec_sumsq(numbers, n));
    return 0;
}

void
ledger_accept_answer(struct ledger *l, struct order *s, const void *answer,
                     double loss)
{
    struct pipeline_pass x;

    if (s->contribution != EBSP_PUSH_PASS)
        return;
    s->n = 0;
    if (!passes_finish(l->stages->passes, s->rank))
        return;
    x = get_pass(l, s);
    if (x.answer > 0)
        memcpy(
            get_kept(l, s->pass.batch, x.stage + !x.is_backward, x.is_backward),
            answer, s->pass.answer_bytes);
    if (x.stage + 1 == l->stages->p->n_stages)
        l->stages->loss[s->pass.batch] = loss;
}

void
ledger_distrust_round(struct ledger *l)
{
    if (l->stages)
        l->stages->is_distrusted = true;
}

static int
add(struct ledger *l, struct order *s, const float *push, double weight,
    struct err *err)
{
    const struct graph_range *r = &l->stages->p->stage[s->pass.stage].range;
    const struct store_part part = {.end = r->n_floats, .offset = r->offset};

    if (s->contribution != EBSP_PUSH_GRADIENT)
        return err_set(err, ERR_POLICY, "ADD of a pass");
    passes_add(l->stages->passes, s->rank);
    s->n = 0;
    if (l->stages->is_distrusted && passes_is_complete(l->stages->passes)) {
        l->stages->is_distrusted = false;
        store_discard(l->store);
        passes_repeat(l->stages->passes);
        return 0;
    }
    return store_add_part(l->store, push, &part, EBSP_PUSH_GRADIENT, weight,
                          err);
}

/* The mini-batches stay in the round, and only their passes are due again. */
static int
forget(struct ledger *l, struct order *s, struct err *err)
{
    (void)err;
    if (s->iteration > 0) /* else the books may not have its rank */
        passes_forget(l->stages->passes, s->rank);
    s->n = 0;
    s->pass.has_params = false;
    return 0;
}

const struct ledger_ops ledger_stages_ops = {.take = take,
                                             .add = add,
                                             .commit = commit,
                                             .give_back = forget,
                                             .forget = forget};
