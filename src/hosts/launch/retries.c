/* SPDX-License-Identifier: Apache-2.0 */
/* The failures of ssh after which a launcher tries again by itself. */
#include "hosts/launch/process.h"

#include "hosts/launch/ssh.h"

#include <sys/wait.h>

#define MAX_RETRIES 7
/* With the pauses of a gate these take as long as MAX_RETRIES do without. */
#define MAX_DROPS (GATE_FREE_DROPS + 2)

static enum ssh_failure
judge(const struct process *p, int status)
{
    struct ssh_words said = ssh_words_of(p->child);

    return status == SSH_FAILED ? ssh_judge(&said) : SSH_OUTAGE;
}

/* Too many logins at the same time, by this launcher or others: limits the
 * gateway to fewer than are starting. */
static bool
was_dropped(struct process *p, int status, int signal)
{
    const struct gate *own = p->gate[GATE_OF_HOST];
    struct gateway *g = p->ssh_path ? p->ssh_path->gateway : NULL;

    if (p->state != STARTING || !is_remote(p) || is_step(p) || signal != 0 ||
        p->refused.code != ERR_OK || judge(p, status) != SSH_DROPPED)
        return false;
    /* NOLINTNEXTLINE(*NullDereference): ssh starts only with a path. */
    if (g->limit >= g->n_starting)
        g->limit = g->n_starting > 1 ? g->n_starting - 1 : 1;
    return p->n_retries < MAX_RETRIES && (!own || own->n_drops < MAX_DROPS);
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
        return p->has_broken_off && judge(p, status) != SSH_REFUSED;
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
    if (was_dropped(p, status, signal))
        return "sshd refuses the connection";
    return has_broken_off(p, status, signal) ? "ssh has failed" : NULL;
}
