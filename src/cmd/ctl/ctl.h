/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by ctl.c (requests), follow.c (waiting) and status.c (printing). */
#ifndef EBSP_CMD_CTL_CTL_H
#define EBSP_CMD_CTL_CTL_H

#include "base/json.h"

#include <stdio.h>

/* Prints the answer to "status" as tables; "-" for what it lacks. */
void ctl_print_status(FILE *to, const json_t *answer);

#define CTL_MAX_ANSWER ((size_t)16 << 20)

struct err;

/* Waits until `fd` has an answer, and prints the progress of the run that
 * listens at `socket`.  Fails if nothing advances for so many seconds. */
int ctl_follow(const char *socket, int fd, double idle_s, struct err *err);

#endif
