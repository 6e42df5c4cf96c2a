/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/scripted.h"

#include "base/os/test_hooks.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>

void
scripted_check_hold(struct worker_slot *w, int64_t now_ns)
{
    if (!w->conn || !test_hold_is_held(w->rank))
        return;
    if (w->waited_until_ns < now_ns)
        w->waited_until_ns = now_ns;
    if (w->coordinator->clock.stop_waits_ns || w->may_finish)
        test_hold_end_all();
}

static int64_t
get_time(const struct worker_slot *w, bool is_lockstep)
{
    const struct msg_push *m = &w->push_msg;
    double us = test_times_get_us(is_lockstep, w->rank, m->n_steps, m->samples);

    return 1000 * llround(m->factor ? us * m->factor / 1000 : us);
}

void
scripted_amend_push(struct worker_slot *w, struct policy_host_push *push)
{
    int64_t ns = get_time(w, push->share.total > 0);

    if (ns == 0)
        return;
    push->compute_ns = w->push_msg.times.compute_ns = ns;
    push->share.data_ns = w->push_msg.times.data_ns = 0;
    policy_host_script_times(w->coordinator->host);
}

void
scripted_describe_stated(const struct worker_slot *w,
                         const struct policy_host_push *push)
{
    if (get_time(w, push->share.total > 0) > 0)
        events_int(w->model->c.events, "scripted", 1);
}

double
scripted_get_share_seconds(const struct worker_slot *w)
{
    return (double)get_time(w, true) / 1e9;
}

bool
scripted_has_lockstep_times(const struct worker_slot *w)
{
    return test_times_get_us(true, w->rank, 1, 1) > 0;
}
