/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/blob/flow.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"

static uint64_t
get_id(const struct blob *b)
{
    return b ? b->id : WIRE_BLOB_OF_ZEROS;
}

void
blob_send(struct conn *c, const struct msg_blob *m)
{
    struct buf body = BUF_INIT(BLOB_FRAME_BYTES);

    msg_put_blob(&body, m);
    conn_send_or_close(c, MSG_BLOB, &body);
    buf_release(&body);
}

int
blob_place(const struct frame_head *h, const void *body, char **landing,
           void **bulk, struct err *err)
{
    struct msg_blob m;

    if (msg_get_blob(&m, body, h->body_len, err) != 0)
        return -1;
    if (h->bulk_len != (m.verb == BLOB_PIECE ? m.count : 0))
        return err_set(err, ERR_PROTO, "BLOB: count and bulk disagree");
    if (h->bulk_len == 0)
        return 0;
    if (!*landing)
        *landing = mem_alloc(WIRE_MAX_BLOB_PIECE, 1);
    *bulk = *landing;
    return *bulk ? 0 : err_nomem(err);
}

/* ---- receiving ----------------------------------------------------------- */

void
blob_in_begin(struct blob_in *in, struct blob *b)
{
    *in = (struct blob_in){
        .blob = b,
        .n_bytes = b->shm.n_bytes,
        .pace = {.n_asked = b->n_filled, .n_got = b->n_filled}};
}

void
blob_in_ask(struct blob_in *in, struct conn *c, bool is_urgent)
{
    struct msg_blob m = {.verb = BLOB_NEED,
                         .blob.id = get_id(in->blob),
                         .first = in->pace.n_asked};

    for (; (m.count = blob_pace_ask(&in->pace, in->n_bytes, is_urgent,
                                    clock_now_ns())) > 0;
         m.first += m.count)
        blob_send(c, &m);
}

bool
blob_in_expects(const struct blob_in *in, const struct msg_blob *m)
{
    return m->blob.id == get_id(in->blob) && m->first == in->pace.n_got &&
           m->count > 0 && m->first + m->count <= in->pace.n_asked;
}

int
blob_in_take(struct blob_in *in, const struct msg_blob *m, const void *bytes,
             struct err *err)
{
    if (in->blob && blob_append(in->blob, bytes, m->count, err) != 0)
        return -1;
    blob_pace_take(&in->pace, m->count, clock_now_ns());
    return 0;
}

/* ---- sending ------------------------------------------------------------- */

int
blob_out_take(struct blob_out *out, const struct blob *b,
              const struct msg_blob *m, struct err *err)
{
    if (b && m->first + m->count > b->shm.n_bytes)
        return err_set(err, ERR_PROTO, "BLOB: a request is beyond the end");
    if (m->first != out->end)
        out->next = m->first;
    out->end = m->first + m->count;
    return 0;
}

static void
on_sent(void *blob, int status)
{
    struct blob *b = blob;

    (void)status; /* a failure closes the connection */
    blob_drop(&b);
}

static void
send_piece(struct conn *c, struct blob *b, const struct msg_blob *m)
{
    static char zeros[WIRE_MAX_BLOB_PIECE];
    struct buf body = BUF_INIT(BLOB_FRAME_BYTES);

    msg_put_blob(&body, m);
    if (!body.bad && conn_send(c, MSG_BLOB, body.data, body.len,
                               b ? b->shm.base + m->first : zeros, m->count,
                               on_sent, b, NULL) == 0)
        (void)blob_ref(b);
    else
        conn_close(c, false);
    buf_release(&body);
}

uint64_t
blob_out_send(struct blob_out *out, struct blob *b, struct conn *c)
{
    uint64_t end = b && b->n_filled < out->end ? b->n_filled : out->end,
             n_sent = 0;

    while (out->next < end) {
        struct msg_blob m = {.verb = BLOB_PIECE,
                             .blob.id = get_id(b),
                             .first = out->next,
                             .count = end - out->next};

        if (m.count > WIRE_MAX_BLOB_PIECE)
            m.count = WIRE_MAX_BLOB_PIECE;
        send_piece(c, b, &m);
        out->next += m.count;
        n_sent += BLOB_FRAME_BYTES + m.count;
    }
    return n_sent;
}
