/* SPDX-License-Identifier: Apache-2.0 */
/* Counts how many floats of each tensor, from its beginning, have come to some
 * stage of an exchange: they are written, sent or added up. */
#ifndef EBSP_CORE_SUM_PREFIXES_H
#define EBSP_CORE_SUM_PREFIXES_H

#include "nn/range.h"

struct prefixes {
    const struct segtab *t; /* borrowed */
    size_t *count;          /* [tensors] */
    size_t *total; /* of the counts in each group of neighbouring tensors */
    bool has_any;  /* some count is above 0 */
};

int prefixes_init(struct prefixes *p, const struct segtab *t, struct err *err);
/* Both accept a struct of zeros. */
void prefixes_release(struct prefixes *p);
void prefixes_clear(struct prefixes *p);

/* Raises the prefix of a tensor to `count` floats, or to all of it if it has
 * fewer. */
void prefixes_raise(struct prefixes *p, size_t tensor, uint64_t count);

/* Returns the first tensor from `from` on whose prefix in `p` is longer than in
 * `behind`, or the number of tensors.  It skips whole groups, and may miss one
 * if `behind` has a longer prefix anywhere. */
size_t prefixes_find_ahead(const struct prefixes *p,
                           const struct prefixes *behind, size_t from);

#endif
