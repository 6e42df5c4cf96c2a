/* SPDX-License-Identifier: Apache-2.0 */
/* A training that joins by itself prefers lockstep.  Under another policy its
 * program says so and waits.  The coordinator then stops all workers and begins
 * again in lockstep, or declines because the user has chosen the policy.
 *
 * A run that has only guessed lockstep does the opposite.  There a trainer goes
 * on, and any other program waits for a start under bsp. */
#include "live/worker/agent/agent.h"

#include "live/worker/worker_impl.h"

void
agent_report_trainer(const struct agent *a)
{
    if (a->trainer.is_waiting)
        agent_send(a, MSG_TRAINER, &(struct buf)BUF_INIT(0));
}

void
agent_on_trainer(struct agent *a)
{
    if (a->job.program.is_lockstep) {
        a->trainer.has_confirmed = true;
        agent_dismiss_peer(a);
        return;
    }
    a->trainer.is_waiting = true;
    agent_report_trainer(a);
}

bool
agent_holds_line(struct agent *a)
{
    if (!a->job.program.is_lockstep || !a->w->join.is_policy_open ||
        a->trainer.has_confirmed)
        return false;
    if (!a->trainer.is_waiting) {
        a->trainer.is_waiting = true;
        agent_report_trainer(a);
    }
    return true;
}

int
agent_on_trainer_declined(struct worker *w, const struct frame_head *h,
                          const void *body, struct err *err)
{
    struct agent *a = w->model->engine_state;
    struct err why = ERR_INIT;

    (void)body;
    if (!a->trainer.is_waiting || a->stage != AGENT_STARTED)
        return worker_refuse(h, err);
    a->trainer.is_waiting = false;
    if (a->job.program.is_lockstep) {
        err_set(&why, ERR_CONFIG,
                "this worker's script calls ebsp, but the others have joined "
                "by themselves: use -p balance");
        uplink_end(&a->w->up, &why);
        return 0;
    }
    agent_dismiss_peer(a);
    return 0;
}
