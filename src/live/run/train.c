/* SPDX-License-Identifier: Apache-2.0 */
/* One run from the first process to summary.json. */
#include "live/run/train.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "core/job/program_env.h"
#include "core/ledger/teacher_source.h"
#include "core/rundir/events.h"
#include "core/rundir/rundir.h"
#include "live/run/files.h"
#include "live/run/invite.h"
#include "live/run/models.h"
#include "live/run/output.h"
#include "live/run/prepare.h"
#include "live/run/recovery.h"
#include "live/run/second_signal.h"
#include "live/run/session.h"
#include "live/run/stored_job.h"
#include "live/run/workers.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define TICK_MS        200
#define START_LIMIT_MS 120000
#define EXIT_LIMIT_NS  (5 * NS_PER_S) /* until processes are killed */

static const int stopping[] = {JOIN_STOPPING};

/* The job of a program has its tensors by now, and perhaps another way to
 * divide mini-batches.  A resume needs both, but not the tensors of a later
 * training.  A way that is chosen there is stored by the next session. */
static void
save_model(struct running *r)
{
    struct err err = ERR_INIT;

    if (coordinator_is_past_first_training(r->coordinator))
        return;
    json_decref(r->recovery->model);
    r->recovery->model = program_pack_model(&r->t->job);
    if (stored_job_write(r->run, &r->t->job, &err) != 0)
        coordinator_fail(r->coordinator, &err);
}

static void
on_news(void *ctx)
{
    struct running *r = ctx;
    enum program_mini_batches way = r->t->job.program.mini_batches;
    struct coordinator_status st;

    coordinator_get_status(r->coordinator, &st);
    /* A policy that fails at its start leaves a checkpoint, too. */
    if (r->output && st.phase != COORDINATOR_STARTING &&
        !(r->is_model_saved && r->saved_way == way)) {
        r->is_model_saved = true;
        r->saved_way = way;
        save_model(r);
    }
    if (st.phase == COORDINATOR_TRAINING && !r->reported) {
        const struct run_options *o = r->t->options;
        struct err why = ERR_INIT;

        if (cluster_write_known(&r->t->cluster, r->run, &why) != 0)
            log_warn(&r->log, "run", "%s", why.text);
        progress_clear(&r->progress);
        if (o->handlers->on_begin && !r->recovery->has_begun)
            o->handlers->on_begin(o->ctx, r->t, r->run);
        recovery_note_begin(r->recovery, r->coordinator, r->checkpoint,
                            &r->log);
        r->reported = true;
    }
    run_files_watch_lead(r->files);
    progress_news(&r->progress, &st);
    run_models_show(r->t, r->coordinator, &r->progress);
}

static void
on_tick(uv_timer_t *t)
{
    struct running *r = t->data;
    struct coordinator_status st;

    if (coordinator_is_over(r->coordinator)) {
        if (r->stdin_closed_ns &&
            clock_now_ns() - r->stdin_closed_ns >
                EXIT_LIMIT_NS + (r->output ? JOIN_GRACE_S * NS_PER_S : 0)) {
            log_warn(&r->log, "launch", "%u workers do not end: killed",
                     launcher_get_running(r->launcher));
            launcher_kill(r->launcher, SIGKILL);
            r->stdin_closed_ns = clock_now_ns();
        }
        return;
    }
    coordinator_get_status(r->coordinator, &st);
    run_models_show(r->t, r->coordinator, &r->progress);
    run_files_watch_lead(r->files);
    progress_tick(&r->progress, r->coordinator, &st);
}

void
running_interrupt(struct running *r, int signum, const char *by)
{
    if (r->t->signal)
        return;
    progress_clear(&r->progress);
    r->t->signal = signum;
    r->scheduled |= signum == SIGUSR1 || signum == SIGUSR2;
    r->signalled_ns = clock_now_ns();
    launcher_ask_to_stay(r->launcher);
    fprintf(stderr, "%s: %s%s: saving a checkpoint%s\n", r->t->options->command,
            strsignal(signum), by,
            r->scheduled && signum != SIGINT ? "" : "; once more to force");
    /* A lead that is dealt steps has variables that no checkpoint has. */
    if (r->t->job.program.model.has_whole_steps)
        coordinator_stop(r->coordinator, "interrupted");
    else
        coordinator_interrupt(r->coordinator, "interrupted");
}

static void
on_signal(uv_signal_t *h, int signum)
{
    struct running *r = h->data;

    if (r->t->signal &&
        second_signal_forces(signum, clock_now_ns() - r->signalled_ns,
                             r->scheduled)) {
        coordinator_tell_of_unsaved(r->coordinator);
        progress_clear(&r->progress);
        launcher_kill(r->launcher, SIGKILL);
        signal(signum, SIG_DFL);
        raise(signum);
        return;
    }
    running_interrupt(r, signum, "");
}

static void
watch_signals(struct running *r)
{
    for (size_t i = 0; i < ARRAY_LEN(stopping); i++)
        loop_watch_signal(&r->signal[i], on_signal, stopping[i]);
}

/* A run continues without the control socket if it cannot be created. */
static void
open_control(struct running *r)
{
    struct err why = ERR_INIT;

    r->control = control_new(&r->loop, r->coordinator, r->run, &r->log, &why);
    if (!r->control)
        log_warn(&r->log, "control", "%s; ebsp ctl cannot reach this run",
                 why.text);
}

static void
close_all(struct running *r)
{
    r->waiters = control_close(r->control);
    uv_close((uv_handle_t *)&r->tick, NULL);
    flusher_close(&r->flusher);
    for (size_t i = 0; i < ARRAY_LEN(r->signal); i++)
        uv_close((uv_handle_t *)&r->signal[i], NULL);
    if (r->coordinator)
        coordinator_close(r->coordinator);
    while (uv_run(&r->loop, UV_RUN_DEFAULT) != 0)
        ; /* a pending uv_stop ends uv_run early */
}

/* Runs the loop until it is known how the training has ended. */
static void
await_outcome(struct running *r)
{
    while (!coordinator_is_over(r->coordinator))
        uv_run(&r->loop, UV_RUN_DEFAULT);
    launcher_close_stdin(r->launcher);
    r->stdin_closed_ns = clock_now_ns();
    while (coordinator_awaits_saver(r->coordinator) &&
           launcher_get_running(r->launcher) > 0)
        uv_run(&r->loop, UV_RUN_ONCE);
}

/* Runs the loop until no process is left. */
static void
await_processes(struct running *r)
{
    int64_t over_ns = clock_now_ns();

    while (launcher_get_running(r->launcher) > 0 ||
           (coordinator_has_joiners(r->coordinator) &&
            clock_now_ns() - over_ns < EXIT_LIMIT_NS))
        uv_run(&r->loop, UV_RUN_ONCE);
}

/* The run is saved by now, so a signal may end a transfer and this process. */
static void
bring_files_home(struct running *r, bool has_failed)
{
    bool is_slow = r->t->cluster.remotes->folder && !r->t->signal;

    uv_timer_stop(&r->tick);
    for (size_t i = 0; is_slow && i < ARRAY_LEN(r->signal); i++)
        uv_signal_stop(&r->signal[i]);
    run_files_bring_home(r->files, &r->loop, has_failed);
}

static bool
is_end_asked(const struct running *r)
{
    return r->t->signal || coordinator_is_stop_asked(r->coordinator);
}

/* The user can call off a recovery while the processes end.  The joiners then
 * wait for a resume, as after any interruption. */
static int
conclude(struct running *r, struct err *err)
{
    bool recovers = !is_end_asked(r) &&
                    recovery_is_wanted(r->recovery, r->t, r->coordinator);
    int x;

    coordinator_release_joiners(
        r->coordinator, r->t->signal || recovers ||
                            coordinator_wants_other_policy(r->coordinator));
    await_processes(r);
    progress_clear(&r->progress);
    if (coordinator_wants_other_policy(r->coordinator) && !r->t->signal) {
        r->t->unstarted = mem_strdup(r->run);
        return r->t->unstarted ? 0 : err_nomem(err);
    }
    if (recovers && !is_end_asked(r)) {
        if (!r->reported) /* the next session may fail at its start, too */
            (void)stored_job_restore(r->run, &r->earlier_job);
        return recovery_plan(r->recovery, r->t, r->run, r->coordinator,
                             r->workers, &r->log, err);
    }
    x = running_finish(r, err);
    bring_files_home(r, x != 0);
    return x;
}

static int
run_all(struct running *r, struct err *err)
{
    const struct cluster *cluster = &r->t->cluster;
    struct coordinator_config c = {
        .job = &r->t->job,
        .data = r->t->data,
        .augment = &r->t->augment,
        .models = r->t->models,
        .policy = &r->t->policy,
        .run = r->run,
        .resume = r->checkpoint,
        /* Slurm ends the workers together with the coordinator. */
        .rescue = cluster->srun || r->t->job.program.is_ddp ? NULL : r->rescue,
        .is_restarted = r->t->options->is_restarted,
        .is_policy_open = r->t->options->is_policy_open,
        .is_second_start = r->t->options->unstarted != NULL,
        .host = SESSION_LOOPBACK,
        .key = r->key,
        .found = r->recovery->found,
        .script_seeds = r->script_seeds,
        .tls_always = cluster->options->tls_always,
        .remote_host = *cluster->remote ? cluster->remote : NULL,
        .remote_port = cluster->remote_port,
        .remote_insecure = cluster->options->insecure,
        .starter = &workers_starter,
        .starter_ctx = &r->workers,
        .joiners = running_describe_joiners(r),
        .emulation = &r->t->job.emulation,
        .events = r->events,
        .log = &r->log,
        .share = prepare_sharing(r->t, &r->log),
        .servers = r->t->servers,
        .echo = r->t->options->echo,
        .start_timeout_ms = START_LIMIT_MS,
    };

    r->coordinator = coordinator_new(&r->loop, &c, err);
    if (!r->coordinator ||
        views_start(&r->t->views, &r->t->options->views, r->run,
                    r->log.start_ns, r->t->options->quiet, &r->log, err) != 0 ||
        running_begin(r, train_get_old_dir(r->t) != NULL, err) != 0)
        return -1;
    if (running_make_workers(r, err) != 0 ||
        invite_begin(r->t, r->run, coordinator_get_remote_port(r->coordinator),
                     err) != 0)
        return -1;
    coordinator_set_news(r->coordinator, on_news, r);
    uv_timer_start(&r->tick, on_tick, TICK_MS, TICK_MS);
    watch_signals(r);
    if (c.remote_host && c.remote_insecure)
        log_warn(&r->log, "run",
                 "--insecure: anyone on the path to the workers can read and "
                 "change data and model");
    on_news(r);
    open_control(r);
    coordinator_start_workers(r->coordinator);
    recovery_restore_workers(r->recovery, r->coordinator, &r->log);
    await_outcome(r);
    return conclude(r, err);
}

static int
run_session(struct train *t, struct recovery *recovery, struct err *err)
{
    const struct run_options *o = t->options;
    struct running *r = mem_alloc(1, sizeof *r);
    int x = -1;

    if (!r)
        return err_nomem(err);
    r->t = t;
    r->recovery = recovery;
    r->earlier_job = (struct buf)BUF_INIT(JSON_MAX_BYTES);
    r->scheduled = slurm_is_here(getenv);
    r->log = (struct log){.file_level = LOG_DEBUG,
                          .role = "coordinator",
                          .console = stderr,
                          .console_level = o->verbose > 1   ? LOG_DEBUG
                                           : o->verbose > 0 ? LOG_INFO
                                           : o->quiet       ? LOG_WARN
                                                            : LOG_NOTE,
                          .before_console = progress_clear,
                          .before_ctx = &r->progress};
    progress_init(&r->progress, r->t->data,
                  o->quiet || o->verbose ? NULL : stderr);
    r->run = train_get_old_dir(t) ? mem_strdup(train_get_old_dir(t))
                                  : rundir_new(o->run_dir, t->job.name, err);
    if (!r->run) {
        mem_free(r);
        return err_set(err, ERR_NOMEM, "out of memory");
    }
    if (rng_secret(r->key, sizeof r->key) != 0) {
        err_errno(err, "random numbers for the run key");
    } else if (uv_loop_init(&r->loop) != 0) {
        err_set(err, ERR_SYS, "no event loop");
    } else {
        r->tick.data = r;
        uv_timer_init(&r->loop, &r->tick);
        flusher_open(&r->flusher, &r->loop);
        for (size_t i = 0; i < ARRAY_LEN(r->signal); i++) {
            uv_signal_init(&r->loop, &r->signal[i]);
            r->signal[i].data = r;
        }
        if (running_open(r, train_get_old_dir(t) != NULL, err) == 0 &&
            running_find_checkpoint(r, err) == 0 &&
            rescue_draw_name(r->rescue, r->run, err) == 0 &&
            script_seeds_choose(&r->script_seeds, &t->job, r->run, err) == 0 &&
            (!t->program_env.data ||
             program_env_add_run(&t->program_env, r->run, err) == 0) &&
            teacher_source_keep(&t->job, r->run, err) == 0)
            x = run_all(r, err);
        close_all(r);
        uv_loop_close(&r->loop);
    }
    coordinator_free(r->coordinator);
    workers_free(r->workers);
    output_free(r->output);
    findings_release(&r->findings);
    run_files_free(r->files);
    views_stop(&r->t->views, &r->log);
    if (r->log_file)
        fclose(r->log_file);
    (void)events_close(r->events, NULL); /* last: this unlocks the directory */
    control_report_end(&r->waiters, t->signal ? 128 + t->signal
                                    : x == 0  ? 0
                                              : (int)err->code);
    explicit_bzero(r->key, sizeof r->key);
    buf_release(&r->earlier_job);
    mem_free(r->checkpoint);
    mem_free(r->run);
    mem_free(r);
    return x;
}

int
train_run(struct train *t, struct err *err)
{
    const struct run_options *given = t->options;
    struct recovery recovery = {0};
    int x = run_session(t, &recovery, err);

    while (recovery.is_due)
        x = recovery_prepare(&recovery, t, err) == 0
                ? run_session(t, &recovery, err)
                : -1;
    t->options = given;
    recovery_release(&recovery);
    return x;
}
