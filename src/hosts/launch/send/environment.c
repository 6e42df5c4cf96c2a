/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/environment.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/os/login.h"
#include "base/os/subprocess.h"
#include "base/str.h"
#include "core/job/program_env.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/send/send.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

static char *
find_script(struct err *err)
{
    char *path = NULL;

    if (installed_find(INSTALLED_PYTHON, "ebsp/_site/ebsp_env", &path, err) ==
            0 &&
        !path)
        err_set(err, ERR_CONFIG, "the Python package of ebsp is not installed");
    return path;
}

/* With -E the packages of PYTHONPATH do not count, but those of ~/.local do. */
static int
run_script(const struct environment_task *t, const struct piped *ssh,
           struct err *err)
{
    char bytes[24], *script = find_script(err);
    const char *argv[] = {t->python, "-E", script, "giver", bytes, NULL};
    struct send_limit limit;
    int r = script ? send_limit_parse(&limit, t->limit, err) : -1;

    if (r == 0) {
        pid_t pid = subprocess_fork(SIGKILL);

        if (pid == 0) {
            (void)str_printf(bytes, sizeof bytes, "%" PRIu64, limit.bytes);
            subprocess_exec(t->python, argv, ssh->from, ssh->to, -1);
            _exit(PIPED_CANNOT_RUN);
        }
        if (subprocess_wait(pid) != 0)
            r = err_set(err, ERR_CONFIG, "%s cannot give its packages",
                        t->python);
    }
    mem_free(script);
    return r;
}

int
environment_run_giver(const struct environment_task *t, const char *const *ssh,
                      int *status, struct err *err)
{
    struct piped host;
    int r = 0;

    if (piped_start(&host, ssh, false, err) != 0)
        return -1;
    if (piped_greet(&host) &&
        send_write_block(host.to, t->python_there, strlen(t->python_there),
                         NULL) == 0)
        r = run_script(t, &host, err);
    *status = piped_wait(&host);
    return r;
}

/* A python= that is relative to the program's folder is of no use here. */
static int
choose_python(const char *given, char to[PATH_MAX], struct err *err)
{
    char *named = fs_home(given);
    const char *name = named && program_env_find_executable(named, NULL) == 0
                           ? named
                           : "python3";
    bool is_found = program_env_find_executable(name, NULL) == 0
                        ? str_printf(to, PATH_MAX, "%s", name)
                        : login_find_command(name, to);

    mem_free(named);
    return is_found ? 0
                    : err_set(err, ERR_CONFIG,
                              "the host has no python3: install any, or name "
                              "one with python= behind the host");
}

int
environment_become_taker(struct err *err)
{
    struct buf given = BUF_INIT(PATH_MAX);
    char python[PATH_MAX], *script = find_script(err);
    const char *argv[] = {python, "-I", script, "taker", NULL};

    program_env_hide_bundled_libraries();
    if (script && send_read_block(STDIN_FILENO, &given, err) == 0 &&
        choose_python(given.len > 0 ? given.data : "python3", python, err) ==
            0) {
        subprocess_exec(python, argv, -1, -1, -1);
        err_errno(err, "start \"%s\"", python);
    }
    buf_release(&given);
    mem_free(script);
    return -1;
}
