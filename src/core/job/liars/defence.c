/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/liars/defence.h"

#include "core/job/job.h"

const char *
liars_get_defence(const struct job *j)
{
    if (j->aggregate.type != AGGREGATE_MEAN)
        return "aggregate";
    return j->faults.verify > 0 ? "faults.verify" : NULL;
}
