/* SPDX-License-Identifier: Apache-2.0 */
/* The role of a server for programs in lockstep: keeps each member's push, adds
 * up those that the coordinator names, and sends the members the sum.  A member
 * pushes again only when it has that sum from all servers. */
#include "base/mem.h"
#include "base/vec.h"
#include "live/paramserver/param_server_impl.h"
#include "net/io/ranges.h"
#include "net/wire/vector_in.h"

#include <ebsp/policy.h>

#include <string.h>

/* ---- pushes -------------------------------------------------------------- */

static int
make_room(struct client *c, struct err *err)
{
    struct param_server *s = c->server;

    if (vec_need(&c->push, s->range.count, err) != 0)
        return -1;
    if (!c->present && !(c->present = mem_alloc(s->sum.t->n, 1)))
        return err_nomem(err);
    c->in = (struct range_in){.codec = &s->pushed,
                              .range = s->range,
                              .v = c->push,
                              .packed = c->in.packed,
                              .n_arrived = c->in.n_arrived};
    return 0;
}

static int
on_body(struct client *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    if (h->type != MSG_RANGE && h->type != MSG_SENT)
        return param_server_refuse(h->type, err);
    if (make_room(c, err) != 0)
        return -1;
    return h->type == MSG_RANGE ? range_in_place(&c->in, h, body, bulk, err)
                                : vector_in_refuse(h, err);
}

static int
on_frame(struct client *c, const struct frame_head *h, const void *body,
         struct err *err)
{
    struct msg_sent m;

    if (h->type == MSG_RANGE)
        return range_in_add(&c->in, h, body, err);
    if (msg_get_sent(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.present.n != c->server->sum.t->n)
        return err_set(err, ERR_PROTO, "SENT does not fit the model");
    memcpy(c->present, m.present.bytes, m.present.n);
    c->have++;
    c->in.n_arrived = c->server->range.count; /* tensors may be absent */
    client_send_have(c, c->conn);
    return 0;
}

static uint64_t
count_arrived(const struct client *c)
{
    return c->in.n_arrived;
}

/* ---- sums ---------------------------------------------------------------- */

static size_t
pack(void *ctx, struct msg_range *m, void *to)
{
    const struct sum *sum = &((struct client *)ctx)->server->sum;
    size_t n_bytes = sum_copy_packed(sum, m, to);

    if (m->is_packed)
        return n_bytes;
    memcpy(to, sum->v + (m->first - sum->range.first),
           m->count * sizeof *sum->v);
    return m->count * sizeof *sum->v;
}

static void
on_queued(void *ctx)
{
    struct client *c = ctx;
    struct buf body = BUF_INIT(16);

    msg_put_sent(&body, &(struct msg_sent){.is_finite = c->server->is_finite});
    conn_send_or_close(c->conn, MSG_SENT, &body);
    buf_release(&body);
}

static int
send_sum(struct client *c, struct err *err)
{
    static const struct ranges_handlers handlers = {pack, on_queued};

    c->in.n_arrived = 0;
    if (!client_is_connected(c))
        return 0;
    if (!c->out && !(c->out = ranges_new(c->conn, NULL, &handlers, c)))
        return err_nomem(err);
    sum_offer(&c->server->sum, c->out);
    ranges_flush(c->out);
    return 0;
}

struct call {
    struct client *member[WIRE_MAX_MEMBERS];
    struct sum_term term[WIRE_MAX_MEMBERS];
    size_t n_members, n_terms;
    struct client *pusher; /* any member that has pushed */
};

/* A push of weight 0 is not read, so it may hold NaN. */
static int
read_call(struct param_server *s, const struct msg_list *list, struct call *x,
          struct err *err)
{
    struct rd r;

    x->n_members = x->n_terms = 0;
    x->pusher = NULL;
    for (rd_init(&r, list->bytes, list->n); !rd_done(&r);) {
        struct msg_term m;
        struct client *c;

        if (msg_get_term(&m, &r, err) != 0 ||
            !(c = clients_find(s, m.rank, err)))
            return -1;
        if (x->n_members == WIRE_MAX_MEMBERS || (m.has_push && c->have == 0))
            return err_set(err, ERR_PROTO,
                           "COMMAND: the push of worker %u is not here",
                           m.rank);
        x->member[x->n_members++] = c;
        if (m.has_push)
            x->pusher = c;
        if (m.weight > 0)
            x->term[x->n_terms++] = (struct sum_term){
                c->push, m.has_push ? c->present : NULL, m.factor, m.weight};
    }
    return 0;
}

static int
execute(struct param_server *s, const struct msg_command *m, struct err *err)
{
    struct call x;

    if (m->command != SERVER_SUM)
        return param_server_refuse(MSG_COMMAND, err);
    if (read_call(s, &m->list, &x, err) != 0)
        return -1;
    if (!sum_find_present(&s->sum, x.term, x.n_terms))
        return err_set(err, ERR_PROTO, "COMMAND: a sum without tensors");
    sum_add_up(&s->sum, x.term, x.n_terms);
    if (sum_pack(&s->sum, m->bits, m->kind == EBSP_PUSH_DELTA, err) != 0)
        return -1;
    /* Only those who keep a remainder have to know. */
    s->is_finite = (!s->pushed.codec && !s->sum.packed.codec.codec) ||
                   sum_check_finite(&s->sum);
    for (size_t i = 0; i < x.n_members; i++)
        if (send_sum(x.member[i], err) != 0)
            return -1;
    client_send_have(x.pusher, s->up.conn); /* for the counts of bytes */
    return 0;
}

/* ---- the table ----------------------------------------------------------- */

static int
open_role(struct param_server *s, const struct msg_serve *m, struct err *err)
{
    (void)m;
    s->pushed = (struct range_codec){.job = &s->job, .way = CODEC_PUSH};
    if (vec_need(&s->total, s->range.count, err) != 0)
        return -1;
    return sum_init(&s->sum, &s->job, s->range, s->total, err);
}

static void
on_detach(struct client *c)
{
    ranges_close(c->out);
    c->out = NULL;
    c->in.n_arrived = 0;
}

static void
release(struct param_server *s)
{
    for (uint32_t i = 0; i < s->n_clients; i++) {
        range_in_release(&s->client[i].in);
        mem_free(s->client[i].present);
    }
    sum_release(&s->sum);
    mem_free(s->total);
    range_codec_release(&s->pushed);
}

const struct server_role summing_role = {
    .open = open_role,
    .release = release,
    .execute = execute,
    .on_body = on_body,
    .on_frame = on_frame,
    .count_arrived = count_arrived,
    .on_detach = on_detach,
};
