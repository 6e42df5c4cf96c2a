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
    if (!ledger_is_done(&co->model->ledger))
        return false;
    coordinator_begin_ending(co, NULL);
    return true;
}

void
central_start_due(struct coordinator *co)
{
    trained_model_start_due(co->model, ledger_epochs(&co->model->ledger));
}

int
central_evaluate(struct trained_model *m, bool is_final, struct err *err)
{
    struct params *p = store_ref(m->ledger.store);

    (void)is_final;
    if (eval_thread_submit(m->eval_thread, p, assign_get_done(m->ledger.assign),
                           clock_now_ns(), err) == 0)
        return 0;
    store_unref(p);
    return -1;
}

int
central_save(struct trained_model *m, struct snapshot *snapshot, bool is_final,
             struct err *err)
{
    (void)err;
    checkpoint_writer_submit(m->writer, snapshot, is_final);
    return 0;
}

const struct placement_ops central_placement = {
    .open = central_open,
    .advance = mixing_catch_up,
    .end_if_done = central_end_if_done,
    .start_due = central_start_due,

    .prepare = slot_prepare,
    .on_ready = slot_become_ready,

    .keeps_all = true,
    .pull = slot_pull,

    .evaluate = central_evaluate,
    .save = central_save,
};
