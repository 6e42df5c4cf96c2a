/* SPDX-License-Identifier: Apache-2.0 */
/* The planner knows only hosts.  Here the head of each host takes its place in
 * the trees, and the host's other members come below their head.
 * Parameter servers need no planner: each is the root of a star. */
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/servers/servers.h"

#include <string.h>

static_assert(SUM_MAX_TREES == WIRE_MAX_TREES &&
                  SURVEY_COORDINATOR == WIRE_COORDINATOR,
              "a plan goes onto the wire as it is");

/* ---- trees of hosts ------------------------------------------------------ */

static bool
is_head(const struct run_routes *r, uint32_t host, uint32_t rank)
{
    return r->map.head[host] == rank;
}

/* The hosts below another one divide its room by how much they send to it. */
static uint32_t
find_room(const struct sum_plan *p, uint32_t own, uint32_t above)
{
    uint64_t of_own = 0, of_all = 0;

    for (uint32_t k = 0; k < p->n_trees; k++) {
        const uint32_t *parent = p->parent + k * p->n_hosts;

        of_own += parent[own] == above ? p->part[k] : 0;
        for (uint32_t host = 0; host < p->n_hosts; host++)
            of_all += parent[host] == above ? p->part[k] : 0;
    }
    return of_all > 0 ? (uint32_t)(MSG_ALL_ROOM * of_own / of_all) : 0;
}

static void
add_far_edge(const struct run_routes *r, uint32_t own, uint32_t other,
             struct msg_plan *m)
{
    struct msg_edge e = {.rank = r->map.head[other],
                         .flags = MSG_EDGE_COMPRESSES};

    for (uint32_t k = 0; k < r->plan.n_trees; k++) {
        const uint32_t *parent = r->plan.parent + k * r->plan.n_hosts;

        e.below |= (uint64_t)(parent[other] == own) << k;
        e.above |= (uint64_t)(parent[own] == other) << k;
    }
    if (e.above) {
        e.flags |= MSG_EDGE_LIMITED;
        e.room = find_room(&r->plan, own, other);
    }
    if (e.below || e.above)
        m->edge[m->n_edges++] = e;
}

/* Where the coordinator adds up all pushes, those of its own host go through
 * the codec, too.  So a run on one machine shows what a codec does. */
static uint32_t
get_near_flags(const struct run_routes *r, uint32_t host)
{
    return host == 0 && sum_plan_is_central(&r->plan)
               ? MSG_EDGE_NEAR | MSG_EDGE_COMPRESSES
               : MSG_EDGE_NEAR;
}

/* The edges come in the order of the lowest rank on each host.  So where each
 * host has one member, the bits do not depend on which of them adds up. */
static void
list_edges_of_head(const struct coordinator *co, uint32_t host,
                   struct msg_plan *m)
{
    const struct run_routes *r = &co->lockstep->routes;
    bool is_listed[WIRE_MAX_MEMBERS + 1] = {false};

    EACH_MEMBER (w, co) {
        uint32_t other = r->map.host_of[w->rank];

        if (other == host)
            m->edge[m->n_edges++] = (struct msg_edge){
                w->rank, get_near_flags(r, host), .below = UINT64_MAX};
        else if (!is_listed[other])
            add_far_edge(r, host, other, m);
        is_listed[other] = true;
    }
    if (!is_listed[0])
        add_far_edge(r, host, 0, m);
}

static void
describe_node(const struct coordinator *co, uint32_t host, uint32_t rank,
              struct msg_plan *m)
{
    const struct run_routes *r = &co->lockstep->routes;

    m->flags = (r->plan.seconds > 0 ? MSG_PLAN_CROSSES : 0) |
               (sum_plan_is_central(&r->plan) ? 0 : MSG_PLAN_CONFIRMS);
    m->n_trees = r->plan.n_trees;
    memcpy(m->part, r->plan.part, sizeof m->part);
    m->n_edges = 0;
    if (is_head(r, host, rank)) {
        list_edges_of_head(co, host, m);
        return;
    }
    m->edge[m->n_edges++] = (struct msg_edge){rank, .below = UINT64_MAX};
    m->edge[m->n_edges++] = (struct msg_edge){
        r->map.head[host], get_near_flags(r, host), .above = UINT64_MAX};
}

static void
send_plan(struct worker_slot *w, const struct msg_plan *m)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    w->lockstep->routes.plan = w->coordinator->lockstep->routes.planned.number;
    msg_put_plan(&body, m);
    if (w->conn)
        conn_send_or_close(w->conn, MSG_PLAN, &body);
    buf_release(&body);
}

static void
tell_member(struct worker_slot *w)
{
    const struct run_routes *r = &w->coordinator->lockstep->routes;
    struct msg_plan m;

    w->lockstep->routes.is_shared = lockstep_shares_sum(w);
    if (lockstep_shares_sum(w))
        sum_node_inherit(r->node, w->rank, w->push, NULL);
    describe_node(w->coordinator, r->map.host_of[w->rank], w->rank, &m);
    send_plan(w, &m);
}

static int
plan_trees(struct coordinator *co, uint32_t bits, struct err *err)
{
    struct run_routes *r = &co->lockstep->routes;
    struct msg_plan own;

    survey_map_release(&r->map);
    sum_plan_release(&r->plan);
    if (routes_count_bytes(co, bits, err) != 0 ||
        survey_describe(co, &r->map, err) != 0)
        return -1;
    for (uint32_t k = 1; k < r->map.net.n; k++)
        r->map.net.host[k].is_trusted &= !r->wait.trusts_none;
    if (sum_plan_make(&r->plan, &r->map.net, r->costs.sum_bytes, err) != 0)
        return -1;
    describe_node(co, 0, WIRE_COORDINATOR, &own);
    if (sum_node_set_plan(r->node, &own, err) != 0)
        return -1;
    EACH_MEMBER (w, co)
        tell_member(w);
    routes_report_plan(co);
    return 0;
}

/* ---- parameter servers --------------------------------------------------- */

/* Without MSG_PLAN_CROSSES no sum is rounded to 16 bits.  So the bits do not
 * depend on where members and servers run. */
static void
begin_stars(const struct coordinator *co, struct msg_plan *m)
{
    m->flags = MSG_PLAN_CONFIRMS;
    m->n_trees = co->c.servers;
    m->n_edges = 0;
    for (uint32_t k = 0; k < m->n_trees; k++)
        m->part[k] = 1;
}

static void
plan_server(const struct coordinator *co, uint32_t k)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_plan m;

    begin_stars(co, &m);
    EACH_MEMBER (w, co)
        m.edge[m.n_edges++] = (struct msg_edge){w->rank, MSG_EDGE_COMPRESSES,
                                                .below = UINT64_C(1) << k};
    msg_put_plan(&body, &m);
    param_servers_tell(co->servers, k, MSG_PLAN, &body);
    buf_release(&body);
}

static void
plan_leaf(struct worker_slot *w)
{
    struct msg_plan m;

    begin_stars(w->coordinator, &m);
    m.edge[m.n_edges++] = (struct msg_edge){w->rank, .below = UINT64_MAX};
    for (uint32_t k = 0; k < m.n_trees; k++)
        m.edge[m.n_edges++] =
            (struct msg_edge){WIRE_SERVER_RANK + k, MSG_EDGE_COMPRESSES,
                              .above = UINT64_C(1) << k};
    send_plan(w, &m);
}

/* The coordinator's node has no edges, and only counts the rounds. */
static int
plan_stars(struct coordinator *co, struct err *err)
{
    struct msg_plan own;

    for (uint32_t k = 0; k < co->c.servers; k++)
        plan_server(co, k);
    EACH_MEMBER (w, co)
        plan_leaf(w);
    begin_stars(co, &own);
    return sum_node_set_plan(co->lockstep->routes.node, &own, err);
}

/* ---- a new plan ---------------------------------------------------------- */

bool
routes_fit_members(const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;

    EACH_MEMBER (w, co)
        if (w->lockstep->routes.plan != r->planned.number)
            return false;
    return lockstep_count_members(co) == r->planned.n_members;
}

bool
routes_have_members(const struct coordinator *co)
{
    return !co->lockstep->routes.is_served && routes_fit_members(co);
}

static bool
does_plan_fit(const struct coordinator *co, uint32_t bits)
{
    const struct run_routes *r = &co->lockstep->routes;

    EACH_MEMBER (w, co)
        if (!r->is_served &&
            w->lockstep->routes.is_shared != lockstep_shares_sum(w))
            return false;
    return routes_fit_members(co) && r->planned.bits == bits &&
           r->planned.has_moves == (lockstep_get_sync(co).steps > 1) &&
           r->planned.trusts_none == r->wait.trusts_none &&
           r->planned.survey_version == survey_get_version(co);
}

int
routes_update_plan(struct coordinator *co, uint32_t bits, struct err *err)
{
    struct run_routes *r = &co->lockstep->routes;

    if (does_plan_fit(co, bits))
        return 0;
    r->planned.number++;
    r->planned.survey_version = survey_get_version(co);
    r->planned.n_members = lockstep_count_members(co);
    r->planned.bits = bits;
    r->planned.has_moves = lockstep_get_sync(co).steps > 1;
    r->planned.trusts_none = r->wait.trusts_none;
    return r->is_served ? plan_stars(co, err) : plan_trees(co, bits, err);
}
