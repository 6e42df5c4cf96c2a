/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the user how a process of a launcher has ended. */
#include "hosts/launch/process.h"

#include "base/buf.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/srun.h"
#include "hosts/launch/ssh.h"

#define SHOWN_LINES 4

/* Returns the local program that runs a remote process. */
static const char *
get_carrier(const struct process *p)
{
    return is_step(p) ? "srun" : "ssh";
}

/* A worker ends with a code of enum err_code.  Any other status does not come
 * from ebsp and counts as a lost worker. */
static enum err_code
code_of(int64_t status, int signal)
{
    if (signal != 0 || status == 0)
        return ERR_WORKERS;
    if ((status >= ERR_FAIL && status <= ERR_TARGET) || status == ERR_BUG)
        return (enum err_code)status;
    return ERR_WORKERS;
}

/* Appends the last lines of output, without those for the launcher.  An
 * installer needs more of them to name its cause. */
static void
add_last_lines(struct buf *to, const struct process *p)
{
    const struct child *c = p->child;
    bool has_notes = p->step == REMOTE_ENV;
    int most = has_notes ? CHILD_LAST_LINES : SHOWN_LINES;
    char version[JOIN_VERSION_CAP];
    const char *shown[CHILD_LAST_LINES], *line;
    uint32_t protocol;
    int n = 0;

    for (int i = 0; (line = child_get_last_line(c, i)); i++)
        if (!join_is_greeting(line, &protocol, version) &&
            strncmp(line, JOIN_ANSWER, strlen(JOIN_ANSWER)) != 0 &&
            strncmp(line, PIPED_PROGRESS, strlen(PIPED_PROGRESS)) != 0 &&
            strncmp(line, JOIN_ECHO, strlen(JOIN_ECHO)) != 0 &&
            strncmp(line, JOIN_GPU, strlen(JOIN_GPU)) != 0 &&
            strncmp(line, JOIN_FOUND, strlen(JOIN_FOUND)) != 0 &&
            !(has_notes && !strncmp(line, JOIN_NOTE, strlen(JOIN_NOTE))) &&
            strcmp(line, JOIN_SHARED_FOLDER) != 0)
            shown[n++] = line;
    for (int i = n > most ? n - most : 0; i < n; i++)
        buf_addf(to, "\n  | %.100s", shown[i]);
}

static enum err_code
explain(const struct process *p, int status, struct buf *to)
{
    static const char *const failures[] = {
        [REMOTE_INSTALL] =
            ("--send-ebsp has failed; install ebsp there by hand "
             "if this one cannot run there"),
        [REMOTE_SEND] = "--send has failed",
        [REMOTE_ENV] = "--send-env has failed",
        [REMOTE_FETCH] = "the transfer has failed"};
    const struct launch_options *o = &p->launcher->options;
    bool greeted = p->state == JOINED;
    enum err_code code;

    if (p->state == SUPPLYING) {
        buf_adds(to, failures[p->step]);
        return status == ERR_CONFIG ? ERR_CONFIG : ERR_SYS;
    }
    if (p->session.has_ended) {
        buf_adds(to, p->session.why);
        return ERR_WORKERS;
    }
    if (is_step(p))
        return srun_explain(o->srun, status, greeted, p->child, to);
    code = ssh_explain(o->ssh, p->host, status, greeted,
                       o->remotes && *o->remotes->bundle, p->child, to);
    /* A name that has worked is not wrong: the network is down. */
    return code == ERR_CONFIG && p->remote && p->remote->is_known &&
                   ssh_was_unreachable(p->child, status)
               ? ERR_SYS
               : code;
}

enum err_code
process_explain_end(const struct process *p, int64_t status, int signal,
                    struct buf *how)
{
    enum err_code code = code_of(status, signal), explained = ERR_OK;

    if (p->step == REMOTE_FETCH && p->state == SUPPLYING && status == 0 &&
        signal == 0)
        return ERR_OK;
    if (is_remote(p) && p->refused.code != ERR_PROTO)
        buf_addf(how, "%s: ", p->host);
    if (p->refused.code == ERR_OK && is_remote(p) && signal == 0)
        explained = explain(p, (int)status, how);
    if (p->refused.code != ERR_OK) {
        code = p->refused.code;
        buf_adds(how, p->refused.text);
    } else if (explained != ERR_OK) {
        code = explained;
    } else if (signal != 0) {
        buf_addf(how, "%s%skilled by signal %d (%s)",
                 is_remote(p) ? get_carrier(p) : "",
                 is_remote(p) ? " was " : "", signal, strsignal(signal));
    } else {
        buf_addf(how, "ended with exit status %d", (int)status);
    }
    add_last_lines(how, p);
    return code;
}
