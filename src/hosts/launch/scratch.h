/* SPDX-License-Identifier: Apache-2.0 */
/* A temporary folder for a user's program, which is removed however the program
 * ends.  The program makes it when it needs it (python/ebsp/_output).
 *
 * The file "leftovers" in it may list further paths to remove.  Each entry is
 * "INODE MTIME_NS PATH" and a null byte.  A file is removed only if it still
 * has that inode and time, and a folder only if it has that inode and is
 * empty. */
#ifndef EBSP_HOSTS_LAUNCH_SCRATCH_H
#define EBSP_HOSTS_LAUNCH_SCRATCH_H

struct err;

/* Chooses the folder's name, and puts it into the environment. */
int scratch_choose(struct err *err);
/* Call it only after scratch_choose, when the program has ended. */
void scratch_clear(void);

#endif
