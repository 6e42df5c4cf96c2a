/* SPDX-License-Identifier: Apache-2.0 */
/* Settings for some workers: "WHO:WHAT;WHO:WHAT;...", where WHO is "all", a
 * rank or a range of ranks "2-5".  The last entry for a worker counts. */
#ifndef EBSP_CORE_SPEED_RANKED_H
#define EBSP_CORE_SPEED_RANKED_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* Every rank is below this number. */
#define RANKED_MAX_WORKERS 65536

struct ranked {
    bool has_who;         /* false: "WHAT" alone applies to all */
    uint32_t first, last; /* for all: last is UINT32_MAX */
    const char *what;     /* not ended by a zero */
    size_t len;
};

/* 1: the next entry, *at is behind it; 0: the end; -1: ERR_USAGE.  ':' and ';'
 * within parentheses belong to WHAT. */
int ranked_next(const char **at, struct ranked *entry, struct err *err);
/* ERR_USAGE if a well-formed text, which may be NULL, names a rank that n
 * workers do not have. */
int ranked_check(const char *spec, uint32_t n, struct err *err);

/* The entry of a text that applies to each rank. */
struct ranked_index;

/* Appends the entries of `spec` to those of `old` (may be NULL), and drops
 * entries that apply to no worker.  Both texts are well-formed; *text
 * (mem_free) is NULL when no entry is left.  ERR_NOMEM. */
int ranked_join(const char *old, const char *spec, char **text,
                struct ranked_index **index, struct err *err);
void ranked_index_free(struct ranked_index *x);
/* WHAT of the entry of `text` for a rank, as a new string (mem_free).  NULL: no
 * entry, or out of memory if err is set. */
char *ranked_find(const struct ranked_index *x, const char *text, uint32_t rank,
                  struct err *err);

#endif
