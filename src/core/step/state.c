/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/state.h"

#include "base/mem.h"

void
step_state_release(struct step_state *s)
{
    if (!s->is_push_lent)
        mem_free(s->push);
    worker_model_release(&s->model);
    replica_release(&s->replica);
    mem_free(s->stage.packed);
    residual_clear(&s->residual);
}

void
step_state_lend_push(struct step_state *s, void *memory)
{
    s->push = memory;
    s->is_push_lent = true;
}

bool
step_state_has_params(const struct step_state *s)
{
    return s->params || s->replica.work;
}

bool
step_state_has_model(const struct step_state *s)
{
    return s->model.now || s->replica.model;
}

void
step_state_reset(struct step_state *s)
{
    worker_model_reset_optim(&s->model);
    s->model.is_ahead = false;
    s->ahead = (struct msg_push){0};
    residual_clear(&s->residual);
}
