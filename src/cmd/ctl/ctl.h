/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by ctl.c (requests) and status.c (printing). */
#ifndef EBSP_CMD_CTL_CTL_H
#define EBSP_CMD_CTL_CTL_H

#include "base/json.h"

#include <stdio.h>

/* Prints the answer to "status" as tables; "-" for what it lacks. */
void ctl_print_status(FILE *to, const json_t *answer);

#endif
