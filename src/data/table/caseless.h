/* SPDX-License-Identifier: Apache-2.0 */
/* An index by which a set of words has "red" and "RED" as one.  The set keeps
 * the spelling that came first.  Words such as "NA" are matched only as they
 * are, because the element "Na" is not "no value". */
#ifndef EBSP_DATA_TABLE_CASELESS_H
#define EBSP_DATA_TABLE_CASELESS_H

#include "data/table/cell.h"
#include "data/table/words.h"

#define CASELESS_SHOWN      60 /* bytes of a word in the note */
#define CASELESS_NOTE_CHARS 200

/* A struct that is all zero tells the cases apart, as stored data may. */
struct caseless {
    bool is_on;
    struct words folded; /* in the order of the set */
    /* The first cell that was taken for another spelling, and that spelling. */
    char cell[CASELESS_SHOWN], word[CASELESS_SHOWN];
};

void caseless_release(struct caseless *c);
/* Makes the index anew, after the set was sorted or filled in another way.
 * ERR_CONFIG if two of its words differ only in letter case. */
int caseless_index(struct caseless *c, const struct words *w, struct err *err);
/* These are words_find and words_add for a set with this index. */
int caseless_find(struct caseless *c, const struct words *w,
                  const struct table_cell *cell);
int caseless_add(struct caseless *c, struct words *w,
                 const struct table_cell *cell, struct err *err);
/* Returns a note about the cells that had another spelling, or NULL. */
const char *caseless_tell(const struct caseless *c,
                          char to[CASELESS_NOTE_CHARS]);

#endif
