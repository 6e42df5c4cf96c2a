/* SPDX-License-Identifier: Apache-2.0 */
/* The joiners of a run: machines that have come with an invitation, and start
 * workers in their seats (wire/msg_joiner.h).
 *   callers.c  connections until their OFFER: keys and admission
 *   joiner.c   the connection of one joiner, and its end
 *   seats.c    gives ranks to seats, and follows their processes
 *   joiners.c  what is due from time to time, and the requests of ebsp-ctl(1)
 *
 * A rank that the run waits for is vacant: it is expected, but has no process
 * until a seat is free. */
#ifndef EBSP_LIVE_COORDINATOR_JOINERS_JOINERS_H
#define EBSP_LIVE_COORDINATOR_JOINERS_JOINERS_H

#include "base/err.h"
#include "base/json.h"
#include "net/io/conn.h"

struct coordinator;
struct joiners;
struct seat;
struct worker_slot;

struct joiners *joiners_new(struct coordinator *co, struct err *err);
/* Closes all connections, and frees itself on the loop.  NULL is fine. */
void joiners_close(struct joiners *all);

/* These two are the listener's handlers for the ranks of joiners. */
bool joiners_find_key(struct joiners *all, uint32_t rank, uint32_t life,
                      uint8_t key[IO_KEY_BYTES]);
int joiners_on_peer(struct joiners *all, struct conn *c,
                    const struct msg_hello *hello, struct err *err);

/* Has the joiner start the worker that was given this seat. */
int seat_start(struct seat *s, struct err *err);
/* Has its joiner given a sign of life after that time? */
bool seat_was_heard(const struct seat *s, int64_t since_ns);
/* Ends the process; its end is reported later, even if the joiner is silent. */
void seat_kill(struct seat *s);
/* The worker is lost.  The seat gets another one, unless the workers of its
 * joiner keep failing. */
void seat_on_lost(struct seat *s, enum err_code code, const char *why);
/* Revokes the joiner of this seat, as the request "revoke" does. */
void seat_revoke(struct seat *s);
/* Derives the key with which the taker connects to the worker of this seat. */
int seat_make_ticket(const struct seat *s, const struct worker_slot *taker,
                     uint8_t ticket[IO_KEY_BYTES]);

/* These answer the requests "invite" and "revoke", or return NULL.  `all` is
 * NULL in a run that takes no joiners.  seconds, uses: 0 is no limit. */
json_t *joiners_invite(struct joiners *all, double seconds, uint32_t uses,
                       struct err *err);
json_t *joiners_revoke(struct joiners *all, const char *name, struct err *err);
/* Adds "invitations" and "joiners" to the answer to "status"; -1: no memory. */
int joiners_put_status(const struct joiners *all, json_t *to);

#endif
