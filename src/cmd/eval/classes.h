/* SPDX-License-Identifier: Apache-2.0 */
/* What ebsp eval says about each class. */
#ifndef EBSP_CMD_EVAL_CLASSES_H
#define EBSP_CMD_EVAL_CLASSES_H

#include "apply/predict/model_signature.h"
#include "base/json.h"

#include <stdint.h>

/* Prints the result for each class. `table` comes from evaluator_count. */
void eval_print_classes(const struct model_signature *m, const uint64_t *table);
/* [{"class": "cat", "samples": 10, "accuracy": 0.9, "taken_for": [0, 9, 1]},
 * ...]; NULL: no memory. */
json_t *eval_classes_json(const struct model_signature *m,
                          const uint64_t *table);

#endif
