/* SPDX-License-Identifier: Apache-2.0 */
/* Opens a run to joiners: --invite and --advertise. */
#ifndef EBSP_LIVE_RUN_INVITE_H
#define EBSP_LIVE_RUN_INVITE_H

#include <stdint.h>

struct err;
struct train;

/* Before anything starts: reads the roster of a resumed run, and chooses the
 * address to listen on.  It does nothing for a run that takes no joiners. */
int invite_prepare(struct train *t, struct err *err);
/* Once the run listens on this port: writes the roster into its directory, and
 * the invitation unless the file has one of this run already. */
int invite_begin(struct train *t, const char *run, uint16_t port,
                 struct err *err);

#endif
