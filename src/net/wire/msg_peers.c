/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_peers.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "ebsp/policy.h"
#include "net/wire/fields.h"

#include <float.h>

#define PARTNER_BYTES 29 /* at least */

/* ---- encoding ------------------------------------------------------------ */

static void
put_attempt(struct buf *b, const struct msg_attempt *a)
{
    buf_u64(b, a->id);
    buf_u32(b, a->number);
}

void
msg_put_peers(struct buf *b, const struct msg_peers *m)
{
    out_address(b, &m->own);
    buf_u32(b, m->may_share);
}

void
msg_put_settle(struct buf *b, double weight)
{
    buf_f64(b, weight);
}

void
msg_put_mix(struct buf *b, const struct msg_mix *m)
{
    put_attempt(b, &m->attempt);
    buf_u32(b, m->way);
    buf_u32(b, m->flags);
    buf_f64(b, m->rate);
    buf_f64(b, m->begin);
    buf_f64(b, m->end);
    buf_u32(b, m->generation);
    buf_u32(b, m->n);
    for (uint32_t i = 0; i < m->n; i++) {
        buf_u32(b, m->partner[i].rank);
        buf_u32(b, m->partner[i].life);
        buf_f64(b, m->partner[i].weight);
        out_address(b, &m->partner[i].address);
    }
    for (uint32_t i = 0; i < m->n; i++)
        if (m->partner[i].has_ticket) {
            buf_u32(b, i);
            buf_add(b, m->partner[i].ticket, WIRE_KEY_BYTES);
        }
}

void
msg_put_summed(struct buf *b, const struct msg_summed *m)
{
    put_attempt(b, &m->attempt);
    buf_f64(b, m->square);
    buf_u64(b, m->bytes);
    buf_u32(b, m->broken);
    out_text(b, m->why, sizeof m->why);
}

void
msg_put_want(struct buf *b, const struct msg_want *m)
{
    put_attempt(b, &m->attempt);
    buf_u64(b, m->first);
    buf_u64(b, m->count);
    buf_u32(b, m->is_sum);
    buf_u32(b, m->may_share);
    buf_u64(b, m->known);
}

void
msg_put_give(struct buf *b, const struct msg_give *m)
{
    buf_u32(b, m->form);
    buf_u32(b, m->pid);
    buf_u32(b, m->fd);
    buf_u64(b, m->token);
    buf_u64(b, m->offset);
}

/* ---- decoding ------------------------------------------------------------ */

static void
in_attempt(struct in *in, struct msg_attempt *a)
{
    a->id = rd_u64(&in->r);
    a->number = rd_u32(&in->r);
}

int
msg_get_peers(struct msg_peers *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_PEERS, p, n, err);

    in_address(&in, &m->own);
    m->may_share = in_u32(&in, "may_share", 0, 1);
    return in_end(&in);
}

int
msg_get_settle(double *weight, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_SETTLE, p, n, err);

    *weight = in_number(&in, "weight", -DBL_MAX, DBL_MAX);
    return in_end(&in);
}

/* A repaired weight may exceed 1 by rounding. */
static void
in_partners(struct in *in, struct msg_mix *m)
{
    for (uint32_t i = 0; i < m->n; i++) {
        struct msg_partner *x = &m->partner[i];

        x->rank = in_u32(in, "rank", i ? x[-1].rank + 1 : 0, INT32_MAX);
        x->life = rd_u32(&in->r);
        x->weight = in_number(in, "weight",
                              m->way == MSG_MIX_SPLIT ? DBL_TRUE_MIN : 0, 2);
        in_address(in, &x->address);
    }
}

static void
in_tickets(struct in *in, struct msg_mix *m)
{
    for (uint32_t i = 0; in->r.p < in->r.end && !in->r.bad && !in->bad; i++) {
        i = in_u32(in, "partner", i, m->n - 1);
        if (in->bad || in->r.bad)
            return;
        m->partner[i].has_ticket = true;
        rd_bytes(&in->r, m->partner[i].ticket, WIRE_KEY_BYTES);
    }
}

int
msg_get_mix(struct msg_mix *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_MIX, p, n, err);
    uint32_t flags = EBSP_MIX_OUTER | EBSP_MIX_REPORT;

    *m = (struct msg_mix){0};
    in_attempt(&in, &m->attempt);
    m->way = in_u32(&in, "way", 0, MSG_MIX_TRIAL);
    m->flags = in_u32(&in, "flags", 0,
                      flags | (m->way == MSG_MIX_DIRECT ? EBSP_MIX_PACKED : 0));
    m->rate = in_number(&in, "rate", 0, 1);
    m->begin = in_number(&in, "begin", 0, m->flags & EBSP_MIX_PACKED ? 0 : 1);
    m->end =
        in_number(&in, "end", m->flags & EBSP_MIX_PACKED ? 1 : m->begin, 1);
    m->generation = rd_u32(&in.r);
    m->n = in_u32(&in, "n", 1, (uint32_t)(n / PARTNER_BYTES));
    if (in.bad)
        m->n = 0;
    m->partner = mem_alloc(m->n, sizeof *m->partner);
    if (m->partner) {
        in_partners(&in, m);
        in_tickets(&in, m);
    }
    if ((m->partner ? in_end(&in) : err_nomem(err)) == 0)
        return 0;
    msg_mix_release(m);
    return -1;
}

void
msg_mix_release(struct msg_mix *m)
{
    mem_free(m->partner);
    *m = (struct msg_mix){0};
}

int
msg_get_summed(struct msg_summed *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_SUMMED, p, n, err);

    in_attempt(&in, &m->attempt);
    m->square = rd_f64(&in.r);
    m->bytes = in_u64(&in, "bytes", 0, UINT64_C(1) << 44);
    m->broken = rd_u32(&in.r);
    in_text(&in, "why", m->why, sizeof m->why);
    return in_end(&in);
}

int
msg_get_want(struct msg_want *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_WANT, p, n, err);

    in_attempt(&in, &m->attempt);
    m->first = in_u64(&in, "first", 0, WIRE_MAX_FLOATS);
    m->count = in_u64(&in, "count", 0, WIRE_MAX_FLOATS);
    m->is_sum = in_u32(&in, "is_sum", 0, 1);
    m->may_share = in_u32(&in, "may_share", 0, 1);
    m->known = rd_u64(&in.r);
    return in_end(&in);
}

int
msg_get_give(struct msg_give *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_GIVE, p, n, err);

    m->form = in_u32(&in, "form", 0, MSG_GIVE_SHARED);
    m->pid = rd_u32(&in.r);
    m->fd = rd_u32(&in.r);
    m->token = rd_u64(&in.r);
    m->offset = in_u64(&in, "offset", 0, 8 * WIRE_MAX_FLOATS);
    return in_end(&in);
}
