/* SPDX-License-Identifier: Apache-2.0 */
#include "net.h"

#include "base/buf.h"
#include "net/io/conn.h"

#include <stdlib.h>
#include <string.h>

struct frame {
    struct frame *next;
    struct frame_head h;
    const void *borrowed;
    conn_sent_fn *done;
    void *ctx, *place;
    bool is_written, is_placed;
    char bytes[]; /* the body, and then the bulk */
};

typeof(conn_send) fake_send __asm__("__wrap_conn_send");
typeof(conn_send_or_close) fake_tell __asm__("__wrap_conn_send_or_close");
typeof(conn_is_closing) fake_is_closing __asm__("__wrap_conn_is_closing");
typeof(conn_close) fake_close __asm__("__wrap_conn_close");

int
fake_send(struct conn *c, uint16_t type, const void *body, size_t body_len,
          const void *bulk, size_t bulk_len, conn_sent_fn *done, void *ctx,
          struct err *err)
{
    struct frame *f = malloc(sizeof *f + body_len + bulk_len);
    struct frame **end = &c->first;

    (void)err;
    if (!f || c->is_closing || bulk_len % sizeof(float) != 0)
        abort();
    *f = (struct frame){.h.type = type,
                        .h.body_len = (uint32_t)body_len,
                        .h.bulk_len = bulk_len,
                        .borrowed = bulk,
                        .done = done,
                        .ctx = ctx};
    if (body_len > 0)
        memcpy(f->bytes, body, body_len);
    while (*end)
        end = &(*end)->next;
    *end = f;
    c->n_bulk += bulk_len;
    return 0;
}

void
fake_tell(struct conn *c, uint16_t type, const struct buf *body)
{
    if (body->bad)
        c->is_closing = true;
    else
        (void)fake_send(c, type, body->data, body->len, NULL, 0, NULL, NULL,
                        NULL);
}

bool
fake_is_closing(const struct conn *c)
{
    return c->is_closing;
}

void
fake_close(struct conn *c, bool flush)
{
    (void)flush;
    c->is_closing = true;
}

bool
net_write(struct conn *c)
{
    struct frame *f = c->first;

    while (f && f->is_written)
        f = f->next;
    if (!f)
        return false;
    f->is_written = true;
    if (f->h.bulk_len > 0)
        memcpy(f->bytes + f->h.body_len, f->borrowed, f->h.bulk_len);
    if (f->done)
        f->done(f->ctx, 0);
    return true;
}

bool
net_deliver(struct conn *c, uint32_t sender, struct sum_node *to,
            struct err *err)
{
    struct frame *f = c->first;

    if (!f || !f->is_written)
        return false;
    if (!f->is_placed) {
        f->is_placed = true;
        c->is_closing =
            sum_node_on_body(to, sender, &f->h, &f->place, err) != 0;
        return true;
    }
    c->first = f->next;
    memcpy(f->place, f->bytes + f->h.body_len, f->h.bulk_len);
    c->is_closing = sum_node_on_frame(to, sender, &f->h, f->bytes, err) != 0;
    free(f);
    return true;
}

void
net_clear(struct conn *c)
{
    while (c->first) {
        struct frame *f = c->first;

        c->first = f->next;
        if (!f->is_written && f->done)
            f->done(f->ctx, -1);
        free(f);
    }
}
