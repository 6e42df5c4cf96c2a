/* SPDX-License-Identifier: Apache-2.0 */
/* Messages that connect two agents in lockstep, and that measure a connection.
 *
 *   one agent            coordinator            the other agent
 *           <----------- LINK: accept
 *   LINKED: waiting ---->
 *                        LINK: dial ----------->
 *           <================================== connects
 *   LINKED: open ------->           <---------- LINKED: open
 *           <----------- LINK: measure
 *   GAUGE   ===================================>
 *           <================================== ECHO     and so on
 *   LINKED: measured --->
 *   LINKED: closed ----->                       at any time, from either
 *                        LINK: close ----------> */
#ifndef EBSP_NET_WIRE_MSG_LINKS_H
#define EBSP_NET_WIRE_MSG_LINKS_H

#include "net/wire/msg.h"

#define WIRE_LOOPBACK    "127.0.0.1"
#define WIRE_MAX_FILLING ((uint32_t)512 << 10)
#define WIRE_MIN_RATE    1.0 /* bytes per second */
#define WIRE_MAX_RATE    1e12
#define WIRE_MAX_LATENCY 60.0 /* seconds */

enum msg_link_verb {
    MSG_LINK_ACCEPT,
    MSG_LINK_DIAL,
    MSG_LINK_MEASURE,
    MSG_LINK_CLOSE
};

struct msg_link {
    uint32_t verb; /* MSG_LINK_* */
    uint64_t id;   /* of this try to connect */
    uint32_t rank; /* of the other agent */
    /* The rest is only for ACCEPT and DIAL. */
    uint32_t life;
    struct msg_address address; /* of the listener; ACCEPT has the port 0 */
    bool has_ticket;            /* as in struct msg_partner */
    uint8_t ticket[WIRE_KEY_BYTES];
};

enum msg_linked_state {
    MSG_LINKED_WAITING,
    MSG_LINKED_OPEN,
    MSG_LINKED_MEASURED,
    MSG_LINKED_CLOSED
};

/* What a connection has shown. */
struct msg_path {
    double rate;    /* bytes per second, in the slower direction */
    double latency; /* seconds one way */
};

struct msg_linked {
    uint32_t state; /* MSG_LINKED_* */
    uint64_t id;
    uint32_t rank;
    uint16_t port;           /* WAITING */
    struct msg_path path;    /* MEASURED */
    char why[WIRE_TEXT_CAP]; /* CLOSED */
};

/* The body of ECHO is n_wanted bytes without a meaning. */
struct msg_gauge {
    uint32_t n_wanted;
    uint32_t n_filling;
    const void *filling;
};

void msg_put_link(struct buf *b, const struct msg_link *m);
void msg_put_linked(struct buf *b, const struct msg_linked *m);
void msg_put_gauge(struct buf *b, const struct msg_gauge *m);

/* As in msg.h. */
int msg_get_link(struct msg_link *m, const void *p, size_t n, struct err *err);
int msg_get_linked(struct msg_linked *m, const void *p, size_t n,
                   struct err *err);
/* m->filling points into the body. */
int msg_get_gauge(struct msg_gauge *m, const void *p, size_t n,
                  struct err *err);

#endif
