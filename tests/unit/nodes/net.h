/* SPDX-License-Identifier: Apache-2.0 */
/* Connections for sum/node.h whose frames move only when a test says so.  The
 * linker puts them in the place of io/conn.h. */
#ifndef EBSP_TESTS_NODES_NET_H
#define EBSP_TESTS_NODES_NET_H

#include "core/sum/node.h"

/* One direction.  A struct of zeros is open. */
struct conn {
    struct frame *first;
    size_t n_bulk; /* bytes that were sent */
    bool is_closing;
};

/* Gives the oldest borrowed bulk back to its sender.  False: there is none. */
bool net_write(struct conn *c);
/* Hands the body or the bulk of the oldest written frame to the node.  Returns
 * whether there was one.  If the node refuses it, the connection closes. */
bool net_deliver(struct conn *c, uint32_t sender, struct sum_node *to,
                 struct err *err);
/* Loses all frames. */
void net_clear(struct conn *c);

#endif
