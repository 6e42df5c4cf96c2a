/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/mem.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

#define RECENT_NS (10 * NS_PER_S)

int
blobs_place(struct worker_slot *w, const struct frame_head *h, const void *body,
            void **bulk, struct err *err)
{
    return blob_place(h, body, &w->lockstep->blobs.landing, bulk, err);
}

static int
take_frame(struct worker_slot *w, const struct msg_blob *m, struct err *err)
{
    switch (m->verb) {
    case BLOB_PIECE:
        return uploads_on_piece(w, m, err);
    case BLOB_NEED:
        return offer_on_need(w, m, err);
    case BLOB_HAVE:
        offer_on_have(w, m);
        return 0;
    case BLOB_KEPT:
    case BLOB_ORPHANED:
        saving_on_kept(w, m);
        return 0;
    default:
        return err_set(err, ERR_PROTO, "unexpected BLOB");
    }
}

int
blobs_on_frame(struct worker_slot *w, const struct frame_head *h,
               const void *body, struct err *err)
{
    struct msg_blob m;

    if (msg_get_blob(&m, body, h->body_len, err) != 0 ||
        take_frame(w, &m, err) != 0)
        return -1;
    w->lockstep->blobs.n_received += BLOB_FRAME_BYTES + h->bulk_len;
    blobs_advance(w->coordinator);
    coordinator_settle(w->coordinator);
    return 0;
}

void
blobs_advance(struct coordinator *co)
{
    saving_advance(co);
    uploads_advance(co);
    offers_advance(co);
    recovery_advance(co);
}

void
blobs_on_tick(struct coordinator *co, int64_t now_ns)
{
    risk_on_tick(co, now_ns);
    blobs_advance(co);
}

/* A worker with an emulated link stands for a machine of its own. */
bool
blobs_is_at_home(const struct worker_slot *w)
{
    const struct coordinator_config *c = &w->coordinator->c;

    return !w->has_link && !w->seat &&
           c->starter->is_here(c->starter_ctx, w->rank);
}

bool
blobs_are_neighbours(const struct worker_slot *a, const struct worker_slot *b)
{
    return a == b ||
           (!a->has_link && !b->has_link && !a->seat == !b->seat &&
            !strcmp(a->host, b->host) && !strcmp(a->hostname, b->hostname));
}

bool
blobs_cut_if_stuck(const struct worker_slot *w, int64_t moved_ns)
{
    const struct coordinator *co = w->coordinator;
    const struct faults *f = coordinator_faults(co);

    if (deadline_get_elapsed(co, moved_ns, clock_now_ns()) <=
        f->iteration.most_ns + f->silence.most_ns)
        return false;
    log_warn(co->c.log, "run",
             "worker %u (%s): the transfer of the state stands still", w->rank,
             w->host);
    conn_close(w->conn, false);
    return true;
}

bool
blobs_are_moving(const struct coordinator *co)
{
    int64_t since_ns = clock_now_ns() - RECENT_NS;

    for (int i = 0; i < UPLOAD_OF_PROBE; i++) {
        const struct upload *u = &co->lockstep->state.upload[i];

        if (u->in.pace.n_open > 0 && u->moved_ns > since_ns)
            return true;
    }
    EACH_SLOT (w, co)
        if (w->lockstep->blobs.offer.stage == OFFER_SENDING &&
            w->lockstep->blobs.offer.moved_ns > since_ns)
            return true;
    return checkpoint_writer_is_busy(co->model->writer);
}

void
blobs_on_cut(struct worker_slot *w)
{
    offer_end(w);
    w->lockstep->blobs.rescue = (struct slot_rescue){0};
    for (int i = 0; i < UPLOADS; i++) {
        struct upload *u = &w->coordinator->lockstep->state.upload[i];

        if (u->giver != w)
            continue;
        blob_pace_restart(&u->in.pace);
        u->is_awaited = false;
    }
}

void
blobs_forget(const struct worker_slot *w)
{
    struct upload *u = w->coordinator->lockstep->state.upload;

    if (u[UPLOAD_OF_CHECKPOINT].giver == w)
        saving_give_up(w->coordinator, "its worker is lost");
    for (int i = 0; i < UPLOADS; i++)
        if (u[i].giver == w)
            upload_end(&u[i]);
}

void
blobs_close(struct coordinator *co)
{
    saving_close(co);
    recovery_close(co);
}

void
blobs_release(struct coordinator *co)
{
    struct run_state *s = &co->lockstep->state;

    for (int i = 0; i < UPLOADS; i++)
        blob_drop(&s->upload[i].in.blob);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        blob_drop(&co->slot[i].lockstep->blobs.offer.blob);
        mem_free(co->slot[i].lockstep->blobs.landing);
    }
    blob_drop(&s->saved);
    snapshot_free(s->snapshot);
}
