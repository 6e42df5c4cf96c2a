/* SPDX-License-Identifier: Apache-2.0 */
/* Groups among the "layers" of a job, such as {"name": "block", "repeat": 3,
 * "layers": [...]}; see ebsp-layers(5).  They are written out when a job is
 * loaded, so graphs, runs and model files only know plain layers. */
#ifndef EBSP_NN_REPEAT_H
#define EBSP_NN_REPEAT_H

#include "base/json.h"

/* Replaces each group of the job by its repetitions.  Later errors in a layer
 * have the line and column at which it was written. */
int repeat_unroll(struct json_doc *job, struct err *err);

/* Does the path, such as "layers.block.repeat", lead to a key of a group?
 * "layers.block.0.conv" leads to a layer, which exists only after unrolling. */
bool repeat_has_path(const json_t *job, const char *path);

#endif
