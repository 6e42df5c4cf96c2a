/* SPDX-License-Identifier: Apache-2.0 */
/* The numbers of a tensor in a foreign file, as float32. */
#ifndef EBSP_CORE_LEDGER_INIT_NUMBERS_H
#define EBSP_CORE_LEDGER_INIT_NUMBERS_H

#include "nn/tensors_list.h"

/* Reads the `count` numbers of x.  If `to` is NULL, it only checks type and
 * size.  Errors name the tensor as `name`; NaN and infinity are ERR_CONFIG. */
int init_numbers_read(const struct tensors_list *l,
                      const struct stored_tensor *x, const char *name,
                      size_t count, float *to, struct err *err);

#endif
