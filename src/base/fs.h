/* SPDX-License-Identifier: Apache-2.0 */
/* Files, read and written as a whole. */
#ifndef EBSP_BASE_FS_H
#define EBSP_BASE_FS_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct buf;

/* Appends the file to `to`; larger than to->max is an error. */
int fs_read(const char *path, struct buf *to, struct err *err);
/* Like fs_read, but only for regular files, so it never blocks on a pipe. */
int fs_read_regular(const char *path, struct buf *to, struct err *err);
/* Replaces the file atomically: temporary file beside it, fsync, rename, fsync
 * of the folder.  On failure it removes the temporary file. */
int fs_write(const char *path, const void *data, size_t n, struct err *err);
/* Like fs_write, but from its first byte on only the owner can read the file.
 */
int fs_write_secret(const char *path, const void *data, size_t n,
                    struct err *err);
/* fs_write_parts is fs_write for n parts, written one after the other. */
struct fs_part {
    const void *data;
    size_t n_bytes;
};
int fs_write_parts(const char *path, const struct fs_part *part, size_t n,
                   struct err *err);
/* This one adds the bytes to a counter that another thread may read. */
int fs_write_counted(const char *path, const struct fs_part *part, size_t n,
                     _Atomic uint64_t *n_written, struct err *err);
/* Writes all n bytes to a descriptor. */
int fs_write_all(int fd, const void *data, size_t n, struct err *err);
/* Tries to lock an open file (flock(2)) without waiting; closing the descriptor
 * releases the lock.  Some network file systems have no locks (Lustre without
 * -o flock): that is no error, and the caller continues without one. */
enum fs_lock { FS_LOCKED, FS_LOCKED_BY_OTHER, FS_HAS_NO_LOCKS };
int fs_lock(int fd, const char *path, enum fs_lock *result, struct err *err);
/* Makes one folder or, with parents, the whole path; existing folders are
 * fine. */
int fs_mkdir(const char *path, bool parents, struct err *err);
int fs_sync_dir(const char *path, struct err *err);
/* Removes a file or a folder with everything in it; links are not followed.
 * Absent is fine. */
int fs_remove(const char *path, struct err *err);
bool fs_exists(const char *path);
/* Does the folder have a file or folder of this name? */
bool fs_has(const char *dir, const char *name);
bool fs_is_dir(const char *path);
/* Is the path this folder, or below it?  Only their texts are compared. */
bool fs_is_below(const char *folder, const char *path);
/* When a file of the folder was made, by clock_real_ns; 0: the file system does
 * not know. */
int64_t fs_get_birth_ns(const char *dir, const char *name);
int fs_size(const char *path, uint64_t *n_bytes, struct err *err);
/* Bytes that an ordinary user can still write to this file system. */
int fs_space(const char *path, uint64_t *n_bytes, struct err *err);
/* Expands a path that a user has typed: a leading "~/" (or "~" alone) is the
 * home folder of the user of this process.  Free it with mem_free.  NULL: out
 * of memory. */
char *fs_home(const char *path);
/* "dir/name" (name alone when it is absolute, begins with "~/" or dir is "");
 * free with mem_free.  NULL when out of memory. */
char *fs_join(const char *dir, const char *name);
/* The folder of this program's executable; free it with mem_free. */
char *fs_exe_dir(void);
/* Names in a folder, sorted, without . and ..; free with fs_names_free. */
int fs_list(const char *path, char ***names, size_t *n, struct err *err);
void fs_names_free(char **names, size_t n);

#endif
