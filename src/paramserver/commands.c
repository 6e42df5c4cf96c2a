/* SPDX-License-Identifier: Apache-2.0 */
/* Messages from the coordinator. */
#include "base/buf.h"
#include "base/mem.h"
#include "base/rd.h"
#include "io/deliver.h"
#include "paramserver/param_server_impl.h"
#include "wire/vector_in.h"

#include <string.h>

/* Bytes of commands that may wait for a norm. */
#define MAX_LATER ((size_t)1 << 30)

/* ---- the range ----------------------------------------------------------- */

/* The parameters (0) or a plane of the optimizers. */
static float *
get_vector(struct param_server *s, int plane)
{
    return plane == 0 ? store_edit(s->store)
                      : store_get_plane(s->store, plane - 1).v;
}

static int
fail_unexpected(uint16_t type, struct err *err)
{
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(type));
}

static int
on_model(struct param_server *s, const void *body, size_t n, struct err *err)
{
    struct json_doc doc;
    struct jcur root;
    int r;

    if (s->has_range || !job_is_program(&s->job))
        return fail_unexpected(MSG_MODEL, err);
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
    s->has_range = true;
    s->range = (struct range){(size_t)m->first, (size_t)m->count};
    s->first_tensor = range_find_segment(t, &s->range);
    return range_cut(t, &s->range, &s->part, err);
}

static int
on_serve(struct param_server *s, const void *body, size_t n, struct err *err)
{
    struct buf answer = BUF_INIT(64);
    struct msg_serve m;

    if (s->has_range)
        return fail_unexpected(MSG_SERVE, err);
    if (msg_get_serve(&m, body, n, err) != 0 || take_range(s, &m, err) != 0 ||
        job_codec(&s->job, &s->codec, err) != 0 ||
        updates_open(s, &m, err) != 0 || clients_open(s, &m, err) != 0)
        return -1;
    pieces_begin(&s->loading, s->part.n_floats, false);
    conn_set_limits(s->up.conn, FRAME_MAX_BODY, PIECE_MAX * sizeof(float));
    msg_put_serving(&answer,
                    &(struct msg_serving){listener_get_port(s->listener)});
    conn_send_or_close(s->up.conn, MSG_SERVING, &answer);
    buf_release(&answer);
    return 0;
}

/* What the pieces of the vector that is being loaded have as their iteration.
 */
static uint64_t
loading_id(const struct param_server *s)
{
    return (uint64_t)s->plane + 1;
}

static int
on_piece(struct param_server *s, const struct frame_head *h, const void *body,
         struct err *err)
{
    if (vector_in_add(&s->loading, loading_id(s), h, body, err) != 0)
        return -1;
    if (!pieces_is_whole(&s->loading))
        return 0;
    s->is_loaded = s->plane++ == store_count_planes(s->store);
    pieces_begin(&s->loading, s->is_loaded ? 0 : s->part.n_floats, false);
    return 0;
}

/* ---- answers ------------------------------------------------------------- */

/* A vector being sent, as it was when the coordinator requested it. */
struct answer {
    struct params *params; /* NULL: `copy` */
    float *copy;
};

static void
answer_free(void *ctx)
{
    struct answer *a = ctx;

    if (a->params)
        store_unref(a->params);
    mem_free(a->copy);
    mem_free(a);
}

static uint64_t
get_sum(void *ctx, const struct piece *x)
{
    struct answer *a = ctx;

    return a->params ? store_get_sum(a->params, x)
                     : wire_hash(a->copy + x->first, x->count * sizeof(float));
}

static int
fill_answer(struct param_server *s, struct answer *a, uint32_t plane,
            struct err *err)
{
    size_t n_bytes = s->part.n_floats * sizeof(float);

    if (plane == 0) {
        a->params = store_ref(s->store);
        return 0;
    }
    if ((int)plane > store_count_planes(s->store))
        return err_set(err, ERR_PROTO, "COMMAND: there is no plane %u", plane);
    a->copy = mem_alloc_aligned(n_bytes);
    if (!a->copy)
        return err_nomem(err);
    memcpy(a->copy, get_vector(s, (int)plane), n_bytes);
    return 0;
}

static int
gather(struct param_server *s, const struct msg_command *m, struct err *err)
{
    static const struct delivery_handlers handlers = {.get_sum = get_sum,
                                                      .on_over = answer_free};
    struct answer *a = mem_alloc(1, sizeof *a);
    struct delivery *d;

    if (!a)
        return err_nomem(err);
    if (m->iteration == 0)
        err_set(err, ERR_PROTO, "COMMAND: an answer without a number");
    if (m->iteration == 0 || fill_answer(s, a, m->plane, err) != 0) {
        answer_free(a);
        return -1;
    }
    d = delivery_new(s->up.conn, m->iteration,
                     a->params ? a->params->v : a->copy, s->part.n_floats,
                     false, &handlers, a, err);
    if (!d) {
        answer_free(a);
        return -1;
    }
    delivery_ready(d, s->part.n_floats);
    return 0;
}

/* ---- commands ------------------------------------------------------------ */

static int
execute(struct param_server *s, const struct msg_command *m, struct err *err)
{
    if (!s->is_loaded && m->command != SERVER_FORGET)
        return fail_unexpected(MSG_COMMAND, err);
    switch ((enum server_command)m->command) {
    case SERVER_ORDER:
        return client_order(s, m, err);
    case SERVER_ADD:
        return client_add(s, m, err);
    case SERVER_COMMIT:
        return updates_commit(s, m, err);
    case SERVER_FORGET:
        return client_forget(s, m, err);
    case SERVER_GATHER:
        return gather(s, m, err);
    case SERVER_CLIP:
        return updates_clip(s, m, err);
    }
    return err_set(err, ERR_PROTO, "COMMAND: unknown");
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
    struct param_server *s = ctx;

    (void)c;
    if (h->type != MSG_PIECE)
        return vector_in_refuse(h, err);
    if (!s->store || s->is_loaded)
        return fail_unexpected(h->type, err);
    return vector_in_place(&s->loading, loading_id(s), h, body,
                           get_vector(s, s->plane), bulk, err);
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
        return on_piece(s, h, body, err);
    case MSG_COMMAND:
        return on_command(s, body, h->body_len, err);
    case MSG_STOP:
        uplink_end(&s->up, NULL);
        return 0;
    case MSG_BEAT:
        return 0;
    default:
        return fail_unexpected(h->type, err);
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
