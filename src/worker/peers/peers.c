/* SPDX-License-Identifier: Apache-2.0 */
#include "worker/peers/peers.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/str.h"

#include <ebsp/policy.h>

#include <inttypes.h>
#include <string.h>

/* ---- the other workers ---- */

struct peer *
peers_get(struct peers *p, uint32_t rank, struct err *err)
{
    if (rank >= p->n_ranks) {
        err_set(err, ERR_PROTO, "rank %u of %u workers", rank, p->n_ranks);
        return NULL;
    }
    if (p->peer[rank])
        return p->peer[rank];
    p->peer[rank] = mem_alloc(1, sizeof *p->peer[rank]);
    if (p->peer[rank])
        *p->peer[rank] = (struct peer){.all = p, .rank = rank};
    else
        err_nomem(err);
    return p->peer[rank];
}

void
peer_conn_emulate(struct peer_conn *c, struct worker *w)
{
    if ((!conn_has_link(c->conn) || c->n_emulations != w->n_emulations) &&
        worker_set_link(w, c->conn, NULL) != 0)
        conn_close(c->conn, false);
    c->n_emulations = w->n_emulations;
}

void
peer_conn_close(struct peer_conn *c)
{
    if (!c->conn)
        return;
    conn_set_handlers(c->conn, NULL, NULL);
    conn_close(c->conn, false);
    c->conn = NULL;
}

void
peers_on_beat(struct peers *p, int64_t now_ns, int64_t limit_ns)
{
    for (uint32_t i = 0; p && i < p->n_ranks; i++) {
        struct peer *x = p->peer[i];

        if (x && x->taker.from.conn && x->taker.has_want)
            conn_beat(x->taker.from.conn);
        if (x)
            peer_source_watch(x, now_ns, limit_ns);
    }
}

/* ---- set-up ---- */

/* An emulated link has to carry the floats itself. */
bool
peers_may_share(const struct peers *p)
{
    return p->setup.may_share && !p->w->join.net;
}

void
peers_name_memory(char to[PEER_NAME_CAP], uint64_t token)
{
    str_printf(to, PEER_NAME_CAP, "ebsp-model-%016" PRIx64, token);
}

/* The token tells this memory from that of a process with the same number on
 * another machine.  Without the memory everything goes over connections. */
static void
share_vectors(struct peers *p)
{
    size_t stride = shm_stride(p->replica.n_floats * sizeof(float));
    char name[PEER_NAME_CAP];

    if (uv_random(NULL, NULL, &p->token, sizeof p->token, 0, NULL) != 0)
        return;
    peers_name_memory(name, p->token);
    if (shm_new(&p->memory, name, REPLICA_VECTORS * stride, SHM_PEERS_READ,
                NULL) == 0)
        replica_lend(&p->replica, p->memory.base, stride);
}

static int
create(struct worker *w, bool may_share, struct err *err)
{
    struct compute *c = engine_get_compute(w);
    uint32_t n = faults_max_workers(&c->job.faults, c->job.workers);
    struct peers *p = mem_alloc(1, sizeof *p);

    if (!p || !(p->peer = mem_alloc(n, sizeof(struct peer *))) ||
        !(p->term = mem_alloc(n, sizeof *p->term))) {
        peers_free(p);
        return err_nomem(err);
    }
    p->w = w;
    p->n_ranks = n;
    replica_init(&p->replica, &c->job, c->compressor.codec, w->join.rank);
    if (may_share)
        share_vectors(p);
    c->replica = &p->replica;
    w->peers = p;
    return 0;
}

/* On each connection to the coordinator, which takes the worker for a new one.
 */
static int
on_peers(struct worker *w, const void *body, size_t n, struct err *err)
{
    struct buf answer = BUF_INIT(16);
    char own[CONN_CAP_HOST];
    struct msg_peers m;
    struct peers *p;

    if (msg_get_peers(&m, body, n, err) != 0 ||
        (!w->peers && create(w, m.may_share, err) != 0))
        return -1;
    p = w->peers;
    p->setup = m;
    p->must_sever = false;
    replica_reset(&p->replica);
    conn_get_own_host(w->up.conn, own);
    /* The coordinator has warned the user about a run without TLS. */
    p->listener = listener_new(
        &w->up.loop, listener_choose_host(m.own.host, own), 0, w->join.key,
        (struct io_security){.tls = m.own.tls, .insecure = !m.own.tls},
        &peer_taker_handlers, p, err);
    if (!p->listener)
        return -1;
    msg_put_serving(&answer,
                    &(struct msg_serving){listener_get_port(p->listener)});
    conn_send_or_close(w->up.conn, MSG_SERVING, &answer);
    buf_release(&answer);
    return 0;
}

void
peers_detach(struct peers *p)
{
    if (!p || !p->listener)
        return;
    listener_close(p->listener);
    p->listener = NULL;
    p->stage = PEERS_IDLE;
    for (uint32_t i = 0; i < p->n_ranks; i++) {
        if (!p->peer[i])
            continue;
        peer_source_close(p->peer[i]);
        peer_conn_close(&p->peer[i]->taker.from);
    }
}

void
peers_free(struct peers *p)
{
    if (!p)
        return;
    for (uint32_t i = 0; p->peer && i < p->n_ranks; i++) {
        if (p->peer[i])
            peer_source_release(p->peer[i]);
        mem_free(p->peer[i]);
    }
    msg_mix_release(&p->mix);
    replica_release(&p->replica);
    shm_release(&p->memory);
    mem_free(p->inbox);
    mem_free(p->term);
    mem_free(p->peer);
    mem_free(p);
}

/* ---- commands ---- */

int
peers_on_order(struct peers *p, const struct msg_order *o, struct err *err)
{
    bool pulls = o->flags & (MSG_ORDER_PARAMS | MSG_ORDER_SHARED);

    if (!p)
        return 0;
    if (p->stage != PEERS_IDLE || o->contribution != EBSP_PUSH_LOCAL ||
        o->n_steps == 0 || (o->flags & (MSG_ORDER_PIECES | MSG_ORDER_SERVED)))
        return err_set(err, ERR_PROTO, "unexpected ORDER");
    return replica_begin(&p->replica,
                         pulls ? engine_get_compute(p->w)->params : NULL,
                         o->flags & MSG_ORDER_FRESH, err);
}

static int
on_settle(struct peers *p, const void *body, size_t n, struct err *err)
{
    double weight;

    if (msg_get_settle(&weight, body, n, err) != 0)
        return -1;
    replica_add(&p->replica, weight);
    return 0;
}

/* A snapshot.  No command comes before the coordinator has the model. */
static int
on_want(struct peers *p, const void *body, size_t n, struct err *err)
{
    const struct compute *c = engine_get_compute(p->w);
    size_t n_bytes = worker_vector_bytes(p->w);
    struct msg_give give = {.form = MSG_GIVE_BULK};
    struct msg_want want;

    if (msg_get_want(&want, body, n, err) != 0)
        return -1;
    if (want.may_share && compute_is_shared(c) && peers_may_share(p)) {
        memcpy(c->contribution.base, p->replica.model, n_bytes);
        give.form = MSG_GIVE_SHARED;
        n_bytes = 0;
    }
    peer_taker_send(p->w->up.conn, &give, p->replica.model, n_bytes);
    return 0;
}

int
peers_on_frame(struct worker *w, uint16_t type, const void *body, size_t n,
               struct err *err)
{
    struct peers *p = w->peers;
    bool listens = p && p->listener,
         is_idle = listens && p->stage == PEERS_IDLE;

    if (type == MSG_PEERS && !listens && w->ready && !w->agent &&
        !engine_is_busy(w))
        return on_peers(w, body, n, err);
    if (type == MSG_MIX && listens)
        return peer_mix_begin(p, body, n, err);
    if (type == MSG_INSTALL && listens && p->stage == PEERS_SUMMED)
        return peer_mix_install(p, err);
    if (type == MSG_SETTLE && is_idle && p->replica.work && !engine_is_busy(w))
        return on_settle(p, body, n, err);
    if (type == MSG_WANT && is_idle && p->replica.model)
        return on_want(p, body, n, err);
    if (type == MSG_SEVER && listens) {
        p->must_sever = true;
        return 0;
    }
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(type));
}
