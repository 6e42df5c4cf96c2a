/* SPDX-License-Identifier: Apache-2.0 */
/* What the first login of a process shows about its host, and what follows from
 * that for the processes that have not begun. */
#include "hosts/launch/process.h"

#include "base/clock.h"
#include "base/str.h"

/* A ping leaves no mark on its host, because no further one would remove that
 * when the worker has come back by itself. */
void
process_note_answer(struct process *p, bool has_answer)
{
    p->has_answer = has_answer;
    if (p->remote && !p->is_ping)
        p->remote->is_unreachable = !has_answer;
}

/* The host has answered, but no worker can be started there. */
static void
note_refusal(struct process *p)
{
    process_note_answer(p, false);
    p->has_answer = true;
}

const struct gate *
process_judge_login(struct process *p, int status, int signal)
{
    struct ssh_words said = ssh_words_of(p->child);
    bool has_failed = signal == 0 && status == SSH_FAILED;

    if (p->state != STARTING || !p->has_turn) {
        turn_end(p);
        return NULL;
    }
    if (has_failed && ssh_judge(&said) == SSH_REFUSED)
        note_refusal(p);
    if (has_failed || p->refused.code != ERR_OK)
        return turn_note_failure(p, &said);
    if (signal == 0)
        turn_note_success(p);
    turn_end(p);
    return NULL;
}

/* The processes that have waited for this login end as it has, because each of
 * them would take as long to find out the same.  A refusal bars their gate. */
void
process_share_failure(const struct process *p, const struct gate *g,
                      enum err_code code, const char *how)
{
    size_t n = strlen(p->host);

    if (!strncmp(how, p->host, n) && !strncmp(how + n, ": ", 2))
        how += n + 2;
    for (struct process *q = p->launcher->first; q; q = q->next) {
        if (code == ERR_PROTO || q->state != QUEUED || q->has_broken_off ||
            (q->gate[GATE_OF_HOST] != g && q->gate[GATE_OF_JUMP] != g))
            continue;
        err_set(&q->refused, code, "%s: %s", q->host, how);
        process_note_answer(q, false);
    }
}

/* While a refusal bars its host, a process fails without a login, and its owner
 * decides when to try again.  Only a fetch waits, because nobody repeats it. */
bool
process_may_log_in(struct process *p, int64_t *delay_ms)
{
    const struct err *refusal = turn_find_refusal(p);
    int64_t wait_ns = turn_get_wait(p);
    char wait[32];

    if (wait_ns == 0)
        return true;
    *delay_ms = wait_ns / (NS_PER_S / 1000) + 2; /* timers round down */
    if (refusal && p->remote->step == REMOTE_FETCH) {
        remotes_note(p->launcher->options.remotes, true,
                     "%s has refused the last login, so its files are fetched "
                     "in %s",
                     p->host, str_duration(wait, clock_seconds(wait_ns)));
    } else if (refusal) {
        err_set(&p->refused, refusal->code, "%s: %s", p->host, refusal->text);
        note_refusal(p);
        *delay_ms = 0;
    }
    return false;
}
