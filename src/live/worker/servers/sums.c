/* SPDX-License-Identifier: Apache-2.0 */
/* A program in lockstep: sends each parameter server its range of a push, and
 * receives that range of the sum. */
#include "live/worker/servers/links.h"

#include "base/buf.h"
#include "base/vec.h"
#include "net/io/ranges.h"

#include <ebsp/client.h>

#include <string.h>

#define EACH_LINK(p, all)                                                      \
    for (struct server_link * (p) = (all)->link; (p) < (all)->link + (all)->n; \
         (p)++)

/* ---- pushes -------------------------------------------------------------- */

/* A tensor that leaves early is copied, because the program may add to it yet.
 */
static size_t
pack(void *ctx, struct msg_range *m, void *to)
{
    const struct worker *w = ((struct server_link *)ctx)->w;
    struct served_sums *s = &server_links_of(w)->sums;
    const float *v = w->model->state.push + m->first;

    if (s->is_narrow) {
        narrow_widen(&s->narrow, w->model->state.push,
                     (struct range){m->first, m->count}, s->widened);
        v = s->widened;
    }
    if (!s->call || (s->is_narrow && !s->pushed.remainder)) {
        memcpy(to, v, m->count * sizeof *v);
        return m->count * sizeof *v;
    }
    if (!s->pushed.remainder)
        return 0;
    m->is_packed = true;
    m->key = job_codec_key(s->pushed.job, 0, w->join.rank, s->n_packed++);
    m->bits = s->pushed.bits;
    return codec_encode(s->pushed.codec, s->pushed.remainder, m->key, m->first,
                        m->count, v, to);
}

static void
on_queued(void *ctx)
{
    struct server_link *p = ctx;
    const struct msg_collect *call = server_links_of(p->w)->sums.call;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_sent m = {.is_finite = true,
                         .present = {call->present, call->n_tensors}};

    msg_put_sent(&body, &m);
    conn_send_or_close(p->conn, MSG_SENT, &body);
    buf_release(&body);
}

/* The servers take only whole tensors, and a codec only whole pushes. */
static void
add(void *route, size_t tensor, uint64_t count, const struct sum_weights *w)
{
    struct server_links *all = route;
    struct prefixes *sent = &all->sums.sent;

    if (!all->sums.call)
        all->sums.is_narrow = w && w->is_narrow;
    if ((all->sums.pushed.codec && !all->sums.call) ||
        prefixes_raise(sent, tensor, count).count == 0 ||
        !prefixes_is_whole(sent, tensor))
        return;
    EACH_LINK (p, all) {
        struct range x = range_clip_tensor(sent->t, tensor, &p->in.range);

        if (p->out && x.count > 0)
            ranges_add(p->out, x.first, x.count);
    }
}

static void
send_added(void *route, const struct sum_weights *w)
{
    struct server_links *all = route;

    (void)w;
    EACH_LINK (p, all)
        if (p->out)
            ranges_send(p->out);
}

/* The call follows when every server has its part. */
static void
push(void *route, struct msg_collect *m)
{
    struct server_links *all = route;
    struct served_sums *s = &all->sums;
    struct err err = ERR_INIT;

    s->call = m;
    if (m->kind > EBSP_COLLECT_PLAIN || !msg_has_tensors(m) ||
        all->is_retired) {
        s->h->on_pushed(s->ctx);
        return;
    }
    if (range_codec_begin(&s->pushed, m->flags & EBSP_COLLECT_MOVES, &err) !=
        0) {
        s->h->on_failure(s->ctx, &err);
        return;
    }
    s->is_narrow = m->flags & EBSP_COLLECT_NARROW;
    if (m->flags & EBSP_COLLECT_RESEND)
        prefixes_clear(&s->sent);
    for (size_t i = 0; i < m->n_tensors; i++)
        if (m->present[i])
            add(all, i, UINT64_MAX, NULL);
    EACH_LINK (p, all) {
        p->owes_have = true;
        if (p->out)
            ranges_flush(p->out);
    }
}

int
server_link_on_have(struct server_link *p, const struct frame_head *h,
                    struct err *err)
{
    const struct server_links *all = server_links_of(p->w);

    if (!p->owes_have)
        return worker_refuse(h, err);
    p->owes_have = false;
    p->n_taken = p->server.count * sizeof(float);
    for (uint32_t k = 0; k < all->n; k++)
        if (all->link[k].owes_have)
            return 0;
    all->sums.h->on_pushed(all->sums.ctx);
    return 0;
}

/* ---- sums ---------------------------------------------------------------- */

static bool
may_send_sum(const struct server_link *p)
{
    return server_links_of(p->w)->sums.call && !p->owes_have && !p->has_sum;
}

int
server_link_place_range(struct server_link *p, const struct frame_head *h,
                        const void *body, void **bulk, struct err *err)
{
    return may_send_sum(p) ? range_in_place(&p->in, h, body, bulk, err)
                           : worker_refuse(h, err);
}

int
server_link_on_sum(struct server_link *p, const struct frame_head *h,
                   const void *body, struct err *err)
{
    struct server_links *all = server_links_of(p->w);
    struct msg_sent m;

    if (!may_send_sum(p))
        return worker_refuse(h, err);
    p->n_taken = 0;
    if (h->type == MSG_RANGE)
        return range_in_add(&p->in, h, body, err);
    if (msg_get_sent(&m, body, h->body_len, err) != 0)
        return -1;
    p->has_sum = true;
    if (!m.is_finite)
        range_codec_forget(&all->sums.pushed);
    all->sums.h->on_progress(all->sums.ctx);
    return 0;
}

static struct route_status
get_status(const void *route)
{
    const struct server_links *all = route;
    struct route_status s = {.has_sum = true,
                             .advice = all->sums.pushed.codec
                                           ? EBSP_RESULT_FEW_PARTS
                                           : EBSP_RESULT_REMOTE};

    for (uint32_t k = 0; k < all->n; k++)
        s.has_sum &= all->link[k].has_sum;
    return s;
}

static int
end(void *route, const struct msg_result *m, struct err *err)
{
    struct server_links *all = route;
    struct served_sums *s = &all->sums;

    s->call = NULL;
    prefixes_clear(&s->sent);
    all->is_slow = false;
    EACH_LINK (p, all) {
        p->has_sum = false;
        p->in.n_arrived = 0;
    }
    if (m && (m->flags & EBSP_RESULT_OUT))
        range_codec_forget(&s->pushed);
    return m && m->n_members > 0
               ? range_codec_choose(&s->pushed, m->sync.bits, err)
               : 0;
}

/* ---- the route ----------------------------------------------------------- */

void
server_links_open_route(struct worker *w, const struct route_handlers *h,
                        void *ctx, struct route *route)
{
    static const struct route_ops ops = {add, send_added, push, get_status,
                                         end};
    static const struct ranges_handlers handlers = {pack, on_queued};
    struct server_links *all = server_links_of(w);
    struct served_sums *s = &all->sums;
    struct err err = ERR_INIT;

    if (!s->sent.count &&
        (prefixes_init(&s->sent, w->model->order->tensors, &err) != 0 ||
         narrow_init(&s->narrow, s->sent.t, h->get_precision(ctx), &err) != 0 ||
         vec_need(&s->widened, PIECE_MAX, &err) != 0)) {
        h->on_failure(ctx, &err);
        return;
    }
    s->h = h;
    s->ctx = ctx;
    s->pushed.job = s->pulled.job = w->model->order->job;
    s->pushed.way = CODEC_PUSH;
    s->pulled.way = CODEC_PULL;
    EACH_LINK (p, all) {
        struct range r = {(size_t)p->server.first, (size_t)p->server.count};

        if (!p->conn) /* the servers have retired */
            continue;
        p->in = (struct range_in){.codec = &s->pulled,
                                  .range = r,
                                  .v = w->model->pulled + r.first,
                                  .packed = p->in.packed};
        p->out = ranges_new(p->conn, w->model->state.push, &handlers, p);
        if (!p->out)
            conn_close(p->conn, false);
    }
    *route = (struct route){&ops, all};
}
