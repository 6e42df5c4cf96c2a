/* SPDX-License-Identifier: Apache-2.0 */
/* GPT2Tokenizer, the class that `transformers` takes for a GPT-2 unless its
 * settings name another.  Since version 5 it reads only the vocabulary, the
 * merges and the post-processor of a tokenizer.json, and puts these into a
 * plain byte-level BPE.  Private to text/. */
#ifndef EBSP_DATA_TEXT_GPT2_CLASS_H
#define EBSP_DATA_TEXT_GPT2_CLASS_H

#include "base/json.h"

/* Returns the key of a part of this tokenizer.json that the class replaces by
 * one that works differently, or NULL. */
const char *gpt2_class_find_replaced(const json_t *file);

#endif
