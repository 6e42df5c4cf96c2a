/* SPDX-License-Identifier: Apache-2.0 */
/* The placement in which the workers hold the parameters, under a decentralized
 * policy (wire/msg_peers.h).  All of it runs on the main thread:
 *   peers.c   the placement's table: set-up, and the coordinator's frames
 *   mix.c     one mix, from MIX to INSTALL
 *   source.c  fetches floats from another worker
 *   taker.c   answers another worker
 *
 * The taker connects to its source and asks, so a pair has a connection for
 * each direction.  Only the taker gives one up, or reports it as broken. */
#ifndef EBSP_LIVE_WORKER_PEERS_PEERS_H
#define EBSP_LIVE_WORKER_PEERS_PEERS_H

#include "live/worker/worker_impl.h"
#include "net/wire/msg_peers.h"

#define PEER_MAX_BODY 1024 /* of frames between workers */
#define PEER_NAME_CAP 32

struct peer_conn {
    struct conn *conn;     /* NULL: none */
    uint32_t life;         /* of the other worker */
    uint32_t n_emulations; /* w->n_emulations when its link was set */
};

/* Another worker as a source of this one. */
struct peer_source {
    struct peer_conn to;
    struct msg_address address;
    bool has_ticket; /* as in struct msg_partner */
    uint8_t ticket[WIRE_KEY_BYTES];
    bool is_connecting, is_stale; /* stale: connecting to an old address */
    int64_t retry_ns;             /* do not try to connect before then */
    uint64_t counted;             /* bytes of the connection counted so far */
    struct shm memory;            /* the source's vectors, mapped */
    bool is_far;                  /* its vectors cannot be mapped */

    bool is_asked;
    int64_t asked_ns; /* when it was asked, or connecting began */
    struct msg_want want;
    uint32_t place;   /* in the inbox */
    const float *got; /* the floats that were wanted */

    float *known; /* for packed mixes: the source's replica_known.after */
    uint64_t known_id;
    uint8_t *packed;
};

/* Another worker that fetches from this one: a taker. */
struct peer_taker {
    struct peer_conn from;
    bool has_want; /* a WANT waits for its answer */
    struct msg_want want;
};

struct peer {
    struct peers *all;
    uint32_t rank;
    struct peer_source source;
    struct peer_taker taker;
    uint64_t severed_id; /* the mix in which SEVER has cut its connection */
};

enum peers_stage {
    PEERS_IDLE,
    PEERS_SUMMING,   /* it waits for models */
    PEERS_GATHERING, /* split: it has its part of the sum, and waits for the
                        others */
    PEERS_SUMMED,
    PEERS_BROKEN /* it waits for the next try */
};

struct peers {
    struct worker *w;
    struct msg_peers setup;
    struct listener *listener;
    struct replica *replica; /* that of w->model->state */
    struct shm memory;       /* holds the vectors, if others may map them */
    uint64_t token;          /* in the name of that memory */
    struct peer **peer;      /* [n_ranks]; NULL until it is needed */
    uint32_t n_ranks;
    bool must_sever; /* cut the next connection that it would give over */

    struct msg_mix mix;
    enum peers_stage stage;
    uint32_t self;      /* index among the partners */
    uint32_t n_sources; /* partners that it asks */
    uint32_t n_asked;   /* those that have not answered */
    float *inbox;       /* room for the floats of the sources */
    size_t cap_inbox;
    struct replica_term *term; /* [n_ranks] */
    uint64_t received;         /* bytes, since the last SUMMED */
};

/* peers.c */
struct peer *peers_get(struct peers *p, uint32_t rank, struct err *err);
bool peers_may_share(const struct peers *p);
void peers_name_memory(char to[PEER_NAME_CAP], uint64_t token);
/* Before a frame is sent: gives the connection the worker's emulated link. */
void peer_conn_emulate(struct peer_conn *c, struct worker *w);
/* Closes the connection. None of its handlers run again. */
void peer_conn_close(struct peer_conn *c);

/* mix.c */
int peer_mix_begin(struct peers *p, const void *body, size_t n,
                   struct err *err);
int peer_mix_install(struct peers *p, struct err *err);
/* Returns where the floats of a source belong. */
float *peer_mix_get_place(struct peer *x, struct err *err);
/* Tells the coordinator how far the models are, if one comes slowly. */
void peer_mix_tell_wait(const struct peers *p);
void peer_mix_on_answer(struct peers *p);
void peer_mix_on_broken(struct peer *x, const char *why);

/* source.c; a question ends in peer_mix_on_answer or peer_mix_on_broken. */
void peer_source_ask(struct peer *x, const struct msg_partner *partner,
                     const struct msg_want *want);
void peer_source_watch(struct peer *x, int64_t now_ns, int64_t limit_ns);
void peer_source_close(struct peer *x);
void peer_source_release(struct peer *x);

/* taker.c */
extern const struct listener_handlers
    peer_taker_handlers; /* ctx: struct peers */
/* Answers the partners' WANTs, as far as the stage of the mix allows. */
void peer_taker_answer_all(struct peers *p);
void peer_taker_send(struct conn *c, const struct msg_give *m, const void *bulk,
                     size_t n_bytes);

#endif
