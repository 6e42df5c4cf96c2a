/* SPDX-License-Identifier: Apache-2.0 */
/* Range expressions, the short form in which schedulers write lists of nodes:
 * "node[01-03,07]" is node01, node02, node03 and node07; "rack[1-2]n[1-4]" is
 * eight nodes, the last range counting fastest. */
#ifndef EBSP_HOSTS_LAUNCH_EXPAND_H
#define EBSP_HOSTS_LAUNCH_EXPAND_H

#include <stddef.h>
#include <stdint.h>

struct err;

#define EXPAND_MAX_RANGES 4

/* One pair of brackets, and the current position in it. */
struct expand_range {
    const char *open, *close; /* the brackets */
    const char *rest;         /* after the current "01-03" */
    uint32_t now, last;       /* of the current "01-03" */
    int width;                /* digits with leading zeros; or 0 */
};

struct expand {
    const char *text; /* borrowed */
    size_t len;
    struct expand_range range[EXPAND_MAX_RANGES];
    size_t n_ranges;
    bool done;
};

/* Starts at the first name of one expression (no commas outside of brackets).
 * Text without brackets is one name, and so is an IPv6 address in them.
 * ERR_CONFIG when a range is wrong; nothing is allocated. */
int expand_start(struct expand *e, const char *text, size_t len,
                 struct err *err);
/* Before the first expand_next: are there more names than `limit`? */
bool expand_exceeds(const struct expand *e, uint32_t limit);
/* Writes the next name, cut if `cap` is too small; false after the last. */
bool expand_next(struct expand *e, char *name, size_t cap);

/* Returns the length of the first expression of a list: up to a comma or blank
 * outside of brackets, or to the end. */
size_t expand_span(const char *list, size_t len);

#endif
