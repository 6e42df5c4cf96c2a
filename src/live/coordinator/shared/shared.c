/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/shared/shared.h"

#include "core/step/network.h"
#include "live/coordinator/coordinator_impl.h"

static int
compute(struct step_task *t, struct network *n, struct err *err)
{
    const struct run_shared *s = (const struct run_shared *)t;

    return network_run_shared(n, &s->coordinator->model->ledger.shared.work,
                              err);
}

static void
on_computed(struct step_task *t)
{
    struct coordinator *co = ((struct run_shared *)t)->coordinator;

    co->mixing.n_owed--;
    if (co->state.phase != COORDINATOR_TRAINING)
        return;
    if (t->err.code != ERR_OK)
        coordinator_fail(co, &t->err);
    else
        coordinator_settle(co);
}

/* No update comes before the result, so the work needs no reference to the
 * parameters. */
static int
submit(struct coordinator *co, struct err *err)
{
    co->shared =
        (struct run_shared){.task = {.run = compute, .on_done = on_computed},
                            .coordinator = co,
                            .is_submitted = true};
    if (step_thread_submit(co, &co->shared.task, err) != 0)
        return -1;
    co->mixing.n_owed++;
    return 0;
}

int
shared_add(void *ctx, double weight, uint32_t steps, bool *waits,
           struct err *err)
{
    struct coordinator *co = ctx;

    *waits = !co->shared.is_submitted;
    if (*waits)
        return ledger_shared_begin_add(&co->model->ledger, steps, err) == 0
                   ? submit(co, err)
                   : -1;
    co->shared.is_submitted = false;
    events_begin(co->c.events, co->clock.now_ns, "add");
    events_num(co->c.events, "weight", weight);
    events_uint(co->c.events, "steps", steps);
    events_uint(co->c.events, "shared", co->model->ledger.shared.work.first);
    events_end(co->c.events);
    return ledger_shared_add(&co->model->ledger, weight, err);
}

static const float *
get_fetched(void *ctx, uint32_t worker)
{
    const struct coordinator *co = ctx;

    return co->slot[worker].push;
}

int
shared_correct(struct coordinator *co, const struct mix *m, bool *waits,
               struct err *err)
{
    *waits = !co->shared.is_submitted;
    if (*waits)
        return ledger_shared_begin_mix(&co->model->ledger, m, get_fetched, co,
                                       err) == 0
                   ? submit(co, err)
                   : -1;
    co->shared.is_submitted = false;
    return 0;
}

void
shared_warn_if_unused(const struct trained_model *m)
{
    if (m->c.job->shared.n == 0 || m->state->hasty ||
        assign_get_shared(m->ledger.assign) > 0)
        return;
    log_warn(m->c.log, "run",
             "the key \"shared\" has had no effect: the policy has ordered no "
             "step on these samples; see blend:correct and backup:shared");
}
