/* SPDX-License-Identifier: Apache-2.0 */
/* What the readers of the parts of a tokenizer.json share; private to text/. */
#ifndef EBSP_DATA_TEXT_KEYS_H
#define EBSP_DATA_TEXT_KEYS_H

#include "base/json.h"

#include <string.h>

/* Returns "" unless the key has a string. */
static inline const char *
keys_get_text(const struct jcur *c, const char *key)
{
    const char *text = json_string_value(json_object_get(c->v, key));

    return text ? text : "";
}

static inline bool
keys_is_type(const struct jcur *c, const char *type)
{
    return !strcmp(keys_get_text(c, "type"), type);
}

static inline int
keys_refuse_type(const struct jcur *c, const char *expected, struct err *err)
{
    const char *type = keys_get_text(c, "type");

    return jcur_fail(c, err, "\"%.40s\" is not supported, only %s",
                     *type ? type : "none", expected);
}

#endif
