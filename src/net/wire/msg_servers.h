/* SPDX-License-Identifier: Apache-2.0 */
/* Messages of a run with parameter servers: processes that hold a range of the
 * parameters each.
 *
 *   coordinator               server                    worker
 *              <-- HELLO       (as any worker, with a rank from
 *   WELCOME  --->               WIRE_SERVER_RANK on)
 *   MODEL    --->              the tensors of a program
 *   SERVE    --->
 *              <-- SERVING
 *   PIECE... --->              its range of parameters and optimizers
 *   SERVERS  ------------------------------------------->
 *                               <------------------ HELLO
 *                              WELCOME ----------->
 *              <------------------------------------ READY
 *   COMMAND (ORDER) --->
 *   ORDER (without parameters) ------------------------->
 *                              OPEN ------------->
 *                              PIECE... --------->
 *                               <---------------- PIECE...
 *              <-- HAVE
 *              <------------------------------------ PUSH (without gradient)
 *   COMMAND (ADD, COMMIT ...) -->
 *              <-- SQUARE      if the commit clips by the norm
 *   COMMAND (CLIP) --->
 *   COMMAND (GATHER) --->
 *              <-- PIECE...
 *   STOP     --->
 *   BEAT between each two of them
 *
 * In lockstep the servers hold no parameters, and are the roots of the sums
 * (msg_sums.h):
 *   PLAN     --->
 *   REPEAT   --->              opens each round
 *                               <---------------- PIECES...
 *                              PIECES..., RECEIPT ->
 *              <-- HAVE
 *
 * The list of a message that was read stays in its body. */
#ifndef EBSP_NET_WIRE_MSG_SERVERS_H
#define EBSP_NET_WIRE_MSG_SERVERS_H

#include "base/rd.h"
#include "net/wire/msg.h"

#define WIRE_SERVER_RANK UINT32_C(0x80000000) /* rank of server 0 */
#define WIRE_MAX_SERVERS 64

#define WIRE_MAX_PLANE 5

/* The bytes at the end of a message. */
struct msg_list {
    const void *bytes;
    uint32_t n;
};

/* To a parameter server that has joined.  Pieces of its range follow: of the
 * parameters (as iteration 1), then of each plane of the optimizers (2 ...). */
struct msg_serve {
    char host[WIRE_HOST_CAP]; /* the server's own address, to listen on */
    bool tls;                 /* for connections of workers */
    uint64_t first, count;    /* its range, in floats */
    uint64_t version;         /* of the parameters */
    uint64_t updates;         /* of the optimizer */
    uint64_t outer_updates;   /* of the outer optimizer */
    struct msg_list counts;   /* of a program: u64 updates of each tensor */
};

/* The parameter server listens: workers may connect. */
struct msg_serving {
    uint16_t port;
};

/* One parameter server, as seen by a worker. */
struct msg_server {
    char host[WIRE_HOST_CAP];
    uint16_t port;
    uint64_t first, count;
};
/* To a worker that has connected, once all parameter servers are ready.  A
 * frame SERVERS without a body says that the run needs them no more. */
struct msg_servers {
    bool tls;
    uint32_t n; /* 1..WIRE_MAX_SERVERS; adjoining ranges from 0 on */
    struct msg_server server[WIRE_MAX_SERVERS];
};

/* A server is missed after three heartbeats. */
#define WIRE_MISSED_S 3
/* From a worker to the coordinator, every second while it misses servers. */
struct msg_missing {
    uint64_t servers; /* a bit for each */
};

/* Every parameter server executes the same commands in the same order. */
enum server_command {
    /* Expect a worker's next contribution, an EBSP_PUSH_*; send it the
     * parameters first, unless `keep`. */
    SERVER_ORDER,
    /* accumulator += weight * contribution, an EBSP_PUSH_*.  If a program's
     * contribution lacks tensors, the list has a byte for each: 1, it is
     * absent. */
    SERVER_ADD,
    /* One update with weight * accumulator.  The list has a msg_setting for
     * each group of a program's optimizer. */
    SERVER_COMMIT,
    SERVER_FORGET, /* the worker's connection is lost */
    /* Send the current parameters (plane 0) or a plane of the optimizers,
     * as pieces of `iteration`. */
    SERVER_GATHER,
    /* Answers the SQUARE of all servers with the norm.  It overtakes the
     * commands that wait for it. */
    SERVER_CLIP,
    SERVER_BAR, /* like FORGET, and this life may not connect again */
    SERVER_LAST = SERVER_BAR
};

/* Members that a command does not use are zero. */
struct msg_command {
    uint32_t command;
    uint32_t rank, life;
    /* The iteration of the worker's order; for GATHER, the number of the
     * answer. */
    uint64_t iteration;
    bool keep;
    bool is_exact; /* ORDER: no difference to earlier parameters will do */
    uint32_t bits; /* ORDER: as in struct ebsp_action */
    uint32_t kind, plane;
    double weight, lr;
    double norm;  /* may be NaN or infinite */
    uint64_t key; /* ORDER: that of the codec for the contribution */
    struct msg_list list;
};

/* The server's part of the square of the norm that a COMMIT clips by. */
struct msg_square {
    double square; /* may be NaN or infinite */
};

/* A whole contribution to this range has arrived.  In lockstep it follows each
 * sum, for the counts of bytes. */
struct msg_have {
    uint32_t rank, life;
    uint64_t iteration;
    uint64_t received, sent; /* bytes from and to workers, since the start */
};

/* To a worker: the server accepts pieces for this iteration. */
struct msg_open {
    uint64_t iteration;
    bool params; /* pieces of the parameters follow */
    /* Their one piece is a difference (codec/copy.h), with the codec of these
     * bits. */
    bool is_packed;
    uint32_t bits;
};

void msg_put_serve(struct buf *b, const struct msg_serve *m);
void msg_put_serving(struct buf *b, const struct msg_serving *m);
void msg_put_servers(struct buf *b, const struct msg_servers *m);
void msg_put_command(struct buf *b, const struct msg_command *m);
void msg_put_have(struct buf *b, const struct msg_have *m);
void msg_put_square(struct buf *b, const struct msg_square *m);
void msg_put_missing(struct buf *b, const struct msg_missing *m);
void msg_put_open(struct buf *b, const struct msg_open *m);

/* As in msg.h. */
int msg_get_serve(struct msg_serve *m, const void *p, size_t n,
                  struct err *err);
int msg_get_serving(struct msg_serving *m, const void *p, size_t n,
                    struct err *err);
int msg_get_servers(struct msg_servers *m, const void *p, size_t n,
                    struct err *err);
int msg_get_command(struct msg_command *m, const void *p, size_t n,
                    struct err *err);
int msg_get_have(struct msg_have *m, const void *p, size_t n, struct err *err);
int msg_get_square(struct msg_square *m, const void *p, size_t n,
                   struct err *err);
int msg_get_missing(struct msg_missing *m, const void *p, size_t n,
                    struct err *err);
int msg_get_open(struct msg_open *m, const void *p, size_t n, struct err *err);

#endif
