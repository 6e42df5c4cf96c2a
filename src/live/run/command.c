/* SPDX-License-Identifier: Apache-2.0 */
/* The command that continues a run, or that lets its script save. */
#include "base/buf.h"
#include "base/log.h"
#include "base/os/shell.h"
#include "core/checkpoint/trainings.h"
#include "live/coordinator/coordinator.h"
#include "live/run/train.h"

#include <inttypes.h>
#include <math.h>

/* Changes the limit that would end the resumed run at once. */
static void
add_more(const struct job *j, const json_t *summary, struct buf *to)
{
    double seconds = json_get_number(summary, "wall_seconds");
    double limit = j->max_seconds;

    if (json_get_number(summary, "epochs") >= j->epochs)
        buf_addf(to, " --epochs %" PRIu64, 2 * (uint64_t)j->epochs);
    else if (limit > 0 && seconds >= limit) {
        while (limit <= seconds)
            limit *= 2;
        buf_addf(to, " --max-seconds %g", limit);
    } else if (j->target_accuracy > 0 &&
               json_get_number(summary, "best_accuracy") >= j->target_accuracy)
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

void
train_add_old_files(const struct train *t, const char *run,
                    const struct coordinator *co, struct buf *to)
{
    buf_addf(to,
             "the lead failed after training: its files may be old or missing\n"
             "the final model is in %s, which ebsp.load reads",
             coordinator_get_checkpoint(co));
    if (!checkpoint_trainings_are_kept(run))
        return;
    buf_adds(to, "\nto run the script on it: ");
    train_add_command(t, run, NULL, to);
}

void
train_warn_of_old_files(const struct train *t, const char *run,
                        const struct coordinator *co, struct log *log)
{
    struct buf text = BUF_INIT(1 << 16);

    if (!coordinator_lacks_saver(co))
        return;
    train_add_old_files(t, run, co, &text);
    fflush(stdout); /* these lines are to be the last */
    if (!text.bad)
        log_warn(log, "run", "%s", text.data);
    buf_release(&text);
}
