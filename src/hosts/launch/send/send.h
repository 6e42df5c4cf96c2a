/* SPDX-License-Identifier: Apache-2.0 */
/* Copies a folder to a host, for --send.  A sender here runs ssh, which runs a
 * receiver there.  After the receiver's greeting (wire/join.h) they exchange
 * blocks, each a length in four bytes and so many bytes:
 *
 *   sender                          receiver
 *   the request               --->
 *   the manifest              --->
 *                             <-->  questions about the owners of the copies
 *                             <---  the copy that it has chosen
 *                             <---  an enum send_answer for each file
 *   each wanted file          --->  in blocks, and then an empty one
 *
 * A run whose copy lacks the files of its earlier sessions first sends these in
 * the same way, with a manifest of their own.
 *
 * So no name travels from the host to the sender.  launch/send/copy.h explains
 * the copies, and launch/send/fetch.h is the way back. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_SEND_H
#define EBSP_HOSTS_LAUNCH_SEND_SEND_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;
struct send_file;

/* The most bytes of a file in one block. */
#define SEND_BLOCK ((size_t)256 << 10)

enum send_answer {
    SEND_EQUAL,
    SEND_WANTED,
    SEND_KEPT /* the host has another one, which was not sent to it */
};

/* The choice of a receiver is one of these bytes, and the copy's number. */
enum send_choice {
    SEND_ORIGINAL, /* the host shares the very folder that is sent */
    SEND_OWN,      /* the copy is as the run has left it */
    SEND_OTHER
};
/* Begins the line of the sender's standard output that has that number. */
#define SEND_COPY "ebsp-copy "

/* ---- limit.c ------------------------------------------------------------- */

#define SEND_DEFAULT_LIMIT  "2GB"
#define FETCH_DEFAULT_LIMIT "1TB"
#define SEND_DEFAULT_FILES  100000
#define SEND_MAX_FILES      1000000 /* that a limit may allow */

/* How much may go to one host, or come from it. */
struct send_limit {
    uint64_t bytes, files;
};

/* Reads "20GB" or "20GB:500000".  ERR_USAGE. */
int send_limit_parse(struct send_limit *to, const char *text, struct err *err);
/* Returns the bytes that files may take on the disk of an open folder.  A
 * little of it is left to other programs. */
uint64_t send_get_room(int folder);

/* ---- names.c ------------------------------------------------------------- */

/* Names of files for a message: "a, b, c and 7 more". */
struct send_names {
    char text[320];
    size_t len; /* without the number of the others */
    size_t n;
};

void send_names_add(struct send_names *to, const char *name);

/* ---- git.c --------------------------------------------------------------- */

/* Appends the names below `dir` that git does not ignore, each with a zero
 * behind it.  The folder need not be a repository.  Some of the names may not
 * exist, and that of a repository inside it stands for all its files. */
int send_ask_git(const char *dir, struct buf *names, struct err *err);
/* Likewise the names that it ignores; that of a folder ends in a slash. */
int send_ask_ignored(const char *dir, struct buf *names, struct err *err);

/* ---- outputs.c ----------------------------------------------------------- */

struct stat;

struct send_span {
    int64_t first_ns, last_ns; /* of clock_real_ns */
};

/* The files in the folder "runs" that were written while one of its runs
 * lasted, and that no word of the command names. */
struct send_outputs {
    const char *folder;         /* its real path; NULL: there are no files */
    const char *const *command; /* ended by NULL */
    struct send_span *run;      /* [n_runs] */
    size_t n_runs;
};

/* Finds the runs, once the first two fields are set. */
int send_outputs_load(struct send_outputs *o, struct err *err);
bool send_outputs_have(const struct send_outputs *o, const char *path,
                       const struct stat *st);
void send_outputs_release(struct send_outputs *o);

/* ---- list.c -------------------------------------------------------------- */

#define SEND_MAX_PATHS 32

/* The folders and files of --send.  All are absolute, without a slash at their
 * end.  Of the first one, and of repositories, git's rules choose the files.
 * The others are sent whole. */
struct send_paths {
    char top[PATH_MAX]; /* holds them all; "" is the root */
    char v[SEND_MAX_PATHS][PATH_MAX];
    size_t n;
};

/* Appends their manifest, relative to `top`, as a block.  ERR_CONFIG, before
 * any file is read, if they exceed the limit.  The outputs in the first one
 * stay here.  Adds to `left_out` what a program may miss on a host. */
int send_list(const struct send_paths *paths,
              const struct send_outputs *outputs, struct send_limit limit,
              struct buf *to, struct send_names *left_out, struct err *err);
/* Returns the path from which a listed file is read; free it with mem_free.
 * NULL: out of memory. */
char *send_get_source(const char *dir, const char *name);
/* Is the folder, the first n bytes of `path`, made by a tool for this machine
 * only?  Such are run directories, the folders of benchmarks, and environments
 * of Python. */
bool send_is_private_folder(const char *path, size_t n);

/* ---- block.c ------------------------------------------------------------- */

int send_write_block(int fd, const void *bytes, size_t n, struct err *err);
/* Replaces the content of `to`; a block above to->max is an error. */
int send_read_block(int fd, struct buf *to, struct err *err);
/* From now on both fail when a descriptor that does not block has stood still
 * for so long; 0: never.  A host waits longer than ssh does (launch/ssh.c), so
 * a transfer that it gives up has been begun again. */
void send_set_patience(int seconds);
#define SEND_PATIENCE_S 80

/* ---- content.c ----------------------------------------------------------- */

/* Returns 0, or -1 to end the reading. */
typedef int send_block_fn(void *ctx, const void *bytes, size_t n);
/* Passes on the blocks of a regular file.  `dir` and `path` are as for openat.
 * A failure of `take` sets no error. */
int send_read_content(int dir, const char *path, send_block_fn *take, void *ctx,
                      struct err *err);
/* Sets size and hash of *to from such a file. */
int send_hash_content(int dir, const char *path, struct send_file *to,
                      struct err *err);
/* A block of zeros becomes a hole, so a sparse file stays small. */
int send_append_content(int fd, const char *block, size_t n, struct err *err);
/* Appends such a file, and sets size and hash. */
int send_copy_content(int dir, const char *path, int fd, struct send_file *to);
/* Appends the blocks from `in` up to an empty one, and sets size and hash. */
int send_receive_content(int in, int fd, struct send_file *to, struct err *err);

/* ---- sender.c, receiver.c ------------------------------------------------ */

/* Passes the receiver's greeting on to standard output, and then reads the
 * request and the block of send_list from standard input.  *status is that of
 * waitpid for ssh: a failure of the receiver shows there. */
int send_run_sender(const char *dir, const char *const *ssh, int *status,
                    struct err *err);
/* Reads blocks from `in` and answers on `out`. */
int send_run_receiver(int in, int out, struct err *err);

#endif
