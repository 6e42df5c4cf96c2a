/* SPDX-License-Identifier: Apache-2.0 */
/* Takes every login of a launcher's processes through the gate of its host, and
 * through that of its jump host (gate.h).  A login has its *turn* from its
 * start until its result is known. */
#include "hosts/launch/process.h"

#include "base/clock.h"
#include "base/str.h"

static size_t
count_gates(const struct process *p)
{
    return !p->gate[GATE_OF_HOST] ? 0 : p->gate[GATE_OF_JUMP] ? 2 : 1;
}

/* A ProxyCommand that runs ssh logs in to a jump host, too. */
static bool
has_jump_host(const struct ssh_path *path)
{
    return path->way & SSH_JUMPS || !strncmp(path->gateway->name, "ssh ", 4);
}

bool
turn_find_gates(struct process *p)
{
    struct remotes *all = p->launcher->options.remotes;
    char name[sizeof "via " + GATEWAY_CAP_NAME];

    if (!p->remote || is_step(p) || count_gates(p) > 0)
        return true;
    (void)str_printf(name, sizeof name, "via %s", p->ssh_path->gateway->name);
    if (has_jump_host(p->ssh_path) &&
        !(p->gate[GATE_OF_JUMP] = gates_get(&all->gates, name)))
        return false;
    p->gate[GATE_OF_HOST] = gates_get(&all->gates, p->host);
    turn_ask(p);
    return count_gates(p) > 0;
}

void
turn_ask(const struct process *p)
{
    for (size_t i = 0; i < count_gates(p); i++)
        p->gate[i]->is_open = false;
}

bool
turn_is_taken(const struct process *p)
{
    for (size_t i = 0; i < count_gates(p); i++)
        if (gate_is_taken(p->gate[i]))
            return true;
    return false;
}

const struct err *
turn_find_refusal(const struct process *p)
{
    for (size_t i = 0; i < count_gates(p); i++)
        if (clock_now_ns() < p->gate[i]->barred_ns)
            return &p->gate[i]->refusal;
    return NULL;
}

int64_t
turn_get_wait(const struct process *p)
{
    int64_t now = clock_now_ns(), end = now;

    for (size_t i = 0; i < count_gates(p); i++) {
        const struct gate *g = p->gate[i];

        end = g->barred_ns > end ? g->barred_ns : end;
        end = g->paused_ns > end ? g->paused_ns : end;
    }
    return end - now;
}

void
turn_begin(struct process *p)
{
    for (size_t i = 0; i < count_gates(p); i++)
        p->gate[i]->n_logins++;
    p->has_turn = count_gates(p) > 0;
    p->logs_in_alone =
        p->has_turn && p->gate[GATE_OF_HOST]->n_logins == 1 &&
        (!p->gate[GATE_OF_JUMP] || p->gate[GATE_OF_JUMP]->n_logins == 1);
}

void
turn_end(struct process *p)
{
    for (size_t i = 0; p->has_turn && i < count_gates(p); i++)
        p->gate[i]->n_logins--;
    p->has_turn = p->logs_in_alone = false;
}

void
turn_note_success(struct process *p)
{
    turn_end(p);
    for (size_t i = 0; i < count_gates(p); i++) {
        gate_note_success(p->gate[i]);
        if (p->state == STARTING) /* a first login uses any master */
            p->gate[i]->may_share = true;
    }
}

/* Before the first login to a host, and when files are fetched, the message
 * about the failed process tells it all. */
static void
tell(const struct process *p, const struct gate *g, const char *why,
     const char *waits)
{
    if (!g->has_admitted || p->step == REMOTE_FETCH)
        return;
    remotes_note(p->launcher->options.remotes, true,
                 "%s: %s\nfailed logins can get this machine banned there, so "
                 "only one is tried for %s: %s",
                 p->host, why,
                 g == p->gate[GATE_OF_HOST] ? "the whole host"
                                            : "all hosts behind its jump host",
                 waits);
}

/* The processes that meet a barred gate do not repeat what the user was told.
 */
static void
note_refusal(const struct process *p, struct gate *g,
             const struct ssh_words *said, const struct err *why)
{
    struct err brief = ERR_INIT;

    err_set(&brief, why->code, "it has refused the last login (%s)",
            said->line);
    if (gate_note_refusal(g, g->has_admitted ? &brief : why, clock_now_ns()))
        tell(p, g, why->text, GATE_REFUSAL_WAITS);
}

const struct gate *
turn_note_failure(struct process *p, const struct ssh_words *said)
{
    bool is_alone = p->logs_in_alone;
    struct gate *jump = p->gate[GATE_OF_JUMP], *g = p->gate[GATE_OF_HOST];
    enum ssh_failure failure = ssh_judge(said);
    struct err why = ERR_INIT;

    turn_end(p);
    if (!g)
        return NULL;
    if (jump && ssh_blames_jump_host(said))
        g = jump;
    else if (jump && failure != SSH_DROPPED)
        jump->is_open = jump->n_refusals == 0;
    g->is_open = false;
    ssh_explain_words(p->launcher->options.ssh, p->host, said, &why);
    if (failure == SSH_REFUSED)
        note_refusal(p, g, said, &why);
    if (failure == SSH_DROPPED && is_alone && gate_note_drop(g, clock_now_ns()))
        tell(p, g, why.text, GATE_DROP_WAITS);
    return g;
}
