/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/findings.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/str.h"
#include "core/job/program.h"
#include "core/job/program_env.h"
#include "net/wire/join.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_NAMES  ((size_t)64 << 10) /* bytes; the kernel takes twice that */
#define MAX_SCRIPT ((size_t)1 << 20)
#define MAX_DEPTH  2 /* of scripts that name scripts */

void
agent_findings_init(struct agent_findings *f)
{
    f->pipe[0] = f->pipe[1] = -1;
}

static bool
is_shell_script(const char *word)
{
    const char *dot = strrchr(word, '.');

    return dot && (!strcmp(dot, ".sh") || !strcmp(dot, ".bash"));
}

/* Does the text have $NAME, ${NAME or $(NAME outside of a line of comment? */
static bool
expands(const char *text, const char *name, size_t n)
{
    for (const char *p = text; (p = strchr(p, '$'));) {
        const char *line = memrchr(text, '\n', (size_t)(p - text));

        line = line ? line + 1 : text;
        p += 1 + (p[1] == '{' || p[1] == '(');
        if (line[strspn(line, " \t")] != '#' && !strncmp(p, name, n) &&
            !isalnum((unsigned char)p[n]) && p[n] != '_')
            return true;
    }
    return false;
}

/* A shell has no hook, so its script is searched, and so are the scripts that
 * this one names.  These may lie beside it, behind a variable for its folder.
 */
/* NOLINTBEGIN(misc-no-recursion): `depth` ends it. */
static void
search_script(const char *path, const char *names, int depth)
{
    struct buf text = BUF_INIT(MAX_SCRIPT);
    const char *slash = strrchr(path, '/');
    char beside[PATH_MAX], *rest;

    if (fs_read_regular(path, &text, NULL) != 0 || text.len == 0) {
        buf_release(&text);
        return;
    }
    for (size_t at = 0, n; names[at]; at += n + (names[at + n] == ' ')) {
        n = strcspn(names + at, " ");
        if (expands(text.data, names + at, n))
            dprintf(STDOUT_FILENO, JOIN_FOUND "variable %.*s %s\n", (int)n,
                    names + at, path);
    }
    for (rest = text.data; depth > 0 && rest;) {
        const char *word = strsep(&rest, " \t\r\n\"';(){}&|");

        if (!is_shell_script(word))
            continue;
        if (!fs_exists(word) && str_printf(beside, sizeof beside, "%.*s%s",
                                           slash ? (int)(slash + 1 - path) : 0,
                                           path, basename(word)))
            word = beside;
        if (*word != '/')
            search_script(word, names, depth - 1);
    }
    buf_release(&text);
}
/* NOLINTEND(misc-no-recursion) */

static int
name_unset(const struct program *p, const char *env, struct err *err)
{
    struct buf names = BUF_INIT(MAX_NAMES);
    int r;

    program_env_list_unset(env, &names);
    if (names.len > 0 && !strcmp(p->argv[0], "make"))
        search_script("Makefile", names.data, MAX_DEPTH);
    for (size_t i = 0; names.len > 0 && p->argv[i]; i++)
        if (is_shell_script(p->argv[i]))
            search_script(p->argv[i], names.data, MAX_DEPTH);
    r = setenv("EBSP_UNSET", names.len > 0 ? names.data : "", true);
    buf_release(&names);
    return r == 0 ? 0 : err_nomem(err);
}

int
agent_findings_open(struct agent_findings *f, const struct program *p,
                    const char *env, struct err *err)
{
    char name[96];
    struct stat st;

    if (pipe2(f->pipe, O_CLOEXEC | O_NONBLOCK) != 0 ||
        fstat(f->pipe[0], &st) != 0)
        return err_errno(err, "pipe");
    (void)str_printf(name, sizeof name, "/proc/%d/fd/%d pipe:[%llu]",
                     (int)getpid(), f->pipe[1], (unsigned long long)st.st_ino);
    if (setenv("EBSP_FINDINGS", name, true) != 0)
        return err_nomem(err);
    return name_unset(p, env, err);
}

/* A line that fills the buffer is not from ebsp, and is dropped. */
void
agent_findings_read(struct agent_findings *f)
{
    ssize_t n;
    char *end;

    while ((n = read(f->pipe[0], f->text + f->len, sizeof f->text - f->len)) >
           0) {
        f->len += (size_t)n;
        while ((end = memchr(f->text, '\n', f->len))) {
            size_t len = (size_t)(end - f->text) + 1;

            dprintf(STDOUT_FILENO, JOIN_FOUND "%.*s", (int)len, f->text);
            f->len -= len;
            memmove(f->text, end + 1, f->len);
        }
        f->len %= sizeof f->text;
    }
}

static void
on_readable(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    agent_findings_read(poll->data);
}

void
agent_findings_listen(struct agent_findings *f, uv_loop_t *loop)
{
    f->poll.data = f;
    uv_poll_init(loop, &f->poll, f->pipe[0]);
    uv_poll_start(&f->poll, UV_READABLE, on_readable);
}

void
agent_findings_tell_words(const struct program *p)
{
    for (size_t i = 1; p->argv[i]; i++) {
        const char *sign = strchr(p->argv[i], '=');
        const char *word = sign ? sign + 1 : p->argv[i];

        if (*word && *word != '-' && !strchr(word, '\n') &&
            strlen(word) < PATH_MAX / 2 && !fs_exists(word))
            dprintf(STDOUT_FILENO, JOIN_FOUND "file %s\n", word);
    }
}

void
agent_findings_release(struct agent_findings *f)
{
    for (int i = 0; i < 2; i++)
        if (f->pipe[i] >= 0)
            close(f->pipe[i]);
}
