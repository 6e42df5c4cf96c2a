/* SPDX-License-Identifier: Apache-2.0 */
/* The route of a program in lockstep carries its pushes, and brings their sum.
 * The agent is one of the nodes (sum/node.h).  A state takes no route: it goes
 * to the coordinator. */
#ifndef EBSP_LIVE_WORKER_ROUTES_HOSTS_H
#define EBSP_LIVE_WORKER_ROUTES_HOSTS_H

#include "core/sum/node.h"
#include "net/wire/msg_lockstep.h"

struct hosts_route;

/* What the agent does for its route. */
struct route_handlers {
    /* NULL: it has no connection to that rank, which may be a server's or
     * WIRE_COORDINATOR. */
    struct conn *(*get_conn)(void *ctx, uint32_t rank);
    /* Follows hosts_route_push, perhaps from in there: the call is to be sent
     * now. */
    void (*on_pushed)(void *ctx);
    /* The status may have changed. */
    void (*on_progress)(void *ctx);
    /* The worker cannot go on. */
    void (*on_failure)(void *ctx, const struct err *why);
};

struct route_status {
    bool has_sum;
    bool is_shared;         /* it lies in the coordinator's memory */
    struct sum_place place; /* or else here */
    bool is_second;         /* and in the second vector */
    /* The parts that the program may read before its result; NULL: none. */
    const struct prefixes *early;
    uint32_t advice; /* EBSP_RESULT_REMOTE or EBSP_RESULT_FEW_PARTS, or 0 */
};

/* It serves all trainings of a program.  NULL: out of memory. */
struct hosts_route *hosts_route_new(uint32_t rank,
                                    const struct route_handlers *h, void *ctx);
void hosts_route_free(struct hosts_route *r); /* NULL is fine */
/* published: the coordinator's sums if the worker has inherited them, or NULL.
 */
int hosts_route_open(struct hosts_route *r, const struct sum_vectors *v,
                     const float *published, struct err *err);
void hosts_route_close(struct hosts_route *r);

/* The first floats of a tensor are final.  w: the weights of the coming call,
 * or NULL if they are not known yet. */
void hosts_route_add(struct hosts_route *r, size_t tensor, uint64_t count,
                     const struct sum_weights *w);
/* Starts to send what was added with these weights. */
void hosts_route_send(struct hosts_route *r, const struct sum_weights *w);
/* Takes a call of any kind, and sends the rest of its push.  Borrows the call
 * until its end, and fills in what the coordinator has to know. */
void hosts_route_push(struct hosts_route *r, struct msg_collect *m);
/* The call has this result.  NULL: the coordinator's connection is lost. */
int hosts_route_end(struct hosts_route *r, const struct msg_result *m,
                    struct err *err);
struct route_status hosts_route_get_status(const struct hosts_route *r);
/* True if only a part of a sum has come.  It counts the numbers. */
bool hosts_route_is_arriving(const struct hosts_route *r, uint64_t *done,
                             uint64_t *total);

/* The entries of struct mesh_handlers, with the route as their context.  With
 * the rank WIRE_COORDINATOR the first two take PLAN, REPEAT and PIECES. */
int hosts_route_on_body(void *route, uint32_t rank, const struct frame_head *h,
                        const void *body, void **bulk, struct err *err);
int hosts_route_on_frame(void *route, uint32_t rank, const struct frame_head *h,
                         const void *body, struct err *err);
void hosts_route_on_closed(void *route, uint32_t rank);

#endif
