/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by param_servers.c (life, commands, gathering) and
 * param_servers_receive.c (connections). */
#ifndef EBSP_COORDINATOR_SERVERS_PARAM_SERVERS_IMPL_H
#define EBSP_COORDINATOR_SERVERS_PARAM_SERVERS_IMPL_H

#include "base/err.h"
#include "coordinator/servers/param_servers.h"
#include "io/conn.h"
#include "store/store.h"
#include "wire/pieces.h"

enum member_state { MEMBER_ABSENT, MEMBER_LOADING, MEMBER_SERVING };

struct member {
    struct param_servers *servers;
    uint32_t k;
    struct range range;
    enum member_state state;
    struct conn *conn;
    int plane; /* MEMBER_LOADING: the plane being sent */
    bool tls;
    char host[WIRE_HOST_CAP], address[WIRE_HOST_CAP];
    uint16_t port;
    uint64_t pid, received, sent;
    int64_t cut_ns;     /* when its connection was lost */
    struct err cut;     /* why it was lost; ERR_OK: it is not */
    unsigned cut_ticks; /* ticks since then */
};

struct gather {
    uint64_t first;   /* number of the answer that fills v[0] */
    uint32_t n, left; /* vectors; ranges still missing */
    float *v[PARAM_SERVERS_VECTORS];
    struct pieces *coming; /* [n][number of servers] */
    param_servers_done_fn *done;
    void *ctx;
    struct gather *next;
};

struct param_servers {
    struct store *store;
    const struct segtab *t;
    const struct param_servers_handlers *h;
    void *ctx;
    uint32_t n, n_serving;
    struct member *member;
    struct gather *gathers; /* oldest first */
    uint64_t n_answers;     /* answers requested so far */
    int64_t made_ns;
    bool over; /* closed, or a server is lost */
};

/* Sends a message.  A failed send closes the connection: on_closed follows. */
void param_servers_send(struct member *m, uint16_t type, struct buf *body);
/* Reports a lost server, but only the first one. */
void param_servers_lose(struct member *m, enum err_code code, const char *why);
/* Records a lost connection; the end of the process may still explain it. */
void param_servers_cut(struct member *m, const char *why);
/* Ends the gathers whose numbers have arrived. */
void param_servers_end_gathers(struct param_servers *f);

#endif
