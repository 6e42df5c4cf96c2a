/* SPDX-License-Identifier: Apache-2.0 */
/* What computes for a worker: its compute thread, or the program of an agent.
 */
#include "worker/agent/agent.h"
#include "worker/worker_impl.h"

struct compute *
engine_get_compute(const struct worker *w)
{
    return w->agent ? &w->agent->compute
                    : compute_thread_get_compute(w->compute_thread);
}

bool
engine_is_busy(const struct worker *w)
{
    if (w->agent)
        return w->agent->stage != AGENT_WAITING;
    return !w->compute_thread || compute_thread_is_busy(w->compute_thread);
}

void
engine_order(struct worker *w, const struct msg_order *o, size_t have)
{
    if (w->agent)
        agent_order(w->agent, o, have);
    else
        compute_thread_order(w->compute_thread, o, have);
}

void
engine_feed(struct worker *w, size_t have)
{
    if (w->agent)
        agent_feed(w->agent, have);
    else
        compute_thread_feed(w->compute_thread, have);
}

void
engine_end_feed(struct worker *w)
{
    if (w->agent)
        agent_end_feed(w->agent);
    else if (w->compute_thread)
        compute_thread_end_feed(w->compute_thread);
}

int
engine_emulate(struct worker *w, const char *slow, double pace_ms,
               struct err *err)
{
    if (w->agent)
        return agent_emulate(w->agent, slow, pace_ms, err);
    return w->compute_thread
               ? compute_thread_emulate(w->compute_thread, slow, pace_ms, err)
               : 0;
}

const struct msg_push *
engine_get_result(const struct worker *w, const float **push)
{
    if (!w->agent)
        return compute_thread_get_result(w->compute_thread, push);
    *push = w->agent->compute.push;
    return &w->agent->result;
}
