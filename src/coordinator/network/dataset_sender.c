/* SPDX-License-Identifier: Apache-2.0 */
#include "coordinator/network/dataset_sender.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "data/serialized.h"
#include "io/conn.h"

#include <stdbool.h>

struct feed {
    struct dataset_sender *dataset_sender;
    struct feed *next;
    struct conn *conn;
    uint64_t offset; /* of the next chunk */
    dataset_sender_fn *moved;
    void *ctx;
};

struct dataset_sender {
    const struct dataset *data;
    bool has_head;
    uint8_t head[SERIALIZED_HEAD_BYTES];
    uint64_t total;
    struct feed *first;
};

struct dataset_sender *
dataset_sender_new(const struct dataset *d, struct err *err)
{
    struct dataset_sender *f = mem_alloc(1, sizeof *f);

    if (!f) {
        err_nomem(err);
        return NULL;
    }
    f->data = d;
    f->total = SERIALIZED_HEAD_BYTES + (uint64_t)d->n_bytes;
    return f;
}

void
dataset_sender_free(struct dataset_sender *f)
{
    mem_free(f);
}

static void
end(struct feed *e)
{
    struct feed **at = &e->dataset_sender->first;

    while (*at != e)
        at = &(*at)->next;
    *at = e->next;
    mem_free(e);
}

/* The bytes from an offset on, at most one chunk; the head is a chunk of its
 * own. */
static const uint8_t *
chunk_at(const struct dataset_sender *f, uint64_t offset, size_t *n)
{
    uint64_t left = f->total - offset;

    if (offset < SERIALIZED_HEAD_BYTES) {
        *n = (size_t)(SERIALIZED_HEAD_BYTES - offset);
        return f->head + offset;
    }
    *n = (size_t)(left < WIRE_MAX_DATA ? left : WIRE_MAX_DATA);
    return (const uint8_t *)f->data->memory + (offset - SERIALIZED_HEAD_BYTES);
}

static void on_sent(void *ctx, int status);

static int
send_chunk(struct feed *e, struct err *err)
{
    struct msg_data m = {.offset = e->offset,
                         .total = e->dataset_sender->total};
    struct buf body = BUF_INIT(64);
    const uint8_t *bytes;
    size_t n;
    int r;

    bytes = chunk_at(e->dataset_sender, e->offset, &n);
    msg_put_data(&body, &m);
    r = buf_ok(&body, err);
    if (r == 0)
        r = conn_send(e->conn, MSG_DATA, body.data, body.len, bytes, n, on_sent,
                      e, err);
    buf_release(&body);
    if (r == 0)
        e->offset += n;
    return r;
}

static void
on_sent(void *ctx, int status)
{
    struct feed *e = ctx;

    if (status != 0) { /* on_closed handles the lost connection */
        end(e);
        return;
    }
    e->moved(e->ctx);
    if (e->offset == e->dataset_sender->total || conn_is_closing(e->conn)) {
        end(e);
        return;
    }
    if (send_chunk(e, NULL) != 0) {
        conn_close(e->conn, false);
        end(e);
    }
}

int
dataset_sender_start(struct dataset_sender *f, struct conn *c, const void *body,
                     size_t n, dataset_sender_fn *moved, void *ctx,
                     struct err *err)
{
    struct msg_fetch m;
    struct feed *e;

    if (msg_get_fetch(&m, body, n, err) != 0)
        return -1;
    if (m.data_hash != f->data->hash || m.offset >= f->total)
        return err_set(err, ERR_PROTO, "FETCH: no such data here");
    for (e = f->first; e; e = e->next)
        if (e->conn == c)
            return err_set(err, ERR_PROTO, "FETCH while DATA is sent");
    if (!f->has_head) {
        serialized_make_head(f->data, f->head);
        f->has_head = true;
    }
    e = mem_alloc(1, sizeof *e);
    if (!e)
        return err_nomem(err);
    *e = (struct feed){.dataset_sender = f,
                       .next = f->first,
                       .conn = c,
                       .offset = m.offset,
                       .moved = moved,
                       .ctx = ctx};
    f->first = e;
    if (send_chunk(e, err) == 0)
        return 0;
    end(e);
    return -1;
}
