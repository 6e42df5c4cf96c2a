/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/servers/servers.h"

/* ---- life ---------------------------------------------------------------- */

static struct conn *
get_conn(void *ctx, uint32_t rank)
{
    return ((struct coordinator *)ctx)->slot[rank].conn;
}

static void
on_failure(void *ctx, const struct err *why)
{
    coordinator_fail(ctx, why);
}

int
routes_open(struct coordinator *co, float *sums, struct err *err)
{
    static const struct sum_node_handlers h = {get_conn, NULL, on_failure};
    struct run_routes *r = &co->lockstep->routes;
    struct sum_vectors v = {.job = co->c.job};

    if (!r->node && !(r->node = sum_node_new(WIRE_COORDINATOR, &h, co)))
        return err_nomem(err);
    r->is_served = co->placement->servers && !co->placement->has_routes(co);
    v.is_served = r->is_served;
    v.sums = sums;
    return sum_node_open(r->node, &v, err);
}

void
routes_close(struct coordinator *co)
{
    if (co->lockstep->routes.node)
        sum_node_close(co->lockstep->routes.node);
}

void
routes_release(struct coordinator *co)
{
    struct run_routes *r = &co->lockstep->routes;

    sum_node_free(r->node);
    routes_release_report(co);
    survey_map_release(&r->map);
    sum_plan_release(&r->plan);
}

void
routes_forget(const struct worker_slot *w)
{
    if (w->coordinator->lockstep->routes.node)
        sum_node_drop_link(w->coordinator->lockstep->routes.node, w->rank);
}

/* ---- rounds -------------------------------------------------------------- */

static struct sum_status
get_status(const struct coordinator *co)
{
    return sum_node_get_status(co->lockstep->routes.node);
}

void
routes_end_round(struct coordinator *co, bool stands)
{
    co->lockstep->routes.n_sums += stands;
    if (stands)
        co->lockstep->routes.stood = get_status(co).round;
    sum_node_end(co->lockstep->routes.node, stands);
}

static bool
may_stand(const struct coordinator *co)
{
    return get_status(co).is_open && routes_fit_members(co) &&
           co->lockstep->routes.n_breaks == survey_count_breaks(co);
}

/* The members hear of a round from RESULT or REPEAT. */
static void
tell_servers(const struct coordinator *co, const struct msg_round *round)
{
    struct buf body = BUF_INIT(64);

    msg_put_round(&body, round);
    for (uint32_t k = 0; k < co->c.servers; k++)
        param_servers_tell(co->servers, k, MSG_REPEAT, &body);
    buf_release(&body);
}

static int
begin_round(struct coordinator *co, const struct msg_round *round,
            struct err *err)
{
    struct run_routes *r = &co->lockstep->routes;

    if (routes_update_plan(co, round->bits, err) != 0)
        return -1;
    if (r->is_served)
        tell_servers(co, round);
    else if (routes_update_forecast(co, err) != 0)
        return -1;
    return sum_node_begin(r->node, round, err);
}

static struct msg_round
open_round(struct coordinator *co, bool is_second)
{
    struct run_routes *r = &co->lockstep->routes;
    struct msg_round round = {get_status(co).round.id + 1, r->n_sums,
                              lockstep_get_sync(co).bits, is_second};
    struct err err = ERR_INIT;

    routes_end_round(co, false);
    routes_heed_survey(co);
    if (survey_is_connecting(co) || survey_is_renewing(co))
        return (struct msg_round){0};
    r->n_breaks = survey_count_breaks(co);
    if (begin_round(co, &round, &err) == 0)
        return round;
    coordinator_fail(co, &err);
    return (struct msg_round){0};
}

struct msg_round
routes_get_round(struct coordinator *co)
{
    return may_stand(co) ? get_status(co).round : open_round(co, false);
}

/* The sum goes into the second vector if a device may be reading the first. */
static void
repeat(struct coordinator *co)
{
    struct buf body = BUF_INIT(64);
    struct msg_round round;
    bool is_second = false;

    EACH_MEMBER (w, co)
        is_second |= w->lockstep->call.reads_early;
    round = open_round(co, is_second);
    if (round.id == 0)
        return;
    log_debug(co->c.log, "run", "the %s made again",
              is_second ? "early sums are" : "sum is");
    msg_put_round(&body, &round);
    EACH_MEMBER (w, co) {
        w->lockstep->call.round = round.id;
        if (w->conn)
            conn_send_or_close(w->conn, MSG_REPEAT, &body);
    }
    buf_release(&body);
}

/* A sum that the coordinator has made alone needs no confirmation, which would
 * cost a round trip: it stays here until every member has used it. */
bool
routes_await_sum(struct coordinator *co)
{
    struct sum_status s = get_status(co);
    bool stands = may_stand(co), is_confirmed = true, is_central;

    EACH_MEMBER (w, co) {
        stands &= w->lockstep->call.round == s.round.id;
        is_confirmed &= w->lockstep->routes.confirmed == s.round.id;
    }
    if (!stands) {
        repeat(co);
        return true;
    }
    is_central = sum_plan_is_central(&co->lockstep->routes.plan);
    if (is_central ? !s.is_whole : !is_confirmed) {
        if (routes_check_wait(co, s.round.id))
            repeat(co);
        return true;
    }
    routes_name_breaks(co);
    routes_end_wait(co);
    routes_count_moving(co);
    if (!co->lockstep->routes.is_served &&
        co->slot[co->lead].lockstep->call.kind == EBSP_COLLECT_STEP) {
        routes_report_step(co);
        routes_check_forecast(co);
    }
    return false;
}

/* ---- frames -------------------------------------------------------------- */

bool
routes_may_send(const struct worker_slot *w)
{
    return w->has_sent_ready;
}

int
routes_place_pieces(struct worker_slot *w, const struct frame_head *h,
                    const void *body, void **bulk, struct err *err)
{
    (void)body;
    return sum_node_on_body(w->coordinator->lockstep->routes.node, w->rank, h,
                            bulk, err);
}

int
routes_on_pieces(struct worker_slot *w, const struct frame_head *h,
                 const void *body, struct err *err)
{
    struct coordinator *co = w->coordinator;

    if (sum_node_on_frame(co->lockstep->routes.node, w->rank, h, body, err) !=
        0)
        return -1;
    if (w->lockstep->has_called && get_status(co).is_whole)
        coordinator_settle(co);
    return 0;
}

int
routes_on_receipt(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    if (msg_get_receipt(&w->lockstep->routes.confirmed, body, h->body_len,
                        err) != 0)
        return -1;
    coordinator_settle(w->coordinator);
    return 0;
}

/* A member has lost its head before it had the whole sum.  It has reported that
 * loss first, so a round that has not stood by now is repeated anyway. */
int
routes_on_repeat(struct worker_slot *w, const struct frame_head *h,
                 const void *body, struct err *err)
{
    const struct run_routes *r = &w->coordinator->lockstep->routes;
    struct slot_lockstep *s = w->lockstep;
    struct msg_round round;

    if (msg_get_repeat(&round, body, h->body_len, err) != 0)
        return -1;
    if (r->is_served || !lockstep_is_member(w) || s->has_called ||
        round.id != r->stood.id || round.id <= s->routes.confirmed)
        return 0;
    s->routes.confirmed = round.id;
    return sum_node_send_again(r->node, w->rank, &r->stood, err);
}
