/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a program on a host find the folders of --send by the names that they
 * have on the user's machine.  The copy mirrors the folder that holds them all,
 * so a relative path needs no help.
 *
 * `copy` is an object with these keys:
 *
 *   path    the copy on this host
 *   top     the folder of the user's machine that it mirrors; "" is the root
 *   names   absolute paths of the user's machine, each with its place below the
 *           copy, which is "" or begins with a slash
 *   links   likewise, the names that get a symbolic link; they may begin with ~
 */
#ifndef EBSP_CORE_JOB_ENV_COPY_H
#define EBSP_CORE_JOB_ENV_COPY_H

#include "base/json.h"

struct buf;

/* Makes the links where this user may.  A name that the host uses for something
 * of its own adds a line to `notes`. */
void env_copy_link(const json_t *copy, struct buf *notes);
/* Removes those of earlier runs whose targets have left their copies. */
void env_copy_drop_dead_links(void);
/* Sets EBSP_COPY and EBSP_COPY_OF to `path` and `top`. */
void env_copy_export(const json_t *copy);
/* Returns the word of a command, or the value of a variable, for this host.  An
 * absolute path, also behind "=", moves into the copy if that has more of it
 * than the host.  A new text is kept in the array `owner`.  `copy` may be NULL.
 */
const char *env_copy_move(const json_t *copy, const char *word, json_t *owner);

#endif
