/* SPDX-License-Identifier: Apache-2.0 */
/* A push enters the open round as soon as the program announces its parts.  If
 * the call then differs from what was announced, the agent leaves the round and
 * names none in its call.  The coordinator repeats the round when all have
 * called. */
#include "live/worker/routes/hosts.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "net/io/conn.h"

#include <ebsp/client.h>

#define MOST_PAUSE 1023 /* sums */

struct hosts_route {
    const struct route_handlers *h;
    void *ctx;
    struct sum_node *node;
    bool is_open;
    bool is_served; /* see struct sum_vectors */
    const float *published;

    struct msg_plan next; /* holds from the next round on, if has_next */
    bool has_next;
    uint32_t plan_flags;
    bool is_shared; /* by the plan it reads `published` */
    /* Parts that leave in vain take the link, and cost a codec its remainder.
     * So if that recurs, they are held back for a growing number of sums. */
    uint32_t n_paused, next_pause;
    bool has_wasted; /* since the last sum */

    struct route_call {
        bool is_announced;
        struct sum_weights weights;
        struct msg_collect *m; /* NULL: it is not made yet */
        bool is_sent, is_repeated;
    } call;
    uint64_t reported; /* the last round */
};

/* ---- rounds -------------------------------------------------------------- */

static int
take_plan(struct hosts_route *r, struct err *err)
{
    const struct msg_plan *m = &r->next;

    r->has_next = r->is_shared = false;
    r->plan_flags = m->flags;
    if (sum_node_set_plan(r->node, m, err) != 0)
        return -1;
    for (const struct msg_edge *e = m->edge; e < m->edge + m->n_edges; e++)
        r->is_shared |=
            e->rank == WIRE_COORDINATOR && (e->flags & MSG_EDGE_NEAR);
    if (r->is_shared && !r->published)
        return err_set(err, ERR_PROTO, "PLAN: this worker shares no memory");
    if (r->is_shared)
        sum_node_inherit(r->node, WIRE_COORDINATOR, NULL, r->published);
    return 0;
}

static int
begin_round(struct hosts_route *r, const struct msg_round *round,
            struct err *err)
{
    sum_node_end(r->node, false);
    if (r->has_next && take_plan(r, err) != 0)
        return -1;
    return sum_node_begin(r->node, round, err);
}

static void
leave_round(struct hosts_route *r)
{
    struct sum_status s = sum_node_get_status(r->node);

    if (s.is_open && s.has_given) {
        r->n_paused = r->next_pause;
        if (r->next_pause < MOST_PAUSE)
            r->next_pause = 2 * r->next_pause + 1;
        r->has_wasted = true;
    }
    sum_node_end(r->node, false);
}

/* Sends RECEIPT or REPEAT, once for each round. */
static void
report(struct hosts_route *r, const struct sum_status *s, uint16_t type)
{
    struct conn *c = r->h->get_conn(r->ctx, WIRE_COORDINATOR);
    struct buf body = BUF_INIT(64);

    if (!c || !s->is_open || r->reported == s->round.id)
        return;
    r->reported = s->round.id;
    if (type == MSG_RECEIPT)
        msg_put_receipt(&body, s->round.id);
    else
        msg_put_round(&body, &s->round);
    conn_send_or_close(c, type, &body);
    buf_release(&body);
}

/* A round without receipts may stand before this member has its sum.  If the
 * head is lost then, the coordinator has to send that sum itself. */
static void
report_sum(struct hosts_route *r, const struct sum_status *s)
{
    bool confirms = r->plan_flags & MSG_PLAN_CONFIRMS;

    if (confirms ? s->is_whole : s->is_cut_off && !s->is_whole)
        report(r, s, confirms ? MSG_RECEIPT : MSG_REPEAT);
}

/* With servers a member confirms its push and not the sum, and does so before
 * its call.  So a round stands with the last call, and a member that is lost
 * after that counts on all servers. */
static void
report_push(struct hosts_route *r, const struct sum_status *s)
{
    if (r->call.m && s->has_given && !s->is_sending)
        report(r, s, MSG_RECEIPT);
}

/* A call follows the push only where the coordinator sees that arrive, or hears
 * of it from the agent's heartbeats, as with servers.  Elsewhere it would take
 * a worker with a slow link for one that hangs. */
static void
on_progress(void *ctx)
{
    struct hosts_route *r = ctx;
    struct sum_status s = sum_node_get_status(r->node);
    bool follows_push = r->is_served || !(r->plan_flags & MSG_PLAN_CONFIRMS);

    if (r->is_served)
        report_push(r, &s);
    if (r->call.m && !r->call.is_sent && !(follows_push && s.is_sending)) {
        r->call.is_sent = true;
        r->call.m->traffic = sum_node_take_traffic(r->node);
        r->h->on_pushed(r->ctx);
    }
    if (!r->is_served && r->call.is_sent)
        report_sum(r, &s);
    if (r->is_open)
        r->h->on_progress(r->ctx);
}

/* ---- calls --------------------------------------------------------------- */

/* Leaves the round if its parts were announced with other weights. */
static void
hold_to(struct hosts_route *r, const struct sum_weights *w)
{
    const struct sum_weights *old = &r->call.weights;

    if (r->call.is_announced && sum_node_get_status(r->node).has_given &&
        (w->factor != old->factor || w->weight != old->weight || w->has_moves ||
         w->is_narrow != old->is_narrow))
        leave_round(r);
    r->call.weights = *w;
}

/* Parts that leave in vain cost a codec its remainder.  With servers the result
 * of a run must not depend on that. */
static bool
holds_parts_back(const struct hosts_route *r)
{
    return r->n_paused > 0 ||
           (r->is_served && sum_node_get_status(r->node).compresses);
}

/* Returns whether the round takes parts ahead of their call. */
static bool
announce(struct hosts_route *r, const struct sum_weights *w)
{
    if (w) {
        hold_to(r, w);
        r->call.is_announced = true;
    }
    return sum_node_get_status(r->node).is_open && !holds_parts_back(r);
}

void
hosts_route_add(struct hosts_route *r, size_t tensor, uint64_t count,
                const struct sum_weights *w)
{
    if (!announce(r, w))
        return;
    if (w)
        sum_node_give(r->node, tensor, count, w);
    else
        sum_node_send_ahead(r->node, tensor);
}

/* Nobody waits for the parts of a push that will not count. */
void
hosts_route_send(struct hosts_route *r, const struct sum_weights *w)
{
    if (announce(r, w) && w && w->weight == 0)
        (void)sum_node_give_rest(r->node, NULL, w);
    sum_node_advance(r->node);
}

static struct sum_weights
get_weights(const struct msg_collect *m)
{
    return (struct sum_weights){m->factor, m->weight,
                                m->flags & EBSP_COLLECT_MOVES,
                                m->flags & EBSP_COLLECT_NARROW};
}

/* Most calls without tensors have only notes in all members. */
static bool
expects_sum(const struct msg_collect *m)
{
    return m->kind == EBSP_COLLECT_STEP ||
           (m->kind == EBSP_COLLECT_PLAIN &&
            ((m->flags & EBSP_COLLECT_EARLY) || msg_has_tensors(m)));
}

/* Returns the round that now has the call's push, or 0.  No round stays open
 * during a call that may bring a state, because both use the same vector. */
static uint64_t
enter_round(struct hosts_route *r, const struct msg_collect *m)
{
    struct sum_weights w = get_weights(m);
    struct sum_status s;

    hold_to(r, &w);
    s = sum_node_get_status(r->node);
    if (!s.is_open ||
        (m->kind == EBSP_COLLECT_PLAIN && !expects_sum(m) && !s.has_given))
        return 0;
    if (expects_sum(m) && !(s.has_given && (m->flags & EBSP_COLLECT_RESEND)) &&
        sum_node_give_rest(r->node, m->present, &w))
        return s.round.id;
    leave_round(r);
    return 0;
}

static bool
reads_early(const struct route_call *c)
{
    return c->is_announced || (c->m && (c->m->flags & EBSP_COLLECT_EARLY));
}

void
hosts_route_push(struct hosts_route *r, struct msg_collect *m)
{
    r->call.m = m;
    m->round = enter_round(r, m);
    m->reads_early = reads_early(&r->call);
    if (m->kind == EBSP_COLLECT_ENTER)
        sum_node_rest(r->node);
    sum_node_advance(r->node);
}

static uint32_t
get_advice(const struct hosts_route *r, bool compresses)
{
    if (!r->is_served && !(r->plan_flags & MSG_PLAN_CROSSES))
        return compresses ? EBSP_RESULT_FEW_PARTS : 0;
    if (holds_parts_back(r))
        return EBSP_RESULT_FEW_PARTS;
    return r->is_shared ? 0 : EBSP_RESULT_REMOTE;
}

bool
hosts_route_is_arriving(const struct hosts_route *r, uint64_t *done,
                        uint64_t *total)
{
    struct sum_status s = sum_node_get_status(r->node);

    if (!s.is_open || s.is_whole || !s.summed->has_any)
        return false;
    *done = *total = 0;
    for (size_t i = 0; i < s.summed->t->n; i++) {
        *done += s.summed->count[i];
        *total += s.summed->t->seg[i].count;
    }
    return true;
}

struct route_status
hosts_route_get_status(const struct hosts_route *r)
{
    struct sum_status s = sum_node_get_status(r->node);
    bool is_early = s.is_open && reads_early(&r->call) && !r->call.is_repeated;

    return (struct route_status){.has_sum = s.is_whole,
                                 .is_shared = r->is_shared,
                                 .place = s.place,
                                 .is_second = s.round.is_second,
                                 .early = is_early ? s.summed : NULL,
                                 .advice = get_advice(r, s.compresses)};
}

static void
count_sum(struct hosts_route *r)
{
    if (r->has_wasted)
        r->has_wasted = false;
    else if (r->n_paused > 0)
        r->n_paused--;
    else if (r->call.is_announced && !sum_node_get_status(r->node).compresses)
        r->next_pause = 0;
}

/* A round outlasts an answer that only this member gets, unless it has the push
 * of that call.  A lost connection leaves the program in its call, perhaps with
 * early sums. */
int
hosts_route_end(struct hosts_route *r, const struct msg_result *m,
                struct err *err)
{
    if (!m) {
        r->call = (struct route_call){.is_announced = reads_early(&r->call)};
        sum_node_end(r->node, false);
        sum_node_drop_link(r->node, WIRE_COORDINATOR);
        return 0;
    }
    if (m->flags & MSG_RESULT_ROUTED)
        count_sum(r);
    r->call = (struct route_call){0};
    if (sum_node_get_status(r->node).has_given)
        sum_node_end(r->node, m->flags & MSG_RESULT_ROUTED);
    return m->round.id ? begin_round(r, &m->round, err) : 0;
}

/* ---- frames -------------------------------------------------------------- */

static int
repeat(struct hosts_route *r, const void *body, size_t n, struct err *err)
{
    struct sum_weights w = get_weights(r->call.m);
    struct msg_round round;

    if (msg_get_repeat(&round, body, n, err) != 0 ||
        begin_round(r, &round, err) != 0)
        return -1;
    r->call.is_repeated = true;
    (void)sum_node_give_rest(r->node, r->call.m->present, &w);
    sum_node_advance(r->node);
    return 0;
}

static bool
is_command(uint32_t rank, const struct frame_head *h)
{
    return rank == WIRE_COORDINATOR &&
           (h->type == MSG_PLAN || h->type == MSG_REPEAT);
}

int
hosts_route_on_body(void *route, uint32_t rank, const struct frame_head *h,
                    const void *body, void **bulk, struct err *err)
{
    struct hosts_route *r = route;

    (void)body;
    return is_command(rank, h) ? 0
                               : sum_node_on_body(r->node, rank, h, bulk, err);
}

int
hosts_route_on_frame(void *route, uint32_t rank, const struct frame_head *h,
                     const void *body, struct err *err)
{
    struct hosts_route *r = route;

    if (!is_command(rank, h))
        return sum_node_on_frame(r->node, rank, h, body, err);
    if (!r->call.is_sent)
        return err_set(err, ERR_PROTO, "unexpected %s", msg_name(h->type));
    if (h->type == MSG_REPEAT)
        return repeat(r, body, h->body_len, err);
    r->has_next = msg_get_plan(&r->next, body, h->body_len, err) == 0;
    return r->has_next ? 0 : -1;
}

void
hosts_route_on_closed(void *route, uint32_t rank)
{
    struct hosts_route *r = route;

    sum_node_drop_link(r->node, rank);
    on_progress(r);
}

/* ---- life ---------------------------------------------------------------- */

static struct conn *
get_conn(void *ctx, uint32_t rank)
{
    const struct hosts_route *r = ctx;

    return r->h->get_conn(r->ctx, rank);
}

static void
on_failure(void *ctx, const struct err *why)
{
    const struct hosts_route *r = ctx;

    r->h->on_failure(r->ctx, why);
}

struct hosts_route *
hosts_route_new(uint32_t rank, const struct route_handlers *h, void *ctx)
{
    static const struct sum_node_handlers own = {get_conn, on_progress,
                                                 on_failure};
    struct hosts_route *r = mem_alloc(1, sizeof *r);

    if (r && (r->node = sum_node_new(rank, &own, r))) {
        r->h = h;
        r->ctx = ctx;
        return r;
    }
    mem_free(r);
    return NULL;
}

void
hosts_route_free(struct hosts_route *r)
{
    if (r)
        sum_node_free(r->node);
    mem_free(r);
}

int
hosts_route_open(struct hosts_route *r, const struct sum_vectors *v,
                 const float *published, struct err *err)
{
    r->published = published;
    r->is_served = v->is_served;
    r->is_open = sum_node_open(r->node, v, err) == 0;
    return r->is_open ? 0 : -1;
}

void
hosts_route_close(struct hosts_route *r)
{
    sum_node_close(r->node);
    *r = (struct hosts_route){.h = r->h, .ctx = r->ctx, .node = r->node};
}
