/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/srun.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/slurm.h"
#include "net/io/child.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SCONTROL_LIMIT_MS  10000
#define SCONTROL_MAX_BYTES ((size_t)64 << 20)

struct srun {
    const struct slurm *of;
    char *remote_path;
};

/* ---- the command --------------------------------------------------------- */

/* The default is the path of this program: clusters share their file system or
 * have the same packages on all nodes.  Expands "~/", as no shell does it. */
static char *
choose_path(const char *remote_path, struct err *err)
{
    const char *home = getenv("HOME");
    char own[PATH_MAX], *path;
    ssize_t n;

    if (remote_path && strncmp(remote_path, "~/", 2) == 0 && home) {
        path = mem_printf("%s%s", home, remote_path + 1);
    } else if (remote_path) {
        path = mem_strdup(remote_path);
    } else {
        n = readlink("/proc/self/exe", own, sizeof own - 1);
        if (n < 0) {
            err_errno(err, "/proc/self/exe");
            return NULL;
        }
        own[n] = '\0';
        path = mem_strdup(own);
    }
    if (!path)
        err_nomem(err);
    return path;
}

struct srun *
srun_new(const struct slurm *of, const char *remote_path, struct err *err)
{
    struct srun *s = mem_alloc(1, sizeof *s);

    if (!s) {
        err_nomem(err);
        return NULL;
    }
    s->of = of;
    s->remote_path = choose_path(remote_path, err);
    if (s->remote_path)
        return s;
    srun_free(s);
    return NULL;
}

void
srun_free(struct srun *s)
{
    if (!s)
        return;
    mem_free(s->remote_path);
    mem_free(s);
}

const char *
srun_get_remote_path(const struct srun *s)
{
    return s->remote_path;
}

/* A step has one task on one node.  It may use all processors and all memory
 * that the job has there, like the other steps: without --cpu-bind=none all
 * steps would share the same first processors. */
static const char *const options[] = {
    "srun",       "--quiet",      "--ntasks=1",
    "--nodes=1",  "--mem=0",      "--cpu-bind=none",
    "--mpi=none", "--export=ALL", "--job-name=ebsp-worker",
};

const char **
srun_argv(const struct srun *s, const char *node, const char *const *words,
          struct err *err)
{
    static const char *const guard[] = {"/proc/self/exe", "worker",
                                        "--exec-step"};
    const struct slurm_node *of = slurm_find(s->of, node);
    size_t n = ARRAY_LEN(guard) + ARRAY_LEN(options) + 7, i = 0;
    size_t cap = strlen(node) + sizeof "--nodelist=";
    char group[32] = "", *text;
    const char **argv;

    if (of && of->group != SLURM_NO_GROUP)
        (void)str_printf(group, sizeof group, "--het-group=%u", of->group);
    for (size_t k = 0; words[k]; k++)
        n++;
    argv = mem_alloc(1, n * sizeof *argv + cap + sizeof group);
    if (!argv) {
        err_nomem(err);
        return NULL;
    }
    text = (char *)(argv + n);
    (void)str_printf(text, cap, "--nodelist=%s", node);
    for (size_t k = 0; k < ARRAY_LEN(guard); k++)
        argv[i++] = guard[k];
    for (size_t k = 0; k < ARRAY_LEN(options); k++)
        argv[i++] = options[k];
    argv[i++] = text;
    if (*group)
        argv[i++] = memcpy(text + cap, group, sizeof group);
    if (of && of->ask_gpus)
        argv[i++] = of->ask_gpus;
    if (of && of->ask_others)
        argv[i++] = of->ask_others;
    argv[i++] = "--";
    argv[i++] = s->remote_path;
    for (size_t k = 0; words[k]; k++)
        argv[i++] = words[k];
    return argv;
}

/* ---- the environment ----------------------------------------------------- */

/* Variables that srun needs to find the cluster and the job. */
static bool
is_kept(const char *name, size_t n)
{
    static const char *const kept[] = {
        "SLURM_JOB_ID",          "SLURM_CONF",
        "SLURM_CONF_SERVER",     "SLURM_CLUSTERS",
        "SLURM_WORKING_CLUSTER", "SLURM_JWT",
        "SLURM_SACK_SOCKET",     "SLURM_SACK_KEY",
        "SLURM_SACK_JWKS"};

    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        if (strlen(kept[i]) == n && strncmp(kept[i], name, n) == 0)
            return true;
    return strncmp(name, "SLURM_", 6) != 0 && strncmp(name, "SRUN_", 5) != 0;
}

int
srun_clean_environment(struct err *err)
{
    char name[128], status[8];

    for (size_t i = 0; environ[i];) {
        size_t n = strcspn(environ[i], "=");

        if (is_kept(environ[i], n) ||
            !str_printf(name, sizeof name, "%.*s", (int)n, environ[i]))
            i++;
        else if (unsetenv(name) != 0)
            return err_errno(err, "unsetenv %s", name);
    }
    (void)str_printf(status, sizeof status, "%d", SRUN_ERROR);
    /* Variables, because some versions do not know the options. */
    if (setenv("SLURM_OVERLAP", "1", 1) != 0 ||
        setenv("SLURM_EXIT_ERROR", status, 1) != 0)
        return err_errno(err, "setenv");
    return 0;
}

int
srun_become(const char *job, const char *node, bool terminal, char **words,
            struct err *err)
{
    char *path = choose_path(NULL, err);
    char *where = mem_printf("--nodelist=%s", node);
    size_t n = ARRAY_LEN(options) + 6, i = 0;
    const char **argv;

    for (size_t k = 0; words[k]; k++)
        n++;
    argv = mem_alloc(n, sizeof *argv);
    if (!path || !where || !argv)
        return err_nomem(err);
    for (size_t k = 0; k < ARRAY_LEN(options); k++)
        argv[i++] = options[k];
    argv[i++] = where;
    argv[i++] = "--gres=none"; /* one node may not have all that the job has */
    if (terminal)
        argv[i++] = "--pty";
    argv[i++] = "--";
    argv[i++] = path;
    for (size_t k = 0; words[k]; k++)
        argv[i++] = words[k];
    if (srun_clean_environment(err) != 0)
        return -1;
    if (setenv("SLURM_JOB_ID", job, 1) != 0)
        return err_errno(err, "setenv");
    execvp(argv[0], (char **)(uintptr_t)argv); /* execvp's old signature */
    return err_errno(err, "start \"%s\"", argv[0]);
}

/* ---- errors of srun ------------------------------------------------------ */

static const struct meaning {
    const char *text;
    enum err_code code;
    const char *advice;
} meanings[] = {
    {"ebsp worker: start \"", ERR_CONFIG, "there is no command \"srun\" here"},
    {"No such file or directory", ERR_CONFIG,
     "there is no such program on the node: install ebsp there, or say by "
     "--remote-path where it is"},
    {"Permission denied", ERR_CONFIG,
     "the program cannot be executed on the node: see --remote-path"},
    {"Requested node configuration is not available", ERR_CONFIG,
     "the job has no such node"},
    {"Invalid generic resource", ERR_CONFIG,
     "Slurm does not give a step the job's GPUs on this node: ask sbatch or "
     "salloc for them with --gpus-per-node"},
    {"Invalid job id", ERR_SYS, "the job has ended"},
    {"already completing", ERR_SYS, "the job is ending"},
    {"Node failure", ERR_WORKERS, "the node has failed"},
    {"Out Of Memory", ERR_WORKERS, "it needed more memory than the job has"},
};

static const struct meaning *
find_meaning(const struct child *c)
{
    const char *line;

    for (size_t m = 0; m < ARRAY_LEN(meanings); m++)
        for (int i = 0; (line = child_get_last_line(c, i)); i++)
            if (strstr(line, meanings[m].text))
                return &meanings[m];
    return NULL;
}

enum err_code
srun_explain(const struct srun *s, int status, bool greeted,
             const struct child *c, struct buf *to)
{
    const struct meaning *m = find_meaning(c);

    if (greeted && status > 128 && status < SRUN_ERROR) {
        buf_addf(to, "killed by signal %d (%s)%s%s", status - 128,
                 strsignal(status - 128), m ? ": " : "", m ? m->advice : "");
        return ERR_WORKERS;
    }
    if (greeted && status != SRUN_ERROR)
        return ERR_OK;
    if (greeted)
        buf_adds(to, "the connection to its step is lost");
    else
        buf_addf(to, "srun could not start \"%s\" (exit status %d)",
                 s->remote_path, status);
    if (m)
        buf_addf(to, ": %s", m->advice);
    return m ? m->code : greeted ? ERR_WORKERS : ERR_SYS;
}

/* ---- questions to scontrol ----------------------------------------------- */

struct question {
    struct child *child;
    struct buf *answer;
    bool has_failed;
};

static void
on_bytes(void *ctx, enum child_stream from, const char *bytes, size_t n)
{
    struct question *q = ctx;

    if (from == CHILD_OUT)
        buf_add(q->answer, bytes, n);
}

static void
on_alarm(void *ctx)
{
    struct question *q = ctx;

    (void)child_kill(q->child, SIGKILL);
}

static void
on_end(void *ctx, int64_t status, int signal)
{
    struct question *q = ctx;

    q->has_failed = status != 0 || signal != 0;
}

/* Collects the output of "scontrol --details show WHAT NAME". */
static int
ask_scontrol(const char *what, const char *name, struct buf *answer,
             struct err *err)
{
    static const struct child_handlers h = {
        .on_bytes = on_bytes, .on_alarm = on_alarm, .on_exit = on_end};
    const char *const argv[] = {"scontrol", "--details", "show",
                                what,       name,        NULL};
    struct question q = {.answer = answer};
    uv_loop_t loop;

    if (uv_loop_init(&loop) != 0)
        return err_set(err, ERR_SYS, "no event loop");
    q.child = child_new(&loop, argv, &h, &q, err);
    if (q.child)
        child_set_alarm(q.child, SCONTROL_LIMIT_MS);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    if (!q.child)
        return -1;
    if (q.has_failed || answer->len == 0)
        return err_set(err, ERR_SYS, "\"scontrol show %s %s\" has failed", what,
                       name);
    return buf_ok(answer, err);
}

int
srun_find_address(const char *node, char *to, struct err *err)
{
    static const char key[] = " NodeAddr=";
    struct buf answer = BUF_INIT(SCONTROL_MAX_BYTES);
    int r = ask_scontrol("node", node, &answer, err);
    const char *at = r == 0 ? strstr(answer.data, key) : NULL;

    *to = '\0';
    if (at) {
        at += strlen(key);
        (void)str_printf(to, HOST_MAX_NAME + 1, "%.*s", (int)strcspn(at, " \n"),
                         at);
    }
    buf_release(&answer);
    if (r == 0 && !*to)
        return err_set(err, ERR_CONFIG,
                       "\"scontrol show node %s\" shows no address", node);
    return r;
}

int
srun_find_gpus(struct slurm *of, struct err *err)
{
    struct buf answer = BUF_INIT(SCONTROL_MAX_BYTES);
    int r = ask_scontrol("job", of->job, &answer, err);

    if (r == 0)
        r = slurm_read_gpus(of, answer.data, err);
    buf_release(&answer);
    return r;
}
