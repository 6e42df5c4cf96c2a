/* SPDX-License-Identifier: Apache-2.0 */
/* An agent's direct connections to other agents.  It makes them only on the
 * coordinator's order, and reports what becomes of them (wire/msg_links.h).  A
 * port is open only while a connection is awaited. */
#ifndef EBSP_LIVE_WORKER_ROUTES_MESH_H
#define EBSP_LIVE_WORKER_ROUTES_MESH_H

#include "net/io/conn.h"

struct join;
struct mesh;

struct mesh_handlers {
    /* As in struct conn_handlers, for frames that the mesh does not know. */
    int (*on_body)(void *ctx, uint32_t rank, const struct frame_head *h,
                   const void *body, void **bulk, struct err *err);
    int (*on_frame)(void *ctx, uint32_t rank, const struct frame_head *h,
                    const void *body, struct err *err);
    /* The connection is gone, for whatever reason.  mesh_get is NULL by now,
     * and all that was sent has had its `done`.  It comes from the loop. */
    void (*on_closed)(void *ctx, uint32_t rank);
};

/* Borrows j, and reads its rank, life, key and is_joiner.  NULL: no memory. */
struct mesh *mesh_new(uv_loop_t *loop, const struct join *j);
/* Call it after mesh_close_all, when the loop is empty.  NULL is fine. */
void mesh_free(struct mesh *m);

/* While h is NULL, an unknown frame breaks its connection. */
void mesh_set_handlers(struct mesh *m, const struct mesh_handlers *h,
                       void *ctx);
/* NULL: none.  A conn_close of it counts as a break. */
struct conn *mesh_get(const struct mesh *m, uint32_t rank);

/* Handles LINK.  Reports go to `up`, from where it came, until mesh_close_all.
 */
int mesh_on_order(struct mesh *m, struct conn *up, const struct frame_head *h,
                  const void *body, struct err *err);
/* Call it every second.  It sends heartbeats, and breaks the connections that
 * have been silent since that time. */
void mesh_tick(struct mesh *m, int64_t silent_since_ns);
/* The coordinator is lost, or the agent ends.  flush: as for conn_close. */
void mesh_close_all(struct mesh *m, bool flush);

#endif
