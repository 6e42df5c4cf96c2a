/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a process go on while nobody reads its output, as behind "| less" or
 * after Ctrl-S.  What cannot be written yet waits in memory, and beyond a
 * megabyte in a file without a name in $TMPDIR or /var/tmp.  If that has no
 * room either, a line in the output says how much is left out. */
#ifndef EBSP_BASE_OS_SPOOL_H
#define EBSP_BASE_OS_SPOOL_H

#include <stdio.h>

/* Replaces stdout and stderr, unless they are regular files.  It starts
 * threads, so a child of fork must not print to them. */
void spool_begin(void);
/* Waits until all is written, and puts the old streams back.  They have the
 * error of a write that has failed. */
void spool_end(void);
/* Like fileno, but also for a stream that was replaced. */
int spool_get_fd(FILE *f);

#endif
