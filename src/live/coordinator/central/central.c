/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/central/central.h"

#include "base/clock.h"
#include "live/coordinator/coordinator_impl.h"

int
central_open(struct coordinator *co, struct err *err)
{
    (void)err;
    if (co->c.job->eval_workers > 0)
        log_warn(co->c.log, "evaluation",
                 "eval_workers has no effect: policy \"%s\" trains one central "
                 "model",
                 policy_host_get_policy(co->host));
    return 0;
}

bool
central_end_if_done(struct coordinator *co)
{
    if (!ledger_is_done(&co->ledger))
        return false;
    coordinator_begin_ending(co, NULL);
    return true;
}

void
central_start_due(struct coordinator *co)
{
    coordinator_start_due(co, ledger_epochs(&co->ledger));
}

int
central_evaluate(struct coordinator *co, bool is_final, struct err *err)
{
    struct params *p = store_ref(co->ledger.store);

    (void)is_final;
    if (eval_thread_submit(co->eval_thread, p,
                           assign_get_done(co->ledger.assign), clock_now_ns(),
                           err) == 0)
        return 0;
    store_unref(p);
    return -1;
}

int
central_save(struct coordinator *co, struct snapshot *snapshot, bool is_final,
             struct err *err)
{
    (void)err;
    checkpoint_writer_submit(co->writer, snapshot, is_final);
    return 0;
}

const struct placement_ops central_placement = {
    .open = central_open,
    .catch_up = mixing_catch_up,
    .end_if_done = central_end_if_done,
    .start_due = central_start_due,

    .prepare = slot_prepare,
    .on_ready = slot_become_ready,

    .pull = slot_pull,

    .evaluate = central_evaluate,
    .save = central_save,
};
