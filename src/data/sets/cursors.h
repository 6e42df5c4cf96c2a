/* SPDX-License-Identifier: Apache-2.0 */
/* A set of cursors in the order (shard, epoch, first).  All operations take
 * O(log n) expected time: a treap (Seidel, Aragon 1996) whose priorities are
 * hashes of the keys, so that equal sets have equal trees. */
#ifndef EBSP_DATA_SETS_CURSORS_H
#define EBSP_DATA_SETS_CURSORS_H

#include "data/sets/assign.h"

struct cursor_node {
    struct data_cursor c;
    uint64_t priority;
    uint32_t left, right; /* indices into node[]; 0: none */
};

/* All zero: an empty set. */
struct cursors {
    struct cursor_node *node; /* node[0] is unused */
    size_t cap;
    uint32_t root, spare; /* spare: head of the free list, linked by `left` */
    size_t n;
};

void cursors_release(struct cursors *s);
void cursors_clear(struct cursors *s);
/* Makes room for one more cursor: the next cursors_add cannot fail.  False: no
 * memory. */
bool cursors_reserve(struct cursors *s);
/* Adds a cursor whose key is not in the set.  False: no memory. */
bool cursors_add(struct cursors *s, const struct data_cursor *c);
/* False: no cursor has this key. */
bool cursors_remove(struct cursors *s, const struct data_cursor *key);
/* The first cursor at or after the key, or NULL.  Valid until the set
 * changes. */
const struct data_cursor *cursors_from(const struct cursors *s, uint32_t shard,
                                       uint32_t epoch, uint64_t first);

#endif
