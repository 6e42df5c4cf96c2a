/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by param_server.c (life), commands.c (messages from the coordinator),
 * updates.c (what they do to the store) and clients.c (workers). */
#ifndef EBSP_PARAMSERVER_PARAM_SERVER_IMPL_H
#define EBSP_PARAMSERVER_PARAM_SERVER_IMPL_H

#include "base/buf.h"
#include "base/err.h"
#include "io/uplink.h"
#include "job/job.h"
#include "nn/range.h"
#include "paramserver/param_server.h"
#include "store/store.h"
#include "wire/join.h"
#include "wire/msg_servers.h"
#include "wire/pieces.h"

struct client {
    struct param_server *server;
    uint32_t rank;
    uint32_t life;     /* of the newest process that connected */
    struct conn *conn; /* NULL: not connected */
    float *push;       /* its contribution; NULL before the first order */
    uint8_t *packed;   /* receives compressed ones; NULL before the first */
    struct pieces coming;
    bool is_packed;         /* the contribution to its order is compressed */
    uint64_t key;           /* of the codec, for that contribution */
    uint64_t expected;      /* iteration of its order */
    uint32_t expected_life; /* life of the process that got the order */
    uint64_t have;          /* iteration of the whole push in `push`; 0: none */
    uint64_t received, sent; /* of its connection, as counted */
};

struct param_server {
    struct uplink up; /* to the coordinator */
    struct job job;
    bool has_range;
    struct range range;
    struct segtab part;
    size_t first_tensor; /* index in the job's table of the first of `part` */
    struct codec *codec; /* of contributions; NULL: none */
    struct store *store;
    int plane; /* being loaded: 0 is the parameters */
    struct pieces loading;
    bool is_loaded;
    struct {
        bool is_due; /* a COMMIT waits for the norm */
        double lr;
        struct buf later; /* bodies of the commands that have come since */
    } clip;

    struct listener *listener; /* NULL: not serving yet */
    struct client *client;     /* [n_clients], by rank */
    uint32_t n_clients;
    uint64_t received, sent; /* bytes, from and to workers */
};

/* commands.c */
extern const struct conn_handlers param_server_control;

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

/* clients.c */
int clients_open(struct param_server *s, const struct msg_serve *m,
                 struct err *err);
void clients_close(struct param_server *s);
void clients_release(struct param_server *s);
void clients_beat(struct param_server *s);
/* Commands that concern one worker. */
int client_order(struct param_server *s, const struct msg_command *m,
                 struct err *err);
int client_add(struct param_server *s, const struct msg_command *m,
               struct err *err);
int client_forget(struct param_server *s, const struct msg_command *m,
                  struct err *err);

#endif
