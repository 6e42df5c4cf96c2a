/* SPDX-License-Identifier: Apache-2.0 */
/* A route carries the pushes of a program in lockstep, and brings their sum.
 * The hosts make that among themselves (hosts.h), or parameter servers do
 * (servers/sums.c).  A state takes no route: it goes to the coordinator. */
#ifndef EBSP_LIVE_WORKER_ROUTES_ROUTE_H
#define EBSP_LIVE_WORKER_ROUTES_ROUTE_H

#include "core/sum/node.h"
#include "net/wire/msg_lockstep.h"

/* What the agent does for its route. */
struct route_handlers {
    /* NULL: it has no connection to that rank, or to WIRE_COORDINATOR. */
    struct conn *(*get_conn)(void *ctx, uint32_t rank);
    /* Follows `push`, perhaps from in there: the call is to be sent now. */
    void (*on_pushed)(void *ctx);
    /* The status may have changed. */
    void (*on_progress)(void *ctx);
    /* The worker cannot go on. */
    void (*on_failure)(void *ctx, const struct err *why);
    /* Returns `precision` of struct sum_vectors. */
    const uint8_t *(*get_precision)(void *ctx);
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

struct route_ops {
    /* The first floats of a tensor are final.  w: the weights of the coming
     * call, or NULL if they are not known yet. */
    void (*add)(void *route, size_t tensor, uint64_t count,
                const struct sum_weights *w);
    /* Starts to send what was added with these weights. */
    void (*send)(void *route, const struct sum_weights *w);
    /* Takes a call of any kind, and sends the rest of its push.  Borrows the
     * call until `end`, and fills in what the coordinator has to know. */
    void (*push)(void *route, struct msg_collect *call);
    struct route_status (*get_status)(const void *route);
    /* The call has this result.  NULL: the coordinator's connection is lost. */
    int (*end)(void *route, const struct msg_result *m, struct err *err);
};

struct route {
    const struct route_ops *ops;
    void *self;
};

#endif
