/* SPDX-License-Identifier: Apache-2.0 */
/* Matches the tensors of a foreign file with those of a network by name. A
 * prefix that the names in the file have in common ("model.", "module.") is
 * skipped. */
#ifndef EBSP_CORE_LEDGER_INIT_MATCH_H
#define EBSP_CORE_LEDGER_INIT_MATCH_H

#include "nn/segment.h"
#include "nn/tensors_list.h"

struct err;

/* of[i] is the tensor for segment i, of whatever shape; NULL: there is none. */
int init_match(const struct segtab *t, const struct stored_tensor *file,
               size_t n, const struct stored_tensor **of, struct err *err);
bool init_match_shape(const struct segment *s, const struct stored_tensor *x);
/* The segments of a layer follow each other: returns the end of those of the
 * layer that segment i belongs to; *len is the length of its name. */
size_t init_match_layer(const struct segtab *t, size_t i, size_t *len);

#endif
