/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/ssh.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "net/io/child.h"

#include <assert.h>
#include <ctype.h>
#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/wait.h>

#define MAX_WORDS 64

struct ssh {
    char *command; /* as given by the user */
    char *text;    /* the command, with a zero after each word */
    const char *word[MAX_WORDS];
    size_t n_words;
    char *remote_path;
};

/* ssh must not wait for input, forwards nothing, and must not become the master
 * of a shared connection: it would not end with the worker.  Everything else
 * follows the user's configuration, above all host keys. */
static const char *const options[] = {
    "-T", /* no terminal */
    "-a", /* no agent */
    "-x", /* no X11 */
    "-oBatchMode=yes",
    "-oConnectTimeout=10",
    "-oClearAllForwardings=yes",
    "-oControlMaster=no",
    "-oPermitLocalCommand=no",
    "-oRemoteCommand=none",
};

/* Routers forget connections that are idle for half a minute.  A transfer
 * outlasts a minute of silence.  ssh takes the first value of an option, so
 * those of --ssh have priority. */
static const char *const keep_alive[] = {"-oServerAliveInterval=10",
                                         "-oServerAliveCountMax=6"};

/* ---- options of the user ------------------------------------------------- */

static int
split(struct ssh *s, const char *command, struct err *err)
{
    char *to = s->text;

    for (const char *p = command;; s->n_words++) {
        char quote = '\0';

        while (isspace((unsigned char)*p))
            p++;
        if (!*p)
            break;
        if (s->n_words == MAX_WORDS)
            return err_set(err, ERR_USAGE, "--ssh: more than %d words",
                           MAX_WORDS);
        s->word[s->n_words] = to;
        for (; *p && (quote || !isspace((unsigned char)*p)); p++) {
            if (quote ? *p == quote : *p == '\'' || *p == '"')
                quote = quote ? '\0' : *p;
            else
                *to++ = *p;
        }
        if (quote)
            return err_set(err, ERR_USAGE, "--ssh: no closing %c in \"%s\"",
                           quote, command);
        *to++ = '\0';
    }
    if (s->n_words == 0 || !*s->word[0])
        return err_set(err, ERR_USAGE, "--ssh: expected a command, got \"%s\"",
                       command);
    return 0;
}

static int
check_remote_path(const char *path, struct err *err)
{
    const char *p = strncmp(path, "~/", 2) == 0 ? path + 2 : path;

    if (!*p || *p == '-')
        return err_set(err, ERR_USAGE,
                       "--remote-path: expected the path of ebsp on the "
                       "hosts, got \"%s\"",
                       path);
    for (; *p; p++)
        if (!isascii((unsigned char)*p) ||
            (!isalnum((unsigned char)*p) && !strchr("/._+-", *p)))
            return err_set(err, ERR_USAGE,
                           "--remote-path \"%s\": letters, digits and /._+- "
                           "only; anything else may mean something to a "
                           "login shell",
                           path);
    return 0;
}

struct ssh *
ssh_new(const char *command, const char *remote_path, struct err *err)
{
    struct ssh *s = mem_alloc(1, sizeof *s);

    if (!s) {
        err_nomem(err);
        return NULL;
    }
    if (!command)
        command = "ssh";
    if (!remote_path)
        remote_path = "ebsp";
    s->text = mem_alloc(strlen(command) + 1, 1);
    s->command = mem_strdup(command);
    s->remote_path = mem_strdup(remote_path);
    if (!s->text || !s->command || !s->remote_path)
        err_nomem(err);
    else if (split(s, command, err) == 0 &&
             check_remote_path(remote_path, err) == 0)
        return s;
    ssh_free(s);
    return NULL;
}

void
ssh_free(struct ssh *s)
{
    if (!s)
        return;
    mem_free(s->text);
    mem_free(s->command);
    mem_free(s->remote_path);
    mem_free(s);
}

const char *
ssh_get_command(const struct ssh *s)
{
    return s->command;
}

const char *
ssh_get_remote_path(const struct ssh *s)
{
    return s->remote_path;
}

/* ---- the command --------------------------------------------------------- */

/* Removes the brackets of "user@[::1]", which only ebsp uses. */
static void
put_host(char *to, const char *host)
{
    for (; *host; host++)
        if (*host != '[' && *host != ']')
            *to++ = *host;
    *to = '\0';
}

/* Runs ssh through this program, which asks the kernel to kill it when the
 * parent ends. */
#define GUARD "/proc/self/exe", "worker"
static const char *const plain[] = {GUARD, "--exec", NULL}, *const jumping[] = {
                                                                GUARD,
                                                                "--exec-jump",
                                                                NULL};

static size_t
count(const char *const *words)
{
    size_t n = 0;

    while (words[n])
        n++;
    return n;
}

static const char **
add(const char **to, const char *const *words, size_t n)
{
    for (size_t i = 0; i < n; i++)
        *to++ = words[i];
    return to;
}

/* GUARD... SSH... OPTION... -- HOST WORD... in one block. */
static const char **
make_argv(const struct ssh *s, const char *const *guard,
          const char *const *flags, const char *host, const char *const *words)
{
    size_t n = count(guard) + s->n_words + count(flags) + 2 + count(words) + 1;
    const char **argv = mem_alloc(1, n * sizeof *argv + strlen(host) + 1), **to;

    if (!argv)
        return NULL;
    put_host((char *)(argv + n), host);
    to = add(argv, guard, count(guard));
    to = add(to, s->word, s->n_words);
    to = add(to, flags, count(flags));
    *to++ = "--";
    *to++ = (const char *)(argv + n);
    add(to, words, count(words));
    return argv;
}

const char **
ssh_session_argv(const struct ssh *s, const char *host, unsigned way,
                 const struct ssh_session *session, struct err *err)
{
    const char *const *guard = way & SSH_JUMPS ? jumping : plain;
    const char *flags[1 + ARRAY_LEN(options) + ARRAY_LEN(keep_alive) + 1] = {
        "-C"};
    const char **flag =
        add(flags + session->is_compressed, options, ARRAY_LEN(options));
    /* "exec" replaces the shell by ebsp, so that sshd is its parent.  "exec" is
     * the same in every shell. */
    const char *remote[8] = {"exec", session->program};
    const char *local[12] = {GUARD}, **end = local, **argv;

    assert(count(session->words) + 3 <= ARRAY_LEN(remote));
    add(remote + 2, session->words, count(session->words));
    if (session->parent) {
        assert(count(session->parent) + count(guard) + 3 <= ARRAY_LEN(local));
        end = add(local + 2, session->parent, count(session->parent));
    }
    add(end, guard, count(guard));
    if (!(way & SSH_KEEPS_ALIVE))
        add(flag, keep_alive, ARRAY_LEN(keep_alive));
    argv = make_argv(s, local, flags, host, remote);
    if (!argv)
        err_nomem(err);
    return argv;
}

const char **
ssh_argv(const struct ssh *s, const char *host, unsigned way,
         const char *const *words, struct err *err)
{
    const struct ssh_session session = {.program = s->remote_path,
                                        .words = words};

    return ssh_session_argv(s, host, way, &session, err);
}

/* It gets none of our options: under BatchMode, the ssh of Debian has a
 * ServerAliveInterval that the user has not set. */
const char **
ssh_config_argv(const struct ssh *s, const char *host)
{
    static const char *const flags[] = {"-G", NULL}, *const none[] = {NULL};
    const char *slash = strrchr(s->word[0], '/');

    if (strcmp(slash ? slash + 1 : s->word[0], "ssh") != 0)
        return NULL;
    return make_argv(s, plain, flags, host, none);
}

/* ---- errors of ssh ------------------------------------------------------- */

static const char dropped[] =
    "its sshd, or that of a jump host, closes the connection before the login: "
    "is it busy (MaxStartups in its sshd_config), or does it ban this machine "
    "for failed logins (PerSourcePenalties, for up to 10 minutes)";

/* A text in the last lines of ssh, and its meaning. %s: the host, %c: the
 * command of --ssh.  An earlier text says more than a later one, and ERR_PROTO
 * marks a refusal. */
static const struct meaning {
    const char *text;
    enum err_code code;
    const char *advice;
} meanings[] = {
    {"has changed and you have requested strict checking", ERR_PROTO,
     "its host key is not the one in known_hosts: find out why before you "
     "forget the old one with \"ssh-keygen -R\""},
    {"Host key verification failed", ERR_PROTO,
     "its host key is not known: run \"%c %s true\" once by hand and compare "
     "the fingerprint"},
    {"Permission denied (", ERR_PROTO,
     "\"%c -oBatchMode=yes %s true\" must work without a password, but the "
     "login is refused: put your public key into ~/.ssh/authorized_keys there, "
     "load it into ssh-agent, or open your shared connection (ControlMaster) "
     "again"},
    {"Too many authentication failures", ERR_PROTO,
     "the login is refused after too many keys: name the right one in "
     "~/.ssh/config by IdentityFile, with \"IdentitiesOnly yes\""},
    {"Unable to negotiate", ERR_PROTO,
     "ssh and its sshd have no algorithm in common: \"%c %s true\" must work"},
    {"Could not resolve hostname", ERR_CONFIG,
     "no such host: is the network down, the name wrong, an alias missing in "
     "~/.ssh/config, or is it a host file that is not there"},
    {"Connection refused", ERR_SYS,
     "no sshd answers there: does it run, on this port"},
    {"timed out", ERR_SYS,
     "no answer: is the host up, and not behind a firewall or a path that "
     "drops large packets (MTU)"},
    {"No route to host", ERR_SYS, "is the host up, and in this network"},
    {"administratively prohibited", ERR_SYS,
     "the jump host lets no connection through: see AllowTcpForwarding in its "
     "sshd_config"},
    {"closed by", ERR_SYS, dropped},
    {"reset by", ERR_SYS, dropped},
    {"banner exchange: Connection to", ERR_SYS, dropped}, /* a broken pipe */
    {"", ERR_SYS, ""}, /* matches everything */
};

static bool
has_printed(const struct child *c, const char *text)
{
    const char *line;

    for (int i = 0; (line = child_get_last_line(c, i)); i++)
        if (strstr(line, text))
            return true;
    return false;
}

static const struct meaning *
find_meaning(const char *line)
{
    const struct meaning *m = meanings;

    while (!strstr(line, m->text))
        m++;
    return m;
}

void
ssh_words_add(struct ssh_words *w, const char *line)
{
    const struct meaning *m = find_meaning(line);

    if (*line && m <= find_meaning(w->line)) {
        (void)str_printf(w->line, sizeof w->line, "%s", line);
        w->was_cut = false;
    } else if (m->advice == dropped) {
        w->was_cut = true;
    }
}

struct ssh_words
ssh_words_of(const struct child *c)
{
    struct ssh_words w = {0};
    const char *line;

    for (int i = 0; (line = child_get_last_line(c, i)); i++)
        ssh_words_add(&w, line);
    return w;
}

enum ssh_failure
ssh_judge(const struct ssh_words *w)
{
    const struct meaning *m = find_meaning(w->line);

    return m->code == ERR_PROTO   ? SSH_REFUSED
           : m->advice == dropped ? SSH_DROPPED
                                  : SSH_OUTAGE;
}

/* The ssh for the jump host gives its reason and ends, and the other one then
 * finds its connection closed.  "open failed" comes after a login there. */
bool
ssh_blames_jump_host(const struct ssh_words *w)
{
    return w->was_cut && ssh_judge(w) != SSH_DROPPED &&
           !strstr(w->line, "open failed");
}

bool
ssh_has_died(int status)
{
    return WIFSIGNALED(status) ? WTERMSIG(status) != SIGPIPE
                               : WEXITSTATUS(status) == SSH_FAILED;
}

bool
ssh_was_unreachable(const struct child *c, int status)
{
    struct ssh_words w = ssh_words_of(c);

    return status == SSH_FAILED && ssh_judge(&w) != SSH_REFUSED;
}

static enum err_code
explain_ssh(const struct ssh *s, const char *host, const struct ssh_words *w,
            struct buf *to)
{
    const struct meaning *m = find_meaning(w->line);

    buf_addf(to, "ssh cannot connect%s", *m->advice ? ": " : "");
    for (const char *p = m->advice; *p; p++)
        if (*p != '%')
            buf_add(to, p, 1);
        else if (*++p == 'c')
            buf_addf(to, "%.200s", s->command);
        else
            buf_adds(to, host);
    return m->code;
}

void
ssh_explain_words(const struct ssh *s, const char *host,
                  const struct ssh_words *w, struct err *why)
{
    struct buf text = BUF_INIT(4096);
    enum err_code code = explain_ssh(s, host, w, &text);

    err_set(why, code, "%s\n  | %s", text.data ? text.data : "", w->line);
    buf_release(&text);
}

/* No ebsp ends well without its greeting, so something else has answered. */
static bool
has_run_no_command(const struct child *c, int status)
{
    return status == 0 || has_printed(c, "support PTY") ||
           has_printed(c, "exec request failed");
}

enum err_code
ssh_explain(const struct ssh *s, const char *host, int status, bool greeted,
            bool sends_ebsp, const struct child *c, struct buf *to)
{
    struct ssh_words words = ssh_words_of(c);

    if (greeted && status != SSH_FAILED)
        return ERR_OK;
    if (greeted) {
        buf_adds(to, "the worker was killed there, or the connection is lost "
                     "(ssh ended with exit status 255)");
        return ERR_WORKERS;
    }
    if (has_printed(c, "ebsp worker: start \"")) { /* printed by --exec */
        buf_addf(to, "no command \"%s\" here, see --ssh", s->word[0]);
        return ERR_CONFIG;
    }
    if (has_run_no_command(c, status)) {
        buf_addf(to,
                 "ssh logs in, but \"%s worker\" does not run: if this is a "
                 "gateway for terminals, such as ssh.runpod.io, use the "
                 "machine's own address and direct ssh port",
                 s->remote_path);
        return ERR_CONFIG;
    }
    if (status == SSH_FAILED)
        return explain_ssh(s, host, &words, to);
    if (sends_ebsp)
        buf_addf(to,
                 "the session ended with exit status %d before ebsp ran: "
                 "\"%.200s %s sh -c true\" must work",
                 status, s->command, host);
    else if (status == 127 || has_printed(c, "not found") ||
             has_printed(c, "Unknown command") ||
             has_printed(c, "No such file or directory"))
        buf_addf(to,
                 "no \"%s\" there: install ebsp, or say by --remote-path "
                 "where it is; --send-ebsp copies this one there",
                 s->remote_path);
    else
        buf_addf(to,
                 "\"%s worker\" ended with exit status %d and did not say "
                 "which ebsp it is; --send-ebsp copies this one there",
                 s->remote_path, status);
    return ERR_CONFIG;
}
