/* SPDX-License-Identifier: Apache-2.0 */
/* Messages of a run under a decentralized policy.
 *
 *   coordinator          worker            its source
 *            <--------- READY
 *   PEERS    --------->
 *            <--------- SERVING
 *   ORDER    --------->
 *            <--------- PUSH
 *   SETTLE   --------->
 *   MIX      --------->                    (gets a MIX, too)
 *                       WANT ------------>
 *                            <------------ GIVE (+ floats)
 *            <--------- SUMMED
 *   INSTALL  --------->                    when all members have summed;
 *                                          after a fault: the next try of MIX
 *   WANT     --------->                    a snapshot
 *            <--------- GIVE (+ floats)
 *   SEVER    --------->                    a fault of ebsp chaos */
#ifndef EBSP_NET_WIRE_MSG_PEERS_H
#define EBSP_NET_WIRE_MSG_PEERS_H

#include "net/wire/msg.h"

struct msg_peers {
    struct msg_address own; /* to listen on; the port is 0 */
    bool may_share;         /* memory with workers at the same address */
};

struct msg_partner {
    uint32_t rank, life;
    double weight; /* in the worker's sum; 0: it only takes */
    struct msg_address address;
    /* A joiner's worker listens with a key that no other worker has.  The
     * ticket is derived from that key for the receiver of this MIX. */
    bool has_ticket;
    uint8_t ticket[WIRE_KEY_BYTES];
};

enum msg_mix_way {
    MSG_MIX_DIRECT, /* it adds up the whole range */
    MSG_MIX_SPLIT,  /* partner k adds up part k for all */
    MSG_MIX_TRIAL   /* it only connects */
};

/* Names one try of a mix. */
struct msg_attempt {
    uint64_t id;
    uint32_t number;
};

struct msg_mix {
    struct msg_attempt attempt;
    uint32_t way;   /* MSG_MIX_* */
    uint32_t flags; /* EBSP_MIX_* */
    double rate, begin, end;
    uint32_t generation;
    uint32_t n;
    struct msg_partner *partner; /* by rank, the worker itself among them */
};

#define MSG_NO_RANK UINT32_MAX

struct msg_summed {
    struct msg_attempt attempt;
    double square;   /* of how far its model moves; may be NaN */
    uint64_t bytes;  /* received from other workers since its last SUMMED */
    uint32_t broken; /* a source that it cannot reach, or MSG_NO_RANK */
    char why[WIRE_TEXT_CAP];
};

struct msg_want {
    struct msg_attempt attempt;
    uint64_t first, count; /* floats */
    bool is_sum; /* of the source's part of the sum, not of its model */
    bool may_share;
    uint64_t known; /* id of the last packed mix that it has of the source */
};

enum msg_give_form {
    MSG_GIVE_BULK,
    MSG_GIVE_PACKED, /* the bulk is the difference to what the taker knows */
    MSG_GIVE_SHARED
};

struct msg_give {
    uint32_t form; /* MSG_GIVE_* */
    /* Shared with a worker: where the floats lie.  With the coordinator they
     * lie where contributions do. */
    uint32_t pid, fd;
    uint64_t token, offset; /* offset: floats */
};

static inline bool
msg_attempt_is(const struct msg_attempt *a, const struct msg_attempt *b)
{
    return a->id == b->id && a->number == b->number;
}

void msg_put_peers(struct buf *b, const struct msg_peers *m);
/* weight: of the last order's work. */
void msg_put_settle(struct buf *b, double weight);
void msg_put_mix(struct buf *b, const struct msg_mix *m);
void msg_put_summed(struct buf *b, const struct msg_summed *m);
void msg_put_want(struct buf *b, const struct msg_want *m);
void msg_put_give(struct buf *b, const struct msg_give *m);

/* As in msg.h.  INSTALL and SEVER have empty bodies. */
int msg_get_peers(struct msg_peers *m, const void *p, size_t n,
                  struct err *err);
int msg_get_settle(double *weight, const void *p, size_t n, struct err *err);
/* m->partner is allocated; free with msg_mix_release. */
int msg_get_mix(struct msg_mix *m, const void *p, size_t n, struct err *err);
void msg_mix_release(struct msg_mix *m);
int msg_get_summed(struct msg_summed *m, const void *p, size_t n,
                   struct err *err);
int msg_get_want(struct msg_want *m, const void *p, size_t n, struct err *err);
int msg_get_give(struct msg_give *m, const void *p, size_t n, struct err *err);

#endif
