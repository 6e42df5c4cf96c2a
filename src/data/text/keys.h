/* SPDX-License-Identifier: Apache-2.0 */
/* What the readers of the parts of a tokenizer.json share; private to text/. */
#ifndef EBSP_DATA_TEXT_KEYS_H
#define EBSP_DATA_TEXT_KEYS_H

#include "base/json.h"

static inline int
keys_refuse_type(const struct jcur *c, const char *expected, struct err *err)
{
    const char *type = json_get_text(c->v, "type");

    return jcur_fail(c, err, "\"%.40s\" is not supported, only %s",
                     *type ? type : "none", expected);
}

/* The settings of a folder give a token as its text, or as an object with
 * options.  Returns the text, or NULL. */
static inline const char *
keys_get_content(const json_t *token)
{
    return json_string_value(
        json_is_object(token) ? json_object_get(token, "content") : token);
}

#endif
