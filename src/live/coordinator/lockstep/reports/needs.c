/* SPDX-License-Identifier: Apache-2.0 */
/* The main memory that lockstep adds; see MEMORY in ebsp-run(1). */
#include "live/coordinator/lockstep/lockstep.h"

/* Unless a program says otherwise, a state has the parameters and two vectors
 * of an optimizer like Adam. */
#define STATE_VECTORS 3

uint64_t
lockstep_get_state_bytes(const struct coordinator *co)
{
    uint64_t told = co->slot[co->lead].program->needs.state;

    EACH_SLOT (w, co)
        if (told == 0)
            told = w->program->needs.state;
    return told ? told : STATE_VECTORS * co->model->t->n_floats * sizeof(float);
}

/* Counts the vectors of float32 on a machine with so many workers. */
static double
count_vectors(const struct coordinator *co, uint32_t n_workers,
              uint32_t n_hosts)
{
    uint32_t n_all = coordinator_count(co, SLOT_REMAINING);

    /* Each worker has a sum, and brings a push and a part of a sum to a server.
     */
    if (co->placement->servers)
        return n_workers * (2 + 1.0 / n_all);
    /* A host has the sums, and the terms that come from other hosts. */
    return n_hosts > 1 || n_workers < n_all ? 2 * n_hosts : 1;
}

void
lockstep_add_need(const struct coordinator *co, struct memory_need *n)
{
    /* Without shared memory a worker is a host of its own. */
    uint32_t n_hosts = 1 + (n->is_home ? n->n_unshared : 0);

    n->state = (double)lockstep_get_state_bytes(co);
    if (coordinator_count(co, SLOT_REMAINING) > 1)
        n->exchange =
            n->pushes + count_vectors(co, n->n_workers, n_hosts) * n->vector;
}
