/* SPDX-License-Identifier: Apache-2.0 */
/* The weighted sum of the members' pushes.  It is one pass over memory, in the
 * order of the ranks, so its bits do not depend on the number of threads. */
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "base/vec.h"
#include "coordinator/coordinator_impl.h"

#include <fcntl.h>

struct term {
    const float *push;
    const uint8_t *present;
    double factor, weight;
};

struct sum {
    const struct segtab *t;
    float *v;
    struct term term[WIRE_MAX_MEMBERS];
    size_t n_terms;
    double weight;
    unsigned n_parts;
};

int
lockstep_open_sum(struct coordinator *co, struct err *err)
{
    struct run_lockstep *l = &co->lockstep;
    int inherited = co->program.reserved_fd;
    unsigned n_threads = store_choose_threads(co->t->n_floats);

    if (l->sum.base)
        return 0;
    l->pushed =
        (struct range_codec){.job = co->c.job, .own = &co->c.job->compress};
    l->packed.codec = (struct range_codec){.job = co->c.job,
                                           .own = &co->c.job->compress_back};
    l->present = mem_alloc(co->t->n, 1);
    if (!l->present)
        return err_nomem(err);
    if (n_threads > 1 && !(l->pool = thread_pool_new(n_threads, err)))
        return -1;
    return shm_new_in(&l->sum,
                      inherited >= 0 ? fcntl(inherited, F_DUPFD_CLOEXEC, 0)
                                     : shm_reserve("ebsp-sum"),
                      co->t->n_floats * sizeof(float), SHM_PEERS_READ, err);
}

/* A level is the mean of the pushes that have it. */
static double
get_divisor(const struct sum *s, size_t tensor)
{
    double weight = 0;

    if (!s->t->seg[tensor].is_level)
        return s->weight;
    for (const struct term *x = s->term; x < s->term + s->n_terms; x++)
        weight += x->present[tensor] ? x->weight : 0;
    return weight;
}

static void
add_range(const struct sum *s, size_t tensor, size_t first, size_t end)
{
    double divisor = get_divisor(s, tensor);
    bool is_level = s->t->seg[tensor].is_level;

    for (size_t at = first; at < end; at += VEC_BLOCK) {
        bool is_first = true;

        for (const struct term *x = s->term; x < s->term + s->n_terms; x++) {
            if (!x->present[tensor])
                continue;
            (is_first ? vec_set_scaled : vec_axpy)(
                s->v + at,
                (float)((is_level ? x->weight : x->factor) / divisor),
                x->push + at, vec_block(at, end));
            is_first = false;
        }
    }
}

static void
add_part(void *ctx, unsigned part)
{
    const struct sum *s = ctx;
    size_t length = (s->t->n_floats / s->n_parts / VEC_BLOCK + 1) * VEC_BLOCK;

    for (size_t i = 0; i < s->t->n; i++) {
        size_t at;
        size_t n = segment_clip(&s->t->seg[i], part * length,
                                (part + 1) * length, &at);

        add_range(s, i, at, at + n);
    }
}

/* A push of weight 0 is not read, so it may hold NaN. */
bool
lockstep_add_up(struct coordinator *co)
{
    struct run_lockstep *l = &co->lockstep;
    uint32_t kind = co->slot[co->lead].lockstep.call.kind;
    bool has_any = false;
    struct sum s;

    s.t = co->t;
    s.v = (void *)l->sum.base;
    s.n_terms = 0;
    s.weight = 0;
    s.n_parts = thread_pool_get_size(l->pool);
    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        const struct msg_collect *m = &w->lockstep.call;

        if (w->lockstep.is_member && m->weight > 0 &&
            (kind < EBSP_COLLECT_STATE || w->rank == co->lead)) {
            s.term[s.n_terms++] =
                (struct term){w->push, m->present, m->factor, m->weight};
            s.weight += m->weight;
        }
    }
    for (size_t i = 0; i < s.t->n; i++) {
        l->present[i] = false;
        for (size_t k = 0; k < s.n_terms; k++)
            l->present[i] |= s.term[k].present[i] != 0;
        has_any |= l->present[i];
    }
    if (has_any)
        thread_pool_run(l->pool, s.n_parts, add_part, &s);
    return has_any;
}

bool
lockstep_is_finite(const struct coordinator *co)
{
    const float *v = (const void *)co->lockstep.sum.base;

    for (size_t i = 0; i < co->t->n; i++)
        if (co->lockstep.present[i] &&
            !vec_all_finite(v + co->t->seg[i].offset, co->t->seg[i].count))
            return false;
    return true;
}
