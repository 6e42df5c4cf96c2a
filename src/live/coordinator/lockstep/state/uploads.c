/* SPDX-License-Identifier: Apache-2.0 */
/* Blobs that come from the lead.  That of a call is fetched only if somebody
 * waits for it, because a newcomer on the lead's machine needs no copy here. */
#include "base/clock.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/waits/waits.h"

#include <string.h>

static bool
is_of_call(const struct upload *u, const struct worker_slot *w)
{
    return u->giver == w && w->lockstep->has_called &&
           w->lockstep->call.state.id == u->place.id;
}

/* A call that is repeated may have begun a checkpoint the first time. */
struct upload *
uploads_find(struct coordinator *co)
{
    for (int i = 0; i < UPLOAD_OF_PROBE; i++)
        if (is_of_call(&co->lockstep->state.upload[i], &co->slot[co->lead]))
            return &co->lockstep->state.upload[i];
    return NULL;
}

int
uploads_open(struct coordinator *co, bool if_room, struct err *err)
{
    struct upload *u = &co->lockstep->state.upload[UPLOAD_OF_CALL];
    struct worker_slot *lead = &co->slot[co->lead];
    const struct msg_collect *m = &lead->lockstep->call;
    struct blob *b;

    if (m->state.n_bytes == 0 || uploads_find(co))
        return 0;
    upload_end(u);
    b = blobs_is_at_home(lead) ? blob_attach(&m->state) : NULL;
    if (!b && (!if_room ||
               blob_check_room(m->state.n_bytes, BLOB_OPTIONAL, err) == 0))
        b = blob_new(m->state.id, m->state.n_bytes, err);
    if (!b)
        return -1;
    u->giver = lead;
    u->place = m->state;
    blob_in_begin(&u->in, b);
    return 0;
}

bool
upload_is_whole(const struct upload *u)
{
    return u->in.pace.n_got == u->in.n_bytes;
}

bool
upload_is_connected(const struct upload *u)
{
    return u->giver && u->giver->conn && u->giver->has_sent_ready &&
           !conn_is_closing(u->giver->conn);
}

void
upload_end(struct upload *u)
{
    if (!u->giver)
        return;
    if (u->in.blob && u->in.pace.n_open > 0)
        waits_end(u->giver, WAIT_FROM_WORKER);
    blob_drop(&u->in.blob);
    *u = (struct upload){0};
}

/* A lead that has lost its connection may return with the same call. */
static bool
is_call_over(const struct upload *u)
{
    const struct worker_slot *w = u->giver;

    if (lockstep_may_return(w))
        return lockstep_count_members(w->coordinator) > 0;
    return !is_of_call(u, w);
}

/* A transfer in the background would falsify measurements. */
static bool
may_ask(const struct coordinator *co, enum upload_use use)
{
    const struct upload *u = &co->lockstep->state.upload[use];

    if (upload_is_whole(u) || !upload_is_connected(u))
        return false;
    return u->is_awaited || (use != UPLOAD_OF_CALL && !link_meter_is_busy(co) &&
                             !ASK_OPTIONAL(co->placement->is_measuring, co));
}

static void
ask(struct coordinator *co, enum upload_use use)
{
    struct upload *u = &co->lockstep->state.upload[use];
    unsigned n_open = u->in.pace.n_open;

    if (n_open == 0)
        u->moved_ns = clock_now_ns();
    if (blobs_cut_if_stuck(u->giver, u->moved_ns)) {
        blobs_forget(u->giver);
        return;
    }
    blob_in_ask(&u->in, u->giver->conn, u->is_awaited);
    u->giver->lockstep->blobs.n_sent +=
        (uint64_t)(u->in.pace.n_open - n_open) * BLOB_FRAME_BYTES;
}

void
uploads_advance(struct coordinator *co)
{
    struct upload *u = co->lockstep->state.upload;

    if (u[UPLOAD_OF_CALL].giver && is_call_over(&u[UPLOAD_OF_CALL]))
        upload_end(&u[UPLOAD_OF_CALL]);
    for (enum upload_use use = 0; use < UPLOADS; use++)
        if (may_ask(co, use))
            ask(co, use);
        else
            memset(&u[use].meter, 0, sizeof u->meter);
}

int
uploads_on_piece(struct worker_slot *w, const struct msg_blob *m,
                 struct err *err)
{
    static const char *const what[UPLOADS] = {[UPLOAD_OF_CALL] = "the state",
                                              [UPLOAD_OF_CHECKPOINT] =
                                                  "a checkpoint"};

    if (m->blob.id == WIRE_BLOB_OF_ZEROS)
        w->sums.bytes_echoed += m->count;
    for (int i = 0; i < UPLOADS; i++) {
        struct upload *u = &w->coordinator->lockstep->state.upload[i];

        if (u->giver != w || !blob_in_expects(&u->in, m))
            continue;
        if (blob_in_take(&u->in, m, w->lockstep->blobs.landing, err) != 0)
            return -1;
        u->moved_ns = clock_now_ns();
        if (u->is_orphaned)
            w->waited_until_ns = u->moved_ns;
        if (what[i])
            waits_note(w, WAIT_FROM_WORKER, what[i], u->in.pace.n_got,
                       u->in.n_bytes);
    }
    return 0;
}
