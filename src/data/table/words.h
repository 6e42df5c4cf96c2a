/* SPDX-License-Identifier: Apache-2.0 */
/* A set of words: those of one column of a table. */
#ifndef EBSP_DATA_TABLE_WORDS_H
#define EBSP_DATA_TABLE_WORDS_H

#include <stddef.h>
#include <stdint.h>

struct err;

struct words {
    char **text;      /* in the order in which they came, or sorted */
    uint32_t *length; /* of each */
    size_t n, cap;
    uint32_t *slot; /* by hash: number of the word + 1, 0: free */
    size_t n_slots;
};

uint64_t words_hash(const char *s, size_t n);
void words_release(struct words *w);
/* Returns the index of a word, or -1 if it is not in the set. */
int words_find(const struct words *w, const char *s, size_t n);
/* Returns the index of a word, and adds it if it is new; -1: no memory. */
int words_add(struct words *w, const char *s, size_t n, struct err *err);
/* Sorts the words by their bytes, or with `by_value` as whole numbers. */
void words_sort(struct words *w, int by_value);

#endif
