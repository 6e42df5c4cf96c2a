/* SPDX-License-Identifier: Apache-2.0 */
/* The failures of ssh after which a launcher tries again by itself. */
#include "hosts/launch/process.h"

#include "hosts/launch/ssh.h"

#include <sys/wait.h>

#define MAX_RETRIES 7

/* Too many logins at the same time, by this launcher or others: limits the
 * gateway to fewer than are starting. */
static bool
was_refused(struct process *p, int status, int signal)
{
    struct gateway *g = p->ssh_path ? p->ssh_path->gateway : NULL;

    if (p->state != STARTING || !is_remote(p) || is_step(p) || signal != 0 ||
        p->refused.code != ERR_OK || !ssh_was_refused(p->child, status))
        return false;
    /* NOLINTNEXTLINE(*NullDereference): ssh starts only with a path. */
    if (g->limit >= g->n_starting)
        g->limit = g->n_starting > 1 ? g->n_starting - 1 : 1;
    return p->n_retries < MAX_RETRIES;
}

/* A transfer begins again when its ssh has died, and skips the files that have
 * arrived.  The host may be out of reach for the first tries. */
static bool
has_broken_off(struct process *p, int status, int signal)
{
    if (p->step == REMOTE_WORK || p->cancelled || p->refused.code != ERR_OK ||
        p->n_retries >= MAX_RETRIES ||
        !ssh_has_died(W_EXITCODE(status, signal)))
        return false;
    if (p->state != SUPPLYING)
        return p->has_broken_off;
    remotes_note(
        p->launcher->options.remotes, true,
        "%s: ssh has died in a transfer of files, which is tried again",
        p->host);
    *p->remote->progress = '\0';
    p->has_broken_off = true;
    return true;
}

const char *
process_judge_retry(struct process *p, int status, int signal)
{
    if (was_refused(p, status, signal))
        return "sshd refuses the connection";
    return has_broken_off(p, status, signal) ? "ssh has failed" : NULL;
}
