/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/session/login.h"

#include "base/err.h"
#include "base/mem.h"
#include "hosts/launch/session/session.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A login script that prints without end must not hold up the caller. */
#define READ_AT_ONCE 4096

void
login_init(struct login *l)
{
    *l = (struct login){.ssh = {.pid = -1, .to = -1, .from = -1, .errors = -1}};
}

int
login_start(struct login *l, const char *const *ssh, struct err *err)
{
    login_init(l);
    if (piped_start_with_errors(&l->ssh, ssh, err) != 0)
        return -1;
    piped_stop_blocking(l->ssh.from);
    return 0;
}

int
login_attach(struct login *l, const char *const *ssh, const char *name,
             bool may_share, struct err *err)
{
    size_t n = 0, options_end = 0;
    const char **argv, **to;
    int r;

    for (; ssh[n]; n++)
        if (strcmp(ssh[n], "--") == 0)
            options_end = n;
    to = argv = mem_alloc(n + 3, sizeof *argv);
    if (!argv)
        return err_nomem(err);
    for (size_t i = 0; i + 1 < n; i++) {
        if (i == options_end && !may_share)
            *to++ = "-oControlPath=none";
        *to++ = ssh[i];
    }
    *to++ = "--attach";
    *to = name;
    r = login_start(l, argv, err);
    mem_free(argv);
    return r;
}

bool
login_runs(const struct login *l)
{
    return l->ssh.pid > 0;
}

const char *
login_read(struct login *l, int echo)
{
    for (int i = 0; i < READ_AT_ONCE && l->ssh.from >= 0; i++) {
        char c = '\n';
        ssize_t n = read(l->ssh.from, &c, 1);

        if (piped_would_block(n))
            break;
        if (n <= 0)
            piped_close(&l->ssh.from);
        if (c != '\n' && l->n_line + 1 < sizeof l->line)
            l->line[l->n_line++] = c;
        if (c != '\n' || l->n_line == 0)
            continue;
        l->line[l->n_line] = '\0';
        l->n_line = 0;
        if (n > 0 && !strncmp(l->line, SESSION_READY, strlen(SESSION_READY)))
            return l->line + strlen(SESSION_READY);
        if (echo >= 0)
            dprintf(echo, "%s\n", l->line);
    }
    return NULL;
}

static void
read_errors(struct login *l)
{
    char bytes[READ_AT_ONCE];
    ssize_t n = read(l->ssh.errors, bytes, sizeof bytes);

    if (n <= 0 && !piped_would_block(n))
        piped_close(&l->ssh.errors);
    for (ssize_t i = 0; i < n; i++) {
        if (bytes[i] == '\n' || bytes[i] == '\r') {
            if (l->n_said > 0)
                ssh_words_add(&l->words, l->said);
            l->n_said = 0;
        } else if (l->n_said + 1 < sizeof l->said) {
            l->said[l->n_said++] = bytes[i];
            l->said[l->n_said] = '\0';
        }
    }
}

void
login_watch(const struct login *l, struct pollfd p[LOGIN_FDS])
{
    p[0] = (struct pollfd){.fd = l->ssh.from, .events = POLLIN};
    p[1] = (struct pollfd){.fd = l->ssh.errors, .events = POLLIN};
}

bool
login_advance(struct login *l, const struct pollfd p[LOGIN_FDS])
{
    if (p[1].revents)
        read_errors(l);
    return p[0].revents && login_read(l, -1);
}

int
login_end(struct login *l, bool is_ending)
{
    struct pollfd p = {.fd = l->ssh.errors, .events = POLLIN};
    int status;

    if (!login_runs(l))
        return -1;
    for (int i = 0; is_ending && i < READ_AT_ONCE && l->ssh.errors >= 0 &&
                    poll(&p, 1, LOGIN_LAST_MS) > 0;
         i++)
        read_errors(l);
    (void)kill(l->ssh.pid, SIGKILL);
    status = piped_wait(&l->ssh);
    l->ssh.pid = -1;
    return status;
}
