/* SPDX-License-Identifier: Apache-2.0 */
/* A temporary folder for a user's program, which is removed however the program
 * ends.  The program makes it when it needs it (python/ebsp/_output).
 *
 * The file "links" in it may list symbolic links to remove, too.  Each entry is
 * "INODE MTIME_NS PATH" and a null byte.  A link is removed only if it still
 * has that inode and time. */
#ifndef EBSP_HOSTS_LAUNCH_SCRATCH_H
#define EBSP_HOSTS_LAUNCH_SCRATCH_H

struct err;

/* Chooses the folder's name, and puts it into the environment. */
int scratch_choose(struct err *err);
/* Call it only after scratch_choose, when the program has ended. */
void scratch_clear(void);

#endif
