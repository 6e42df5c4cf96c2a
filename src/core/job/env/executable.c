/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/env/executable.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/program.h"
#include "core/job/program_env.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool
executable_is_python(const struct program *p)
{
    const char *slash = strrchr(p->argv[0], '/');

    return strncmp(slash ? slash + 1 : p->argv[0], "python", 6) == 0;
}

static bool
is_executable(const char *path)
{
    return access(path, X_OK) == 0 && !fs_is_dir(path);
}

bool
executable_search(const char *name, char path[PATH_MAX])
{
    const char *given = getenv("PATH");
    const char *dirs = given ? given : "/bin:/usr/bin";

    if (strchr(name, '/'))
        return str_printf(path, PATH_MAX, "%s", name) && is_executable(path);
    for (size_t n;; dirs += n + 1) {
        n = strcspn(dirs, ":");
        if (str_printf(path, PATH_MAX, "%.*s%s%s", (int)n, dirs, n ? "/" : "",
                       name) &&
            is_executable(path))
            return true;
        if (!dirs[n])
            return false;
    }
}

bool
program_env_name_python(const struct program *p, struct buf *to)
{
    char path[PATH_MAX];

    if (!executable_is_python(p) || !executable_search(p->argv[0], path))
        return false;
    buf_adds(to, path);
    return !to->bad;
}

/* Reads the first line of a command.  False: it is no script for Python. */
static bool
read_python_line(const char *name, char line[PATH_MAX])
{
    char path[PATH_MAX];
    FILE *f = executable_search(name, path) ? fopen(path, "re") : NULL;
    bool is = f && fgets(line, PATH_MAX, f) && strncmp(line, "#!", 2) == 0 &&
              strstr(line, "python");

    if (f)
        (void)fclose(f);
    return is;
}

bool
program_env_is_python_command(const struct program *p)
{
    char line[PATH_MAX];

    return read_python_line(p->argv[0], line);
}

bool
program_env_find_python(const struct program *p, char to[PATH_MAX])
{
    char *name = fs_join(strchr(p->argv[0], '/') ? p->dir : "", p->argv[0]);
    char line[PATH_MAX];
    bool is_found =
        name && executable_is_python(p) && executable_search(name, to);

    if (!is_found && name && read_python_line(name, line)) {
        line[strcspn(line, " \r\n")] = '\0';
        is_found = strstr(line, "python") && executable_search(line + 2, to);
    }
    mem_free(name);
    return is_found || executable_search("python3", to);
}

int
program_env_find_executable(const char *name, struct err *err)
{
    char path[PATH_MAX];

    if (executable_search(name, path))
        return 0;
    if (is_executable(name))
        return err_set(err, ERR_CONFIG,
                       "\"%s\" is not in PATH: did you mean ./%s?", name, name);
    if (fs_exists(name))
        return err_set(err, ERR_CONFIG,
                       "\"%s\" is not executable: name its interpreter in "
                       "front of it, such as python3",
                       name);
    return err_set(err, ERR_CONFIG, "\"%s\": no such program", name);
}
