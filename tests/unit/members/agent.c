/* SPDX-License-Identifier: Apache-2.0 */
/* Turns a script's calls into frames, and repeats a call over a new connection.
 */
#include "rig.h"

#include <math.h>
#include <string.h>

static struct buf out = BUF_INIT(FRAME_MAX_BODY); /* the next frame's body */

/* ---- to the coordinator -------------------------------------------------- */

static void
send_out(const struct process *p, uint16_t type, const void *bulk, size_t n)
{
    if (p->agent.conn)
        net_send(p->agent.conn, type, &out, bulk, n);
    buf_clear(&out);
}

static void
send_model(const struct process *p)
{
    buf_addf(&out,
             "{\"ahead\": 2, \"loop\": {\"batches\": %d, \"samples\": %d, "
             "\"batch\": %d, \"epochs\": 0, \"groups\": 0}, \"tensors\": [",
             EPOCH, EPOCH * BATCH, BATCH);
    for (int i = 0; i < N_TENSORS; i++)
        buf_addf(&out, "{\"name\": \"t%d.%d\", \"shape\": [%d]}%s", i,
                 (int)p->script.first_step, TENSOR,
                 i + 1 < N_TENSORS ? ", " : "]}");
    send_out(p, MSG_MODEL, NULL, 0);
}

static void
send_ready(const struct process *p)
{
    msg_put_ready(&out, &(struct msg_ready){.n_floats = N_FLOATS,
                                            .segments_hash = segtab_fingerprint(
                                                rig.co->model->t)});
    send_out(p, MSG_READY, NULL, 0);
}

static void
send_floats(struct process *p, size_t end)
{
    struct msg_range m = {.first = p->agent.n_sent,
                          .count = end - p->agent.n_sent};
    const float *v = p->script.push + m.first;

    p->agent.n_sent = end;
    if (p->agent.is_shared) {
        memcpy(rig.co->slot[p->rank].push + m.first, v, m.count * sizeof *v);
    } else if (m.count > 0) {
        msg_put_range(&out, &m);
        send_out(p, MSG_RANGE, v, m.count * sizeof *v);
    }
}

void
agent_send_bucket(struct process *p, double weight)
{
    size_t n = p->script.n_final;
    struct msg_early m = {.factor = weight, .weight = weight};

    if (!p->agent.is_in_run)
        return;
    if (p->agent.is_shared)
        m.n_parts = (uint32_t)(n + TENSOR - 1) / TENSOR;
    msg_put_early(&out, &m);
    for (uint32_t i = 0; i < m.n_parts; i++)
        msg_put_part(&out, &(struct msg_part){
                               i, i + 1 < m.n_parts ? TENSOR : n - i * TENSOR});
    send_out(p, MSG_EARLY, NULL, 0);
    send_floats(p, n);
}

static void
send_call(struct process *p)
{
    struct agent *a = &p->agent;

    if (!a->conn || !a->has_call)
        return;
    a->is_in_run = true;
    if (msg_has_tensors(&a->call))
        send_floats(p, N_FLOATS);
    msg_put_collect(&out, &a->call);
    send_out(p, MSG_COLLECT, a->note, a->call.n_note);
}

/* In this rig a call has all tensors if it has a note, and otherwise none. */
void
agent_call(struct process *p, const struct msg_collect *m, const void *note)
{
    static const uint8_t all[N_TENSORS] = {1, 1}, none[N_TENSORS];
    struct agent *a = &p->agent;

    a->has_call = true;
    a->is_odd = !a->is_odd;
    a->note = note;
    a->call = *m;
    a->call.flags |= a->is_odd ? MSG_COLLECT_ODD : 0;
    a->call.n_tensors = N_TENSORS;
    a->call.present = m->n_note > 0 ? all : none;
    send_call(p);
}

void
agent_reopen(struct process *p)
{
    p->agent.is_accepted = p->agent.is_in_run = p->agent.is_odd = false;
    send_model(p);
}

/* The process ends when the coordinator has closed the connection. */
void
agent_say_bye(struct process *p)
{
    p->agent.has_ended = true;
    msg_put_bye(&out, &(struct msg_bye){0});
    send_out(p, MSG_BYE, NULL, 0);
}

static void
exit_failed(void *process)
{
    rig_end_process(process, ERR_FAIL);
}

void
agent_exit_too_far(struct process *p)
{
    msg_put_report(&out, &(struct msg_report){.kind = EBSP_REPORT_TOO_FAR});
    send_out(p, MSG_REPORT, NULL, 0);
    rig_after(100 * MS, exit_failed, p);
}

/* ---- the connection ------------------------------------------------------ */

void
agent_connect(void *process)
{
    struct process *p = process;
    struct agent *a = &p->agent;

    if (p->is_dead || p->is_hung)
        return;
    a->conn = net_connect(p);
    if (!a->conn) {
        rig_end_process(p, ERR_SYS);
    } else if (a->has_ended) {
        agent_say_bye(p);
    } else if (!a->is_accepted) {
        send_model(p);
    } else {
        send_ready(p);
        send_call(p);
    }
}

void
agent_reconnect(struct process *p, int64_t after_ns)
{
    struct agent *a = &p->agent;

    a->conn = NULL;
    a->is_in_run = false;
    a->is_repeated = true;
    a->n_sent = 0;
    rig_after(after_ns, agent_connect, p);
}

/* ---- from the coordinator ------------------------------------------------ */

static const float *
get_sum(const struct agent *a, bool is_second)
{
    const float *shared = (void *)rig.co->lockstep.shared.base;

    return a->is_shared ? shared + is_second * msg_get_second_vector(N_FLOATS)
                        : a->pulled[is_second];
}

/* A script reads each early sum only once, even if the connection is lost. */
static void
read_early(struct agent *a, size_t first, size_t count)
{
    if (a->has_call && !(a->call.flags & EBSP_COLLECT_EARLY))
        return;
    rig.outcome.saw[SAW_EARLY_SUM] |= !a->has_call;
    for (size_t i = first; i < first + count; i++)
        if (isnan(a->early[i]))
            a->early[i] = get_sum(a, false)[i];
}

static int
on_early(struct agent *a, const void *body, size_t n)
{
    struct msg_early m;

    if (msg_get_early(&m, N_TENSORS, body, n, NULL) != 0)
        return -1;
    for (uint32_t i = 0; i < m.n_parts; i++) {
        struct msg_part x = msg_get_part(&m.parts);

        read_early(a, x.tensor * TENSOR, x.count);
    }
    return 0;
}

static int
on_range(struct agent *a, const void *body, size_t n, const void *bulk)
{
    uint64_t second = msg_get_second_vector(N_FLOATS);
    struct msg_range m;

    if (msg_get_range(&m, second + N_FLOATS, body, n, NULL) != 0 ||
        m.first % second + m.count > N_FLOATS)
        return -1;
    memcpy(&a->pulled[m.first / second][m.first % second], bulk,
           m.count * sizeof(float));
    if (m.first < second)
        read_early(a, m.first, m.count);
    return 0;
}

static void
end_call(struct agent *a)
{
    a->has_call = a->is_repeated = false;
    a->n_sent = 0;
    for (size_t i = 0; i < N_FLOATS; i++)
        a->early[i] = a->pulled[0][i] = a->pulled[1][i] = NAN;
}

static int
on_result(struct process *p, const void *body, size_t n, const void *bulk,
          uint64_t occasion)
{
    struct agent *a = &p->agent;
    struct answer x = {.occasion = occasion};
    bool is_second;

    if (msg_get_result(&x.m, body, n, NULL) != 0 || x.m.n_members > MAX_RANKS ||
        x.m.n_notes > sizeof x.notes)
        return -1;
    for (uint32_t i = 0; i < x.m.n_members; i++)
        x.member[i] = msg_get_member(&x.m.members);
    if (x.m.n_notes > 0)
        memcpy(&x.notes, bulk, x.m.n_notes);
    is_second = x.m.flags & MSG_RESULT_SECOND;
    for (size_t i = 0; i < N_FLOATS; i++)
        if (x.m.present[i / TENSOR])
            x.sum[i] = is_second || isnan(a->early[i])
                           ? get_sum(a, is_second)[i]
                           : a->early[i];
    referee_check_answer(p, &x);
    end_call(a);
    if (!rig.outcome.broken.code)
        script_take(p, &x);
    return 0;
}

static void
on_accept(struct process *p, const uint8_t *body)
{
    p->agent.is_accepted = true;
    p->agent.is_shared = *body;
    end_call(&p->agent);
    send_ready(p);
    script_begin(p);
}

void
agent_receive(struct process *p, const struct frame_head *h, const void *body,
              const void *bulk, uint64_t occasion)
{
    int r = 0;

    if (p->agent.has_ended)
        return;
    switch (h->type) {
    case MSG_ACCEPT:
        on_accept(p, body);
        break;
    case MSG_EARLY:
        r = on_early(&p->agent, body, h->body_len);
        break;
    case MSG_RANGE:
        r = on_range(&p->agent, body, h->body_len, bulk);
        break;
    case MSG_RESULT:
        r = on_result(p, body, h->body_len, bulk, occasion);
        break;
    case MSG_STOP:
        agent_say_bye(p);
        break;
    default:
        r = -1;
    }
    must(r == 0, "worker %u cannot read %s", p->rank, msg_name(h->type));
}
