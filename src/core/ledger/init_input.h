/* SPDX-License-Identifier: Apache-2.0 */
/* Checks whether a model that ebsp has saved gets the same kind of inputs as it
 * was trained with. */
#ifndef EBSP_CORE_LEDGER_INIT_INPUT_H
#define EBSP_CORE_LEDGER_INIT_INPUT_H

#include "base/json.h"

struct buf;
struct job;

/* Appends a line for another "normalize", and one for the first column of a
 * table that differs.  `encoding` is that of the new data, or NULL.  Models of
 * other programs do not tell their inputs. */
void init_input_compare(const struct job *job, const json_t *encoding,
                        const char *file, struct buf *to);

#endif
