/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the address of this machine that another host would connect to. */
#ifndef EBSP_HOSTS_LAUNCH_ROUTE_H
#define EBSP_HOSTS_LAUNCH_ROUTE_H

#include <stddef.h>

struct err;

#define ROUTE_CAP 64 /* a numeric address without brackets */

/* Resolves a name or address and asks the kernel for the source address of
 * packets to it; nothing is sent.  *is_loopback: the host is this machine, by a
 * loopback address.  ERR_CONFIG when the name does not resolve (for ssh it may
 * be an alias), ERR_SYS when there is no route. */
int route_source(const char *address, char source[ROUTE_CAP], bool *is_loopback,
                 struct err *err);

/* Writes the numeric address of a name.  False: it has none but of the
 * loopback. */
bool route_resolve(const char *name, char to[ROUTE_CAP]);

/* Writes the name of the interface, other than the loopback, that has this
 * numeric address.  *is_first: it has no other address before that one. */
bool route_find_interface(const char *address, char to[ROUTE_CAP],
                          bool *is_first);

/* Reads "ADDRESS[:PORT]", numeric, IPv6 in brackets: one address, not the
 * wildcard.  port 0: none given.  ERR_USAGE. */
int route_parse(const char *text, char address[ROUTE_CAP], unsigned *port,
                struct err *err);

/* Tries to listen: ERR_SYS when the address is not this machine's, or another
 * process has the port (0: any). */
int route_try_listen(const char *address, unsigned port, struct err *err);

#endif
