/* SPDX-License-Identifier: Apache-2.0 */
/* Blobs that go to workers.  One worker of each machine gets the pieces, as
 * they come from the lead, and the others map its memory. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/waits/waits.h"

void
offer_end(struct worker_slot *w)
{
    struct offer *o = &w->lockstep->blobs.offer;

    if (o->stage == OFFER_SENDING)
        waits_end(w, WAIT_TO_WORKER);
    blob_drop(&o->blob);
    *o = (struct offer){0};
}

static void
withdraw(struct worker_slot *w)
{
    if (w->conn && w->lockstep->blobs.offer.stage != OFFER_QUEUED)
        blob_send(w->conn, &(struct msg_blob){.verb = BLOB_DROP});
    offer_end(w);
}

void
offer_make(struct worker_slot *w, struct blob *b)
{
    if (w->lockstep->blobs.offer.blob == b)
        return;
    withdraw(w);
    w->lockstep->blobs.offer.blob = blob_ref(b);
}

bool
offer_is_safe(const struct worker_slot *w, const struct blob *b)
{
    return blob_is_whole(b) || (w->lockstep->blobs.offer.blob == b &&
                                w->lockstep->blobs.offer.stage == OFFER_HELD);
}

/* The lead's agent holds the blob only until its result, so its neighbours have
 * to map it before. */
bool
offer_delays_call(struct worker_slot *w, struct upload *u)
{
    const struct offer *o = &w->lockstep->blobs.offer;

    if (upload_is_whole(u) &&
        (blobs_is_at_home(w) || !blobs_are_neighbours(w, u->giver)))
        return false;
    offer_make(w, u->in.blob);
    if (blobs_are_neighbours(w, u->giver) && o->stage != OFFER_SENDING)
        return o->stage != OFFER_HELD;
    u->is_awaited = true;
    return !upload_is_whole(u);
}

/* Returns an offer of the same blob on the same machine, in these stages. */
static const struct offer *
find_nearby(const struct worker_slot *w, enum offer_stage first,
            enum offer_stage last)
{
    EACH_SLOT (other, w->coordinator) {
        const struct offer *o = &other->lockstep->blobs.offer;

        if (other != w && o->blob == w->lockstep->blobs.offer.blob &&
            o->stage >= first && o->stage <= last &&
            blobs_are_neighbours(w, other))
            return o;
    }
    return NULL;
}

/* Finds where the worker can map the blob, if anywhere.  False: it is better to
 * wait. */
static bool
locate(const struct worker_slot *w, struct msg_blob_place *place)
{
    const struct blob *b = w->lockstep->blobs.offer.blob;
    const struct upload *u = uploads_find(w->coordinator);
    const struct offer *held = find_nearby(w, OFFER_HELD, OFFER_HELD);

    *place = (struct msg_blob_place){.id = b->id, .n_bytes = b->shm.n_bytes};
    if (blobs_is_at_home(w) && blob_is_whole(b))
        *place = blob_get_place(b);
    else if (u && u->in.blob == b && blobs_are_neighbours(w, u->giver))
        *place = u->place;
    else if (held)
        *place = held->place;
    else
        return !blobs_is_at_home(w) &&
               !find_nearby(w, OFFER_OPEN, OFFER_SENDING);
    return true;
}

/* This time is not the program's. */
static void
note_movement(struct worker_slot *w)
{
    w->lockstep->blobs.offer.moved_ns = clock_now_ns();
    if (w->lockstep->blobs.offer.holds_result)
        w->waited_until_ns = w->lockstep->blobs.offer.moved_ns;
}

static void
open_offer(struct worker_slot *w)
{
    struct msg_blob m = {.verb = BLOB_OFFER};

    note_movement(w);
    if (!locate(w, &m.blob))
        return;
    m.serial = ++w->lockstep->blobs.n_offers;
    w->lockstep->blobs.offer.stage = OFFER_OPEN;
    blob_send(w->conn, &m);
}

static void
send_pieces(struct worker_slot *w)
{
    struct offer *o = &w->lockstep->blobs.offer;

    w->lockstep->blobs.n_sent += blob_out_send(&o->out, o->blob, w->conn);
    if (o->out.next <= o->n_sent && blob_is_whole(o->blob))
        return;
    o->n_sent = o->out.next;
    note_movement(w);
    waits_note(w, WAIT_TO_WORKER, "the state", o->n_sent, o->blob->shm.n_bytes);
}

static bool
is_needed(const struct worker_slot *w)
{
    const struct offer *o = &w->lockstep->blobs.offer;
    const struct upload *u = uploads_find(w->coordinator);

    return o->holds_result || (u && u->in.blob == o->blob) ||
           (o->stage == OFFER_HELD && find_nearby(w, OFFER_QUEUED, OFFER_OPEN));
}

static void
advance(struct worker_slot *w)
{
    struct offer *o = &w->lockstep->blobs.offer;

    if (o->stage == OFFER_QUEUED)
        open_offer(w);
    if (o->stage == OFFER_SENDING)
        send_pieces(w);
    if (o->stage != OFFER_HELD) {
        (void)blobs_cut_if_stuck(w, o->moved_ns);
    } else if (o->holds_result) {
        note_movement(w);
        o->holds_result = false;
        lockstep_send_held(w);
    }
}

static void
withdraw_needless(struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->blobs.offer.blob && (!w->conn || !is_needed(w)))
            withdraw(w);
}

void
offers_advance(struct coordinator *co)
{
    withdraw_needless(co);
    EACH_SLOT (w, co)
        if (w->lockstep->blobs.offer.blob && !conn_is_closing(w->conn))
            advance(w);
    withdraw_needless(co);
}

/* An answer may come after its offer was withdrawn. */
static bool
is_answer(const struct offer *o, const struct msg_blob *m)
{
    return (o->stage == OFFER_OPEN || o->stage == OFFER_SENDING) &&
           m->blob.id == o->blob->id;
}

int
offer_on_need(struct worker_slot *w, const struct msg_blob *m, struct err *err)
{
    struct offer *o = &w->lockstep->blobs.offer;

    if (!is_answer(o, m))
        return 0;
    o->stage = OFFER_SENDING;
    return blob_out_take(&o->out, o->blob, m, err);
}

void
offer_on_have(struct worker_slot *w, const struct msg_blob *m)
{
    struct offer *o = &w->lockstep->blobs.offer;

    if (!is_answer(o, m) || m->serial != w->lockstep->blobs.n_offers)
        return;
    waits_end(w, WAIT_TO_WORKER);
    o->stage = OFFER_HELD;
    o->place = m->blob;
    o->place.n_bytes = o->blob->shm.n_bytes;
}
