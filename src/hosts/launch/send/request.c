/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/request.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/rd.h"

void
send_request_encode(const struct send_request *q, struct buf *to)
{
    send_owner_encode(&q->run.owner, to);
    buf_u32(to, q->run.n_sessions);
    for (uint32_t i = 0; i < q->run.n_sessions; i++)
        buf_u64(to, q->run.session[i]);
    buf_i64(to, q->run.begun_ns);
    buf_i64(to, q->now_ns);
    buf_u64(to, q->host);
    buf_u8(to, q->is_fixed);
    buf_str(to, q->there);
    buf_str(to, q->files);
}

int
send_request_decode(struct send_request *q, const void *bytes, size_t n,
                    struct err *err)
{
    struct rd r;

    rd_init(&r, bytes, n);
    send_owner_decode(&q->run.owner, &r);
    q->run.n_sessions = rd_u32(&r);
    r.bad |= q->run.n_sessions > SEND_MAX_SESSIONS;
    for (uint32_t i = 0; !r.bad && i < q->run.n_sessions; i++)
        q->run.session[i] = rd_u64(&r);
    q->run.begun_ns = rd_i64(&r);
    q->now_ns = rd_i64(&r);
    q->host = rd_u64(&r);
    q->is_fixed = rd_u8(&r);
    rd_str(&r, q->there, sizeof q->there);
    rd_str(&r, q->files, sizeof q->files);
    return rd_done(&r) && q->now_ns >= 0
               ? 0
               : err_set(err, ERR_PROTO, "the request is malformed");
}

uint32_t
send_run_find(const struct send_run *run, const struct send_owner *o)
{
    uint32_t n = run->n_sessions;

    while (n > 0 && run->session[n - 1] != send_owner_get_id(o))
        n--;
    return n;
}
