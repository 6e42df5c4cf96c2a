/* SPDX-License-Identifier: Apache-2.0 */
/* The lines of an event stream, from events.pack and then from events.jsonl
 * (events_pack.h), also while the run writes and packs them.  Offsets count the
 * bytes of the whole stream, as if nothing were packed. */
#ifndef EBSP_CORE_RUNDIR_EVENTS_LINES_H
#define EBSP_CORE_RUNDIR_EVENTS_LINES_H

#include "base/buf.h"
#include "core/rundir/events_pack.h"

struct events_lines {
    int64_t offset; /* of the next line */
    /* The rest is private, but `packed` may be read. */
    const char *path; /* NULL: closed */
    int fd;
    bool is_pipe;
    struct events_packed packed;
    struct buf chunk; /* has the next line at `at`, or a beginning of it */
    size_t at;
    struct {
        char *path; /* NULL: not opened yet */
        int fd;
        struct buf text; /* of one block, or empty */
        int64_t offset;  /* of that text */
        int64_t next;    /* position of the following block in the file */
    } pack;
};

/* `path` is that of events.jsonl, and must outlive the reader. */
int events_lines_open(struct events_lines *l, const char *path,
                      struct err *err);
/* Is fine for a zeroed struct, too. */
void events_lines_close(struct events_lines *l);
/* 1: the next line with its newline, valid until the next call; 0: there is no
 * complete one yet; -1: error.  An incomplete line may still grow, or be
 * removed when the run is resumed. */
int events_lines_next(struct events_lines *l, const char **line, size_t *n,
                      struct err *err);
/* Goes on with the first line that begins at `offset` or later. */
int events_lines_seek(struct events_lines *l, int64_t offset, struct err *err);
/* The bytes that the stream has now; 0 for a pipe, or after an error. */
int64_t events_lines_measure(struct events_lines *l);

#endif
