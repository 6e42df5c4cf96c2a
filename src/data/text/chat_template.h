/* SPDX-License-Identifier: Apache-2.0 */
/* The templates with which `transformers` writes a chat as a text.  ebsp does
 * not apply them, but keeps them for an export. */
#ifndef EBSP_DATA_TEXT_CHAT_TEMPLATE_H
#define EBSP_DATA_TEXT_CHAT_TEMPLATE_H

#include "base/json.h"

/* Gives the object `to` the key TOKENIZER_CHAT if the folder has templates.
 * Their files take precedence over `setting`, which is that key of
 * tokenizer_config.json, or NULL. */
int chat_template_keep(const char *dir, json_t *setting, json_t *to,
                       struct err *err);

#endif
