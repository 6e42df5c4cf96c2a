/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a program the signal that it has put off (client/signals.c).  A handler
 * may end the program anywhere in a step, where its state is of no use.  So in
 * lockstep the signal also waits for a checkpoint. */
#include "hosts/launch/proc.h"
#include "live/worker/agent/agent.h"
#include "live/worker/signals.h"
#include "live/worker/worker_impl.h"

#include <signal.h>
#include <unistd.h>

#define CHECKPOINT_MS 5000 /* the longest wait for that checkpoint */

static void
report(const struct agent *a, uint32_t number)
{
    agent_send_report(
        a, &(struct msg_report){.kind = MSG_REPORT_SIGNAL, .samples = number});
}

void
agent_pass_signal(struct agent *a)
{
    uv_timer_stop(&a->linger);
    a->signal.awaits_checkpoint = false;
    /* The number may belong to another process by now. */
    if (!worker_must_stay() && proc_descends(a->peer, getpid()))
        (void)kill(a->peer, a->signal.number);
}

static void
on_overdue(uv_timer_t *t)
{
    agent_pass_signal(t->data);
}

static void
on_lingered(uv_timer_t *t)
{
    struct agent *a = t->data;

    if (a->signal.is_handled && !worker_must_stay()) {
        report(a, (uint32_t)a->signal.number);
        a->signal.awaits_checkpoint =
            a->way->gives_state && a->way->gives_state(a);
    }
    if (a->signal.awaits_checkpoint)
        uv_timer_start(t, on_overdue, CHECKPOINT_MS, 0);
    else
        agent_pass_signal(a);
}

void
agent_on_signal(struct agent *a, size_t n)
{
    struct packet_signal p;

    (void)packet_read(&p, sizeof p, a->packet, n);
    if (p.number == 0 && p.handled != 0)
        report(a, p.handled);
    if (p.number == 0 || p.number >= NSIG ||
        uv_is_active((uv_handle_t *)&a->linger))
        return;
    a->signal.number = (int)p.number;
    a->signal.is_handled = p.handled != 0;
    uv_timer_start(&a->linger, on_lingered, JOIN_LINGER_MS, 0);
}
