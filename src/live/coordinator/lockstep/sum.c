/* SPDX-License-Identifier: Apache-2.0 */
/* The sum of a call, where the coordinator has the pushes. */
#include "live/coordinator/coordinator_impl.h"

#include <fcntl.h>
#include <string.h>

/* A later training keeps the memory that workers have inherited, if it fits. */
static int
make_memory(struct coordinator *co, size_t n_bytes, struct err *err)
{
    struct shm *m = &co->lockstep.shared;
    int inherited = m->base ? -1 : co->program.reserved_fd;

    if (m->base && m->n_bytes >= n_bytes) {
        memset(m->base, 0, n_bytes); /* for the gaps between the tensors */
        return 0;
    }
    shm_release(m);
    return shm_new_in(m,
                      inherited >= 0 ? fcntl(inherited, F_DUPFD_CLOEXEC, 0)
                                     : shm_reserve("ebsp-sum"),
                      n_bytes, SHM_PEERS_READ, err);
}

int
lockstep_open_sum(struct coordinator *co, struct err *err)
{
    struct run_lockstep *l = &co->lockstep;
    size_t n = co->model->t->n_floats;

    if (l->sum.t)
        return 0;
    l->pushed = (struct range_codec){.job = co->c.job, .way = CODEC_PUSH};
    if (make_memory(co, (msg_get_second_vector(n) + n) * sizeof(float), err) !=
        0)
        return -1;
    return sum_init(&l->sum, co->c.job, (struct range){0, n},
                    (void *)l->shared.base, err);
}

void
lockstep_close_sum(struct coordinator *co)
{
    struct run_lockstep *l = &co->lockstep;

    range_codec_release(&l->pushed);
    sum_release(&l->sum);
    l->pushed = (struct range_codec){0};
    l->sum = (struct sum){0};
}

/* A push of weight 0 is not read, so it may hold NaN. */
static size_t
list_terms(const struct coordinator *co, struct sum_term *term)
{
    uint32_t kind = co->slot[co->lead].lockstep.call.kind;
    size_t n = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        const struct msg_collect *m = &w->lockstep.call;

        if (w->lockstep.is_member && m->weight > 0 &&
            (kind < EBSP_COLLECT_STATE || w->rank == co->lead))
            term[n++] =
                (struct sum_term){w->push, m->present, m->factor, m->weight};
    }
    return n;
}

bool
lockstep_find_present(struct coordinator *co)
{
    struct sum_term term[WIRE_MAX_MEMBERS];

    return sum_find_present(&co->lockstep.sum, term, list_terms(co, term));
}

bool
lockstep_add_up(struct coordinator *co)
{
    struct sum_term term[WIRE_MAX_MEMBERS];

    if (!lockstep_find_present(co))
        return false;
    lockstep_choose_vector(co);
    sum_add_up(&co->lockstep.sum, term, list_terms(co, term));
    return true;
}

void
lockstep_sum(struct coordinator *co, struct result *r)
{
    struct run_lockstep *l = &co->lockstep;
    uint32_t flags = co->slot[co->lead].lockstep.call.flags;
    struct err err = ERR_INIT;

    r->has_sum = lockstep_add_up(co);
    /* If the policy has asked for fewer bits since the early sums began, that
     * holds from the next call on. */
    if (!r->has_sum || l->n_counted > 0)
        return;
    if (sum_pack(&l->sum, lockstep_get_way(co).bits, flags & EBSP_COLLECT_MOVES,
                 &err) != 0)
        coordinator_fail(co, &err);
    r->is_packed = l->sum.packed.n_pieces > 0;
    if ((r->is_packed || l->pushed.codec) && !sum_check_finite(&l->sum))
        r->flags |= MSG_RESULT_NOT_FINITE;
}
