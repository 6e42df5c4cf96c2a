/* SPDX-License-Identifier: Apache-2.0 */
/* Opens a language model with its tokenizer. */
#ifndef EBSP_CMD_GENERATE_MODEL_H
#define EBSP_CMD_GENERATE_MODEL_H

#include "core/checkpoint/model.h"

struct tokenizer;

/* `name` is what model_open_trained takes, or a GPT-2 of the Hugging Face hub:
 * a folder, or "hf:OWNER/NAME".  Release m after a failure, too. */
struct tokenizer *generate_open(struct model *m, const char *name,
                                struct err *err);

#endif
