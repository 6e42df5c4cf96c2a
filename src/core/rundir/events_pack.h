/* SPDX-License-Identifier: Apache-2.0 */
/* Moves the events of a long run from events.jsonl into events.pack, which is a
 * row of compressed blocks (events_block.h).
 *
 * A thread appends the blocks.  Then a new events.jsonl replaces the old one,
 * with the events that have come meanwhile.  Its first line says how much of
 * events.pack counts, so the stream is whole at every moment, for a reader and
 * after a crash. */
#ifndef EBSP_CORE_RUNDIR_EVENTS_PACK_H
#define EBSP_CORE_RUNDIR_EVENTS_PACK_H

#include <stdint.h>

struct err;
struct events_packer;

/* What that first line says.  All is 0 for a file without it. */
struct events_packed {
    int64_t text;   /* bytes of the stream that are packed */
    int64_t stored; /* bytes of events.pack that hold them */
    int64_t line;   /* bytes of the line, which is no part of the stream */
};

/* `fd` is the events.jsonl at `path`. */
int events_packed_read(struct events_packed *p, int fd, const char *path,
                       struct err *err);
/* The path of the events.pack beside it; free it with mem_free. */
char *events_pack_find(const char *path);
/* The size at which events.jsonl is packed.  EBSP_TEST_PACK=BYTES sets it. */
int64_t events_pack_get_limit(void);

/* Begins to pack the first `end` bytes of the file, which end with a line.
 * `fd` and `path` must outlive the packer.  NULL: it has failed. */
struct events_packer *events_packer_new(int fd, const char *path, int64_t end);
bool events_packer_is_done(const struct events_packer *p);
/* Frees the packer.  If it was done, this replaces the file, and returns the
 * descriptor of the new one, which is locked.  Otherwise, and after any
 * failure, it returns -1, and the events stay where they are. */
int events_packer_finish(struct events_packer *p);

#endif
