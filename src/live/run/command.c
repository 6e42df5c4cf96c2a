/* SPDX-License-Identifier: Apache-2.0 */
/* The command that continues a run. */
#include "base/buf.h"
#include "base/os/shell.h"
#include "live/run/train.h"

#include <inttypes.h>
#include <math.h>

double
train_get_number(const json_t *summary, const char *key)
{
    const json_t *v = json_object_get(summary, key);

    return json_is_number(v) ? json_number_value(v) : NAN;
}

/* Changes the limit that would end the resumed run at once. */
static void
add_more(const struct job *j, const json_t *summary, struct buf *to)
{
    double seconds = train_get_number(summary, "wall_seconds");
    double limit = j->max_seconds;

    if (train_get_number(summary, "epochs") >= j->epochs)
        buf_addf(to, " --epochs %" PRIu64, 2 * (uint64_t)j->epochs);
    else if (limit > 0 && seconds >= limit) {
        while (limit <= seconds)
            limit *= 2;
        buf_addf(to, " --max-seconds %g", limit);
    } else if (j->target_accuracy > 0 &&
               train_get_number(summary, "best_accuracy") >= j->target_accuracy)
        buf_adds(to, " --target-accuracy 0");
}

void
train_add_command(const struct train *t, const char *run, const json_t *summary,
                  struct buf *to)
{
    buf_addf(to, "%s --resume ", t->options->command);
    shell_add_word(to, run);
    if (summary)
        add_more(&t->job, summary, to);
    cluster_add_options(&t->options->cluster, to);
}
