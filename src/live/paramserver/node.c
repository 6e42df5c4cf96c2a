/* SPDX-License-Identifier: Apache-2.0 */
/* The role of a server for programs in lockstep.  It is the root of the tree
 * that has its range, and all members are below it. */
#include "live/paramserver/param_server_impl.h"

/* ---- the coordinator ----------------------------------------------------- */

/* The last round has stood if the run has counted its sum. */
static int
begin_round(struct param_server *s, const struct msg_round *round,
            struct err *err)
{
    struct sum_status last = sum_node_get_status(s->node);
    bool has_stood = round->n_sums > last.round.n_sums;

    if (has_stood && !last.is_whole)
        return err_set(err, ERR_PROTO, "the push of a worker is not here");
    sum_node_end(s->node, has_stood);
    if (s->has_next && sum_node_set_plan(s->node, &s->next, err) != 0)
        return -1;
    s->has_next = false;
    if (sum_node_begin(s->node, round, err) != 0)
        return -1;
    sum_node_advance(s->node);
    return 0;
}

int
server_node_on_order(struct param_server *s, const struct frame_head *h,
                     const void *body, struct err *err)
{
    struct msg_round round;

    if (!s->node)
        return param_server_refuse(h->type, err);
    if (h->type == MSG_PLAN) {
        s->has_next = msg_get_plan(&s->next, body, h->body_len, err) == 0;
        return s->has_next ? 0 : -1;
    }
    if (msg_get_repeat(&round, body, h->body_len, err) != 0)
        return -1;
    return begin_round(s, &round, err);
}

static void
on_progress(void *ctx)
{
    struct param_server *s = ctx;
    struct sum_status status = sum_node_get_status(s->node);

    if (!status.is_whole || s->told_round == status.round.id)
        return;
    s->told_round = status.round.id;
    clients_send_have(s, (struct msg_have){.iteration = s->told_round});
}

static void
on_failure(void *ctx, const struct err *why)
{
    uplink_fail(&((struct param_server *)ctx)->up, why);
}

/* ---- the members --------------------------------------------------------- */

/* A new connection gets no sums that were meant for the old one. */
static struct conn *
get_conn(void *ctx, uint32_t rank)
{
    const struct param_server *s = ctx;

    if (rank >= s->n_clients ||
        s->client[rank].lost_round == sum_node_get_status(s->node).round.id)
        return NULL;
    return s->client[rank].conn;
}

static int
on_body(struct client *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)body;
    return h->type == MSG_PIECES
               ? sum_node_on_body(c->server->node, c->rank, h, bulk, err)
               : param_server_refuse(h->type, err);
}

static int
on_frame(struct client *c, const struct frame_head *h, const void *body,
         struct err *err)
{
    return sum_node_on_frame(c->server->node, c->rank, h, body, err);
}

static uint64_t
count_arrived(const struct client *c)
{
    return sum_node_count_arrived(c->server->node, c->rank);
}

static void
on_detach(struct client *c)
{
    c->lost_round = sum_node_get_status(c->server->node).round.id;
    sum_node_drop_link(c->server->node, c->rank);
}

/* ---- the table ----------------------------------------------------------- */

static int
open_role(struct param_server *s, const struct msg_serve *m, struct err *err)
{
    static const struct sum_node_handlers h = {get_conn, on_progress,
                                               on_failure};

    (void)m;
    if (!(s->node = sum_node_new(s->up.join->rank, &h, s)))
        return err_nomem(err);
    return sum_node_open(
        s->node, &(struct sum_vectors){.job = &s->job, .is_served = true}, err);
}

static void
release(struct param_server *s)
{
    sum_node_free(s->node);
}

const struct server_role summing_role = {
    .open = open_role,
    .release = release,
    .on_body = on_body,
    .on_frame = on_frame,
    .count_arrived = count_arrived,
    .on_detach = on_detach,
};
