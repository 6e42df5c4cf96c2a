/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/login.h"

#include "base/os/subprocess.h"
#include "base/str.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define SECONDS 10

/* The name is in a variable, so that no shell has to read it as code. */
[[noreturn]] static void
become_shell(const char *name, const char *option, int out)
{
    bool is_set = setenv("EBSP_COMMAND", name, true) == 0;
    const char *shell = getenv("SHELL");
    const char *argv[] = {shell ? shell : "sh",
                          option,
                          "-i",
                          "-c",
                          "echo; sh -c 'command -v \"$EBSP_COMMAND\"'",
                          NULL};
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    (void)setsid();
    alarm(SECONDS);
    if (null >= 0 && is_set)
        subprocess_exec(argv[0], argv, null, out, null);
    _exit(EXIT_FAILURE);
}

/* The output goes to a file, because a start-up file may leave an agent with a
 * pipe.  Such a file may also print lines of its own. */
static bool
ask(const char *name, const char *option, char path[PATH_MAX])
{
    int out = memfd_create("ebsp-login", MFD_CLOEXEC);
    pid_t pid = out >= 0 ? subprocess_fork(SIGKILL) : -1;
    char text[2 * PATH_MAX], *rest = text;
    bool is_found = false;
    off_t end;
    ssize_t n;

    if (pid == 0)
        become_shell(name, option, out);
    (void)subprocess_wait(pid);
    if (out < 0)
        return false;
    end = lseek(out, 0, SEEK_END) - (off_t)sizeof text + 1;
    n = pread(out, text, sizeof text - 1, end > 0 ? end : 0);
    close(out);
    text[n > 0 ? n : 0] = '\0';
    while (rest && !is_found) {
        const char *line = strsep(&rest, "\n");

        is_found = *line == '/' && !strcmp(strrchr(line, '/') + 1, name) &&
                   access(line, X_OK) == 0 &&
                   str_printf(path, PATH_MAX, "%s", line);
    }
    return is_found;
}

/* A login shell of bash reads .bashrc only if .profile says so. */
bool
login_find_command(const char *name, char path[PATH_MAX])
{
    return ask(name, "-l", path) || ask(name, "-i", path);
}
