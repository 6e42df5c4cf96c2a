/* SPDX-License-Identifier: Apache-2.0 */
/* The file "journal" of a run directory.  Only the run's program knows what its
 * bytes mean (ebsp_write_journal).  It is made by the first write. */
#ifndef EBSP_CORE_RUNDIR_JOURNAL_H
#define EBSP_CORE_RUNDIR_JOURNAL_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* All zero but `run`: the file is not open yet. */
struct journal {
    const char *run; /* borrowed */
    bool is_open;
    int fd;
    uint64_t size;
};

/* Cuts the journal to `offset`, and appends n bytes.  It does nothing for an
 * offset beyond the end, or bytes past EBSP_JOURNAL_LIMIT.  If the bytes cannot
 * be written, the journal ends at `offset`. */
int journal_write(struct journal *j, uint64_t offset, const void *bytes,
                  size_t n, struct err *err);
/* Reads at most *n bytes, and sets *n to their number: 0 at the end. */
int journal_read(struct journal *j, uint64_t offset, void *to, size_t *n,
                 struct err *err);
void journal_close(struct journal *j);

/* Brings what was written so far onto the disk.  Any thread may call it. */
void journal_sync(const char *run);

#endif
