/* SPDX-License-Identifier: Apache-2.0 */
/* The first format of a block, which stored runs have.  Nothing writes it. */
#ifndef EBSP_CORE_RUNDIR_PACK_COLUMNS_H
#define EBSP_CORE_RUNDIR_PACK_COLUMNS_H

#include "core/rundir/pack/number.h"

#include <stddef.h>

struct err;

/* Takes hostile bytes.  1: they have filled `to`; 0: they are damaged; -1:
 * memory has run out. */
int pack_decode_columns(const void *columns, size_t n, struct pack_text to,
                        struct err *err);

#endif
