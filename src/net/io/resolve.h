/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the addresses of a host by its name. */
#ifndef EBSP_NET_IO_RESOLVE_H
#define EBSP_NET_IO_RESOLVE_H

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct err;

#define RESOLVE_MAX 8 /* addresses; others are ignored */

/* n > 0 addresses in the order of getaddrinfo(3), or none and the reason. */
typedef void resolve_fn(void *ctx, const struct sockaddr_storage *a, size_t n,
                        const struct err *why);
/* Calls `on_found` once, later, from the loop, after timeout_ms at the latest.
 * The system's resolver cannot be interrupted: the loop stays alive until it
 * returns. */
int resolve_start(uv_loop_t *loop, const char *host, uint16_t port,
                  int64_t timeout_ms, resolve_fn *on_found, void *ctx,
                  struct err *err);

#endif
