/* SPDX-License-Identifier: Apache-2.0 */
/* Before tokenizer.json, a folder of `transformers` had only the files of a
 * vocabulary, and the class of the tokenizer knew the rest.  Private to text/.
 *
 * `settings` has the keys of the folder's tokenizer_config.json and
 * special_tokens_map.json. */
#ifndef EBSP_DATA_TEXT_OLDER_FORMS_H
#define EBSP_DATA_TEXT_OLDER_FORMS_H

#include "base/json.h"

struct older_form {
    /* Makes the tokenizer.json that the class makes of the files, as yet
     * without added tokens, and gives `settings` the defaults of the class. */
    int (*load)(const char *dir, json_t *settings, struct json_doc *file,
                struct err *err);
    /* Gives that file the post-processor that puts tokens around each text.
     * `added` has the number of each added token.  -1: out of memory. */
    int (*surround)(const json_t *settings, const json_t *added, json_t *file);
};

/* Returns the form whose files the folder has, or NULL.  `class` is the name
 * that the folder gives the class of its tokenizer, or "". */
const struct older_form *older_form_find(const char *dir, const char *class);

/* Is it BertTokenizer, or a class that works alike? */
bool older_form_is_bert(const char *class);
/* These classes take the options of a BertNormalizer from their settings, even
 * if a tokenizer.json has others.  -1: out of memory. */
int older_form_configure_bert(const json_t *settings, json_t *file);

#endif
