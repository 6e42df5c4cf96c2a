/* SPDX-License-Identifier: Apache-2.0 */
/* Decides who may come in.  The holder of a key that admits nobody any more is
 * still let through the handshake, so that it can be told why. */
#include "base/clock.h"
#include "base/mem.h"
#include "live/coordinator/joiners/joiners_impl.h"
#include "net/io/auth.h"

#include <string.h>

/* So many lookups of such keys succeed in a second, two for each handshake.
 * Beyond that their holders count as strangers. */
#define MAX_BARRED 64

/* ---- keys ---------------------------------------------------------------- */

bool
joiners_find_key(struct joiners *all, uint32_t rank, uint32_t life,
                 uint8_t key[IO_KEY_BYTES])
{
    bool is_barred;
    const uint8_t *found = roster_find_key(all->roster, rank, life,
                                           joiners_get_time(), &is_barred);

    if (!found || (is_barred && ++all->n_barred > MAX_BARRED))
        return false;
    memcpy(key, found, IO_KEY_BYTES);
    return true;
}

/* ---- admission ----------------------------------------------------------- */

/* A full roster forgets the oldest joiner that is not there. */
static void
make_room(struct joiners *all)
{
    struct roster *r = all->roster;

    for (uint32_t i = 0; r->n_joiners == ROSTER_MAX && i < r->n_joiners; i++)
        if (!joiner_find(all, r->joiner[i].number))
            roster_forget(r, &r->joiner[i]);
}

static int
check_command(const struct joiners *all, const struct msg_offer *offer,
              struct err *err)
{
    bool needs_command = all->co->c.joiners->program_env;

    if (offer->has_command == needs_command)
        return 0;
    return err_set(err, ERR_USAGE,
                   needs_command ? "this run trains with a program: name it, "
                                   "as in: ebsp join FILE -- python3 train.py"
                                 : "this run trains a job, not a program: "
                                   "leave the command out");
}

static const struct roster_joiner *
enrol(const struct caller *k, const struct msg_offer *offer, struct err *err)
{
    struct joiners *all = k->all;
    const struct roster_invitation *v =
        roster_find_invitation(all->roster, k->hello.life);
    int64_t now = joiners_get_time();
    const struct roster_joiner *known;

    if (!roster_get_obstacle(v, now)) {
        if (check_command(all, offer, err) != 0)
            return NULL;
        make_room(all);
    }
    known = roster_enrol(all->roster, k->hello.life, offer->key, k->hello.host,
                         now, err);
    return known && (known->is_revoked || joiners_save(all, err) == 0) ? known
                                                                       : NULL;
}

static int
admit(const struct caller *k, const struct msg_offer *offer, struct err *err)
{
    const struct roster_joiner *known =
        k->hello.rank == WIRE_INVITED_RANK
            ? enrol(k, offer, err)
            : roster_find_joiner(k->all->roster, k->hello.life);

    if (!known)
        return err_set(err, ERR_PROTO, "the run has forgotten this joiner");
    if (known->is_revoked)
        return err_set(err, ERR_PROTO, ROSTER_JOINER "%u is revoked",
                       known->number);
    if (check_command(k->all, offer, err) != 0)
        return -1;
    return joiner_attach(k->all, known, k->conn, offer, err);
}

/* ---- the connection ------------------------------------------------------ */

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)ctx, (void)c, (void)body, (void)bulk;
    return h->type == MSG_OFFER ? 0 : slot_fail_unexpected(h, err);
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct caller *k = ctx;
    struct msg_offer offer;
    int r = msg_get_offer(&offer, body, h->body_len, err);

    (void)c, (void)bulk;
    if (r == 0)
        r = admit(k, &offer, err);
    auth_wipe(offer.key, sizeof offer.key);
    if (r == 0)
        k->conn = NULL;
    return r;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct caller *k = ctx;

    k->conn = NULL;
    if (why->code != ERR_OK)
        coordinator_on_refused(k->all->co, conn_get_peer(c), why);
}

static void
close_caller(struct caller *k)
{
    if (!k->conn)
        return;
    conn_set_handlers(k->conn, NULL, NULL);
    conn_close(k->conn, false);
    k->conn = NULL;
}

/* When all places are taken, the caller that has waited longest makes way. */
int
joiners_on_peer(struct joiners *all, struct conn *c,
                const struct msg_hello *hello, struct err *err)
{
    static const struct conn_handlers handlers = {
        .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};
    struct caller *k = all->caller;

    if (hello->rank == WIRE_INVITED_RANK &&
        !roster_find_invitation(all->roster, hello->life))
        return err_set(err, ERR_PROTO, "there is no such invitation");
    for (size_t i = 1; k->conn && i < ARRAY_LEN(all->caller); i++)
        if (!all->caller[i].conn || all->caller[i].since_ns < k->since_ns)
            k = &all->caller[i];
    close_caller(k);
    *k = (struct caller){all, c, *hello, clock_now_ns()};
    conn_set_handlers(c, &handlers, k);
    conn_set_limits(c, WIRE_MAX_JOINER_BODY, 0);
    return 0;
}

void
callers_close(struct joiners *all, bool only_late)
{
    int64_t now = clock_now_ns();

    for (size_t i = 0; i < ARRAY_LEN(all->caller); i++)
        if (!only_late ||
            deadline_get_elapsed(all->co, all->caller[i].since_ns, now) >
                IO_AUTH_LIMIT_MS * (NS_PER_S / 1000))
            close_caller(&all->caller[i]);
}
