/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/liars/aggregate.h"

#include "base/json.h"

#include <math.h>

static const char *const aggregate_keys[] = {"type", "trim", "radius", NULL};

/* A key of another type would have no effect. */
static int
refuse_key(const struct jcur *aggregate, const char *key, const char *type,
           struct err *err)
{
    struct jcur at = jcur_key(aggregate, key);

    return at.v ? jcur_fail(&at, err, "only the type \"%s\" has this key", type)
                : 0;
}

int
aggregate_parse(struct aggregate *a, const struct jcur *aggregate,
                struct err *err)
{
    static const char *const types[] = {"mean", "median", "trimmed", "clip",
                                        NULL};
    int type = AGGREGATE_MEAN;

    *a = (struct aggregate){.trim = 0.25};
    if (!aggregate->v)
        return 0;
    if (jcur_object(aggregate, aggregate_keys, err) != 0 ||
        jcur_enum_or(aggregate, "type", types, &type, err) != 0 ||
        jcur_num_or(aggregate, "trim", 0, 0.5, &a->trim, err) != 0 ||
        jcur_num_or(aggregate, "radius", 0, INFINITY, &a->radius, err) != 0)
        return -1;
    a->type = (enum aggregate_type)type;
    if (a->type != AGGREGATE_TRIMMED &&
        refuse_key(aggregate, "trim", "trimmed", err) != 0)
        return -1;
    return a->type == AGGREGATE_CLIP
               ? 0
               : refuse_key(aggregate, "radius", "clip", err);
}
