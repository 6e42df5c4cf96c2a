/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's links to the parameter servers.  Each server has a range of the
 * vector: it sends these parameters and receives this part of the contribution.
 *   links.c     the placement's table, and the connections
 *   transfer.c  the pulls and pushes over them
 * In lockstep they carry the frames of the agent's route instead. */
#ifndef EBSP_LIVE_WORKER_SERVERS_LINKS_H
#define EBSP_LIVE_WORKER_SERVERS_LINKS_H

#include "live/worker/worker_impl.h"
#include "net/io/deliver.h"
#include "net/wire/msg_servers.h"

/* The link to one parameter server. */
struct server_link {
    struct worker *w;
    struct msg_server server;
    struct conn *conn;      /* NULL: not connected */
    bool connecting, stale; /* stale: to a previous server */
    bool is_retried;        /* it is connected again at the next heartbeat */
    int64_t heard_ns;       /* its last sign of life, over any connection */
    uint64_t open;          /* iteration that the server has opened; 0: none */
    struct pieces coming;   /* the server's parameters */
    struct delivery *leaving;
    bool given;      /* all of its contribution is queued */
    int64_t busy_ns; /* how long some of its contribution was being sent */
    /* w->model->pulled has the last parameters that it has sent. */
    bool has_copy;
    const struct codec *codec; /* of the difference that is coming, or NULL */
    struct copy_receiver differences;
    uint64_t n_taken; /* bytes of the push, as its last heartbeat has told */
};

struct server_links {
    uint32_t n;
    bool tls;
    bool is_retired; /* the run needs the servers no more */
    bool ordered;    /* an order has come, and no server has repeated it */
    const float *v;  /* the contribution */
    size_t final;    /* floats at the end of `v` that can be sent */
    bool complete;   /* all of `v` can be sent */
    bool accounted;  /* all of `v` is sent and accounted for */
    bool is_slow;    /* the order or push has lasted since the last heartbeat */
    struct hosts_route *route; /* NULL: the run is not in lockstep */
    struct server_link link[];
};

/* Returns NULL until SERVERS has come. */
static inline struct server_links *
server_links_of(const struct worker *w)
{
    return w->placement_state;
}

/* transfer.c: the frames of a server. */
int server_link_place_piece(struct server_link *p, const struct frame_head *h,
                            const void *body, void **bulk, struct err *err);
size_t server_links_count_pulled(const struct worker *w);
int server_link_on_open(struct server_link *p, const void *body, size_t n,
                        struct err *err);
int server_link_on_piece(struct server_link *p, const struct frame_head *h,
                         const void *body, struct err *err);

/* transfer.c: entries of struct placement. */
int server_links_pull(struct worker *w, const struct msg_order *o, size_t *have,
                      struct err *err);
void server_links_push_early(struct worker *w, const float *v, size_t n);
void server_links_push(struct worker *w);
int64_t server_links_get_sending_ns(const struct worker *w, int64_t now_ns);

#endif
