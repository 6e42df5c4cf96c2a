/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_lockstep.h"

#include "base/buf.h"
#include "base/os/shm.h"
#include "net/wire/fields.h"

#include <ebsp/client.h>

#include <float.h>

#define MAX_TRAFFIC ((uint64_t)1 << 42) /* bytes between two calls */

#define MEMBER_BYTES 28

uint64_t
msg_get_second_vector(uint64_t n_floats)
{
    return shm_stride(n_floats * sizeof(float)) / sizeof(float);
}

/* ---- encoding ------------------------------------------------------------ */

void
msg_put_collect(struct buf *b, const struct msg_collect *m)
{
    buf_u32(b, m->kind);
    buf_u32(b, m->flags);
    buf_u32(b, m->batches);
    out_text(b, m->what, sizeof m->what);
    buf_u64(b, m->steps);
    buf_u64(b, m->mark);
    buf_u64(b, m->epoch);
    buf_u64(b, m->uncut);
    buf_u64(b, m->samples);
    buf_u64(b, m->total);
    buf_f64(b, m->factor);
    buf_f64(b, m->weight);
    buf_f64(b, m->loss);
    buf_i64(b, m->away_ns);
    buf_i64(b, m->exchange_ns);
    buf_i64(b, m->idle_ns);
    out_times(b, &m->times);
    buf_u32(b, m->slowness);
    buf_u64(b, m->round);
    buf_u8(b, m->reads_early);
    buf_u64(b, m->traffic.n_pushed);
    buf_u64(b, m->traffic.n_pulled);
    buf_u64(b, m->traffic.n_narrow);
    buf_u64(b, m->n_note);
    buf_u32(b, m->n_tensors);
    buf_add(b, m->present, m->n_tensors);
    if (m->kind >= EBSP_COLLECT_STATE)
        msg_put_blob_place(b, &m->state);
}

void
msg_put_result(struct buf *b, const struct msg_result *m)
{
    buf_u32(b, m->flags);
    buf_u64(b, m->from);
    buf_u64(b, m->version);
    buf_u64(b, m->samples);
    buf_i64(b, m->held_ns);
    buf_u64(b, m->n_notes);
    buf_u32(b, m->sync.steps);
    buf_u32(b, m->sync.bits);
    buf_u32(b, m->sync.overlap);
    msg_put_round(b, &m->round);
    buf_u32(b, m->n_members);
    buf_u32(b, m->n_tensors);
}

void
msg_put_member(struct buf *b, const struct msg_member *m)
{
    buf_u32(b, m->rank);
    buf_u32(b, m->flags);
    buf_u32(b, m->share);
    buf_u32(b, m->most);
    buf_u32(b, m->ahead);
    buf_u64(b, m->n_note);
}

void
msg_put_report(struct buf *b, const struct msg_report *m)
{
    buf_u32(b, m->kind);
    buf_u64(b, m->samples);
    out_text(b, m->text, sizeof m->text);
}

/* ---- decoding ------------------------------------------------------------ */

int
msg_get_collect(struct msg_collect *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_COLLECT, p, n, err);

    m->kind = in_u32(&in, "kind", EBSP_COLLECT_ENTER, EBSP_COLLECT_END);
    m->flags = rd_u32(&in.r);
    if (m->kind != EBSP_COLLECT_STEP)
        (void)in_range(&in, "whole", !!(m->flags & EBSP_COLLECT_WHOLE), 0, 0);
    m->batches = in_u32(&in, "batches", 1, INT32_MAX);
    in_text(&in, "what", m->what, sizeof m->what);
    m->steps = in_u64(&in, "steps", 0, INT64_MAX);
    m->mark = rd_u64(&in.r);
    m->epoch = rd_u64(&in.r);
    m->uncut = rd_u64(&in.r);
    m->samples = in_u64(&in, "samples", 0, INT32_MAX);
    m->total = in_u64(&in, "total", m->kind == EBSP_COLLECT_STEP, INT32_MAX);
    m->factor = in_number(&in, "factor", 0, FLT_MAX);
    m->weight = in_number(&in, "weight", 0, FLT_MAX);
    m->loss = rd_f64(&in.r);
    m->away_ns = in_time(&in, "away");
    m->exchange_ns = in_time(&in, "exchange");
    m->idle_ns = in_time(&in, "idle");
    in_times(&in, &m->times);
    m->slowness = rd_u32(&in.r);
    m->round = rd_u64(&in.r);
    m->reads_early = in_range(&in, "early", rd_u8(&in.r), 0, 1);
    m->traffic.n_pushed = in_u64(&in, "pushed", 0, MAX_TRAFFIC);
    m->traffic.n_pulled = in_u64(&in, "pulled", 0, MAX_TRAFFIC);
    m->traffic.n_narrow = in_u64(&in, "narrow", 0, MAX_TRAFFIC);
    m->n_note = in_u64(&in, "note", 0, FRAME_MAX_BULK);
    m->n_tensors = in_u32(&in, "tensors", 1, WIRE_MAX_TENSORS);
    m->present = rd_skip(&in.r, m->n_tensors);
    m->state = m->kind >= EBSP_COLLECT_STATE ? msg_read_blob_place(&in)
                                             : (struct msg_blob_place){0};
    return in_end(&in);
}

int
msg_get_result(struct msg_result *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_RESULT, p, n, err);

    m->flags = rd_u32(&in.r);
    m->from = rd_u64(&in.r);
    m->version = in_u64(&in, "version", 0, INT64_MAX);
    m->samples = in_u64(&in, "samples", 0, INT64_MAX);
    m->held_ns = in_time(&in, "held");
    m->n_notes = in_u64(&in, "notes", 0, FRAME_MAX_BULK);
    m->sync.steps = rd_u32(&in.r);
    m->sync.bits = in_u32(&in, "bits", 0, 32);
    m->sync.overlap = rd_u32(&in.r);
    m->round = msg_read_round(&in);
    m->n_members = in_u32(&in, "members", 0, WIRE_MAX_MEMBERS);
    m->n_tensors = in_u32(&in, "tensors", 1, WIRE_MAX_TENSORS);
    m->members = in.r;
    (void)rd_skip(&in.r, (size_t)m->n_members * MEMBER_BYTES);
    m->present = rd_skip(&in.r, m->n_tensors);
    return in_end(&in);
}

bool
msg_has_tensors(const struct msg_collect *m)
{
    for (uint32_t i = 0; i < m->n_tensors; i++)
        if (m->present[i])
            return true;
    return false;
}

struct msg_member
msg_get_member(struct rd *members)
{
    struct msg_member m;

    m.rank = rd_u32(members);
    m.flags = rd_u32(members);
    m.share = rd_u32(members);
    m.most = rd_u32(members);
    m.ahead = rd_u32(members);
    m.n_note = rd_u64(members);
    return m;
}

int
msg_get_report(struct msg_report *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_REPORT, p, n, err);

    m->kind = rd_u32(&in.r);
    m->samples = rd_u64(&in.r);
    in_text(&in, "text", m->text, sizeof m->text);
    return in_end(&in);
}
