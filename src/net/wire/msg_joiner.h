/* SPDX-License-Identifier: Apache-2.0 */
/* Messages between a coordinator and a joiner: the process of "ebsp join",
 * which starts workers on its machine.  The workers have connections of their
 * own.
 *
 *   coordinator          joiner
 *            <--------- OFFER        after the handshake of msg.h
 *   ADMIT    --------->
 *   START    --------->              for each worker
 *            <--------- OUTPUT
 *   KILL     --------->              if the coordinator gives a worker up
 *            <--------- ENDED
 *   STOP     --------->              no work is left; or ERROR with a reason
 *            <--------- STOP         the joiner leaves of its own accord
 *
 * A joiner has seats, and each seat has one worker process at a time.  The
 * coordinator numbers the processes of all seats from 1. */
#ifndef EBSP_NET_WIRE_MSG_JOINER_H
#define EBSP_NET_WIRE_MSG_JOINER_H

#include "net/wire/msg.h"

/* The ranks in the HELLO of a joiner.  Its life is the number of its invitation
 * at first, and later its own number. */
#define WIRE_INVITED_RANK UINT32_C(0xc0000000)
#define WIRE_JOINER_RANK  UINT32_C(0xc0000001)

#define WIRE_MAX_SEATS  256
#define WIRE_MAX_OUTPUT 16384 /* bytes in one OUTPUT */
/* The limit of a body in either direction. */
#define WIRE_MAX_JOINER_BODY (WIRE_MAX_OUTPUT + 64)

struct msg_offer {
    /* The joiner has drawn this key for itself.  So if ADMIT is lost, the next
     * OFFER shows that the invitation is not used a second time. */
    uint8_t key[WIRE_KEY_BYTES];
    bool has_command;
    uint64_t session; /* from the last ADMIT; 0: there was none */
    uint32_t n_seats;
    uint64_t process[WIRE_MAX_SEATS]; /* in each seat; 0: none */
};

struct msg_admit {
    uint32_t joiner;  /* its number */
    uint64_t session; /* each process of a coordinator draws one; never 0 */
};

/* The body of START and KILL.  The bulk of START is a join as join_encode
 * writes it, padded with spaces. */
struct msg_process {
    uint32_t seat;
    uint64_t number;
};

/* What the program of a worker has printed. */
struct msg_output {
    struct msg_process process;
    bool is_stderr;
    const char *bytes; /* not ended by a zero; in the body that was read */
    uint32_t n_bytes;
};

struct msg_ended {
    struct msg_process process;
    uint32_t code; /* enum err_code */
    char how[WIRE_TEXT_CAP];
};

void msg_put_offer(struct buf *b, const struct msg_offer *m);
void msg_put_admit(struct buf *b, const struct msg_admit *m);
void msg_put_process(struct buf *b, const struct msg_process *m);
void msg_put_output(struct buf *b, const struct msg_output *m);
void msg_put_ended(struct buf *b, const struct msg_ended *m);

/* As in msg.h. */
int msg_get_offer(struct msg_offer *m, const void *p, size_t n,
                  struct err *err);
int msg_get_admit(struct msg_admit *m, const void *p, size_t n,
                  struct err *err);
/* type: MSG_START or MSG_KILL. */
int msg_get_process(struct msg_process *m, uint16_t type, const void *p,
                    size_t n, struct err *err);
int msg_get_output(struct msg_output *m, const void *p, size_t n,
                   struct err *err);
int msg_get_ended(struct msg_ended *m, const void *p, size_t n,
                  struct err *err);

#endif
