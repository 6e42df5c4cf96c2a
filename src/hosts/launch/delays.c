/* SPDX-License-Identifier: Apache-2.0 */
/* What the start of a process waits for, for how long, and the likely cause of
 * a delay. */
#include "hosts/launch/process.h"

#include "base/clock.h"
#include "hosts/launch/srun.h"
#include "hosts/launch/ssh.h"

/* Time for the network and for login scripts; ssh gives up earlier on a host
 * that does not answer.  Only a slow machine needs the local limit. */
#define REMOTE_LIMIT_MS 20000
#define LOCAL_LIMIT_MS  60000
#define SRUN_LIMIT_MS   60000 /* Slurm may have to wake up the node */

static const char no_echo[] =
    "ssh has logged in, but a long line does not come back: the path probably "
    "drops large packets, so lower the MTU (see ebsp-troubleshooting(7))";

void
process_set_limit(const struct process *p)
{
    int64_t ms = p->owes_echo   ? (int64_t)JOIN_ECHO_S * 1000
                 : is_step(p)   ? SRUN_LIMIT_MS
                 : is_remote(p) ? REMOTE_LIMIT_MS
                                : LOCAL_LIMIT_MS;

    child_set_alarm(p->child, (uint64_t)clock_limit(ms));
}

/* Any other line of stdout comes behind the echo. */
bool
process_take_echo(struct process *p, enum child_stream from, const char *line)
{
    if (!p->owes_echo || from != CHILD_OUT || !*line)
        return false;
    p->owes_echo = false;
    child_set_alarm(p->child, 0);
    return strncmp(line, JOIN_ECHO, strlen(JOIN_ECHO)) == 0;
}

void
process_explain_delay(const struct process *p, struct err *why)
{
    if (p->owes_echo)
        err_set(why, ERR_CONFIG, "given up after %d s: %s", JOIN_ECHO_S,
                no_echo);
    else if (is_step(p))
        err_set(
            why, ERR_SYS,
            "no word of \"%s worker\" within %d s, though srun runs: is the "
            "node down, or its slurmd",
            srun_get_remote_path(p->launcher->options.srun),
            SRUN_LIMIT_MS / 1000);
    else if (is_remote(p)) /* at the start the next try would fail, too */
        err_set(why, ERR_CONFIG,
                "no word of \"%s worker\" within %d s, though ssh runs: does a "
                "login script, or a jump host, wait for something there, or "
                "does the path drop large packets (MTU)",
                ssh_get_remote_path(p->launcher->options.ssh),
                REMOTE_LIMIT_MS / 1000);
    else
        err_set(why, ERR_SYS, "no word of \"ebsp worker\" within %d s",
                LOCAL_LIMIT_MS / 1000);
}

const char *
process_describe(const struct process *p)
{
    if (p->owes_echo)
        return no_echo;
    if (p->remote && p->remote->is_busy && *p->remote->progress)
        return p->remote->progress;
    switch (p->state) {
    case QUEUED:
        return p->wait ? "its sshd refuses connections, it is tried again"
               : turn_is_taken(p)
                   ? "another login is tried first: is the host down"
                   : "others are being started first, see --fanout";
    case ASKING:
        return "\"ssh -G\" has not reported the address yet: does ssh's "
               "configuration wait for a name server or for \"Match exec\"";
    case STARTING:
        return is_step(p) ? "srun runs, no greeting yet"
               : is_remote(p)
                   ? "ssh runs, no greeting yet: is the host down or behind a "
                     "firewall, does its login hang, or does the path drop "
                     "large packets (MTU)"
                   : "started, no greeting yet";
    case SUPPLYING:
        return "its host compares or stores what it is sent: is its disk slow";
    default:
        return is_remote(p) ? "it has greeted, and not connected yet: does a "
                              "firewall hold up its connection to this "
                              "machine, see --tunnel"
                            : "it has greeted, and not connected yet";
    }
}
