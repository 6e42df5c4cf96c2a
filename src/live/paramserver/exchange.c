/* SPDX-License-Identifier: Apache-2.0 */
/* An order at a server that holds parameters: sends the worker the parameters
 * of the range, and receives its contribution. */
#include "base/mem.h"
#include "base/vec.h"
#include "live/paramserver/param_server_impl.h"
#include "net/codec/copy.h"
#include "net/io/deliver.h"
#include "net/wire/vector_in.h"

#include <ebsp/policy.h>

/* ---- pushes -------------------------------------------------------------- */

static size_t
get_packed_bound(const struct client *c)
{
    const struct range *r = &c->server->range;

    return c->codec ? codec_bound(c->codec, r->first, r->count) : 0;
}

/* The most bytes that any codec makes of a contribution. */
static size_t
get_packed_room(const struct param_server *s)
{
    size_t most = 0;

    for (uint32_t bits = 0; bits < 32; bits += 4) {
        const struct codec *c = codecs_get(&s->codecs, CODEC_PUSH, bits);
        size_t n = c ? codec_bound(c, s->range.first, s->range.count) : 0;

        most = n > most ? n : most;
    }
    return most;
}

/* An order of an earlier connection is not answered on this one. */
static int
check_life(const struct client *c, struct err *err)
{
    if (c->life == c->expected_life)
        return 0;
    return err_set(err, ERR_PROTO,
                   "a piece that answers an earlier connection");
}

int
client_place_piece(struct client *c, const struct frame_head *h,
                   const void *body, void **bulk, struct err *err)
{
    if (h->type != MSG_PIECE)
        return param_server_refuse(h->type, err);
    if (check_life(c, err) != 0)
        return -1;
    if (!c->codec)
        return vector_in_place(&c->coming, c->expected, h, body, c->push, bulk,
                               err);
    *bulk = c->packed;
    return vector_in_check_packed(&c->coming, c->expected, h, body,
                                  get_packed_bound(c), err);
}

int
client_on_piece(struct client *c, const struct frame_head *h, const void *body,
                struct err *err)
{
    const struct param_server *s = c->server;

    if (check_life(c, err) != 0 ||
        vector_in_add(&c->coming, c->expected, h, body, err) != 0)
        return -1;
    if (c->codec &&
        codec_decode(c->codec, c->key, s->range.first, s->range.count,
                     c->packed, h->bulk_len, c->push, err) != 0)
        return -1;
    if (pieces_is_whole(&c->coming)) {
        c->have = c->expected;
        c->coming = (struct pieces){0};
        clients_send_have(c->server, (struct msg_have){.rank = c->rank,
                                                       .life = c->life,
                                                       .iteration = c->have});
    }
    return 0;
}

void
client_end_exchange(struct client *c)
{
    c->coming = (struct pieces){0};
    copy_unref(c->copy);
    c->copy = NULL;
}

/* ---- pulls --------------------------------------------------------------- */

static void
on_params_sent(void *ctx)
{
    store_unref(ctx);
}

static uint64_t
get_sum(void *ctx, const struct piece *x)
{
    return store_get_sum(ctx, x);
}

static int
send_params(struct client *c, struct err *err)
{
    static const struct delivery_handlers h = {.get_sum = get_sum,
                                               .on_over = on_params_sent};
    size_t n = c->server->range.count;
    struct params *p = store_ref(c->server->store);
    struct delivery *d =
        delivery_new(c->conn, c->expected, p->v, n, false, &h, p, err);

    if (!d) {
        store_unref(p);
        return -1;
    }
    delivery_ready(d, n);
    return 0;
}

static void
on_difference_sent(void *ctx)
{
    copy_unref(ctx);
}

static int
send_difference(struct client *c, struct err *err)
{
    static const struct delivery_handlers h = {.on_over = on_difference_sent};
    size_t n = c->server->range.count;
    struct delivery *d = delivery_new(c->conn, c->expected, c->copy->v, n,
                                      false, &h, c->copy, err);

    if (!d)
        return -1;
    delivery_pack(d, copy_ref(c->copy)->message, c->copy->n_bytes);
    delivery_ready(d, n);
    return 0;
}

/* Brings the worker's copy up to date by the rules of ledger_pack_pull, which a
 * replay follows. */
static int
update_copy(struct client *c, const struct msg_command *m, struct err *err)
{
    struct param_server *s = c->server;
    const struct codec *codec = codecs_get(&s->codecs, CODEC_PULL, m->bits);

    if (m->is_exact) {
        copy_unref(c->copy);
        c->copy = NULL;
    }
    if (m->keep || (!codec && !m->bits && !c->copy))
        return 0;
    return copy_send(s->sender, &c->copy, codec, store_get_version(s->store),
                     store_peek(s->store), err);
}

/* ---- commands ------------------------------------------------------------ */

static int
expect_push(struct client *c, const struct msg_command *m, struct err *err)
{
    struct param_server *s = c->server;

    c->have = 0;
    c->expected = m->iteration;
    c->expected_life = m->life;
    c->key = m->key;
    c->codec = m->kind <= EBSP_PUSH_DELTA
                   ? codecs_get(&s->codecs, CODEC_PUSH, m->bits)
                   : NULL;
    if (c->codec && !c->packed) {
        c->packed = mem_alloc(get_packed_room(s), 1);
        if (!c->packed)
            return err_nomem(err);
    }
    if (vec_need(&c->push, s->range.count, err) != 0)
        return -1;
    /* From here on the worker may write its next contribution. */
    return store_flush_push(s->store, c->push, err);
}

int
client_order(struct param_server *s, const struct msg_command *m,
             struct err *err)
{
    struct client *c = clients_find(s, m->rank, err);
    struct msg_open open = {
        .iteration = m->iteration, .params = !m->keep, .bits = m->bits};
    struct buf body = BUF_INIT(64);

    if (!c)
        return -1;
    if (m->iteration == 0)
        return err_set(err, ERR_PROTO, "COMMAND: iteration 0");
    if (expect_push(c, m, err) != 0)
        return -1;
    /* A disconnected worker reconnects by itself; there is nothing to send
     * now. */
    if (!client_is_connected(c) || c->life != m->life)
        return 0;
    if (update_copy(c, m, err) != 0)
        return -1;
    open.is_packed = open.params && c->copy && c->copy->n_bytes > 0;
    pieces_begin(&c->coming, s->range.count, true);
    msg_put_open(&body, &open);
    conn_send_or_close(c->conn, MSG_OPEN, &body);
    buf_release(&body);
    if (m->keep || !client_is_connected(c))
        return 0;
    return open.is_packed ? send_difference(c, err) : send_params(c, err);
}

int
client_add(struct param_server *s, const struct msg_command *m, struct err *err)
{
    struct client *c = clients_find(s, m->rank, err);

    if (!c)
        return -1;
    if (m->iteration == 0 || c->have != m->iteration)
        return err_set(err, ERR_PROTO,
                       "COMMAND: contribution %llu of worker %u is not here",
                       (unsigned long long)m->iteration, m->rank);
    return updates_add(s, c->push, m, err);
}
