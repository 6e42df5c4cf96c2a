/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out quickly whether this host can connect to the coordinator, before a
 * program is started or data is read.  If it cannot, the launcher starts the
 * process again, in a tunnel (launch/session/relay.h). */
#ifndef EBSP_LIVE_WORKER_KNOCK_H
#define EBSP_LIVE_WORKER_KNOCK_H

struct join;

/* Does nothing unless the join asks for it.  Ends the process with the status
 * JOIN_UNREACHED unless the coordinator answers and proves the key. */
void worker_knock(const struct join *j);

#endif
