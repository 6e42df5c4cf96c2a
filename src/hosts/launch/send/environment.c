/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/environment.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/gpus.h"
#include "base/os/installed.h"
#include "base/os/login.h"
#include "base/os/subprocess.h"
#include "base/str.h"
#include "core/job/program_env.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/send/send.h"

#include <inttypes.h>
#include <stdlib.h>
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
                         NULL) == 0 &&
        send_write_block(host.to, t->cards, strlen(t->cards), NULL) == 0)
        r = run_script(t, &host, err);
    *status = piped_wait(&host);
    return r;
}

/* All groups become one.  A line for each variable follows. */
char *
environment_name_cards(const char *groups, const char *const *env)
{
    struct buf text = BUF_INIT(GPUS_CAP_LIST);
    char *cards;

    for (const char *p = groups ? groups : "all"; *p; p++)
        buf_add(&text, *p == ',' ? "+" : p, 1);
    for (; env && *env; env++)
        if (gpus_is_setting(*env))
            buf_addf(&text, "\n%s", *env);
    cards = text.bad ? NULL : mem_strdup(text.data);
    buf_release(&text);
    return cards;
}

/* Leaves only these cards visible.  Returns what builds.py is told of them.
 * The workers report groups that do not fit the host. */
static const char *
choose_cards(char *cards)
{
    const char *group = strsep(&cards, "\n");
    struct gpus g;

    while (cards)
        (void)putenv(strsep(&cards, "\n"));
    gpus_find("", &g);
    if (g.n == 0)
        return g.variable ? GPUS_NONE : "";
    if (gpus_set_groups(&g, group, NULL) == 0)
        (void)gpus_take(&g, 0);
    return g.variable;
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
    struct buf given = BUF_INIT(PATH_MAX), cards = BUF_INIT(GPUS_CAP_LIST);
    char python[PATH_MAX], *script = find_script(err);

    program_env_hide_bundled_libraries();
    if (script && send_read_block(STDIN_FILENO, &given, err) == 0 &&
        send_read_block(STDIN_FILENO, &cards, err) == 0 && cards.len > 0 &&
        choose_python(given.len > 0 ? given.data : "python3", python, err) ==
            0) {
        const char *argv[] = {
            python, "-I", script, "taker", choose_cards(cards.data), NULL};

        subprocess_exec(python, argv, -1, -1, -1);
        err_errno(err, "start \"%s\"", python);
    }
    buf_release(&given);
    buf_release(&cards);
    mem_free(script);
    return -1;
}
