/* SPDX-License-Identifier: Apache-2.0 */
/* A placement is where the parameters live, as a worker sees it: where its
 * pulls come from and where its pushes go.  The rest of the worker knows it
 * only by this table.
 *
 * worker.c chooses between the coordinator and parameter servers at the start.
 * That the parameters live in the workers is only announced by the frame PEERS,
 * after the first READY; then the peers replace the coordinator's table. */
#ifndef EBSP_LIVE_WORKER_PLACEMENT_H
#define EBSP_LIVE_WORKER_PLACEMENT_H

#include <stddef.h>
#include <stdint.h>

struct conn;
struct err;
struct frame_head;
struct hosts_route;
struct msg_order;
struct worker;
struct worker_frame;

struct placement {
    /* The frames of the coordinator that only this placement understands. */
    const struct worker_frame *frames;
    /* The ways in which an order may bring parameters: MSG_ORDER_* flags. */
    uint32_t pull_flags;

    /* Creates w->placement_state.  May be NULL. */
    int (*init)(struct worker *w, struct err *err);
    /* Returns whether READY may be sent; a placement that says no calls
     * worker_send_ready later, or ends the worker.  NULL: always. */
    bool (*check_ready)(struct worker *w);

    /* An order has come, and w->model->state.params is where its parameters are
     * or will be.  Sets *have to the number of floats that have arrived, or to
     * SIZE_MAX for all; the engine is fed the rest as it comes. */
    int (*pull)(struct worker *w, const struct msg_order *o, size_t *have,
                struct err *err);
    /* The last n floats of the contribution v are final, while the engine still
     * computes the others.  May be NULL. */
    void (*push_early)(struct worker *w, const float *v, size_t n);
    /* Sends the frame w->push, and the contribution w->model->state.push. */
    void (*push)(struct worker *w);
    /* Returns how long, up to now_ns, some of the contribution was being sent.
     * May be NULL if push_early is. */
    int64_t (*get_sending_ns)(const struct worker *w, int64_t now_ns);
    /* Optional, both or none: parameter servers add up for a program in
     * lockstep.  The first names the route that takes their frames, after each
     * READY.  The second returns the connection to server k, or NULL. */
    void (*set_route)(struct worker *w, struct hosts_route *route);
    struct conn *(*get_server)(const struct worker *w, uint32_t k);

    /* Runs every second.  The coordinator may now be silent for limit_ns, a
     * limit that adapts to the network up to most_ns.  May be NULL. */
    void (*on_beat)(struct worker *w, int64_t now_ns, int64_t limit_ns,
                    int64_t most_ns);
    /* Optional.  The floats of the order's parameters that have come in pieces.
     */
    size_t (*count_pulled)(const struct worker *w);
    /* The coordinator is lost, or the worker ends: stops all transfers, and
     * closes the placement's own connections. */
    void (*detach)(struct worker *w);
    /* Frees w->placement_state, which may be NULL. */
    void (*release)(struct worker *w);
};

extern const struct placement worker_direct_placement;  /* direct.c */
extern const struct placement worker_servers_placement; /* servers/links.c */

/* Handles PEERS, and makes the peers the worker's placement if they are not
 * yet (peers/peers.c). */
int peers_on_invitation(struct worker *w, const struct frame_head *h,
                        const void *body, struct err *err);
/* The engine knows the job now: if that has stages, they become the worker's
 * placement (stages/placement.c). */
int stages_take_over(struct worker *w, struct err *err);

#endif
