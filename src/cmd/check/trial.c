/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a real run of an unchanged script in a temporary run directory.  The
 * job's key "trial" has the Python package end the script after a few steps,
 * and discard what it writes (python/ebsp/_output/trial.py). */
#include "cmd/check/options.h"

#include "base/fs.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "cmd/session_benefit.h"
#include "core/job/program_env.h"
#include "core/rundir/verdict.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define SUBJECT "trial"

/* ---- running ------------------------------------------------------------- */

static bool
has_error(const struct check *c)
{
    struct err first = ERR_INIT;

    check_first_error(c, &first);
    return first.code != ERR_OK;
}

/* Without a policy "ebsp run" chooses balance for such a script. */
static bool
can_be_tried(struct check *c)
{
    struct program *p = &c->job.program;

    return p->argv && c->job.workers > 1 && !has_error(c) &&
           (p->is_lockstep || program_is_policy_open(&c->job)) && !p->is_ddp &&
           p->joins_trainers && p->protects_files && check_can_end(p) &&
           program_env_may_join_by_itself(p, c->program_env.data);
}

static size_t
append(const char **to, size_t at, const char *const *words, size_t n)
{
    memcpy(to + at, words, n * sizeof *words);
    return at + n;
}

/* "ebsp run" has all options of "ebsp check" that a program can have.  Its
 * --json sends the script's output to standard error. */
static void
exec_run(const struct check *c, const struct check_options *o, const char *dir)
{
    static const char *const head[] = {"ebsp", "run"};
    static const char *const policy[] = {"--policy=balance"};
    const char *const tail[] = {"--json",
                                "--set=trial=true",
                                "--on-worker-loss=abort",
                                "--run-dir",
                                dir,
                                "--"};
    size_t n_command = 0, n;
    const char **argv;
    int nothing;

    while (o->program.argv[n_command])
        n_command++;
    argv = mem_alloc(ARRAY_LEN(head) + o->n_words + ARRAY_LEN(policy) +
                         ARRAY_LEN(tail) + n_command + 1,
                     sizeof *argv);
    if (!argv)
        return;
    n = append(argv, 0, head, ARRAY_LEN(head));
    n = append(argv, n, o->words, o->n_words);
    n = append(argv, n, policy, !c->job.program.is_lockstep);
    n = append(argv, n, tail, ARRAY_LEN(tail));
    append(argv, n, (const char *const *)o->program.argv, n_command);
    nothing = open("/dev/null", O_WRONLY | O_CLOEXEC);
    subprocess_exec("/proc/self/exe", argv, -1, nothing, -1);
    close(nothing);
    mem_free(argv);
}

/* Ctrl-C reaches the run, too.  As system(3) does, this process outlasts it,
 * and so can remove the directory. */
static int
await_run(pid_t pid)
{
    void (*before)(int) = signal(SIGINT, SIG_IGN);
    int status = subprocess_wait(pid);

    signal(SIGINT, before);
    return status;
}

static int
read_summary(struct check *c, const char *dir, struct err *err)
{
    char *path = fs_join(dir, "summary.json");
    int r = path ? json_doc_load(&c->trial, path, err) : err_nomem(err);

    mem_free(path);
    return r;
}

static int
run_in(struct check *c, const struct check_options *o, const char *dir,
       struct err *err)
{
    int status;
    pid_t pid;

    fprintf(stderr, "ebsp: running the first steps of %s on %u workers\n",
            c->job.program.text, c->job.workers);
    pid = subprocess_fork(SIGTERM);
    if (pid < 0)
        return err_errno(err, "fork");
    if (pid == 0) {
        exec_run(c, o, dir);
        _exit(ERR_SYS);
    }
    status = await_run(pid);
    if (status == 0)
        return read_summary(c, dir, err);
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGINT) {
        c->signal = SIGINT;
        return err_set(err, ERR_FAIL, "interrupted");
    }
    check_note(&c->node[0].findings, CHECK_ERROR, ERR_CONFIG, SUBJECT,
               "its own message is above",
               "a run has failed in the first steps of the script");
    return 0;
}

int
check_try(struct check *c, const struct check_options *o, struct err *err)
{
    const char *tmp = getenv("TMPDIR");
    char *dir;
    int r;

    if (!can_be_tried(c))
        return 0;
    dir = mem_printf("%s/ebsp-trial-XXXXXX", tmp && *tmp ? tmp : "/tmp");
    if (!dir)
        return err_nomem(err);
    if (mkdtemp(dir)) {
        r = run_in(c, o, dir, err);
        (void)fs_remove(dir, NULL);
    } else {
        r = err_errno(err, "%s", dir);
    }
    mem_free(dir);
    return r;
}

/* ---- the result ---------------------------------------------------------- */

static double
get_split_part(const struct check *c)
{
    return json_get_number(c->trial.root, "split_part");
}

/* The coordinator counts a step with split calls as cut, too. */
bool
check_has_tried_cut(const struct check *c)
{
    const json_t *verdict = json_object_get(c->trial.root, "verdict");

    return verdict_from_json(verdict).steps.cut > 0 && !(get_split_part(c) > 0);
}

static void
print_way(FILE *to, const struct check *c, const struct benefit *b)
{
    fprintf(to, "in a trial of %.0f steps the workers have shared ",
            json_get_number(c->trial.root, "updates"));
    if (b->is_single)
        fputs("next to nothing\n", to);
    else if (get_split_part(c) > 0)
        fprintf(to,
                "the rows of calls that have about %.0f%% of the modules' "
                "time\n",
                100 * get_split_part(c));
    else if (check_has_tried_cut(c))
        fputs("the samples of each mini-batch\n", to);
    else
        fputs("the mini-batches of each step\n", to);
}

static void
print_times(FILE *to, const struct check *c, const struct benefit *b)
{
    fprintf(to, "%s\n", b->gain.line[1]);
    if (json_get_number(c->trial.root, "updates") > GAIN_TRIAL_WARM_UP)
        fprintf(to,
                "these figures leave out the start, the first %d steps, and "
                "any that time one worker alone\n",
                GAIN_TRIAL_WARM_UP);
    else
        fputs("the first epoch is too short for a forecast: these figures are "
              "of steps in which a run makes its tests\n",
              to);
}

void
check_print_trial(FILE *to, const struct check *c)
{
    struct verdict_text verdict;
    struct benefit b;

    if (!c->trial.root)
        return;
    b = benefit_find(&c->trial);
    verdict = verdict_describe(c->trial.root);
    print_way(to, c, &b);
    benefit_print(to, &b, "the trial");
    if (b.gain.n > 0 && !b.is_single)
        print_times(to, c, &b);
    for (unsigned i = 0; i < verdict.n; i++)
        fprintf(to, "%s\n", verdict.line[i]);
    fputc('\n', to);
}
