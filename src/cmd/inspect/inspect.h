/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of ebsp inspect. */
#ifndef EBSP_CMD_INSPECT_INSPECT_H
#define EBSP_CMD_INSPECT_INSPECT_H

#include "core/checkpoint/model.h"
#include "nn/timing.h"

/* The names of enum segment_kind. */
extern const char *const inspect_kind_names[];

/* json.c: prints layers, tensors of a model, and the times unless p is
 * NULL. */
int inspect_print_json(const struct model *m, const struct timing *p,
                       struct err *err);

/* time.c: measures a step as a worker of the job would take it. */
int inspect_measure(struct job *j, struct timing *p, struct err *err);
void inspect_print_time(const struct graph *g, const struct timing *p);
json_t *inspect_time_json(const struct job *j, const struct timing *p);

#endif
