/* SPDX-License-Identifier: Apache-2.0 */
/* Asks the user's login shell.  A command of ssh often has a shorter PATH,
 * because start-up files return early in a shell that is not interactive. */
#ifndef EBSP_BASE_OS_LOGIN_H
#define EBSP_BASE_OS_LOGIN_H

#include <limits.h>

/* Writes the path at which that shell finds a command.  It takes 20 seconds at
 * most. */
bool login_find_command(const char *name, char path[PATH_MAX]);

#endif
