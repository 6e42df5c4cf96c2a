/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/gate.h"

#include "base/clock.h"
#include "base/mem.h"

#include <string.h>

/* By default sshd charges an address 5 s for a failed login, and bans it when
 * more than 15 s are outstanding (PerSourcePenalties).  fail2ban bans it at the
 * fifth failure in 10 minutes.  These waits allow four. */
static const int64_t refusal_waits_s[] = {30, 90, 300};
/* sshd drops a connection when it is busy or has banned the address, and
 * charges nothing for that.  But ssh says the same when sshd rejects an expired
 * account, which it does charge. */
#define DROP_WAIT_S 10

struct gate *
gates_get(struct gate **first, const char *name)
{
    size_t n = strlen(name) + 1;
    struct gate *g = *first;

    while (g && strcmp(g->name, name) != 0)
        g = g->next;
    if (g)
        return g;
    g = mem_alloc(1, sizeof *g + n);
    if (!g)
        return NULL;
    memcpy(g->name, name, n);
    g->next = *first;
    *first = g;
    return g;
}

void
gates_free(struct gate *first)
{
    for (struct gate *next; first; first = next) {
        next = first->next;
        mem_free(first);
    }
}

void
gate_note_success(struct gate *g)
{
    g->is_open = g->has_admitted = true;
    g->n_refusals = g->n_drops = 0;
    g->barred_ns = g->paused_ns = 0;
}

bool
gate_note_refusal(struct gate *g, const struct err *why, int64_t now)
{
    size_t last = ARRAY_LEN(refusal_waits_s) - 1;
    int64_t wait_s =
        refusal_waits_s[g->n_refusals < last ? g->n_refusals : last];

    g->is_open = false;
    g->refusal = *why;
    if (now < g->barred_ns) /* this login began beside the one before it */
        return false;
    g->barred_ns = now + clock_pause(wait_s * NS_PER_S);
    return ++g->n_refusals == 1;
}

bool
gate_note_drop(struct gate *g, int64_t now)
{
    if (++g->n_drops >= GATE_FREE_DROPS)
        g->paused_ns = now + clock_pause(DROP_WAIT_S * NS_PER_S);
    return g->n_drops == GATE_FREE_DROPS;
}
