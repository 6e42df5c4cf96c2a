/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/ranking.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/job/job.h"
#include "core/ledger/init_from.h"
#include "nn/subnet.h"

/* They are made again from the job, because a resumed run has never had them.
 */
static int
need_initial(struct ranking *r, const struct job *j, const json_t *encoding,
             struct err *err)
{
    if (r->initial)
        return 0;
    if (vec_need(&r->initial, job_get_segments(j)->n_floats, err) != 0)
        return -1;
    graph_init_params(j->graph, j->seed, r->initial);
    return init_from_read(j, encoding, r->initial, NULL, err);
}

const uint32_t *
ranking_get(struct ranking *r, const struct job *j, const json_t *encoding,
            const float *params, const struct policy_host_release *how,
            struct err *err)
{
    bool is_by_change = how->ranked == UNITS_BY_CHANGE;

    if (r->order == how->ranked && r->draw == how->draw)
        return r->units;
    if (!r->units)
        r->units = mem_alloc(job_get_segments(j)->n_floats, sizeof *r->units);
    if (!r->units) {
        err_nomem(err);
        return NULL;
    }
    if ((is_by_change && need_initial(r, j, encoding, err) != 0) ||
        subnet_rank(j->graph, params, is_by_change ? r->initial : NULL,
                    r->units, err) != 0)
        return NULL;
    r->order = how->ranked;
    r->draw = how->draw;
    return r->units;
}

void
ranking_release(struct ranking *r)
{
    mem_free(r->units);
    mem_free(r->initial);
    *r = (struct ranking){0};
}
