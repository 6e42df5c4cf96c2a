/* SPDX-License-Identifier: Apache-2.0 */
/* Pushes that a policy adds more than once (EBSP_ADD_RETAIN).  They are copied,
 * because the worker's next order reuses the memory of both push and places. */
#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/ledger/ledger.h"

#include <string.h>

int
ledger_retain(struct ledger *l, struct order *s, const float *push,
              struct err *err)
{
    size_t n = job_get_segments(l->job)->n_floats;
    struct retained *r;
    uint32_t *place;

    if (!s->retained && !(s->retained = mem_alloc(1, sizeof *s->retained)))
        return err_nomem(err);
    r = s->retained;
    if (vec_need(&r->push, n, err) != 0 ||
        store_flush_push(l->store, r->push, err) != 0)
        return -1;
    place = r->order.narrow.place;
    if (!place && !(place = mem_alloc(n, sizeof *place)))
        return err_nomem(err);
    r->order = (struct order){.rank = s->rank,
                              .iteration = s->iteration,
                              .contribution = s->contribution,
                              .factor = s->factor,
                              .samples = s->samples,
                              .is_sized = s->is_sized,
                              .flags = s->flags,
                              .narrow = {.n = s->narrow.n, .place = place},
                              .missing = s->missing};
    if (s->narrow.n > 0) {
        n = s->narrow.n;
        memcpy(place, s->narrow.place, n * sizeof *place);
    }
    memcpy(r->push, push, n * sizeof *push);
    return 0;
}

int
ledger_reuse(struct ledger *l, struct order *s, double weight, struct err *err)
{
    return ledger_add(l, &s->retained->order, s->retained->push, weight, err);
}
