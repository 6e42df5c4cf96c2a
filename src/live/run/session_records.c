/* SPDX-License-Identifier: Apache-2.0 */
/* What a session reads from the run directory, and what it writes there and
 * reports at its start and its end. */
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/checkpoint/checkpoint.h"
#include "core/checkpoint/trainings.h"
#include "core/job/tuning.h"
#include "core/rundir/events.h"
#include "core/rundir/run_address.h"
#include "core/rundir/rundir.h"
#include "live/run/models.h"
#include "live/run/recovery.h"
#include "live/run/session.h"
#include "live/run/stored_job.h"

#include <errno.h>
#include <string.h>

/* Writes the address of the run, for commands on other machines and for this
 * job after a restart: the first file of a new run. */
static void
write_place(struct running *r)
{
    struct run_address own;
    struct err why = ERR_INIT;

    run_address_get_own(&own);
    if (run_address_write(r->run, &own, &why) != 0)
        log_warn(&r->log, "run", "%s", why.text);
}

int
running_open(struct running *r, bool resumed, struct err *err)
{
    char *log = fs_join(r->run, "log");
    char *events = fs_join(r->run, "events.jsonl");
    int64_t now = clock_now_ns();

    if (!log || !events)
        err_nomem(err);
    else
        r->flusher.events = r->events = events_open(events, resumed, now, err);
    if (r->events) {
        r->log_file = fopen(log, "ae");
        if (!r->log_file)
            err_errno(err, "%s", log);
    }
    r->log.file = r->log_file;
    r->log.start_ns = now;
    if (r->log_file && !resumed)
        write_place(r);
    mem_free(log);
    mem_free(events);
    return r->log_file ? 0 : -1;
}

int
running_find_checkpoint(struct running *r, struct err *err)
{
    if (r->t->models)
        return run_models_open(r->t, r->run, &r->log, err);
    if (!r->t->options->resume)
        return 0;
    if (checkpoint_find(r->run, &r->log, &r->checkpoint, err) != 0)
        return err_wrap(err, "resume");
    if (!r->checkpoint && !r->recovery->run)
        log_warn(&r->log, "run",
                 "%s: there is no checkpoint yet: begins from the start",
                 r->run);
    return 0;
}

int
running_begin(struct running *r, bool resumed, struct err *err)
{
    struct buf build = BUF_INIT(512);
    int x = train_keep_start(&r->t->job, r->run,
                             coordinator_get_model(r->coordinator, 0), resumed,
                             err);
    uint32_t number = 1;

    if (x == 0)
        x = run_models_begin(r->t, r->coordinator, &r->log, err);
    if (resumed) {
        rundir_reopen(r->run, &r->log);
        write_place(r);
    }
    if (x == 0)
        x = resumed ? stored_job_replace(r->run, &r->t->job, &r->earlier_job,
                                         &number, err)
                    : stored_job_write(r->run, &r->t->job, err);
    events_begin(r->events, r->log.start_ns, "run");
    events_str(r->events, "name", r->t->job.name);
    events_uint(r->events, "seed", r->t->job.seed);
    events_int(r->events, "resumed", resumed);
    events_uint(r->events, "job", number);
    tuning_describe_build(&build);
    if (!build.bad)
        events_str(r->events, "build", build.data);
    events_end(r->events);
    buf_release(&build);
    return x;
}

static void
report_result(const struct running *r, const struct buf *summary,
              const struct coordinator_status *st)
{
    const struct run_options *o = r->t->options;
    const struct train_session s = {.samples = st->samples_session,
                                    .seconds = st->seconds,
                                    .accuracy = st->accuracy,
                                    .loss = st->test_loss,
                                    .eval_epoch = st->eval_epoch};

    if (o->handlers->on_result)
        o->handlers->on_result(o->ctx, r->t, r->run, summary, &s);
}

/* A resumed run would meet an invalid job again, and an error of its program
 * (but not a signal that has killed it). */
static bool
will_recur(const struct running *r, const struct err *failure)
{
    return failure->code == ERR_CONFIG ||
           (r->told_code == ERR_FAIL && strstr(failure->text, r->told));
}

/* Appends to the text of a failure where the log is, and the command that
 * resumes the run if that may help, or else its checkpoint. */
static void
describe_next_steps(const struct running *r, const struct err *failure,
                    struct buf *to)
{
    const struct send_names *left_out = &r->t->cluster.remotes->left_out;

    if (left_out->n > 0 && r->t->last_lines.len > 0 &&
        strstr(r->t->last_lines.data, strerror(ENOENT)))
        buf_addf(to, "\n--send has left out %s", left_out->text);
    buf_addf(to, "\nsee %s/log", r->run);
    if (coordinator_lacks_saver(r->coordinator)) {
        buf_adds(to, "\n");
        train_add_old_files(r->t, r->run, r->coordinator, to);
    } else if (!will_recur(r, failure) &&
               checkpoint_trainings_are_kept(r->run) &&
               ((r->reported && coordinator_get_checkpoint(r->coordinator)) ||
                r->checkpoint)) {
        buf_adds(to, "; to go on: ");
        train_add_command(r->t, r->run, NULL, to);
    } else if (r->reported && coordinator_get_checkpoint(r->coordinator)) {
        buf_addf(to, "; the last checkpoint is %s",
                 coordinator_get_checkpoint(r->coordinator));
    }
}

int
running_finish(struct running *r, struct err *err)
{
    const struct err *failure = coordinator_get_failure(r->coordinator);
    struct buf text = BUF_INIT((size_t)64 << 20), way = BUF_INIT(1 << 16);
    struct err lost = ERR_INIT;
    struct coordinator_status st;
    int x = 0;

    coordinator_get_status(r->coordinator, &st);
    events_begin(r->events, clock_now_ns(), "over");
    events_end(r->events);
    if (events_sync(r->events, &lost) != 0)
        log_warn(&r->log, "events", "%s", lost.text);
    views_stop(&r->t->views, &r->log);
    if (run_models_write_summaries(r->t, r->coordinator, &lost) != 0 ||
        coordinator_summary(r->coordinator, &text, &lost) != 0 ||
        rundir_write(r->run, "summary.json", &text, &lost) != 0 ||
        lost.code != ERR_OK)
        x = -1;
    if (!strstr(failure->text, r->told))
        buf_clear(&r->t->last_lines);
    if (failure->code != ERR_OK) {
        if (!r->reported && r->t->options->resume &&
            stored_job_restore(r->run, &r->earlier_job))
            buf_adds(&way, "\nthe run keeps the settings that it had before "
                           "this command");
        describe_next_steps(r, failure, &way);
        x = err_set(err, failure->code, "%s%s", failure->text,
                    way.bad ? "" : way.data);
    } else if (x != 0) {
        err_set(err, lost.code, "%s", lost.text);
    } else if (x == 0) {
        report_result(r, &text, &st);
        train_warn_of_old_files(r->t, r->run, r->coordinator, &r->log);
        if (!r->t->signal &&
            (train_check_target(&r->t->job,
                                coordinator_get_model(r->coordinator, 0),
                                err) != 0 ||
             run_models_check_targets(r->t, r->coordinator, err) != 0))
            x = -1;
    }
    buf_release(&text);
    buf_release(&way);
    return x;
}
