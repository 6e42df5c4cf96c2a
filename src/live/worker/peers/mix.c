/* SPDX-License-Identifier: Apache-2.0 */
/* One mix: fetches the models of the worker's row, adds them up, and tells the
 * coordinator.  In a split mix partner k adds up part k of all models, and the
 * others fetch that sum: the same bits for a fraction of the bytes. */
#include "live/worker/peers/peers.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/vec.h"
#include "net/io/conn_wait.h"
#include "net/wire/pieces.h"

#include <string.h>

static bool
is_source(const struct peers *p, uint32_t k)
{
    return k != p->self && p->mix.partner[k].weight > 0;
}

static struct peer *
get_partner(const struct peers *p, uint32_t k)
{
    return p->peer[p->mix.partner[k].rank];
}

/* The floats that partner k adds up. */
static struct piece
get_part(const struct peers *p, uint32_t k)
{
    size_t first = p->replica->first, n = p->replica->end - first;

    if (p->mix.way != MSG_MIX_SPLIT)
        return (struct piece){first, n};
    return (struct piece){first + n * k / p->mix.n,
                          n * (k + 1) / p->mix.n - n * k / p->mix.n};
}

/* Closes the connections whose answers are no longer wanted. */
static void
stop_asking(struct peers *p)
{
    for (uint32_t k = 0; p->stage != PEERS_IDLE && k < p->mix.n; k++)
        if (get_partner(p, k)->source.is_asked)
            peer_source_close(get_partner(p, k));
}

static void
report(struct peers *p, enum peers_stage stage, struct msg_summed *m)
{
    struct buf body = BUF_INIT(PEER_MAX_BODY);

    stop_asking(p);
    p->stage = p->mix.way == MSG_MIX_TRIAL ? PEERS_IDLE : stage;
    m->attempt = p->mix.attempt;
    m->bytes = p->received;
    p->received = 0;
    msg_put_summed(&body, m);
    conn_send_or_close(p->w->up.conn, MSG_SUMMED, &body);
    buf_release(&body);
}

void
peer_mix_on_broken(struct peer *x, const char *why)
{
    struct msg_summed m = {.broken = x->rank};

    str_printf(m.why, sizeof m.why, "%s", why);
    report(x->all, PEERS_BROKEN, &m);
}

/* Enters a stage and asks all sources. n_asked counts this function as one more
 * source, because an answer or a failure may come at once. */
static void
enter(struct peers *p, enum peers_stage stage)
{
    p->stage = stage;
    p->n_asked = p->n_sources + 1;
    for (uint32_t k = 0; p->stage == stage && k < p->mix.n; k++) {
        struct piece part = get_part(p, stage == PEERS_GATHERING ? k : p->self);
        struct msg_want want = {.attempt = p->mix.attempt,
                                .first = part.first,
                                .count = part.count,
                                .is_sum = stage == PEERS_GATHERING};

        if (is_source(p, k))
            peer_source_ask(get_partner(p, k), &p->mix.partner[k], &want);
    }
    peer_taker_answer_all(p);
    if (p->stage == stage)
        peer_mix_on_answer(p);
}

float *
peer_mix_get_place(struct peer *x, struct err *err)
{
    struct peers *p = x->all;
    const struct msg_want *want = &x->source.want;
    size_t n = p->n_sources * want->count; /* the same for all of a mix */

    if (want->is_sum)
        return p->replica->sum + want->first;
    if (n > p->cap_inbox) {
        mem_free(p->inbox);
        p->inbox = NULL;
        p->cap_inbox = n;
    }
    if (vec_need(&p->inbox, p->cap_inbox, err) != 0)
        return NULL;
    return p->inbox + x->source.place * want->count;
}

static void
add_up(struct peers *p)
{
    struct piece part = get_part(p, p->self);
    size_t n = 0;

    for (uint32_t k = 0; k < p->mix.n; k++)
        if (p->mix.partner[k].weight > 0)
            p->term[n++] = (struct replica_term){
                k == p->self ? replica_get_offer(p->replica) + part.first
                             : get_partner(p, k)->source.got,
                p->mix.partner[k].weight};
    replica_sum(p->replica, p->term, n, part.first, part.first + part.count);
}

/* Parts that came over a connection are in their place already. */
static void
join_parts(struct peers *p)
{
    for (uint32_t k = 0; k < p->mix.n; k++) {
        const struct peer_source *s = &get_partner(p, k)->source;

        if (k != p->self && s->got != p->replica->sum + s->want.first)
            memcpy(p->replica->sum + s->want.first, s->got,
                   s->want.count * sizeof *s->got);
    }
}

void
peer_mix_on_answer(struct peers *p)
{
    if (--p->n_asked > 0)
        return;
    if (p->replica->sum)
        (p->stage == PEERS_SUMMING ? add_up : join_parts)(p);
    if (p->stage == PEERS_SUMMING && p->mix.way == MSG_MIX_SPLIT)
        enter(p, PEERS_GATHERING);
    else
        report(p, PEERS_SUMMED,
               &(struct msg_summed){.square = replica_get_square(p->replica),
                                    .broken = MSG_NO_RANK});
}

void
peer_mix_tell_wait(const struct peers *p)
{
    struct msg_wait m = {.kind = MSG_WAIT_PARAMS};
    uint64_t coming = 0;

    for (uint32_t k = 0; p->stage != PEERS_IDLE && k < p->mix.n; k++) {
        const struct peer_source *s = &get_partner(p, k)->source;
        uint64_t n = is_source(p, k) ? s->want.count * sizeof(float) : 0;

        m.total += n;
        if (!s->is_asked)
            m.done += n;
        else if (s->to.conn)
            coming += conn_count_arrived(s->to.conn, n);
    }
    m.done += coming;
    if (coming > 0)
        conn_tell_wait(p->w->up.conn, &m);
}

static int
find_partners(struct peers *p, struct err *err)
{
    p->self = p->mix.n;
    p->n_sources = 0;
    for (uint32_t k = 0; k < p->mix.n; k++) {
        struct peer *x = peers_get(p, p->mix.partner[k].rank, err);

        if (!x)
            return -1;
        if (x->rank == p->replica->rank)
            p->self = k;
        if (is_source(p, k))
            x->source.place = p->n_sources++;
    }
    if (p->self == p->mix.n ||
        (p->mix.partner[p->self].weight > 0 && !p->replica->model))
        return err_set(err, ERR_PROTO, "MIX: it is not for this worker");
    return 0;
}

int
peer_mix_begin(struct peers *p, const void *body, size_t n, struct err *err)
{
    struct msg_mix *m = &p->mix;
    struct replica_mix mix;
    bool takes;

    stop_asking(p);
    p->stage = PEERS_IDLE;
    msg_mix_release(m);
    if (msg_get_mix(m, body, n, err) != 0 || find_partners(p, err) != 0)
        return -1;
    mix = (struct replica_mix){m->attempt.id, m->flags, m->rate,
                               m->begin,      m->end,   m->generation};
    takes = m->way != MSG_MIX_TRIAL &&
            (p->n_sources > 0 || m->partner[p->self].weight > 0);
    if (replica_open(p->replica, &mix, takes, err) != 0)
        return -1;
    enter(p, PEERS_SUMMING);
    return 0;
}

int
peer_mix_install(struct peers *p, struct err *err)
{
    p->stage = PEERS_IDLE;
    return replica_install(p->replica, err);
}
