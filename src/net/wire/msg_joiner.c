/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_joiner.h"

#include "base/buf.h"
#include "base/err.h"
#include "net/wire/fields.h"

/* ---- encoding ------------------------------------------------------------ */

void
msg_put_offer(struct buf *b, const struct msg_offer *m)
{
    buf_add(b, m->key, sizeof m->key);
    buf_u32(b, m->has_command);
    buf_u64(b, m->session);
    buf_u32(b, m->n_seats);
    for (uint32_t i = 0; i < m->n_seats; i++)
        buf_u64(b, m->process[i]);
}

void
msg_put_admit(struct buf *b, const struct msg_admit *m)
{
    buf_u32(b, m->joiner);
    buf_u64(b, m->session);
}

void
msg_put_process(struct buf *b, const struct msg_process *m)
{
    buf_u32(b, m->seat);
    buf_u64(b, m->number);
}

void
msg_put_output(struct buf *b, const struct msg_output *m)
{
    msg_put_process(b, &m->process);
    buf_u32(b, m->is_stderr);
    buf_u32(b, m->n_bytes);
    buf_add(b, m->bytes, m->n_bytes);
}

void
msg_put_ended(struct buf *b, const struct msg_ended *m)
{
    msg_put_process(b, &m->process);
    buf_u32(b, m->code);
    out_text(b, m->how, sizeof m->how);
}

/* ---- decoding ------------------------------------------------------------ */

int
msg_get_offer(struct msg_offer *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_OFFER, p, n, err);

    rd_bytes(&in.r, m->key, sizeof m->key);
    m->has_command = in_u32(&in, "command", 0, 1);
    m->session = rd_u64(&in.r);
    m->n_seats = in_u32(&in, "seats", 1, WIRE_MAX_SEATS);
    for (uint32_t i = 0; !in.bad && i < m->n_seats; i++)
        m->process[i] = rd_u64(&in.r);
    return in_end(&in);
}

int
msg_get_admit(struct msg_admit *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_ADMIT, p, n, err);

    m->joiner = in_u32(&in, "joiner", 1, UINT32_MAX);
    m->session = in_u64(&in, "session", 1, UINT64_MAX);
    return in_end(&in);
}

static void
in_process(struct in *in, struct msg_process *m)
{
    m->seat = in_u32(in, "seat", 0, WIRE_MAX_SEATS - 1);
    m->number = in_u64(in, "process", 1, UINT64_MAX);
}

int
msg_get_process(struct msg_process *m, uint16_t type, const void *p, size_t n,
                struct err *err)
{
    struct in in = in_init(type, p, n, err);

    in_process(&in, m);
    return in_end(&in);
}

int
msg_get_output(struct msg_output *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_OUTPUT, p, n, err);

    in_process(&in, &m->process);
    m->is_stderr = in_u32(&in, "stream", 0, 1);
    m->n_bytes = in_u32(&in, "length", 0, WIRE_MAX_OUTPUT);
    m->bytes = rd_skip(&in.r, m->n_bytes);
    return in_end(&in);
}

int
msg_get_ended(struct msg_ended *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_ENDED, p, n, err);

    in_process(&in, &m->process);
    m->code = in_u32(&in, "code", ERR_FAIL, ERR_TARGET);
    in_text(&in, "how", m->how, sizeof m->how);
    return in_end(&in);
}
