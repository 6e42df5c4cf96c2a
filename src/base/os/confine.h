/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a thread away from the files of its user, by Landlock (Linux 5.13).
 * The kernel checks where a file really is, so neither ".." nor a symbolic link
 * leads out. */
#ifndef EBSP_BASE_OS_CONFINE_H
#define EBSP_BASE_OS_CONFINE_H

struct err;

/* From now on this thread, and those that it starts, can open only what is
 * below the two folders, and change only what is below the second one.  Other
 * threads stay free.  ERR_SYS if the kernel cannot do that. */
int confine_thread(const char *readable, const char *writable, struct err *err);

#endif
