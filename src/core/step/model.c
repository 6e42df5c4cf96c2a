/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/model.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/step/levels.h"

#include <ebsp/policy.h>

#include <string.h>

void
worker_model_release(struct worker_model *m)
{
    mem_free(m->now);
    mem_free(m->base_copy);
    mem_free(m->start);
    optim_free(m->optim);
    *m = (struct worker_model){0};
}

void
worker_model_reset_optim(struct worker_model *m)
{
    optim_free(m->optim);
    m->optim = NULL;
}

static int
copy(float **to, const float *from, size_t n, struct err *err)
{
    if (vec_need(to, n, err) != 0)
        return -1;
    memcpy(*to, from, n * sizeof *from);
    return 0;
}

/* Keeps `weight` times the work of the last order. */
static void
settle(struct worker_model *m, const struct segment *s, float weight)
{
    if (s->is_level)
        levels_approach(s, m->now, m->start, 1 - weight);
    else if (weight != 1)
        for (size_t i = s->offset; i < s->offset + s->count; i++)
            m->now[i] = m->start[i] + weight * (m->now[i] - m->start[i]);
}

/* Applies the worker's row of a MIX: a weighted sum of its own model and the
 * pulled parameters. */
static void
blend(struct worker_model *m, const struct segtab *t,
      const struct msg_terms *terms, const float *pulled)
{
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++) {
        if (s->is_level)
            levels_approach(s, m->now, pulled, (float)terms->pulled);
        if (s->is_level || s->frozen)
            continue;
        vec_scale(m->now + s->offset, (float)terms->own, s->count);
        vec_axpy(m->now + s->offset, (float)terms->pulled, pulled + s->offset,
                 s->count);
    }
    m->base = NULL;
}

/* Makes the model the pulled parameters plus what it has learned since its
 * push.  Statistics stay its own, because such a sum could be a negative
 * variance. */
static void
rebase(struct worker_model *m, const struct segtab *t, const float *pulled)
{
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++)
        if (s->kind != SEGMENT_STAT)
            vec_add_difference(m->now + s->offset, 1, pulled + s->offset,
                               m->base_copy + s->offset, s->count);
    m->base = pulled;
    m->is_ahead = false;
}

int
worker_model_begin(struct worker_model *m, const struct segtab *t,
                   const struct msg_order *o, const float **params,
                   struct err *err)
{
    size_t n = t->n_floats;

    if (m->is_ahead &&
        (o->contribution != EBSP_PUSH_DELTA || *params == m->now))
        return err_set(err, ERR_PROTO,
                       "ORDER: it does not continue the overlap");
    if (m->is_ahead) {
        rebase(m, t, *params);
        *params = m->now;
    }
    for (size_t i = 0; m->is_pending && i < t->n; i++)
        settle(m, &t->seg[i], (float)o->terms.kept);
    m->is_pending = false;
    if (o->terms.own > 0) {
        if (!m->now || *params == m->now)
            return err_set(err, ERR_PROTO, "ORDER: a mix without two models");
        blend(m, t, &o->terms, *params);
        *params = m->now;
    }
    if (o->flags & MSG_ORDER_FRESH)
        worker_model_reset_optim(m);
    if (o->contribution == EBSP_PUSH_GRADIENT)
        return 0;
    if (*params != m->now) {
        if (copy(&m->now, *params, n, err) != 0)
            return -1;
        m->base = *params;
        *params = m->now;
    } else if (!m->base) {
        if (copy(&m->base_copy, m->now, n, err) != 0)
            return -1;
        m->base = m->base_copy;
    }
    return o->contribution == EBSP_PUSH_LOCAL ? copy(&m->start, m->now, n, err)
                                              : 0;
}

double
worker_model_end(struct worker_model *m, const struct segtab *t,
                 uint32_t contribution, float *push)
{
    double distance = 0;

    vec_sub(push, m->now, m->base, t->n_floats);
    if (contribution != EBSP_PUSH_DELTA)
        distance = optim_norm(t, push);
    if (contribution == EBSP_PUSH_MODEL)
        memcpy(push, m->now, t->n_floats * sizeof *push);
    m->is_pending = contribution == EBSP_PUSH_LOCAL;
    if (m->is_pending)
        vec_sub(push, m->now, m->start, t->n_floats);
    else
        m->base = NULL;
    return distance;
}

int
worker_model_go_ahead(struct worker_model *m, const struct segtab *t,
                      struct err *err)
{
    if (copy(&m->base_copy, m->now, t->n_floats, err) != 0)
        return -1;
    m->is_ahead = true;
    return 0;
}
