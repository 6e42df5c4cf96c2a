/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a joiner share:
 *   joiner.c  its life, and the frames of the coordinator
 *   dial.c    its connection, which it makes again and again
 *   seat.c    its worker processes */
#ifndef EBSP_HOSTS_JOIN_JOINER_IMPL_H
#define EBSP_HOSTS_JOIN_JOINER_IMPL_H

#include "hosts/join/joiner.h"
#include "hosts/join/neighbours.h"
#include "hosts/launch/launch.h"
#include "net/io/conn.h"
#include "net/wire/msg_joiner.h"

struct own_process {
    uint64_t number;  /* given by the coordinator; 0: it is not wanted */
    struct join join; /* job NULL: there is no process */
};

struct own_seat {
    struct own_joiner *joiner;
    uint32_t index;
    struct launcher *launcher;
    struct own_process running;
    struct own_process next; /* starts when the running one has ended */
};

struct own_joiner {
    const struct joiner_config *c;
    struct neighbours neighbours;
    struct own_seat *seat; /* [c->n_seats] */
    uv_loop_t loop;
    uv_timer_t beat, retry;
    uv_signal_t signal[3];

    uint8_t key[IO_KEY_BYTES];
    struct msg_admit admitted; /* the last ADMIT; all zero before the first */
    struct conn *conn;         /* NULL: not connected */
    bool is_dialling;
    bool was_refused; /* the last try has met a listener without the key */
    bool is_admitted; /* over this connection */
    char *bulk;       /* of the START that is arriving */
    int64_t lost_ns;  /* since when it is not admitted */
    int64_t pause_ms; /* before the next try; 0: none has failed yet */
    int64_t told_ns;  /* when the user was last told of a try */
    int64_t beat_ns, excused_ns; /* as in struct uplink */

    int64_t ending_ns; /* when it began to end; 0: it goes on */
    struct err err;    /* why it ends */
    int signum;
};

/* joiner.c */
extern const struct conn_handlers own_joiner_handlers;
void own_joiner_note(const struct own_joiner *j, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Closes the connection, and dials again. */
void own_joiner_lose(struct own_joiner *j, const struct err *why);
/* Ends the workers, and then the joiner.  why: NULL or the reason. */
void own_joiner_end(struct own_joiner *j, const struct err *why);

/* dial.c */
void dial_start(struct own_joiner *j);
/* The connection is lost or was not made: tries again, or gives up. */
void dial_again(struct own_joiner *j, const struct err *why);
/* Every second: sends BEAT, and closes a connection that is silent. */
void dial_watch(struct own_joiner *j, int64_t now);

/* seat.c */
int own_seat_init(struct own_seat *s, struct own_joiner *j, uint32_t index,
                  struct err *err);
void own_seat_release(struct own_seat *s);
/* Starts the worker of a START in place of the seat's present one. */
int own_seat_start(struct own_seat *s, uint64_t number, const char *bytes,
                   size_t n, struct err *err);
/* Returns the number of the process that the seat has or is about to have. */
uint64_t own_seat_get_process(const struct own_seat *s);
/* Kills it; its end is not reported. */
void own_seat_kill(struct own_seat *s);
void own_seats_kill(struct own_joiner *j);

#endif
