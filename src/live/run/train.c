/* SPDX-License-Identifier: Apache-2.0 */
/* One run from the first process to summary.json. */
#include "live/run/train.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/checkpoint/checkpoint.h"
#include "core/job/tuning.h"
#include "core/ledger/teacher_source.h"
#include "core/rundir/events.h"
#include "core/rundir/run_address.h"
#include "core/rundir/rundir.h"
#include "live/coordinator/control/control.h"
#include "live/coordinator/coordinator.h"
#include "live/run/files.h"
#include "live/run/flusher.h"
#include "live/run/invite.h"
#include "live/run/models.h"
#include "live/run/output.h"
#include "live/run/prepare.h"
#include "live/run/progress.h"
#include "live/run/recovery.h"
#include "live/run/script_seeds.h"
#include "live/run/second_signal.h"
#include "live/run/stored_job.h"
#include "live/run/workers.h"
#include "net/wire/join.h"
#include "net/wire/msg_servers.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TICK_MS        200
#define START_LIMIT_MS 120000
#define MAX_NOTES      4
#define EXIT_LIMIT_NS  (5 * NS_PER_S) /* until processes are killed */

static const int stopping[] = {JOIN_STOPPING};

struct running {
    struct train *t;
    struct recovery *recovery;
    char *run;        /* run directory */
    char *checkpoint; /* checkpoint to resume from, or NULL */
    bool reported;    /* the training has begun */
    bool is_model_saved;
    struct buf earlier_job; /* see stored_job_replace */
    uv_loop_t loop;
    uv_timer_t tick;
    struct flusher flusher;
    uv_signal_t signal[ARRAY_LEN(stopping)];
    int64_t signalled_ns; /* when the first of them came */
    bool scheduled;       /* under Slurm, or a scheduler has sent a signal */
    struct coordinator *coordinator;
    struct workers *workers;
    struct launcher *launcher; /* starts and ends the processes */
    struct coordinator_joiners joiners;
    struct control *control; /* NULL: no control socket */
    struct control_waiters waiters;
    struct events *events;
    struct log log;
    FILE *log_file;
    struct progress progress;
    struct output *output;   /* of programs, else NULL */
    struct run_files *files; /* likewise */
    uint8_t key[IO_KEY_BYTES];
    struct script_seeds script_seeds;
    int64_t stdin_closed_ns; /* when processes were asked to end; 0: not yet */
    char note[MAX_NOTES][WIRE_TEXT_CAP]; /* notes already shown */
    unsigned n_notes;
    char told[128]; /* begin of the reason that t->last_lines belong to */
    enum err_code told_code; /* of that reason */
};

/* Is this a note that was not shown yet?  All workers may send the same one. */
static bool
is_new_note(struct running *r, const char *line)
{
    for (unsigned i = 0; i < r->n_notes; i++)
        if (!strncmp(r->note[i], line, sizeof r->note[i] - 1))
            return false;
    if (strncmp(line, JOIN_NOTE, strlen(JOIN_NOTE)) != 0 ||
        r->n_notes == MAX_NOTES)
        return false;
    (void)str_printf(r->note[r->n_notes++], WIRE_TEXT_CAP, "%s", line);
    return true;
}

static void
on_line(void *ctx, uint32_t rank, const char *line)
{
    struct running *r = ctx;

    if (rank >= WIRE_SERVER_RANK)
        log_info(&r->log, "servers", "server=%u %s", rank - WIRE_SERVER_RANK,
                 line);
    else if (is_new_note(r, line))
        log_warn(&r->log, "worker", "worker %u (%s): %s", rank,
                 workers_describe_host(r->workers, rank),
                 line + strlen(JOIN_NOTE));
    else
        log_info(&r->log, "worker", "rank=%u %s", rank, line);
}

/* After a failure, programs only complain that their run is gone. */
static void
on_output(void *ctx, uint32_t rank, bool is_stderr, const char *bytes, size_t n)
{
    struct running *r = ctx;
    bool is_shown = coordinator_shows_output(r->coordinator, rank) &&
                    coordinator_get_failure(r->coordinator)->code == ERR_OK;

    if (is_shown) /* a move is announced before the new lead's output */
        run_files_note_program(r->files, rank);
    output_add(r->output, rank, is_stderr, is_shown, bytes, n);
}

static void
on_remote_note(void *ctx, bool is_warning, const char *text)
{
    struct running *r = ctx;

    log_line(&r->log, is_warning ? LOG_WARN : LOG_INFO, "launch", "%s", text);
    if (is_warning || r->t->options->quiet)
        return;
    progress_clear(&r->progress);
    fprintf(stderr, "%s: note: %s\n", r->t->options->command, text);
}

static void
on_gpu(void *ctx, uint32_t rank, size_t n, const char *name)
{
    struct running *r = ctx;
    struct buf line = BUF_INIT(1 << 16);

    log_info(&r->log, "worker", "rank=%u gpu=%s", rank, name);
    workers_note_gpu(r->workers, rank, n, name, &line);
    if (line.len > 0 && !r->t->options->quiet) {
        progress_clear(&r->progress);
        fprintf(stderr, "%s: %s\n", r->t->options->command, line.data);
    }
    buf_release(&line);
}

static void
on_admitted(void *ctx, const char *name, const char *address, uint32_t n_seats)
{
    struct running *r = ctx;

    if (r->t->options->quiet)
        return;
    progress_clear(&r->progress);
    fprintf(stderr, "%s: %s has joined from %s with %u worker%s\n",
            r->t->options->command, name, address, n_seats,
            n_seats == 1 ? "" : "s");
}

/* The last lines of a program follow the message about its end: the warning, or
 * the failure of the run, which names the first loss. */
static void
on_program_exit(struct running *r, uint32_t rank, uint32_t life,
                enum err_code code, const char *how)
{
    const struct err *failure = coordinator_get_failure(r->coordinator);
    struct buf last = BUF_INIT(1 << 16), *kept = &r->t->last_lines;
    const char *told = output_end(r->output, rank, &last);
    bool counts = told && failure->code == ERR_OK;

    coordinator_worker_exited(r->coordinator, rank, life, code,
                              told ? told : how);
    if (counts && last.len > 0 && failure->code == ERR_OK) {
        progress_clear(&r->progress);
        fputs(last.data, stderr);
        output_keep_last_line(&last);
    }
    if (counts && (kept->len == 0 ||
                   (failure->code != ERR_OK && failure->code != ERR_WORKERS))) {
        buf_release(kept);
        *kept = last;
        str_printf(r->told, sizeof r->told, "%s", told);
        r->told_code = code;
    } else {
        buf_release(&last);
    }
}

static void
on_exit_of(void *ctx, uint32_t rank, uint32_t life, enum err_code code,
           const char *how)
{
    struct running *r = ctx;

    log_debug(&r->log, "launch", "rank=%u life=%u %s", rank, life, how);
    run_files_note_program(r->files, rank);
    if (r->output && rank < WIRE_SERVER_RANK)
        on_program_exit(r, rank, life, code, how);
    else
        coordinator_worker_exited(r->coordinator, rank, life, code, how);
    if (coordinator_is_over(r->coordinator) &&
        launcher_get_running(r->launcher) == 0)
        uv_stop(&r->loop);
}

static void
on_ping(void *ctx, uint32_t rank, bool has_answered)
{
    struct running *r = ctx;

    coordinator_host_pinged(r->coordinator, rank, has_answered);
}

/* The job of a program has its tensors by now, which a resume needs. */
static void
save_model(struct running *r)
{
    struct err err = ERR_INIT;

    if (stored_job_write(r->run, &r->t->job, &err) != 0)
        coordinator_fail(r->coordinator, &err);
}

static void
on_news(void *ctx)
{
    struct running *r = ctx;
    struct coordinator_status st;

    coordinator_get_status(r->coordinator, &st);
    /* A policy that fails at its start leaves a checkpoint, too. */
    if (r->output && st.phase != COORDINATOR_STARTING && !r->is_model_saved) {
        r->is_model_saved = true;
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
    progress_tick(&r->progress, &st);
}

static void
interrupt(struct running *r, int signum, const char *by)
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
    interrupt(r, signum, "");
}

/* Slurm ends the job: it has signalled the job's steps, and this process may
 * not belong to one. */
static void
on_signal_of(void *ctx, uint32_t rank, int signum)
{
    (void)rank;
    interrupt(ctx, signum, " from Slurm");
}

static void
watch_signals(struct running *r)
{
    for (size_t i = 0; i < ARRAY_LEN(stopping); i++)
        loop_watch_signal(&r->signal[i], on_signal, stopping[i]);
}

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

/* Opens log and events.jsonl, which is also the lock of the directory. */
static int
open_run(struct running *r, bool resumed, struct err *err)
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

/* Finds the checkpoint to resume from.  A run without one starts again: the
 * same seed gives the same result. */
static int
find_checkpoint(struct running *r, struct err *err)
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

/* Writes job.json and the first event.  A resumed run stays unchanged until its
 * checkpoint is known to fit. */
static int
begin_run(struct running *r, bool resumed, struct err *err)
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

static const char loopback[] = "127.0.0.1";

static int
make_workers(struct running *r, struct err *err)
{
    static const struct launch_handlers handlers = {.on_line = on_line,
                                                    .on_output = on_output,
                                                    .on_signal = on_signal_of,
                                                    .on_gpu = on_gpu,
                                                    .on_exit = on_exit_of,
                                                    .on_ping = on_ping};
    struct workers_config c = {
        .job = &r->t->job,
        .cluster = &r->t->cluster,
        .key = r->key,
        .script_seeds = r->script_seeds,
        .local = loopback,
        .local_port = coordinator_get_port(r->coordinator),
        .remote_port = coordinator_get_remote_port(r->coordinator),
        .data_hash = r->t->data ? r->t->data->hash : 0,
        .program_env = r->t->program_env.data,
        .emulation = &r->t->job.emulation,
        .zero_ns = r->log.start_ns,
        .served = r->t->servers > 0,
        .echo = r->t->options->echo};

    if (job_is_program(c.job)) {
        r->output =
            output_new(faults_max_workers(&c.job->faults, c.job->workers),
                       r->t->options->owns_stdout ? stderr : stdout, &r->log,
                       &r->progress);
        if (!r->output)
            return err_nomem(err);
    }
    r->t->cluster.remotes->on_note = on_remote_note;
    r->t->cluster.remotes->ctx = r;
    r->workers = workers_new(&r->loop, &c, &handlers, r, err);
    if (!r->workers)
        return -1;
    r->launcher = workers_get_launcher(r->workers);
    if (r->output)
        r->files = run_files_new(r->t, r->run, r->coordinator, r->workers,
                                 &r->log, err);
    return r->output && !r->files ? -1 : 0;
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
 * resumes the run if that may help. */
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
               !coordinator_is_past_first_training(r->coordinator) &&
               ((r->reported && coordinator_get_checkpoint(r->coordinator)) ||
                r->checkpoint)) {
        buf_adds(to, "; to go on: ");
        train_add_command(r->t, r->run, NULL, to);
    }
}

/* Writes summary.json and reports the result to the caller. */
static int
finish(struct running *r, struct err *err)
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
    uv_run(&r->loop, UV_RUN_DEFAULT);
}

/* Runs the loop until the training is over and no process is left. */
static void
run_loop(struct running *r)
{
    int64_t over_ns;

    while (!coordinator_is_over(r->coordinator))
        uv_run(&r->loop, UV_RUN_DEFAULT);
    launcher_close_stdin(r->launcher);
    coordinator_release_joiners(
        r->coordinator,
        r->t->signal || recovery_is_wanted(r->recovery, r->t, r->coordinator) ||
            coordinator_wants_lockstep(r->coordinator));
    r->stdin_closed_ns = over_ns = clock_now_ns();
    while (launcher_get_running(r->launcher) > 0 ||
           (coordinator_has_joiners(r->coordinator) &&
            clock_now_ns() - over_ns < EXIT_LIMIT_NS))
        uv_run(&r->loop, UV_RUN_ONCE);
}

/* The run is saved by now, so a signal may end a transfer and this process. */
static void
bring_files_home(struct running *r)
{
    bool is_slow = r->t->cluster.remotes->folder && !r->t->signal;

    uv_timer_stop(&r->tick);
    for (size_t i = 0; is_slow && i < ARRAY_LEN(r->signal); i++)
        uv_signal_stop(&r->signal[i]);
    run_files_bring_home(r->files, &r->loop);
}

/* NULL: the run takes none. */
static const struct coordinator_joiners *
describe_joiners(struct running *r)
{
    struct train *t = r->t;

    r->joiners = (struct coordinator_joiners){
        .roster = &t->roster,
        .n_own = hosts_count_own(&t->cluster.hosts, t->job.workers),
        .program_env = t->program_env.data,
        .on_admitted = on_admitted,
        .on_output = on_output,
        .on_exit = on_exit_of,
        .ctx = r};
    return t->options->cluster.takes_joiners ? &r->joiners : NULL;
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
        .is_restarted = r->t->options->is_restarted,
        .is_policy_open = r->t->options->is_policy_open,
        .is_second_start = r->t->options->unstarted != NULL,
        .host = loopback,
        .key = r->key,
        .script_seeds = r->script_seeds,
        .tls_always = cluster->options->tls_always,
        .remote_host = *cluster->remote ? cluster->remote : NULL,
        .remote_port = cluster->remote_port,
        .remote_insecure = cluster->options->insecure,
        .starter = &workers_starter,
        .starter_ctx = &r->workers,
        .joiners = describe_joiners(r),
        .emulation = &r->t->job.emulation,
        .events = r->events,
        .log = &r->log,
        .share = prepare_sharing(r->t, &r->log),
        .servers = r->t->servers,
        .echo = r->t->options->echo,
        .start_timeout_ms = START_LIMIT_MS,
    };
    int x;

    r->coordinator = coordinator_new(&r->loop, &c, err);
    if (!r->coordinator ||
        views_start(&r->t->views, &r->t->options->views, r->run,
                    r->log.start_ns, r->t->options->quiet, &r->log, err) != 0 ||
        begin_run(r, train_get_old_dir(r->t) != NULL, err) != 0)
        return -1;
    if (make_workers(r, err) != 0 ||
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
    run_loop(r);
    progress_clear(&r->progress);
    if (coordinator_wants_lockstep(r->coordinator) && !r->t->signal) {
        r->t->unstarted = mem_strdup(r->run);
        return r->t->unstarted ? 0 : err_nomem(err);
    }
    if (recovery_is_wanted(r->recovery, r->t, r->coordinator)) {
        if (!r->reported) /* the next session may fail at its start, too */
            (void)stored_job_restore(r->run, &r->earlier_job);
        return recovery_plan(r->recovery, r->t, r->run, r->coordinator,
                             r->workers, &r->log, err);
    }
    x = finish(r, err);
    bring_files_home(r);
    return x;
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
        if (open_run(r, train_get_old_dir(t) != NULL, err) == 0 &&
            find_checkpoint(r, err) == 0 &&
            script_seeds_choose(&r->script_seeds, &t->job, r->run, err) == 0 &&
            teacher_source_keep(&t->job, r->run, err) == 0)
            x = run_all(r, err);
        close_all(r);
        uv_loop_close(&r->loop);
    }
    coordinator_free(r->coordinator);
    workers_free(r->workers);
    output_free(r->output);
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
