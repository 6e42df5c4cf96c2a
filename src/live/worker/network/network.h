/* SPDX-License-Identifier: Apache-2.0 */
/* The entries of the built-in network's table that the engine of a job with
 * "models" has, too.  Those that concern an order work on w->model, and the
 * others on all models. */
#ifndef EBSP_LIVE_WORKER_NETWORK_NETWORK_H
#define EBSP_LIVE_WORKER_NETWORK_NETWORK_H

#include "live/worker/worker_impl.h"

/* clang-format off */
#define WORKER_NETWORK_COMMON_OPS \
    .frames = worker_network_frames, \
    .init = worker_network_init, \
    .on_connected = worker_network_on_connected, \
    .is_busy = worker_network_is_busy, \
    .order = worker_network_order, \
    .go_ahead = worker_network_go_ahead, \
    .feed = worker_network_feed, \
    .end_feed = worker_network_end_feed, \
    .emulate = worker_network_emulate, \
    .close = worker_network_close, \
    .stop = worker_network_stop
/* clang-format on */

extern const struct worker_frame worker_network_frames[];
int worker_network_init(struct worker *w, struct err *err);
void worker_network_on_connected(struct worker *w);
bool worker_network_is_busy(const struct worker *w);
void worker_network_order(struct worker *w, const struct msg_order *o,
                          size_t have);
bool worker_network_go_ahead(struct worker *w);
void worker_network_feed(struct worker *w, size_t have);
void worker_network_end_feed(struct worker *w);
int worker_network_emulate(struct worker *w, struct err *err);
void worker_network_close(struct worker *w);
bool worker_network_stop(struct worker *w);
void worker_network_release(struct worker *w, struct err *failure);

#endif
