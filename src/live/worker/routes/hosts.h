/* SPDX-License-Identifier: Apache-2.0 */
/* The route on which the hosts make the sum among themselves.  The agent is one
 * of the nodes (sum/node.h). */
#ifndef EBSP_LIVE_WORKER_ROUTES_HOSTS_H
#define EBSP_LIVE_WORKER_ROUTES_HOSTS_H

#include "live/worker/routes/route.h"

struct hosts_route;

extern const struct route_ops hosts_route_ops;

/* It serves all trainings of a program.  NULL: out of memory. */
struct hosts_route *hosts_route_new(uint32_t rank,
                                    const struct route_handlers *h, void *ctx);
void hosts_route_free(struct hosts_route *r); /* NULL is fine */
/* published: the coordinator's sums if the worker has inherited them, or NULL.
 */
int hosts_route_open(struct hosts_route *r, const struct sum_vectors *v,
                     const float *published, struct err *err);
void hosts_route_close(struct hosts_route *r);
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
