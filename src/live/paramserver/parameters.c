/* SPDX-License-Identifier: Apache-2.0 */
/* The role of a server that holds parameters.  It gets them and the planes of
 * the optimizers from the coordinator, and gives them back on request. */
#include "base/mem.h"
#include "base/shortage.h"
#include "live/paramserver/param_server_impl.h"
#include "net/codec/copy.h"
#include "net/io/conn_wait.h"
#include "net/io/deliver.h"
#include "net/wire/vector_in.h"

#include <string.h>

/* ---- loading ------------------------------------------------------------- */

/* The parameters (0) or a plane of the optimizers. */
static float *
get_vector(struct param_server *s, int plane)
{
    return plane == 0 ? store_edit(s->store)
                      : store_get_plane(s->store, plane - 1).v;
}

/* What the pieces of the vector that is being loaded have as their iteration.
 */
static uint64_t
loading_id(const struct param_server *s)
{
    return (uint64_t)s->plane + 1;
}

int
parameters_place(struct param_server *s, const struct frame_head *h,
                 const void *body, void **bulk, struct err *err)
{
    if (!s->store || s->is_loaded)
        return param_server_refuse(h->type, err);
    return vector_in_place(&s->loading, loading_id(s), h, body,
                           get_vector(s, s->plane), bulk, err);
}

int
parameters_on_piece(struct param_server *s, const struct frame_head *h,
                    const void *body, struct err *err)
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
        return shortage_fail(err, "the parameters of the model");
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

/* ---- the table ----------------------------------------------------------- */

static int
open_role(struct param_server *s, const struct msg_serve *m, struct err *err)
{
    const struct segtab *t = job_get_segments(&s->job);

    s->first_tensor = range_find_segment(t, &s->range);
    pieces_begin(&s->loading, s->range.count, false);
    s->sender = copy_sender_new(s->range.first, s->range.count, err);
    if (!s->sender || codecs_init(&s->codecs, &s->job, err) != 0 ||
        range_cut(t, &s->range, &s->part, err) != 0)
        return -1;
    return updates_open(s, m, err);
}

static void
release(struct param_server *s)
{
    for (uint32_t i = 0; i < s->n_clients; i++) {
        copy_unref(s->client[i].copy);
        mem_free(s->client[i].packed);
    }
    copy_sender_free(s->sender);
    codecs_release(&s->codecs);
    store_free(s->store);
    range_release(&s->part);
    buf_release(&s->clip.later);
}

static int
execute(struct param_server *s, const struct msg_command *m, struct err *err)
{
    if (!s->is_loaded)
        return param_server_refuse(MSG_COMMAND, err);
    switch (m->command) {
    case SERVER_ORDER:
        return client_order(s, m, err);
    case SERVER_ADD:
        return client_add(s, m, err);
    case SERVER_COMMIT:
        return updates_commit(s, m, err);
    case SERVER_GATHER:
        return gather(s, m, err);
    case SERVER_CLIP:
        return updates_clip(s, m, err);
    default:
        return param_server_refuse(MSG_COMMAND, err);
    }
}

/* A compressed push is one frame. */
static uint64_t
count_arrived(const struct client *c)
{
    size_t n = c->server->range.count;

    if (c->have)
        return n;
    return c->codec ? conn_count_arrived(c->conn, n) : c->coming.done;
}

const struct server_role holding_role = {
    .open = open_role,
    .release = release,
    .execute = execute,
    .on_body = client_place_piece,
    .on_frame = client_on_piece,
    .count_arrived = count_arrived,
    .on_detach = client_end_exchange,
};
