/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_links.h"

#include "base/buf.h"
#include "net/wire/fields.h"

static bool
has_address(const struct msg_link *m)
{
    return m->verb == MSG_LINK_ACCEPT || m->verb == MSG_LINK_DIAL;
}

void
msg_put_link(struct buf *b, const struct msg_link *m)
{
    buf_u32(b, m->verb);
    buf_u64(b, m->id);
    buf_u32(b, m->rank);
    if (!has_address(m))
        return;
    buf_u32(b, m->life);
    out_address(b, &m->address);
    buf_u32(b, m->has_ticket);
    if (m->has_ticket)
        buf_add(b, m->ticket, sizeof m->ticket);
}

int
msg_get_link(struct msg_link *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_LINK, p, n, err);

    *m = (struct msg_link){.verb = in_u32(&in, "verb", 0, MSG_LINK_CLOSE)};
    m->id = rd_u64(&in.r);
    m->rank = in_u32(&in, "rank", 0, INT32_MAX);
    if (!has_address(m))
        return in_end(&in);
    m->life = rd_u32(&in.r);
    in_address(&in, &m->address);
    m->has_ticket = in_u32(&in, "has_ticket", 0, m->verb == MSG_LINK_DIAL);
    if (m->has_ticket)
        rd_bytes(&in.r, m->ticket, sizeof m->ticket);
    return in_end(&in);
}

void
msg_put_linked(struct buf *b, const struct msg_linked *m)
{
    buf_u32(b, m->state);
    buf_u64(b, m->id);
    buf_u32(b, m->rank);
    if (m->state == MSG_LINKED_WAITING) {
        buf_u32(b, m->port);
    } else if (m->state == MSG_LINKED_MEASURED) {
        buf_f64(b, m->path.rate);
        buf_f64(b, m->path.latency);
    } else if (m->state == MSG_LINKED_CLOSED) {
        out_text(b, m->why, sizeof m->why);
    }
}

int
msg_get_linked(struct msg_linked *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_LINKED, p, n, err);

    *m = (struct msg_linked){0};
    m->state = in_u32(&in, "state", 0, MSG_LINKED_CLOSED);
    m->id = rd_u64(&in.r);
    m->rank = in_u32(&in, "rank", 0, INT32_MAX);
    if (m->state == MSG_LINKED_WAITING) {
        m->port = (uint16_t)in_u32(&in, "port", 1, UINT16_MAX);
    } else if (m->state == MSG_LINKED_MEASURED) {
        m->path.rate = in_number(&in, "rate", WIRE_MIN_RATE, WIRE_MAX_RATE);
        m->path.latency = in_number(&in, "latency", 0, WIRE_MAX_LATENCY);
    } else if (m->state == MSG_LINKED_CLOSED) {
        in_text(&in, "why", m->why, sizeof m->why);
    }
    return in_end(&in);
}

void
msg_put_gauge(struct buf *b, const struct msg_gauge *m)
{
    buf_u32(b, m->n_wanted);
    buf_u32(b, m->n_filling);
    buf_add(b, m->filling, m->n_filling);
}

int
msg_get_gauge(struct msg_gauge *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_GAUGE, p, n, err);

    m->n_wanted = in_u32(&in, "wanted", 0, WIRE_MAX_FILLING);
    m->n_filling = in_u32(&in, "filling", 0, WIRE_MAX_FILLING);
    m->filling = rd_skip(&in.r, m->n_filling);
    return in_end(&in);
}
