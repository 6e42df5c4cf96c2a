/* SPDX-License-Identifier: Apache-2.0 */
/* Metrics over HTTP: GET /metrics and nothing else.  No other folder uses
 * libmicrohttpd.
 *
 * Every client that can reach the port is answered.  A request has HTTP_MEMORY
 * bytes, its head and the answer's head together, and HTTP_IDLE_S seconds of
 * silence.  There are at most HTTP_PEERS connections; one more closes the
 * oldest, so that slow clients do not keep others out.  One request per
 * connection. */
#ifndef EBSP_LIVE_METRICS_HTTP_H
#define EBSP_LIVE_METRICS_HTTP_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;
struct http;

#define HTTP_MEMORY     8192
#define HTTP_IDLE_S     5
#define HTTP_PEERS      16
#define HTTP_MAX_ANSWER ((size_t)64 << 20)

/* Opens a listening socket on an address: numeric, or "localhost".  Port 0:
 * any. -1: ERR_USAGE for an invalid address, or ERR_SYS. */
int http_listen(const char *address, uint16_t port, struct err *err);
/* Writes the URL of such a socket: "http://127.0.0.1:9100/metrics". */
void http_url(int fd, char *to, size_t cap);
uint16_t http_get_port(int fd);

/* Returns whether only this machine can reach the socket: it is on the
 * loopback. */
bool http_is_local(int fd);

/* Appends the body of the answer; called in the server's thread. */
typedef void http_fn(void *ctx, struct buf *to);

/* Serves with one thread of its own.  Takes ownership of the socket, also after
 * a failure. */
struct http *http_new(int fd, const char *content_type, http_fn *fn, void *ctx,
                      struct err *err);
/* Ends the thread; unfinished answers are cut off.  NULL is fine. */
void http_free(struct http *h);

#endif
