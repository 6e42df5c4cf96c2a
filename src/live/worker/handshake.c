/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/handshake.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "net/wire/join.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

int
worker_die_with_parent(struct err *err)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
        return err_errno(err, "prctl");
    return 0;
}

static int
send_greeting(struct err *err)
{
    char text[JOIN_GREETING_CAP];

    join_greeting(text);
    return fs_write_all(STDOUT_FILENO, text, strlen(text), err) == 0
               ? 0
               : err_wrap(err, "greeting");
}

static int
read_exactly(char *to, size_t n, struct err *err)
{
    while (n > 0) {
        struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
        ssize_t r = poll(&in, 1, JOIN_INPUT_S * 1000);

        if (r == 0)
            return err_set(err, ERR_SYS, "stdin: nothing has come for %d s",
                           JOIN_INPUT_S);
        if (r > 0)
            r = read(STDIN_FILENO, to, n);
        if (r < 0 && errno == EINTR)
            continue;
        if (r < 0)
            return err_errno(err, "stdin");
        if (r == 0)
            return err_set(err, ERR_PROTO, "stdin ended early");
        to += r;
        n -= (size_t)r;
    }
    return 0;
}

/* Reads byte by byte up to the newline: what follows must not be read ahead. */
static int
read_head(size_t *n_bytes, struct err *err)
{
    char line[64];
    size_t len = 0;

    for (;;) {
        if (read_exactly(line + len, 1, err) != 0)
            return -1;
        if (line[len] == '\n' || len + 1 == sizeof line)
            break;
        len++;
    }
    line[len] = '\0';
    return join_decode_head(line, n_bytes, err);
}

/* "~/data" is in the home folder of this machine, not of the coordinator's. */
static int
find_data_dir(struct join *j, struct err *err)
{
    char *dir = fs_home(j->data_dir);

    if (!dir) {
        join_release(j);
        return err_nomem(err);
    }
    mem_free(j->data_dir);
    j->data_dir = dir;
    return 0;
}

int
worker_handshake(struct join *j, struct err *err)
{
    char *text;
    size_t n;
    int r;

    if (send_greeting(err) != 0 || read_head(&n, err) != 0)
        return -1;
    text = mem_alloc(n, 1);
    if (!text)
        return err_nomem(err);
    r = read_exactly(text, n, err);
    if (r == 0)
        r = join_decode(j, text, n, err);
    if (r == 0 && j->data_dir)
        r = find_data_dir(j, err);
    if (r == 0 && j->padding)
        (void)fs_write_all(STDOUT_FILENO, j->padding, strlen(j->padding), NULL);
    explicit_bzero(text, n); /* the key is in it */
    mem_free(text);
    return r;
}

int
worker_echo(struct err *err)
{
    char line[JOIN_ECHO_BYTES];

    if (read_exactly(line, sizeof line, err) != 0)
        return -1;
    return fs_write_all(STDOUT_FILENO, line, sizeof line, err);
}
