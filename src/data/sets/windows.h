/* SPDX-License-Identifier: Apache-2.0 */
/* The samples of a text.  A data set of DATA_TOKENS stores one run of tokens
 * for training and one for testing, whatever the context of the network is; at
 * first its "samples" are single tokens.  windows_cut lays windows over them. A
 * window of T tokens has the tokens that follow each of them as its labels. */
#ifndef EBSP_DATA_SETS_WINDOWS_H
#define EBSP_DATA_SETS_WINDOWS_H

#include "data/sets/dataset.h"

/* 1, 2 or 4: the fewest that hold each of the n_classes tokens. */
size_t windows_token_bytes(const struct dataset *d);
/* Token i of a split. */
uint32_t windows_get_token(const struct dataset *d, const struct data_split *s,
                           size_t i);
/* Are all stored tokens below n? */
bool windows_are_below(const struct dataset *d, int64_t n);
/* Stores n tokens at `to`, from its token `at` on. */
void windows_put_tokens(const struct dataset *d, void *to, size_t at,
                        const uint32_t *token, size_t n);

/* Makes windows of d->shape the samples, by the keys of `data`.  The last
 * `share` of the training tokens is for validation.  Windows for testing and
 * validation follow each other.  Those for training are spread evenly over the
 * text. */
int windows_cut(struct dataset *d, const struct jcur *data, double share,
                struct err *err);

/* Copies window i of a split.  A random `shift` moves it by less than the
 * distance to the next one, so that a text is cut elsewhere in each epoch. */
void windows_load(const struct dataset *d, const struct data_split *s, size_t i,
                  uint64_t shift, int32_t *token, int32_t *label);

#endif
