/* SPDX-License-Identifier: Apache-2.0 */
/* The tokenizer in a folder of Hugging Face's `transformers`.  It is spread
 * over several files, and the model's own settings name the tokens that begin
 * and end a document. */
#ifndef EBSP_DATA_TEXT_FOLDER_H
#define EBSP_DATA_TEXT_FOLDER_H

#include "data/text/tokenizer.h"

/* Does the folder have a tokenizer.json, or the files of an older form? */
bool tokenizer_is_in_folder(const char *dir);
struct tokenizer *tokenizer_open_folder(const char *dir, struct err *err);
/* Opens a folder or a file.  A file that is called tokenizer.json gets the
 * settings beside it. */
struct tokenizer *tokenizer_open_with_settings(const char *path,
                                               struct err *err);

/* Appends a note for the user if `transformers` may give other tokens than this
 * stored tokenizer, for the folder that it came from. */
void tokenizer_describe_difference(const json_t *stored, struct buf *to);

/* What the folder of an export needs besides tokenizer_describe: its
 * tokenizer_config.json, and the keys "bos_token_id" and "eos_token_id" of
 * config.json and generation_config.json.  NULL: out of memory. */
json_t *tokenizer_describe_config(const struct tokenizer *t);
json_t *tokenizer_describe_ids(const struct tokenizer *t);

#endif
