/* SPDX-License-Identifier: Apache-2.0 */
/* Messages from the coordinator. */
#include "base/buf.h"
#include "base/rd.h"
#include "live/paramserver/param_server_impl.h"
#include "net/wire/vector_in.h"

#include <string.h>

/* Bytes of commands that may wait for a norm. */
#define MAX_LATER ((size_t)1 << 30)

/* ---- the range ----------------------------------------------------------- */

int
param_server_refuse(uint16_t type, struct err *err)
{
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(type));
}

static int
on_model(struct param_server *s, const void *body, size_t n, struct err *err)
{
    struct json_doc doc;
    struct jcur root;
    int r;

    if (s->role || !job_is_program(&s->job))
        return param_server_refuse(MSG_MODEL, err);
    if (json_doc_parse(&doc, "MODEL", body, n, err) != 0)
        return -1;
    root = jcur_root(&doc);
    r = program_take_model(&s->job, &root, err);
    json_doc_release(&doc);
    return r;
}

static int
take_range(struct param_server *s, const struct msg_serve *m, struct err *err)
{
    const struct segtab *t = job_get_segments(&s->job);

    if (m->first % SEGMENT_ALIGN || m->first > t->n_floats ||
        m->count > t->n_floats - m->first)
        return err_set(err, ERR_PROTO,
                       "SERVE: %llu numbers at %llu, but the network has %zu",
                       (unsigned long long)m->count,
                       (unsigned long long)m->first, t->n_floats);
    s->range = (struct range){(size_t)m->first, (size_t)m->count};
    s->role = s->job.program.is_lockstep ? &summing_role : &holding_role;
    return s->role->open(s, m, err);
}

static int
on_serve(struct param_server *s, const void *body, size_t n, struct err *err)
{
    struct buf answer = BUF_INIT(64);
    struct msg_serve m;

    if (s->role)
        return param_server_refuse(MSG_SERVE, err);
    if (msg_get_serve(&m, body, n, err) != 0 || take_range(s, &m, err) != 0 ||
        clients_open(s, &m, err) != 0)
        return -1;
    conn_set_limits(s->up.conn, FRAME_MAX_BODY, PIECE_MAX * sizeof(float));
    msg_put_serving(&answer,
                    &(struct msg_serving){listener_get_port(s->listener)});
    conn_send_or_close(s->up.conn, MSG_SERVING, &answer);
    buf_release(&answer);
    return 0;
}

/* ---- commands ------------------------------------------------------------ */

static int
execute(struct param_server *s, const struct msg_command *m, struct err *err)
{
    if (s->role && (m->command == SERVER_FORGET || m->command == SERVER_BAR))
        return client_forget(s, m, err);
    if (!s->role || !s->role->execute)
        return param_server_refuse(MSG_COMMAND, err);
    return s->role->execute(s, m, err);
}

/* Executes the commands that have waited for a norm, up to the next COMMIT that
 * needs one. */
static int
catch_up(struct param_server *s, struct err *err)
{
    struct buf *later = &s->clip.later;
    struct rd r;

    if (later->len == 0)
        return 0;
    for (rd_init(&r, later->data, later->len);
         !s->clip.is_due && !rd_done(&r);) {
        uint32_t n = rd_u32(&r);
        struct msg_command m;

        if (msg_get_command(&m, rd_skip(&r, n), n, err) != 0 ||
            execute(s, &m, err) != 0)
            return -1;
    }
    later->len = (size_t)(r.end - r.p);
    memmove(later->data, r.p, later->len);
    return 0;
}

/* The coordinator does not wait for a norm before it sends more commands, so
 * these wait here. */
static int
on_command(struct param_server *s, const void *body, uint32_t n,
           struct err *err)
{
    struct msg_command m;

    if (msg_get_command(&m, body, n, err) != 0)
        return -1;
    if (!s->clip.is_due || m.command == SERVER_CLIP)
        return execute(s, &m, err) == 0 ? catch_up(s, err) : -1;
    s->clip.later.max = MAX_LATER;
    buf_u32(&s->clip.later, n);
    buf_add(&s->clip.later, body, n);
    return buf_ok(&s->clip.later, err);
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)c;
    return h->type == MSG_PIECE ? parameters_place(ctx, h, body, bulk, err)
                                : vector_in_refuse(h, err);
}

static int
handle(struct param_server *s, const struct frame_head *h, const void *body,
       struct err *err)
{
    switch (h->type) {
    case MSG_MODEL:
        return on_model(s, body, h->body_len, err);
    case MSG_SERVE:
        return on_serve(s, body, h->body_len, err);
    case MSG_PIECE:
        return parameters_on_piece(s, h, body, err);
    case MSG_COMMAND:
        return on_command(s, body, h->body_len, err);
    case MSG_PLAN:
    case MSG_REPEAT:
        return server_node_on_order(s, h, body, err);
    case MSG_STOP:
        uplink_end(&s->up, NULL);
        return 0;
    case MSG_BEAT:
        return 0;
    default:
        return param_server_refuse(h->type, err);
    }
}

/* An error on one server cannot be repaired by the others: reports it to the
 * coordinator, which ends the run. */
static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct param_server *s = ctx;

    (void)c;
    (void)bulk;
    if (h->type == MSG_ERROR)
        return uplink_on_error(&s->up, body, h->body_len, err);
    if (handle(s, h, body, err) != 0)
        uplink_fail(&s->up, err);
    return 0;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct param_server *s = ctx;

    (void)c;
    uplink_on_closed(&s->up, why);
}

const struct conn_handlers param_server_control = {
    .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};
