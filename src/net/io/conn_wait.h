/* SPDX-License-Identifier: Apache-2.0 */
/* What a connection knows and tells of a long wait. */
#ifndef EBSP_NET_IO_CONN_WAIT_H
#define EBSP_NET_IO_CONN_WAIT_H

#include "net/wire/msg_wait.h"

struct conn;

/* Returns the head of the frame whose bulk has been arriving for more than a
 * second, with the bytes so far; or NULL. */
const struct frame_head *conn_get_slow_frame(const struct conn *c,
                                             uint64_t *done);
/* Returns how many of the n items in that bulk have arrived; 0 without one. */
uint64_t conn_count_arrived(const struct conn *c, uint64_t n);
/* Has TCP been sending the same packet again for some seconds? */
bool conn_resends_in_vain(const struct conn *c);
/* c may be NULL. */
void conn_tell_wait(struct conn *c, const struct msg_wait *m);

#endif
