/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/rules.h"

#include "base/err.h"
#include "base/mem.h"

#include <string.h>

int
data_rules_read(const struct jcur *data, enum data_rules *rules,
                struct err *err)
{
    int64_t v = DATA_RULES_FIRST;
    int r = jcur_int_or(data, "rules", DATA_RULES_FIRST, DATA_RULES_NEWEST, &v,
                        err);

    *rules = (enum data_rules)v;
    return r;
}

int
data_rules_set_newest(json_t *data, struct err *err)
{
    static const char *const types[] = {"csv", "images", "npy", "raw", "text"};
    const char *type = json_string_value(json_object_get(data, "type"));

    if (!type || json_object_get(data, "rules"))
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (!strcmp(type, types[i]) &&
            json_object_set_new(data, "rules",
                                json_integer(DATA_RULES_NEWEST)) != 0)
            return err_nomem(err);
    return 0;
}
