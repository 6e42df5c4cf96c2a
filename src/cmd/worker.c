/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp worker: a worker process.  ebsp train starts it, not the user. */
#include "live/worker/worker.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "core/job/env/copy.h"
#include "hosts/launch/jump.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/send/bundle.h"
#include "hosts/launch/send/environment.h"
#include "hosts/launch/send/fetch.h"
#include "hosts/launch/send/send.h"
#include "hosts/launch/session/far_socket.h"
#include "hosts/launch/session/session.h"
#include "hosts/launch/srun.h"
#include "live/worker/handshake.h"
#include "live/worker/signals.h"
#include "net/wire/join.h"

#include <inttypes.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* A shutdown signals ssh, too, but the last checkpoint may need the worker at
 * its far end.  ssh leaves the signal ignored, and ends with the run. */
static void
outlive_shutdown(void)
{
    signal(SIGTERM, SIG_IGN);
}

/* Becomes the ssh to a host behind a jump host. */
static int
exec_jump(char **argv, struct err *err)
{
    if (worker_die_with_parent(err) != 0)
        return -1;
    signal(SIGPIPE, SIG_DFL); /* an ignored signal stays ignored after exec */
    outlive_shutdown();
    return jump_exec_first(argv, err);
}

int
cmd_become_jump(int argc, char **argv, struct err *err)
{
    if (!jump_is_second(argc, argv))
        return 0;
    return worker_die_with_parent(err) == 0 ? jump_exec_second(argc, argv, err)
                                            : -1;
}

/* Becomes another program (ssh), which is also killed when the parent of
 * this process dies. */
static int
exec_bound(char **argv, struct err *err)
{
    if (worker_die_with_parent(err) != 0)
        return -1;
    signal(SIGPIPE, SIG_DFL); /* an ignored signal stays ignored after exec */
    execvp(argv[0], argv);
    return err_errno(err, "start \"%s\"", argv[0]);
}

/* ---- the processes around an ssh session --------------------------------- */

static int
run_near_end(const char *const *arg, int *status, struct err *err)
{
    uint64_t port;

    if (!str_u64(arg[0], &port) || port > UINT16_MAX)
        return err_set(err, ERR_USAGE, "--session: expected a port");
    return session_run_near((uint16_t)port, arg + 1, status, err);
}

static int
attach(const char *const *arg, int *status, struct err *err)
{
    *status = 0;
    return far_socket_attach(arg[0], err);
}

static int
run_sender(const char *const *arg, int *status, struct err *err)
{
    return send_run_sender(arg[0], arg + 1, status, err);
}

static void
greet(void)
{
    char greeting[JOIN_GREETING_CAP];

    join_greeting(greeting);
    dprintf(STDOUT_FILENO, "%s", greeting);
}

/* A transfer on a host must not outlast a connection that has fallen silent. */
static void
limit_silence(void)
{
    piped_stop_blocking(STDIN_FILENO);
    piped_stop_blocking(STDOUT_FILENO);
    send_set_patience(SEND_PATIENCE_S);
}

/* Follows a transfer with this result, which may have emptied a copy. */
static int
drop_dead_links(int result)
{
    env_copy_drop_dead_links();
    return result;
}

static int
run_receiver(const char *const *arg, int *status, struct err *err)
{
    (void)arg;
    *status = 0;
    greet();
    if (worker_echo(err) != 0)
        return -1;
    limit_silence();
    return drop_dead_links(send_run_receiver(STDIN_FILENO, STDOUT_FILENO, err));
}

static int
fetch(const char *const *arg, bool has_failed, int *status, struct err *err)
{
    struct fetch_task t = {.here = arg[0],
                           .there = arg[1],
                           .claim = arg[2],
                           .tar = arg[4],
                           .has_failed = has_failed};

    if (send_limit_parse(&t.limit, arg[3], err) != 0)
        return -1;
    return fetch_run_fetcher(t, arg + 5, status, err);
}

static int
run_fetcher(const char *const *arg, int *status, struct err *err)
{
    return fetch(arg, false, status, err);
}

static int
fetch_failed(const char *const *arg, int *status, struct err *err)
{
    return fetch(arg, true, status, err);
}

static int
run_giver(const char *const *arg, int *status, struct err *err)
{
    (void)arg;
    *status = 0;
    greet();
    limit_silence();
    return drop_dead_links(fetch_run_giver(STDIN_FILENO, STDOUT_FILENO, err));
}

static int
run_installer(const char *const *arg, int *status, struct err *err)
{
    return bundle_run_installer(arg[0], arg[1], arg[2], arg + 3, status, err);
}

static int
give_environment(const char *const *arg, int *status, struct err *err)
{
    const struct environment_task t = {arg[0], arg[1], arg[2], arg[3]};

    return environment_run_giver(&t, arg + 4, status, err);
}

static int
take_environment(const char *const *arg, int *status, struct err *err)
{
    (void)arg;
    *status = 0;
    greet();
    return worker_echo(err) == 0 ? environment_become_taker(err) : -1;
}

static int
greet_with_client(const char *const *arg, int *status, struct err *err)
{
    (void)arg;
    *status = 0;
    if (!bundle_has_client())
        return err_set(err, ERR_CONFIG,
                       "libebsp.so.1 or the Python package is not installed");
    greet();
    return 0;
}

static int
print_hashes(const char *const *arg, int *status, struct err *err)
{
    struct bundle b;
    int r = bundle_init(&b, err);

    (void)arg;
    *status = 0;
    if (r == 0)
        dprintf(STDOUT_FILENO, "%016" PRIx64 " %016" PRIx64 "\n", b.program,
                b.whole);
    bundle_release(&b);
    return r;
}

static const struct role {
    const char *option;
    int n_args; /* at least; the last one begins the command of ssh */
    int (*run)(const char *const *arg, int *status, struct err *err);
} roles[] = {
    {"--session", 2, run_near_end},      {"--attach", 1, attach},
    {"--send", 2, run_sender},           {"--receive", 0, run_receiver},
    {"--fetch", 6, run_fetcher},         {"--give", 0, run_giver},
    {"--install", 4, run_installer},     {"--has-client", 0, greet_with_client},
    {"--give-env", 5, give_environment}, {"--take-env", 0, take_environment},
    {"--hashes", 0, print_hashes},       {"--fetch-failed", 6, fetch_failed},
};

/* Ends as its child has, so that the launcher can tell what has happened. */
static int
play(const struct role *role, char **arg, struct err *err)
{
    int status = 0;

    if (worker_die_with_parent(err) != 0 ||
        role->run((const char *const *)arg, &status, err) != 0)
        return -1;
    if (WIFSIGNALED(status)) {
        signal(WTERMSIG(status), SIG_DFL);
        raise(WTERMSIG(status));
    }
    _exit(WEXITSTATUS(status));
}

/* ---- the subcommand ------------------------------------------------------ */

static int
help(void)
{
    puts("Usage: ebsp worker --join-from-stdin\n"
         "A worker process.  \"ebsp train\" starts it and sends its task to "
         "its standard input;\nsee ebsp-worker(1).");
    return 0;
}

static int
run(int argc, char **argv, struct err *err)
{
    bool computing;
    int r;

    if (argc == 2 && cmd_is_help(argv[1]))
        return help();
    for (size_t i = 0; i < ARRAY_LEN(roles); i++)
        if (argc >= 2 + roles[i].n_args && !strcmp(argv[1], roles[i].option))
            return play(&roles[i], argv + 2, err);
    if (argc > 2 && strcmp(argv[1], "--exec") == 0) {
        outlive_shutdown();
        return exec_bound(argv + 2, err);
    }
    if (argc > 2 && strcmp(argv[1], "--exec-jump") == 0)
        return exec_jump(argv + 2, err);
    if (argc > 2 && strcmp(argv[1], "--exec-step") == 0)
        return srun_clean_environment(err) == 0 ? exec_bound(argv + 2, err)
                                                : -1;
    if (argc == 3 && strcmp(argv[2], "--pass-signals-on") == 0) {
        if (worker_pass_signals_on(err) != 0)
            return -1;
        argc--;
    } else if (worker_delay_signals(err) != 0) {
        return -1;
    }
    if (argc != 2 || strcmp(argv[1], "--join-from-stdin") != 0)
        return err_set(err, ERR_USAGE,
                       "expected --join-from-stdin; a worker is started by "
                       "ebsp train");
    r = worker_run(&computing, err);
    if (computing) { /* exit() would free what the computing thread uses */
        char text[4 * sizeof err->text];

        if (r != 0)
            fprintf(stderr, "%s: %s\n", argv[0],
                    str_escape_lines(text, sizeof text, err->text));
        _exit(r == 0 ? 0 : (int)err->code);
    }
    return r;
}

const struct cmd cmd_worker = {
    .name = "worker",
    .args = "--join-from-stdin",
    .summary = "a worker process, started by ebsp train",
    .hidden = 1,
    .run = run,
};
