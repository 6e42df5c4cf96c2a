/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/peers/peers.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/worker/contact.h"
#include "net/wire/msg_servers.h"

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

/* Sends heartbeats.  A source that is silent for limit_ns is broken. */
static void
on_beat(struct worker *w, int64_t now_ns, int64_t limit_ns, int64_t most_ns)
{
    struct peers *p = w->placement_state;

    (void)most_ns;
    peer_mix_tell_wait(p);
    for (uint32_t i = 0; i < p->n_ranks; i++) {
        struct peer *x = p->peer[i];

        if (x && x->taker.from.conn && x->taker.has_want)
            conn_beat(x->taker.from.conn);
        if (x)
            peer_source_watch(x, now_ns, limit_ns);
    }
}

/* ---- set-up ---- */

/* Workers do not share memory over an emulated link, which has to carry the
 * floats itself. */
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

/* Puts the replica's vectors into shared memory; if that fails, everything goes
 * over connections. The token distinguishes this memory from that of a process
 * with the same pid on another machine. */
static void
share_vectors(struct peers *p)
{
    size_t stride = shm_stride(p->replica->n_floats * sizeof(float));
    char name[PEER_NAME_CAP];

    if (uv_random(NULL, NULL, &p->token, sizeof p->token, 0, NULL) != 0)
        return;
    peers_name_memory(name, p->token);
    if (shm_new(&p->memory, name, REPLICA_VECTORS * stride, SHM_PEERS_READ,
                NULL) == 0)
        replica_lend(p->replica, p->memory.base, stride);
}

static void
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
    shm_release(&p->memory);
    mem_free(p->inbox);
    mem_free(p->term);
    mem_free(p->peer);
    mem_free(p);
}

static const struct placement peers_placement;

/* Replaces the placement with which the worker has started. */
static int
take_over(struct worker *w, bool may_share, struct err *err)
{
    const struct job *job = w->model->order->job;
    uint32_t n = faults_max_workers(&job->faults, job->workers);
    struct peers *p = mem_alloc(1, sizeof *p);

    if (!p || !(p->peer = mem_alloc(n, sizeof(struct peer *))) ||
        !(p->term = mem_alloc(n, sizeof *p->term))) {
        peers_free(p);
        return err_nomem(err);
    }
    p->w = w;
    p->n_ranks = n;
    p->replica = &w->model->state.replica;
    replica_init(p->replica, job, w->model->order->compressor.codec,
                 w->join.rank);
    if (may_share)
        share_vectors(p);
    w->placement->release(w);
    w->placement = &peers_placement;
    w->placement_state = p;
    return 0;
}

/* PEERS comes once on each connection, before its first order: the coordinator
 * takes a worker that reconnects for a new one. */
static bool
may_be_invited(const struct worker *w)
{
    const struct peers *p = w->placement_state;

    if (!w->ready || !w->engine->can_use_replica || w->engine->is_busy(w))
        return false;
    return w->placement == &peers_placement ? !p->listener : w->iteration == 0;
}

int
peers_on_invitation(struct worker *w, const struct frame_head *h,
                    const void *body, struct err *err)
{
    struct buf answer = BUF_INIT(16);
    struct msg_peers m;
    struct peers *p;

    if (!may_be_invited(w))
        return worker_refuse(h, err);
    if (msg_get_peers(&m, body, h->body_len, err) != 0)
        return -1;
    /* A joiner maps no memory because another machine has named it. */
    m.may_share = m.may_share && !w->join.is_joiner;
    if (w->placement != &peers_placement && take_over(w, m.may_share, err) != 0)
        return -1;
    p = w->placement_state;
    p->setup = m;
    p->must_sever = false;
    replica_reset(p->replica);
    p->listener = contact_listen(&w->up.loop, &w->join, w->up.conn, &m.own,
                                 &peer_taker_handlers, p, err);
    if (!p->listener)
        return -1;
    msg_put_serving(&answer,
                    &(struct msg_serving){listener_get_port(p->listener)});
    conn_send_or_close(w->up.conn, MSG_SERVING, &answer);
    buf_release(&answer);
    return 0;
}

/* Closes the listener and all connections. */
static void
detach(struct worker *w)
{
    struct peers *p = w->placement_state;

    if (!p->listener)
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

static void
release(struct worker *w)
{
    peers_free(w->placement_state);
}

/* ---- orders ---- */

/* Pulled parameters replace the replica's model.  The final ones pass it by,
 * because the end of the run may have interrupted its order or its mix. */
static int
pull(struct worker *w, const struct msg_order *o, size_t *have, struct err *err)
{
    struct peers *p = w->placement_state;
    bool pulls = o->flags & peers_placement.pull_flags;

    *have = SIZE_MAX;
    if (w->engine->is_finishing && w->engine->is_finishing(w))
        return 0;
    if (p->stage != PEERS_IDLE || o->contribution != EBSP_PUSH_LOCAL ||
        o->n_steps == 0)
        return err_set(err, ERR_PROTO, "unexpected ORDER");
    return replica_begin(p->replica, pulls ? w->model->state.params : NULL,
                         o->flags & MSG_ORDER_FRESH, err);
}

/* The work stays in the replica until SETTLE gives it a weight. */
static void
push(struct worker *w)
{
    worker_send_push_frame(w, NULL, 0, true);
}

/* ---- commands ---- */

static bool
is_between_mixes(const struct peers *p)
{
    return p->listener && p->stage == PEERS_IDLE;
}

static int
on_settle(struct worker *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    struct peers *p = w->placement_state;
    double weight;

    if (!is_between_mixes(p) || !p->replica->work || w->engine->is_busy(w))
        return worker_refuse(h, err);
    if (msg_get_settle(&weight, body, h->body_len, err) != 0)
        return -1;
    replica_add(p->replica, weight);
    return 0;
}

static int
on_mix(struct worker *w, const struct frame_head *h, const void *body,
       struct err *err)
{
    struct peers *p = w->placement_state;

    return p->listener ? peer_mix_begin(p, body, h->body_len, err)
                       : worker_refuse(h, err);
}

static int
on_install(struct worker *w, const struct frame_head *h, const void *body,
           struct err *err)
{
    struct peers *p = w->placement_state;

    (void)body;
    return p->stage == PEERS_SUMMED ? peer_mix_install(p, err)
                                    : worker_refuse(h, err);
}

/* The coordinator wants the model for a snapshot.  It sends no other command
 * until it has the model. */
static int
on_want(struct worker *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    struct peers *p = w->placement_state;
    struct msg_give give = {.form = MSG_GIVE_BULK};
    size_t n_bytes = worker_vector_bytes(w);
    struct msg_want want;

    if (!is_between_mixes(p) || !p->replica->model)
        return worker_refuse(h, err);
    if (msg_get_want(&want, body, h->body_len, err) != 0)
        return -1;
    if (want.may_share && worker_shares_memory(w) && peers_may_share(p)) {
        memcpy(w->contribution.base, p->replica->model, n_bytes);
        give.form = MSG_GIVE_SHARED;
        n_bytes = 0;
    }
    peer_taker_send(w->up.conn, &give, p->replica->model, n_bytes);
    return 0;
}

static int
on_sever(struct worker *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    struct peers *p = w->placement_state;

    (void)body;
    if (!p->listener)
        return worker_refuse(h, err);
    p->must_sever = true;
    return 0;
}

static const struct worker_frame frames[] = {
    {MSG_PEERS, peers_on_invitation, NULL},
    {MSG_SETTLE, on_settle, NULL},
    {MSG_MIX, on_mix, NULL},
    {MSG_INSTALL, on_install, NULL},
    {MSG_WANT, on_want, NULL},
    {MSG_SEVER, on_sever, NULL},
    {0},
};

static const struct placement peers_placement = {
    .frames = frames,
    .pull_flags = MSG_ORDER_PARAMS | MSG_ORDER_SHARED,
    .pull = pull,
    .push = push,
    .on_beat = on_beat,
    .detach = detach,
    .release = release,
};
