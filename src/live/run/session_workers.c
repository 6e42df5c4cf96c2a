/* SPDX-License-Identifier: Apache-2.0 */
/* Handles what the workers and joiners of a session print, and their ends. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/waits/waits.h"
#include "live/run/files.h"
#include "live/run/output.h"
#include "live/run/session.h"
#include "live/run/workers.h"
#include "net/wire/msg_servers.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Is this a note that was not shown yet?  All workers may send the same one. */
static bool
is_new_note(struct running *r, const char *line)
{
    for (unsigned i = 0; i < r->n_notes; i++)
        if (!strncmp(r->note[i], line, sizeof r->note[i] - 1))
            return false;
    if (strncmp(line, JOIN_NOTE, strlen(JOIN_NOTE)) != 0 ||
        r->n_notes == SESSION_MAX_NOTES)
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
on_supply(void *ctx)
{
    const struct running *r = ctx;

    waits_note_supply(r->coordinator);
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
on_doubt(void *ctx, const char *reason)
{
    const struct running *r = ctx;

    coordinator_doubt(r->coordinator, reason);
}

/* A joiner's worker has no host among those of the run. */
static void
on_finding(void *ctx, uint32_t rank, const char *line)
{
    struct running *r = ctx;
    const char *host = workers_describe_host(r->workers, rank);
    struct coordinator_worker w;

    coordinator_get_worker(r->coordinator, rank, &w);
    findings_take(&r->findings, *host ? host : w.host, line);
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

/* The coordinator names the host of a worker only once that has connected. */
static char *
name_host(const struct running *r, uint32_t rank, const char *why)
{
    const char *host = workers_describe_host(r->workers, rank);

    return *host && !host_is_local(host) ? mem_printf("%s: %s", host, why)
                                         : mem_strdup(why);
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
    char *why = told ? name_host(r, rank, told) : NULL;

    coordinator_worker_exited(r->coordinator, rank, life, code,
                              why ? why : how);
    mem_free(why);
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

static bool
is_closed(void *ctx)
{
    const struct running *r = ctx;
    struct coordinator_status st;

    coordinator_get_status(r->coordinator, &st);
    return st.phase >= COORDINATOR_ENDING;
}

/* Slurm ends the job: it has signalled the job's steps, and this process may
 * not belong to one. */
static void
on_signal_of(void *ctx, uint32_t rank, int signum)
{
    (void)rank;
    running_interrupt(ctx, signum, " from Slurm");
}

/* A run in lockstep stores its seeds, so these also follow it to another
 * machine. */
static uint64_t
identify_run(const struct running *r)
{
    const struct program *p = &r->t->job.program;
    char place[HOST_NAME_MAX + 1 + PATH_MAX] = "";

    if (p->is_lockstep && !p->is_ddp)
        return wire_hash(&r->script_seeds, sizeof r->script_seeds);
    (void)gethostname(place, HOST_NAME_MAX);
    (void)!realpath(r->run, place + strlen(place));
    return wire_hash(place, strlen(place));
}

int
running_make_workers(struct running *r, struct err *err)
{
    static const struct launch_handlers handlers = {.on_line = on_line,
                                                    .on_output = on_output,
                                                    .on_signal = on_signal_of,
                                                    .on_gpu = on_gpu,
                                                    .on_exit = on_exit_of,
                                                    .on_ping = on_ping,
                                                    .is_closed = is_closed};
    struct workers_config c = {
        .job = &r->t->job,
        .cluster = &r->t->cluster,
        .key = r->key,
        .is_resumed = r->checkpoint != NULL,
        .is_policy_open = r->t->options->is_policy_open,
        .script_seeds = r->script_seeds,
        .local = SESSION_LOOPBACK,
        .local_port = coordinator_get_port(r->coordinator),
        .remote_port = coordinator_get_remote_port(r->coordinator),
        .data_hash = r->t->data ? r->t->data->hash : 0,
        .program_env = r->t->program_env.data,
        .emulation = &r->t->job.emulation,
        .zero_ns = r->log.start_ns,
        .served = r->t->servers > 0,
        .echo = r->t->options->echo,
        .is_quiet = r->t->options->quiet};

    if (job_is_program(c.job)) {
        r->output =
            output_new(faults_max_workers(&c.job->faults, c.job->workers),
                       r->t->options->owns_stdout ? stderr : stdout, &r->log,
                       &r->progress);
        if (!r->output)
            return err_nomem(err);
        r->findings = (struct findings){.program = &c.job->program,
                                        .options = c.cluster->options,
                                        .begun_ns = clock_real_ns(),
                                        .on_text = on_remote_note,
                                        .on_doubt = on_doubt,
                                        .ctx = r};
        output_pass_findings(r->output, on_finding, r);
    }
    r->t->cluster.remotes->on_note = on_remote_note;
    r->t->cluster.remotes->on_supply = on_supply;
    r->t->cluster.remotes->ctx = r;
    r->workers = workers_new(&r->loop, &c, &handlers, r, err);
    if (!r->workers)
        return -1;
    r->launcher = workers_get_launcher(r->workers);
    launcher_set_run(r->launcher, identify_run(r));
    if (r->output)
        r->files = run_files_new(r->t, r->run, r->coordinator, r->workers,
                                 &r->log, err);
    return r->output && !r->files ? -1 : 0;
}

const struct coordinator_joiners *
running_describe_joiners(struct running *r)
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
