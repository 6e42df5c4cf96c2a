/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a parameter server share.  These serve every run:
 *   param_server.c  its life
 *   commands.c      messages from the coordinator
 *   clients.c       the connections of workers
 * The rest depends on its role.  It either holds parameters:
 *   parameters.c    the table; the numbers come from and go to the coordinator
 *   exchange.c      pulls and pushes
 *   updates.c       what the policy's actions do to the store
 * or it adds up for programs in lockstep:
 *   node.c          it is a node of sum/node.h that has no push of its own */
#ifndef EBSP_LIVE_PARAMSERVER_PARAM_SERVER_IMPL_H
#define EBSP_LIVE_PARAMSERVER_PARAM_SERVER_IMPL_H

#include "base/buf.h"
#include "base/err.h"
#include "core/job/codecs.h"
#include "core/job/job.h"
#include "core/store/store.h"
#include "core/sum/node.h"
#include "live/paramserver/param_server.h"
#include "net/io/uplink.h"
#include "net/wire/join.h"
#include "net/wire/msg_servers.h"
#include "net/wire/pieces.h"
#include "nn/range.h"

struct client {
    struct param_server *server;
    uint32_t rank;
    uint32_t life;           /* of the newest process that connected */
    struct conn *conn;       /* NULL: not connected */
    uint64_t received, sent; /* of its connection, as counted */

    /* Where the server holds parameters: */
    float *push;   /* its contribution; NULL before the first */
    uint64_t have; /* number of the whole push in `push`; 0: there is none */
    uint64_t expected;      /* iteration of its order */
    uint32_t expected_life; /* life of the process that got the order */
    struct pieces coming;
    const struct codec *codec; /* of the contribution to its order, or NULL */
    uint64_t key;              /* of that codec */
    uint8_t *packed;   /* receives compressed ones; NULL before the first */
    struct copy *copy; /* what it has, if pulls are compressed; or NULL */

    /* Where it adds up: */
    uint64_t lost_round; /* in which it has last lost a connection */
};

struct server_role {
    /* The server knows its range. */
    int (*open)(struct param_server *s, const struct msg_serve *m,
                struct err *err);
    /* Frees what `open` has made, also after a failure. */
    void (*release)(struct param_server *s);
    /* Optional.  Executes any command but FORGET and BAR. */
    int (*execute)(struct param_server *s, const struct msg_command *m,
                   struct err *err);
    /* These work like struct conn_handlers, for all frames but BEAT. */
    int (*on_body)(struct client *c, const struct frame_head *h,
                   const void *body, void **bulk, struct err *err);
    int (*on_frame)(struct client *c, const struct frame_head *h,
                    const void *body, struct err *err);
    /* The floats of a connected worker's latest push that are here. */
    uint64_t (*count_arrived)(const struct client *c);
    /* The worker's connection is closed. */
    void (*on_detach)(struct client *c);
};

extern const struct server_role holding_role, summing_role;

struct param_server {
    struct uplink up; /* to the coordinator */
    struct job job;
    const struct server_role *role; /* NULL: the range is not known yet */
    struct range range;

    struct listener *listener; /* NULL: not serving yet */
    struct client *client;     /* [n_clients], by rank */
    uint32_t n_clients;
    uint64_t received, sent; /* bytes, from and to workers */

    /* Where it holds parameters: */
    struct segtab part;
    size_t first_tensor; /* index in the job's table of the first of `part` */
    struct store *store;
    struct codecs codecs;
    struct copy_sender *sender;
    int plane; /* being loaded: 0 is the parameters */
    struct pieces loading;
    bool is_loaded;
    struct {
        bool is_due; /* a COMMIT waits for the norm */
        double lr;
        struct buf later; /* bodies of the commands that have come since */
    } clip;

    /* Where it adds up: */
    struct sum_node *node;
    struct msg_plan next; /* holds from the next round on, if has_next */
    bool has_next;
    uint64_t told_round; /* the last whose sum HAVE has reported */
};

/* commands.c */
extern const struct conn_handlers param_server_control;
/* Sets ERR_PROTO for a frame that must not come now, and returns -1. */
int param_server_refuse(uint16_t type, struct err *err);

/* clients.c */
int clients_open(struct param_server *s, const struct msg_serve *m,
                 struct err *err);
void clients_close(struct param_server *s);
void clients_release(struct param_server *s);
void clients_beat(struct param_server *s);
/* NULL and ERR_PROTO if a command names a rank that cannot be. */
struct client *clients_find(struct param_server *s, uint32_t rank,
                            struct err *err);
bool client_is_connected(const struct client *c);
/* Sends the coordinator HAVE, and fills in its counts of bytes. */
void clients_send_have(struct param_server *s, struct msg_have m);
int client_forget(struct param_server *s, const struct msg_command *m,
                  struct err *err);

/* node.c */
/* Handles PLAN and REPEAT. */
int server_node_on_order(struct param_server *s, const struct frame_head *h,
                         const void *body, struct err *err);

/* parameters.c: a PIECE from the coordinator. */
int parameters_place(struct param_server *s, const struct frame_head *h,
                     const void *body, void **bulk, struct err *err);
int parameters_on_piece(struct param_server *s, const struct frame_head *h,
                        const void *body, struct err *err);

/* exchange.c: two commands, and entries of struct server_role. */
int client_order(struct param_server *s, const struct msg_command *m,
                 struct err *err);
int client_add(struct param_server *s, const struct msg_command *m,
               struct err *err);
int client_place_piece(struct client *c, const struct frame_head *h,
                       const void *body, void **bulk, struct err *err);
int client_on_piece(struct client *c, const struct frame_head *h,
                    const void *body, struct err *err);
void client_end_exchange(struct client *c);

/* updates.c */
int updates_open(struct param_server *s, const struct msg_serve *m,
                 struct err *err);
int updates_add(struct param_server *s, const float *push,
                const struct msg_command *m, struct err *err);
/* Makes the update, or sends SQUARE and sets s->clip.is_due. */
int updates_commit(struct param_server *s, const struct msg_command *m,
                   struct err *err);
int updates_clip(struct param_server *s, const struct msg_command *m,
                 struct err *err);

#endif
