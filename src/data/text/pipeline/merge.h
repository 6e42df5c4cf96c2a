/* SPDX-License-Identifier: Apache-2.0 */
/* Byte-pair encoding of one word (Sennrich et al. 2016): the neighbours whose
 * merge has the lowest rank become one token, until no merge applies. */
#ifndef EBSP_DATA_TEXT_PIPELINE_MERGE_H
#define EBSP_DATA_TEXT_PIPELINE_MERGE_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* A hash table of pairs of tokens. */
struct merges {
    struct merge *slot;
    size_t mask;   /* the number of slots - 1 */
    uint32_t rank; /* of the last merge that was added */
};

/* Makes room for n merges. */
int merges_init(struct merges *m, size_t n, struct err *err);
void merges_release(struct merges *m);
/* Each merge has a higher rank than those before it. */
void merges_add(struct merges *m, uint32_t left, uint32_t right,
                uint32_t result);

/* Merges the *n tokens of a word in place, in a time of O(n log n). */
int merges_apply(const struct merges *m, uint32_t *token, size_t *n,
                 struct err *err);

#endif
