/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_windows.h"

#include "base/buf.h"
#include "net/wire/fields.h"

void
msg_put_passes(struct buf *b, const struct msg_passes *m)
{
    buf_u64(b, m->serial);
    buf_u64(b, m->window);
    buf_u32(b, m->batches);
    buf_u32(b, m->flags);
    buf_i64(b, m->load_ns);
    buf_i64(b, m->echo_ns);
    buf_u32(b, m->slowness);
    buf_u32(b, m->n_passes);
}

void
msg_put_pass(struct buf *b, const struct ebsp_pass *p)
{
    buf_u32(b, p->batch);
    buf_u32(b, p->state);
    buf_u64(b, p->samples);
    for (size_t i = 0; i < EBSP_PASS_SIZES; i++)
        buf_u64(b, p->elements[i]);
    buf_i64(b, p->ns);
}

void
msg_put_grant(struct buf *b, const struct msg_grant *m)
{
    buf_u64(b, m->serial);
    buf_u32(b, m->flags);
    buf_u32(b, m->batch);
    buf_u32(b, m->kept);
    buf_u64(b, m->kept_size);
    buf_u64(b, m->most_size);
    buf_i64(b, m->sent_ns);
}

struct ebsp_pass
msg_get_pass(struct rd *passes)
{
    struct ebsp_pass p;

    p.batch = rd_u32(passes);
    p.state = rd_u32(passes);
    p.samples = rd_u64(passes);
    for (size_t i = 0; i < EBSP_PASS_SIZES; i++)
        p.elements[i] = rd_u64(passes);
    p.ns = (int64_t)rd_u64(passes);
    return p;
}

static void
check_pass(struct in *in, uint32_t batches)
{
    struct ebsp_pass p = msg_get_pass(&in->r);

    (void)in_range(in, "batch", p.batch, 0, batches - 1);
    (void)in_range(in, "state", p.state, EBSP_PASS_OFFERED,
                   EBSP_PASS_NO_MEMORY);
    (void)in_range(in, "samples", p.samples, 0, INT32_MAX);
    for (size_t i = 0; i < EBSP_PASS_SIZES; i++)
        (void)in_range(in, "elements", p.elements[i], 0, WIRE_MAX_ELEMENTS);
    (void)in_range(in, "time", (uint64_t)p.ns, 0, WIRE_MAX_PASS_NS);
}

int
msg_get_passes(struct msg_passes *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_PASSES, p, n, err);

    m->serial = in_u64(&in, "serial", 1, UINT64_MAX);
    m->window = rd_u64(&in.r);
    m->batches = in_u32(&in, "batches", 1, EBSP_MAX_PLANNED);
    m->flags = rd_u32(&in.r);
    m->load_ns = (int64_t)in_u64(&in, "load", 0, WIRE_MAX_PASS_NS);
    m->echo_ns = in_time(&in, "echo");
    m->slowness = rd_u32(&in.r);
    m->n_passes = in_u32(&in, "passes", 0, WIRE_MAX_PASSES);
    m->passes = in.r;
    for (uint32_t i = 0; i < m->n_passes && !in.bad && !in.r.bad; i++)
        check_pass(&in, m->batches);
    return in_end(&in);
}

int
msg_get_grant(struct msg_grant *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_GRANT, p, n, err);

    m->serial = rd_u64(&in.r);
    m->flags = rd_u32(&in.r);
    m->batch = rd_u32(&in.r);
    if (m->batch < MSG_GRANT_CLOSED)
        (void)in_range(&in, "batch", m->batch, 0, EBSP_MAX_PLANNED - 1);
    m->kept = rd_u32(&in.r);
    m->kept_size = rd_u64(&in.r);
    m->most_size = rd_u64(&in.r);
    m->sent_ns = (int64_t)in_u64(&in, "sent", 0, INT64_MAX / 2);
    return in_end(&in);
}
