/* SPDX-License-Identifier: Apache-2.0 */
/* Addresses of sockets, as text and as structs for libuv. */
#ifndef EBSP_NET_IO_ADDR_H
#define EBSP_NET_IO_ADDR_H

#include "net/io/conn.h"

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct err;

#define ADDR_CAP 64 /* "[::1]:4711" */

/* Numeric, or "localhost", which is 127.0.0.1.  Returns false for anything
 * else. */
bool addr_parse(struct sockaddr_storage *to, const char *host, uint16_t port);
/* Is it numeric, and neither of the loopback nor a wildcard? */
bool addr_is_external(const char *host);
/* ERR_CONFIG unless `how` allows frames to and from this address. */
int addr_check(const struct sockaddr_storage *a, struct io_security how,
               struct err *err);
void addr_format(char to[ADDR_CAP], const struct sockaddr_storage *a);
uint16_t addr_port(const struct sockaddr_storage *a);

#endif
