/* SPDX-License-Identifier: Apache-2.0 */
/* The part of an error message that helps with an unknown word. */
#ifndef EBSP_BASE_HINT_H
#define EBSP_BASE_HINT_H

#include <stddef.h>

struct err;

#define HINT_CAP 400

/* ", did you mean "dense"?  (layers: add, dense, relu)": without the question
 * if no name is similar, and with fewer names if they do not fit.  `what` are
 * the names ("layers"); the last name is NULL. */
const char *hint(char to[HINT_CAP], const char *word, const char *what,
                 const char *const *names);

/* The name that `word` probably means, or NULL: a synonym (base/synonym.h),
 * else the most similar name. */
const char *hint_find(const char *word, const char *const *names);

/* ", did you mean "optimizer.lr"?": the paths whose last key `word` means,
 * top-level keys first; "" if there is none except `own`. */
const char *hint_places(char to[HINT_CAP], const char *word, const char *own,
                        const char *const *paths);

/* The row called `word` in a table of n structs of `size` bytes, whose first
 * member is their name.  Else NULL and ERR_USAGE, with a hint; `what` is what a
 * row is ("action"). */
const void *hint_find_row(const char *word, const char *what, const void *rows,
                          size_t n, size_t size, struct err *err);

#endif
