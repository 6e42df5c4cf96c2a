/* SPDX-License-Identifier: Apache-2.0 */
/* The sum of a call. */
#include "base/mem.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <fcntl.h>
#include <string.h>

/* A later training keeps the memory that workers have inherited. */
static int
make_memory(struct coordinator *co, size_t n_bytes, struct err *err)
{
    struct shm *m = &co->lockstep->shared;
    int inherited = co->program->reserved_fd;

    if (m->base)
        return shm_renew(m, n_bytes, err);
    return shm_new_in(m,
                      inherited >= 0 ? fcntl(inherited, F_DUPFD_CLOEXEC, 0)
                                     : shm_reserve("ebsp-sum"),
                      n_bytes, SHM_PEERS_WRITE, err);
}

int
lockstep_open_sum(struct coordinator *co, struct err *err)
{
    struct run_lockstep *l = co->lockstep;
    size_t n = co->model->t->n_floats;

    if (l->present)
        return 0;
    if (make_memory(co, (msg_get_second_vector(n) + n) * sizeof(float), err) !=
            0 ||
        routes_open(co, (void *)l->shared.base, err) != 0)
        return -1;
    l->present = mem_alloc(co->model->t->n, 1);
    return l->present ? 0 : err_nomem(err);
}

void
lockstep_close_sum(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;

    routes_close(co);
    mem_free(l->present);
    l->present = NULL;
}

/* Notes which tensors the members' call has, and returns whether it has any.  A
 * push of weight 0 does not count. */
static bool
find_present(struct coordinator *co)
{
    uint8_t *present = co->lockstep->present;
    size_t n = co->model->t->n;

    memset(present, 0, n);
    EACH_MEMBER (w, co) {
        const struct msg_collect *m = &w->lockstep->call;

        for (size_t i = 0; m->weight > 0 && m->present && i < n; i++)
            present[i] |= m->present[i] != 0;
    }
    return memchr(present, 1, n) != NULL;
}

bool
lockstep_awaits_sum(struct coordinator *co)
{
    return co->placement->makes_sums &&
           co->slot[co->lead].lockstep->call.kind < EBSP_COLLECT_STATE &&
           find_present(co) && routes_await_sum(co);
}

void
lockstep_sum(struct coordinator *co, struct result *r)
{
    if (!co->placement->makes_sums)
        return;
    r->has_sum = find_present(co);
    r->flags |= r->has_sum ? MSG_RESULT_ROUTED : 0;
    routes_end_round(co, r->has_sum);
}

/* Small parts hide only the time of cables.  Large ones already hide the
 * adding, and neither a round trip nor the time to wake a process can be
 * hidden.  A cable that is measured to be slow needs no trial. */
void
lockstep_plan_hiding(struct coordinator *co)
{
    struct run_lockstep *l = co->lockstep;
    bool has_plan = routes_have_members(co);
    bool crosses = !has_plan || l->routes.plan.seconds > 0;
    int64_t delay_ns = has_plan ? routes_get_delay(co) : 0;
    int64_t cable_ns = has_plan ? routes_get_cable_time(co) : 0;
    bool is_any_long = false;
    bool may_try = trials_allow(&l->trials, TRIAL_OF_HIDING);

    EACH_MEMBER (w, co) {
        int64_t compute_ns = w->push_msg.times.compute_ns;

        if (!crosses || lockstep_shares_sum(w))
            continue;
        is_any_long |=
            hiding_count_member(&l->hiding, &w->lockstep->hiding, compute_ns,
                                lockstep_get_transfer(w) - delay_ns);
        may_try &= !hiding_is_surely_long(compute_ns, cable_ns);
    }
    hiding_count_step(&l->hiding, is_any_long, may_try);
}
