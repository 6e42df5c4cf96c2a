/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by param_servers.c (life, commands, gathering),
 * param_servers_receive.c (connections), processes.c and missing.c. */
#ifndef EBSP_LIVE_COORDINATOR_SERVERS_PARAM_SERVERS_IMPL_H
#define EBSP_LIVE_COORDINATOR_SERVERS_PARAM_SERVERS_IMPL_H

#include "base/buf.h"
#include "base/err.h"
#include "core/store/store.h"
#include "live/coordinator/servers/param_servers.h"
#include "net/io/conn.h"
#include "net/wire/pieces.h"

enum member_state {
    MEMBER_ABSENT,
    MEMBER_JOINED,  /* it waits for its range, or does not listen yet */
    MEMBER_SERVING, /* it listens */
    MEMBER_LOADED   /* all its numbers are sent */
};

struct member {
    struct param_servers *servers;
    uint32_t k;
    struct range range;
    enum member_state state;
    struct conn *conn;
    int plane;       /* that is being sent */
    bool has_square; /* for the update that waits for its norm */
    double square;
    bool tls;
    char host[WIRE_HOST_CAP], address[WIRE_HOST_CAP];
    uint16_t port;
    uint64_t pid, received, sent;
    int64_t cut_ns;     /* when its connection was lost */
    struct err cut;     /* why it was lost; ERR_OK: it is not */
    unsigned cut_ticks; /* ticks since then */
    int64_t silence_ns; /* at the last tick */
    bool is_missed;     /* the run has said that it waits for this server */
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
    const struct job *job; /* NULL: the ranges are not known yet */
    struct store *store;
    struct buf model; /* the body of MODEL; empty: the job has the tensors */
    const struct param_servers_handlers *h;
    void *ctx;
    uint32_t n;
    struct member *member;
    struct gather *gathers;       /* oldest first */
    uint64_t n_answers;           /* answers requested so far */
    enum member_state due;        /* the state that all have to reach */
    int64_t due_ns;               /* since when */
    uint64_t unreached;           /* bits of the servers that workers miss */
    struct slot_missing *missing; /* [n_slots], the reports of these workers */
    bool is_retired;              /* the run needs them no more */
    bool over;                    /* closed, or a server is lost */
};

/* Sends a message.  A failed send closes the connection: on_closed follows. */
void param_servers_send(struct member *m, uint16_t type, struct buf *body);
/* Sends a connected server its range, if that is known. */
void param_servers_send_range(struct member *m);
bool param_servers_have_reached(const struct param_servers *f,
                                enum member_state state);
/* Reports a lost server, but only the first one. */
void param_servers_lose(struct member *m, enum err_code code, const char *why);
/* Records a lost connection; the end of the process may still explain it. */
void param_servers_cut(struct member *m, const char *why);
/* Ends the gathers whose numbers have arrived. */
void param_servers_end_gathers(struct param_servers *f);

#endif
