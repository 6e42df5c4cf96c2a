/* SPDX-License-Identifier: Apache-2.0 */
/* How a worker listens for other workers, and with which key it calls them. */
#ifndef EBSP_LIVE_WORKER_CONTACT_H
#define EBSP_LIVE_WORKER_CONTACT_H

#include "net/io/conn.h"
#include "net/wire/join.h"

/* Listens on any port, so that others find this worker at the address `at`.
 * up: its connection to the coordinator. */
struct listener *contact_listen(uv_loop_t *loop, const struct join *j,
                                const struct conn *up,
                                const struct msg_address *at,
                                const struct listener_handlers *h, void *ctx,
                                struct err *err);
/* ticket: for the listener of a joiner's worker; else NULL.  The result borrows
 * from all arguments. */
struct conn_request contact_make_request(const struct join *j,
                                         const struct msg_address *to,
                                         const uint8_t *ticket,
                                         int64_t timeout_ms);

#endif
