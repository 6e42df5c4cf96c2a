/* SPDX-License-Identifier: Apache-2.0 */
/* Passes the numbers of ebsp_add_up to the coordinator, and the sums back.  A
 * worker without a connection gets its own numbers, so that it never waits for
 * an answer that is lost. */
#include "live/worker/agent/agent.h"
#include "live/worker/worker_impl.h"

#include <string.h>

static_assert(PACKET_MAX_ADDENDS == WIRE_MAX_ADDENDS, "they are passed on");

void
agent_answer_total(struct agent *a)
{
    struct msg_total *m = &a->total;
    struct packet_total p = {
        {PACKET_TOTAL, sizeof p}, m->key, m->epoch, m->workers};

    if (m->n > 0) /* it fails only if the program has ended */
        (void)packet_send(a->fd, &p.head, m->value, m->n * sizeof *m->value,
                          NULL, 0);
    m->n = 0;
}

int
agent_add_up(struct agent *a, size_t n, struct err *err)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_total *m = &a->total;
    struct packet_total p;
    struct packet_arrays in = packet_read(&p, sizeof p, a->packet, n);

    if (in.n < sizeof *m->value || in.n > sizeof m->value)
        return agent_fail_unexpected(PACKET_TOTAL, err);
    *m = (struct msg_total){.key = p.key,
                            .epoch = p.epoch,
                            .workers = 1,
                            .n = (uint32_t)(in.n / sizeof *m->value)};
    memcpy(m->value, in.bytes, in.n);
    if (!a->w->ready) {
        agent_answer_total(a);
        return 0;
    }
    msg_put_total(&body, m);
    agent_send(a, MSG_TOTAL, &body);
    buf_release(&body);
    return 0;
}

int
agent_on_total(struct worker *w, const struct frame_head *h, const void *body,
               struct err *err)
{
    struct agent *a = w->model->engine_state;
    struct msg_total m;

    if (msg_get_total(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.n == 0 || m.n != a->total.n)
        return worker_refuse(h, err);
    a->total = m;
    agent_answer_total(a);
    return 0;
}
