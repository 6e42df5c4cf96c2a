/* SPDX-License-Identifier: Apache-2.0 */
/* The config.json of a GPT-2, in the words of a job. */
#ifndef EBSP_CORE_JOB_PRETRAINED_GPT2_H
#define EBSP_CORE_JOB_PRETRAINED_GPT2_H

#include "core/job/pretrained/pretrained.h"

/* Returns the layers that have sizes or options, with the names that they have
 * in the job gpt2 once it is unrolled, and then the loss.  ERR_CONFIG: another
 * model, or a setting with which `transformers` would compute something else.
 */
json_t *gpt2_read_layers(const struct pretrained *p, struct err *err);
/* The longest context of the model. */
int gpt2_read_positions(const struct pretrained *p, int64_t *n,
                        struct err *err);

/* The value of "activation_function" for the type of a layer, or NULL. */
const char *gpt2_name_activation(const char *type, bool is_approximate);

#endif
