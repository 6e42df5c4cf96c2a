/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/shared.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/ledger/ledger.h"

#include <string.h>

void
ledger_shared_release(struct ledger_shared *s)
{
    for (size_t i = 0; i < s->cap; i++)
        mem_free(s->memory[i]);
    mem_free(s->memory);
    mem_free(s->work.vector);
}

static int
make_room(struct ledger_shared *s, size_t n, struct err *err)
{
    float **more;

    if (n <= s->cap)
        return 0;
    mem_free(s->work.vector);
    s->work.vector = mem_alloc(n, sizeof *s->work.vector);
    more =
        s->work.vector ? mem_resize(s->memory, s->cap, n, sizeof *more) : NULL;
    if (!more)
        return err_nomem(err);
    s->memory = more;
    s->cap = n;
    return 0;
}

/* Begins a work of n vectors, none of which is in use yet.  Its rate is that of
 * a local step. */
static int
begin(struct ledger *l, uint32_t steps, size_t n, struct err *err)
{
    struct ledger_shared *s = &l->shared;

    if (l->job->shared.n == 0)
        return err_set(err, ERR_CONFIG,
                       "the coordinator is to train, but the job has no "
                       "\"shared\"");
    if (make_room(s, n, err) != 0)
        return -1;
    memset(s->work.vector, 0, n * sizeof *s->work.vector);
    s->work = (struct shared_work){
        .params = store_peek(l->store),
        .version = store_get_version(l->store),
        .first = assign_get_shared(l->assign),
        .steps = steps,
        .lr = ledger_rate(
            l, assign_get_done(l->assign) + l->carried + l->added.samples, 1),
        .vector = s->work.vector,
        .n = n};
    return 0;
}

/* The store may not have read that vector's last contents yet. */
static int
use_vector(struct ledger *l, size_t i, struct err *err)
{
    struct ledger_shared *s = &l->shared;

    if (vec_need(&s->memory[i], job_get_segments(l->job)->n_floats, err) != 0)
        return -1;
    s->work.vector[i] = s->memory[i];
    return store_flush_push(l->store, s->memory[i], err);
}

int
ledger_shared_begin_add(struct ledger *l, uint32_t steps, struct err *err)
{
    return begin(l, steps, 1, err) == 0 ? use_vector(l, 0, err) : -1;
}

int
ledger_shared_add(struct ledger *l, double weight, struct err *err)
{
    const struct shared_work *w = &l->shared.work;

    assign_count_shared(l->assign, w->steps > 0 ? w->steps : 1);
    return store_add(l->store, w->vector[0],
                     w->steps > 0 ? EBSP_PUSH_DELTA : EBSP_PUSH_GRADIENT,
                     weight, err);
}

/* Each member has its place among the mini-batches, whether it gives or not.
 * So one that is lost meanwhile changes nothing for the others. */
int
ledger_shared_begin_mix(struct ledger *l, const struct mix *m,
                        ledger_model_fn *get_model, void *ctx, struct err *err)
{
    if (begin(l, m->steps, m->n, err) != 0)
        return -1;
    l->shared.work.corrects = true;
    for (size_t i = 0; i < m->n; i++) {
        if (!mix_gives(&m->member[i]))
            continue;
        if (use_vector(l, i, err) != 0)
            return -1;
        memcpy(l->shared.memory[i], get_model(ctx, m->member[i].worker),
               job_get_segments(l->job)->n_floats * sizeof(float));
    }
    return 0;
}
