/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the main thread share: worker.c (start, set-up, end),
 * send.c (frames to the coordinator), receive.c (frames from it),
 * server_links.c (connections to parameter servers), emulation_update.c (what
 * is emulated). */
#ifndef EBSP_WORKER_WORKER_IMPL_H
#define EBSP_WORKER_WORKER_IMPL_H

#include "base/adaptive_timeout.h"
#include "base/err.h"
#include "io/deliver.h"
#include "io/uplink.h"
#include "wire/join.h"
#include "wire/msg_servers.h"
#include "worker/compute_thread.h"
#include "worker/dataset_fetch.h"

struct worker {
    struct join join;
    struct uplink up;
    bool ready;                          /* READY was sent on this connection */
    struct dataset_fetch *dataset_fetch; /* while the data set is received */
    struct compute_thread *compute_thread;
    struct agent *agent; /* in its place, if a program computes */

    int64_t heard_ns; /* last BEAT */
    struct adaptive_timeout silence;
    uint64_t iteration; /* of the last order */

    uint32_t n_emulations;      /* EMULATE frames so far */
    struct peers *peers;        /* under a decentralized policy, else NULL */
    struct server_links *links; /* parameter servers; NULL: none are known */
    struct pieces coming;       /* parameters of the last order */
    float *params;              /* where they are stored */
    /* Pieces of the contribution that are being sent; NULL: none. */
    struct delivery *leaving;
    /* given: all pieces are queued; due: the PUSH waits for that. */
    bool given, due;
    int64_t leaving_ns; /* how long pieces were being sent */
    struct msg_push push;

    int64_t start_ns, ready_ns;
    int64_t zero_ns;                     /* when the run began */
    int64_t push_start_ns, push_sent_ns; /* of the last push */
    struct work_times exchange;          /* the last one, to be reported */
    /* First byte of the order, last byte of its parameters. */
    int64_t ordered_ns, pulled_ns;
    struct msg_bye total;
};

/* engine.c: the calls of compute_thread.h, for that thread or the agent. */
struct compute *engine_get_compute(const struct worker *w);
bool engine_is_busy(const struct worker *w);
void engine_order(struct worker *w, const struct msg_order *o, size_t have);
void engine_feed(struct worker *w, size_t have);
void engine_end_feed(struct worker *w);
int engine_emulate(struct worker *w, const char *slow, double pace_ms,
                   struct err *err);
const struct msg_push *engine_get_result(const struct worker *w,
                                         const float **push);

static inline size_t
worker_vector_bytes(const struct worker *w)
{
    return engine_get_compute(w)->t->n_floats * sizeof(float);
}

/* server_links.c */
/* Handles SERVERS: connects to them. */
int server_links_on_servers(struct worker *w, const void *body, size_t n,
                            struct err *err);
/* Returns whether all are connected, or none is needed. */
bool server_links_are_ready(const struct worker *w);
/* After the set-up: do the servers hold as many floats as the network has? */
int server_links_check(const struct worker *w, struct err *err);
void server_links_detach(struct worker *w);
void server_links_free(struct worker *w);
/* On each beat: a server that is silent for too long is lost. */
void server_links_watch(struct worker *w, int64_t now_ns, int64_t limit_ns);
/* An order has come: returns how many floats of its parameters have arrived.
 * keep: it uses the parameters that the worker has. */
size_t server_links_begin(struct worker *w, bool keep);
/* The last n floats of the contribution can be sent; complete: all can. */
void server_links_push(struct worker *w, const float *v, size_t n,
                       bool complete);
/* Returns how long, up to now_ns, some of it was being sent to a server. */
int64_t server_links_get_busy_ns(const struct worker *w, int64_t now_ns);

/* send.c */
void worker_push_is_sent(struct worker *w); /* counts time */
/* Once everything that READY needs is there. */
void worker_send_ready(struct worker *w);
void worker_send_push(struct worker *w);
/* While it computes: sends the final pieces of the contribution. */
void worker_send_pieces(struct worker *w);
void worker_send_fetch(struct worker *w, const struct msg_fetch *m);
void worker_send_bye(struct worker *w); /* and ends */

/* emulation_update.c: handles EMULATE; sets the link of a connection */
int worker_on_emulate(struct worker *w, const void *body, size_t n,
                      struct err *err);
int worker_set_link(struct worker *w, struct conn *c, struct err *err);

/* receive.c */
extern const struct conn_handlers worker_handlers;

#endif
