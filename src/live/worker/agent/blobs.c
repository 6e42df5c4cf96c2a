/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/blobs.h"

#include "base/mem.h"
#include "net/wire/msg_lockstep.h"

static bool
is_named(const struct blob *blob, const struct msg_blob *m)
{
    return blob && blob->id == m->blob.id;
}

static void
drop_taken(struct agent_blobs *b)
{
    b->serial = 0;
    if (!b->taken.blob)
        return;
    blob_drop(&b->taken.blob);
    b->taken = (struct blob_in){0};
}

static int
on_need(const struct agent_blobs *b, struct conn *c, const struct msg_blob *m,
        struct err *err)
{
    struct blob *blob = is_named(b->given, m) ? b->given : b->kept;
    struct blob_out out = {0};

    if (m->blob.id == WIRE_BLOB_OF_ZEROS)
        blob = NULL;
    else if (!is_named(blob, m))
        return 0;
    if (blob_out_take(&out, blob, m, err) != 0)
        return -1;
    (void)blob_out_send(&out, blob, c);
    return 0;
}

static void
ask_or_confirm(struct agent_blobs *b, struct conn *c)
{
    if (blob_is_whole(b->taken.blob))
        blob_send(c, &(struct msg_blob){.verb = BLOB_HAVE,
                                        .blob = blob_get_place(b->taken.blob),
                                        .serial = b->serial});
    else
        blob_in_ask(&b->taken, c, true);
}

/* A part of the blob may have come over an earlier connection. */
static int
on_offer(struct agent_blobs *b, struct conn *c, const struct msg_blob *m,
         struct err *err)
{
    struct blob *blob =
        is_named(b->given, m) ? blob_ref(b->given) : blob_attach(&m->blob);

    if (!blob && is_named(b->taken.blob, m))
        blob = blob_ref(b->taken.blob);
    drop_taken(b);
    if (!blob && blob_check_room(m->blob.n_bytes, BLOB_REQUIRED, err) == 0)
        blob = blob_new(m->blob.id, m->blob.n_bytes, err);
    if (!blob)
        return -1;
    blob_in_begin(&b->taken, blob);
    b->serial = m->serial;
    ask_or_confirm(b, c);
    return 0;
}

static int
on_piece(struct agent_blobs *b, struct conn *c, const struct msg_blob *m,
         struct err *err)
{
    if (!blob_in_expects(&b->taken, m))
        return 0;
    if (blob_in_take(&b->taken, m, b->landing, err) != 0)
        return -1;
    ask_or_confirm(b, c);
    return 0;
}

int
agent_blobs_on_frame(struct agent_blobs *b, struct conn *c,
                     const struct frame_head *h, const void *body,
                     struct err *err)
{
    struct msg_blob m;

    if (msg_get_blob(&m, body, h->body_len, err) != 0)
        return -1;
    switch (m.verb) {
    case BLOB_NEED:
        return on_need(b, c, &m, err);
    case BLOB_OFFER:
        return on_offer(b, c, &m, err);
    case BLOB_PIECE:
        return on_piece(b, c, &m, err);
    case BLOB_DROP:
        if (is_named(b->given, &m))
            blob_drop(&b->given);
        else if (m.blob.id == 0)
            drop_taken(b);
        return 0;
    case BLOB_DONE:
        if (is_named(b->kept, &m))
            blob_drop(&b->kept);
        return 0;
    default:
        return err_set(err, ERR_PROTO, "unexpected BLOB");
    }
}

const struct blob *
agent_blobs_get_taken(const struct agent_blobs *b)
{
    return b->serial != 0 && blob_is_whole(b->taken.blob) ? b->taken.blob
                                                          : NULL;
}

void
agent_blobs_end_call(struct agent_blobs *b, uint32_t flags)
{
    if (flags & MSG_RESULT_KEEP) {
        blob_drop(&b->kept);
        b->kept = blob_ref(b->given);
    }
    blob_drop(&b->given);
    if (b->serial == 0) /* its offer was not repeated over this connection */
        drop_taken(b);
}

void
agent_blobs_report(const struct agent_blobs *b, struct conn *c)
{
    if (b->kept)
        blob_send(c, &(struct msg_blob){.verb = b->is_orphaned ? BLOB_ORPHANED
                                                               : BLOB_KEPT,
                                        .blob.id = b->kept->id});
}

void
agent_blobs_cut_off(struct agent_blobs *b)
{
    b->serial = 0;
}

void
agent_blobs_release(struct agent_blobs *b)
{
    blob_drop(&b->given);
    blob_drop(&b->kept);
    drop_taken(b);
    mem_free(b->landing);
    b->landing = NULL;
}
