/* SPDX-License-Identifier: Apache-2.0 */
/* Follows the event stream of a running run, line by line as it grows. */
#ifndef EBSP_CORE_RUNDIR_FOLLOW_H
#define EBSP_CORE_RUNDIR_FOLLOW_H

#include "base/buf.h"
#include "core/rundir/event.h"

struct err;

struct follow {
    char *path;
    int fd;       /* -1: the file does not exist yet */
    int watch;    /* readable when the file has grown; -1: poll the file */
    int64_t read; /* bytes of the complete lines returned so far */
    struct buf chunk;
    size_t at;  /* position in chunk */
    int number; /* of the last line returned */
    struct json_doc doc;
};

/* run: the directory, which need not exist yet. */
int follow_init(struct follow *f, const char *run, struct err *err);
void follow_release(struct follow *f);
/* Call it before the first event: skips the first n bytes, and the rest of the
 * line in which they end. */
int follow_skip(struct follow *f, int64_t n, struct err *err);
/* 1: the next event, valid until the next call; 0: none yet; -1: error.  Skips
 * an incomplete line, which may still grow, or be removed when the run is
 * resumed. */
int follow_next(struct follow *f, struct event *e, struct err *err);

#endif
