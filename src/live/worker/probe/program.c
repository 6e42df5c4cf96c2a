/* SPDX-License-Identifier: Apache-2.0 */
/* Checks whether the program of a job could start on this host, and join. The
 * program itself is not run. */
#include "base/buf.h"
#include "base/mem.h"
#include "base/os/gpus.h"
#include "base/str.h"
#include "core/job/job.h"
#include "core/job/program_env.h"
#include "live/worker/probe/probe_impl.h"
#include "net/io/child.h"

#include <fnmatch.h>
#include <limits.h>
#include <string.h>

struct trial {
    char line[300]; /* the last line that it has printed */
    bool has_failed;
};

static void
on_line(void *ctx, enum child_stream from, const char *line)
{
    struct trial *t = ctx;

    (void)from;
    if (*line)
        (void)str_printf(t->line, sizeof t->line, "%s", line);
}

static void
on_end(void *ctx, int64_t status, int signal)
{
    struct trial *t = ctx;

    t->has_failed = status != 0 || signal != 0;
}

/* Returns whether the command succeeds. */
static bool
try_command(const char *const *argv, struct trial *t, struct err *err)
{
    static const struct child_handlers h = {.on_line = on_line,
                                            .on_exit = on_end};
    uv_loop_t loop;

    *t = (struct trial){.has_failed = true};
    if (uv_loop_init(&loop) != 0) {
        err_set(err, ERR_SYS, "no event loop");
        return false;
    }
    (void)child_new(&loop, argv, &h, t, err);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    return !t->has_failed;
}

/* Looks for the modules with whose imports a script begins, without loading
 * them.  Later imports may depend on what the script has done by then.  The
 * file in the second argument knows whether PyTorch is too old. */
static const char find_imports[] =
    "import ast, importlib.util, os, runpy, sys\n"
    "sys.path[0] = os.path.dirname(os.path.realpath(sys.argv[1]))\n"
    "for i, node in enumerate(ast.parse(open(sys.argv[1], "
    "'rb').read()).body):\n"
    "    if isinstance(node, ast.Import):\n"
    "        names = [alias.name for alias in node.names]\n"
    "    elif isinstance(node, ast.ImportFrom) and not node.level:\n"
    "        names = [node.module]\n"
    "    elif i == 0 and isinstance(node, ast.Expr):\n"
    "        continue\n"
    "    else:\n"
    "        break\n"
    "    for name in (name.partition('.')[0] for name in names):\n"
    "        if name not in sys.modules and not "
    "importlib.util.find_spec(name):\n"
    "            sys.exit('No module named ' + repr(name))\n"
    "        if name == 'torch' and sys.argv[2:]:\n"
    "            upgrade = "
    "runpy.run_path(sys.argv[2])['name_upgrade_for_torch']()\n"
    "            if upgrade:\n"
    "                sys.exit(upgrade)\n";

static bool
try_imports(const char *python, const char *script, struct trial *t,
            struct err *err)
{
    char *versions = program_env_find_python_file("ebsp/_versions.py");
    const char *argv[] = {python, "-c", find_imports, script, versions, NULL};
    const bool has_passed = try_command(argv, t, err);

    mem_free(versions);
    return has_passed;
}

static int
check_python(const struct program *p, const char *python, bool is_elsewhere,
             bool can_trainer_join, struct err *err)
{
    const char *script = p->argv[1];
    const char *load[] = {python, "-c",
                          "import ebsp._abi; ebsp._abi.load_library()", NULL};
    const char *advice =
        is_elsewhere ? "; python= behind the host names another interpreter, "
                       "and --send-env installs your packages there"
                     : "";
    struct trial t;

    /* A trainer that joins by itself gets the package of this ebsp. */
    if (!try_command(load, &t, err) &&
        !(can_trainer_join && strstr(t.line, "No module named 'ebsp'")))
        return err_set(err, ERR_CONFIG,
                       "%s cannot join: %s; ebsp-python(7) says how to install "
                       "the library%s",
                       python, t.line, advice);
    if (script && fnmatch("[!-]*.py", script, 0) == 0 &&
        !try_imports(python, script, &t, err))
        return err_set(err, ERR_CONFIG, "%s cannot run %s: %s%s", python,
                       script, t.line, advice);
    return 0;
}

static int
check_executable(const char *executable, struct err *err)
{
    static const char list_missing[] =
        "! ldd \"$(command -v \"$0\")\" 2>&1 | grep -o "
        "'[^[:space:]]* => not found'";
    const char *ldd[] = {"/bin/sh", "-c", list_missing, executable, NULL};
    struct trial t;

    if (try_command(ldd, &t, err))
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%s cannot join: %s; ebsp-client(3) says how to install the "
                   "library",
                   executable, t.line);
}

/* Checks that the program can load its libraries. */
static int
find_libraries(const struct program *p, const struct join *j,
               bool can_trainer_join, struct err *err)
{
    struct buf python = BUF_INIT(PATH_MAX);
    int r = program_env_name_python(p, &python)
                ? check_python(p, python.data, j->is_elsewhere,
                               can_trainer_join, err)
                : check_executable(p->argv[0], err);

    buf_release(&python);
    return r;
}

/* Reports how many GPUs the host has, and which ones its workers would get. */
static int
print_gpus(const struct join *j, struct err *err)
{
    char name[GPUS_CAP_NAME];
    struct gpus g;
    size_t n_groups;

    if (j->local_workers == 0)
        return 0;
    gpus_find("", &g);
    if (gpus_set_groups(&g, j->gpu_groups, err) != 0)
        return -1;
    if (g.n == 0)
        return 0;
    probe_print("gpus", "%zu", g.n);
    n_groups = g.groups ? gpu_groups_count(g.groups) : g.n;
    for (uint32_t k = 0; k < j->local_workers && k < n_groups; k++)
        probe_print("gpu", "%s", gpus_name(&g, k, name));
    return 0;
}

/* Gives this process the folder and the environment of the job's program.
 * Release the job also after a failure. */
static int
enter(struct job *job, const struct join *j, struct err *err)
{
    struct buf notes = BUF_INIT(1 << 16);
    int r =
        job_parse_any(job, "job.json", j->job_dir, j->job, strlen(j->job), err);

    if (r == 0)
        r = program_env_enter(
            &job->program, j->program_env,
            j->is_elsewhere ? PROGRAM_ON_HOST : PROGRAM_AT_HOME, &notes, err);
    if (r == 0 && notes.len > 0)
        probe_print("other_file", "%.*s", (int)strcspn(notes.data, "\n"),
                    notes.data);
    buf_release(&notes);
    return r;
}

int
probe_program(const struct join *j, bool can_trainer_join, struct err *err)
{
    struct job job = {0};
    int r = enter(&job, j, err);

    /* With --ddp a rank sees all GPUs, and needs no package. */
    if (r == 0 && !job.program.is_ddp) {
        r = print_gpus(j, err);
        if (r == 0)
            r = find_libraries(&job.program, j, can_trainer_join, err);
    }
    job_release(&job);
    return r;
}

int
probe_gpus(const struct join *j, struct err *err)
{
    struct job job = {0};
    int r = j->program_env ? enter(&job, j, err) : 0;

    if (r == 0)
        probe_print("gpus", "%zu", gpus_count("", NULL));
    job_release(&job);
    return r;
}
