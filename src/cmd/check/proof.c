/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the first steps of a script that would train in lockstep.  The Python
 * package compares whole and cut mini-batches there (python/ebsp/_proof),
 * writes what it has found into a file, and ends the script. */
#include "cmd/check/options.h"

#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "base/os/ticker.h"
#include "base/str.h"
#include "core/job/program_env.h"
#include "hosts/launch/activity.h"
#include "hosts/launch/guard.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define SUBJECT    "proof"
#define MAX_SCRIPT ((size_t)16 << 20)

/* The exit status of the process that runs the script. */
enum ending { ENDED, FAILED, TOO_LATE };

/* ---- running ------------------------------------------------------------- */

/* Whether the hook of the Python package sees a script that has no line. */
static bool
has_hook(const struct program *p)
{
    return (p->is_ddp || p->joins_trainers) && program_env_has_hook();
}

/* Whether it mentions ebsp, or a library in which the hook can end it. */
static bool
is_known_script(const struct program *p, const char *name)
{
    static const char *const words[] = {
        "ebsp", "torch", "trl", "transformers", "accelerate", "lightning"};
    struct buf text = BUF_INIT(MAX_SCRIPT);
    char *joined = fs_join(p->dir, name);
    char *path = joined ? fs_home(joined) : NULL;
    size_t n = has_hook(p) ? ARRAY_LEN(words) : 1;
    bool is = false;

    if (path && fs_read_regular(path, &text, NULL) == 0 && text.len > 0 &&
        strstr(text.data, "import"))
        for (size_t i = 0; i < n && !is; i++)
            is = strstr(text.data, words[i]);
    buf_release(&text);
    mem_free(path);
    mem_free(joined);
    return is;
}

/* Only the Python package ends a program early.  Any other would train to its
 * end and save its model. */
bool
check_can_end(const struct program *p)
{
    if (p->is_ddp && !has_hook(p))
        return false;
    for (size_t i = 0; p->argv[i]; i++) {
        const char *dot = strrchr(p->argv[i], '.');

        if (dot && strcmp(dot, ".py") == 0)
            return is_known_script(p, p->argv[i]);
        if (i > 0 && strcmp(p->argv[i], "-m") == 0 &&
            strstr(p->argv[0], "python"))
            return true;
    }
    return has_hook(p) && program_env_is_python_command(p);
}

struct variable {
    const char *name, *value;
};

static int
set_variables(const struct variable *v, size_t n, struct err *err)
{
    for (size_t i = 0; i < n; i++)
        if (setenv(v[i].name, v[i].value, true) != 0)
            return err_nomem(err);
    return 0;
}

/* The script sees the GPUs of this machine's first worker, if there is one. */
static int
take_gpus(const struct check *c, struct err *err)
{
    const char *groups = hosts_get_gpu_groups(
        &c->cluster.hosts, c->node[0].name, c->job.program.gpu_groups);
    struct gpus g;

    if (c->job.program.is_ddp || c->node[0].workers == 0)
        return 0;
    gpus_find("", &g);
    if (gpus_set_groups(&g, groups, err) != 0)
        return -1;
    return gpus_take(&g, 0) == 0 ? 0 : err_nomem(err);
}

/* The script sees itself as the only worker of a run in lockstep.  With --ddp
 * it is also the only rank, whose store takes any free port. */
static int
set_environment(const struct check *c, const char *path, struct err *err)
{
    static const struct variable of_rank[] = {{"EBSP_PROOF_DDP", "1"},
                                              {"EBSP_MINI_BATCHES", "cut"},
                                              {"RANK", "0"},
                                              {"WORLD_SIZE", "1"},
                                              {"LOCAL_RANK", "0"},
                                              {"LOCAL_WORLD_SIZE", "1"},
                                              {"MASTER_ADDR", "127.0.0.1"},
                                              {"MASTER_PORT", "0"}};
    const struct variable of_worker[] = {
        {"EBSP_PROOF", path},
        {"EBSP_WORKER", SUBJECT},
        {"EBSP_LOCKSTEP", "1"},
        {"EBSP_MINI_BATCHES",
         program_mini_batches_names[c->job.program.mini_batches]},
        {"EBSP_BATCH_NORM",
         program_batch_norm_names[c->job.program.batch_norm]},
        {"EBSP_LIMITED", program_has_limits(&c->job.program) ? "1" : "0"},
        {"EBSP_RANK", "0"},
        {"EBSP_WORKERS", "1"}};
    struct program own = c->job.program; /* this machine has no python= */

    if (program_env_enter(&own, c->program_env.data, PROGRAM_AT_HOME, NULL,
                          err) != 0 ||
        take_gpus(c, err) != 0 ||
        set_variables(of_worker, ARRAY_LEN(of_worker), err) != 0 ||
        (own.is_ddp && set_variables(of_rank, ARRAY_LEN(of_rank), err) != 0))
        return -1;
    return has_hook(&own) ? program_env_add_hook(PROGRAM_HOOK_CHECK, err) : 0;
}

/* False: the script has shown no work for so many seconds. */
static bool
await_end(const struct guard *guard, double limit)
{
    struct pollfd end = {.fd = guard->fd, .events = POLLIN};
    const int64_t since_ns = clock_now_ns();
    struct activity a = {.worked_ns = since_ns};
    double next_line = 2 * TICKER_LINE_S;
    char time[32], size[32];

    while (poll(&end, 1, limit < 1 ? (int)(limit * 1000) : 1000) <= 0) {
        double seconds = (double)(clock_now_ns() - since_ns) / NS_PER_S;

        if (!activity_look(&a, guard->pid) &&
            (double)(clock_now_ns() - a.worked_ns) > limit * NS_PER_S)
            return false;
        if (seconds < next_line)
            continue;
        next_line = 2 * seconds;
        fprintf(
            stderr, "ebsp: waiting %s for the script (%s read and written)\n",
            str_duration(time, seconds), str_bytes(size, (double)a.seen.moved));
    }
    return true;
}

/* This needs a process of its own, because it changes the folder and because a
 * guard tolerates no threads. */
static enum ending
run_script(const struct check *c, const char *path)
{
    struct err err = ERR_INIT;
    struct guard guard;
    bool has_ended;
    int status;

    (void)dup2(STDERR_FILENO, STDOUT_FILENO);
    if (set_environment(c, path, &err) != 0 ||
        guard_start(&guard, c->job.program.argv, &err) != 0) {
        fprintf(stderr, "ebsp: %s\n", err.text);
        return FAILED;
    }
    has_ended = await_end(&guard, c->job.program.join_limit);
    status = guard_end(&guard);
    return !has_ended ? TOO_LATE : status == 0 ? ENDED : FAILED;
}

static int
run_apart(const struct check *c, const char *path, enum ending *how,
          struct err *err)
{
    int status;
    pid_t pid;

    fprintf(stderr,
            "ebsp: running the first steps of %s on this machine, with whole "
            "and with cut mini-batches\n",
            c->job.program.text);
    pid = subprocess_fork(SIGKILL);
    if (pid < 0)
        return err_errno(err, "fork");
    if (pid == 0)
        _exit((int)run_script(c, path));
    status = subprocess_wait(pid);
    *how = WIFEXITED(status) ? (enum ending)WEXITSTATUS(status) : FAILED;
    return 0;
}

/* ---- findings ------------------------------------------------------------ */

/* Makes an object like the one that the Python package writes. */
static json_t *
make_result(enum check_verdict verdict, const char *cause, const char *text,
            const char *advice)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:n}", "verdict",
                     check_verdicts[verdict], "cause", cause, "text", text,
                     "advice", advice, "difference");
}

/* A machine without workers need not be able to run the script. */
static json_t *
explain_silence(const struct check *c, enum ending how)
{
    enum check_verdict verdict =
        c->node[0].workers > 0 ? CHECK_ERROR : CHECK_WARNING;

    if (how == TOO_LATE)
        return make_result(verdict, "failed",
                           "the script has not made its first steps in time",
                           "--join-limit gives it more time");
    if (how == ENDED)
        return make_result(
            verdict, "failed",
            "the script has ended without calling ebsp.join, and "
            "ebsp has found no training in it",
            "see JOINING in ebsp-python(7)");
    return make_result(verdict, "failed", "the script has failed",
                       "its own message is above; if it works alone, it may "
                       "rely on the size of a mini-batch, which a share lacks");
}

static int
find_result(struct check *c, struct err *err)
{
    int fd = memfd_create(SUBJECT, MFD_CLOEXEC), r;
    enum ending how = FAILED;
    char path[64];

    if (fd < 0)
        return err_errno(err, "memfd_create");
    str_printf(path, sizeof path, "/proc/%ld/fd/%d", (long)getpid(), fd);
    r = run_apart(c, path, &how, err);
    if (r == 0)
        c->proof = json_loadfd(fd, 0, NULL);
    if (r == 0 && !c->proof)
        c->proof = explain_silence(c, how);
    close(fd);
    return r;
}

static int
note_result(struct check *c, struct err *err)
{
    const char *verdict, *text, *advice;

    if (!c->proof)
        return err_nomem(err);
    if (json_unpack(c->proof, "{s:s, s:s, s:s}", "verdict", &verdict, "text",
                    &text, "advice", &advice) != 0)
        return err_set(err, ERR_PROTO, "the result of the proof is malformed");
    if (strcmp(verdict, check_verdicts[CHECK_WARNING]) == 0)
        check_note(&c->node[0].findings, CHECK_WARNING, ERR_OK, SUBJECT, advice,
                   "%s", text);
    else if (strcmp(verdict, check_verdicts[CHECK_OK]) != 0)
        check_note(&c->node[0].findings, CHECK_ERROR, ERR_CONFIG, SUBJECT,
                   advice, "%s", text);
    return 0;
}

/* A run tests the other ways to share by itself. */
static bool
may_cut(const struct check *c)
{
    return !c->trial.root || check_has_tried_cut(c) ||
           c->job.program.mini_batches == PROGRAM_CUT;
}

int
check_prove(struct check *c, struct err *err)
{
    if (!c->job.program.is_lockstep || !may_cut(c) ||
        (c->job.program.is_ddp && strcmp(c->job.policy, "bsp") == 0) ||
        check_worst(&c->node[0].findings) == CHECK_ERROR)
        return 0;
    if (!check_can_end(&c->job.program))
        c->proof = make_result(
            CHECK_WARNING, "not_compared",
            "the program was not run, because the command names no Python "
            "script on this machine that imports ebsp or PyTorch",
            "");
    else if (find_result(c, err) != 0)
        return -1;
    return note_result(c, err);
}

void
check_print_proof(FILE *to, const struct check *c)
{
    if (json_is_null(json_object_get(c->proof, "cause")))
        fprintf(to, "ok: %s: " SUBJECT ": %s\n\n", c->node[0].name,
                json_string_value(json_object_get(c->proof, "text")));
}
