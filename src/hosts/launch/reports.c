/* SPDX-License-Identifier: Apache-2.0 */
/* Takes the reports of a session's near end, gives it its turn to log in again,
 * and tells the user of an ssh connection that has died. */
#include "hosts/launch/process.h"

#include "base/str.h"
#include "hosts/launch/route.h"
#include "net/wire/msg_servers.h"

#include <stdlib.h>

static void
tell(const struct process *p, const char *what)
{
    bool is_server = p->join.rank >= WIRE_SERVER_RANK;

    remotes_note(p->launcher->options.remotes, true,
                 "%s %u (%s): its ssh connection has died (%s); %s",
                 is_server ? "server" : "worker",
                 p->join.rank - (is_server ? WIRE_SERVER_RANK : 0), p->host,
                 p->session.why, what);
}

static void
on_begun(struct process *p, const char *text)
{
    char *address;

    p->session.has_begun = true;
    p->session.tunnel_port = (uint16_t)strtoul(text, &address, 10);
    if (*address == ' ')
        (void)str_printf(p->remote->reached, sizeof p->remote->reached, "%s",
                         address + 1);
}

static void
on_silent(struct process *p, const char *text)
{
    p->session.is_silent = true;
    p->session.has_failed = false;
    (void)str_printf(p->session.why, sizeof p->session.why, "%s", text);
    turn_ask(p);
}

/* The master of a shared connection (ControlMaster) may hang when its network
 * is gone, but a login without it may need a password.  So the first try avoids
 * it only after a silence, the further ones alternate, and one that follows a
 * refusal uses it. */
static void
choose_way(const struct process *p, bool may_share)
{
    struct gate *g = p->gate[GATE_OF_HOST];

    g->may_share = may_share || turn_find_refusal(p);
}

static void
on_stalled(struct process *p, const char *text)
{
    on_silent(p, text);
    choose_way(p, p->gate[GATE_OF_HOST]->n_refusals > 0);
}

static void
on_died(struct process *p, const char *text)
{
    on_silent(p, text);
    choose_way(p, true);
}

static void
on_asks(struct process *p, const char *text)
{
    enum session_answer answer = SESSION_WAIT;

    (void)text;
    if (!turn_is_taken(p) && turn_get_wait(p) == 0)
        answer = p->gate[GATE_OF_HOST]->may_share ? SESSION_TRY
                                                  : SESSION_TRY_UNSHARED;
    if (session_watch_answer(p->session.watch, answer) &&
        answer != SESSION_WAIT && !p->has_turn)
        turn_begin(p);
}

/* The coordinator tells the user of a host that does not answer. */
static void
note_failure(struct process *p, const char *text, bool was_cut)
{
    struct ssh_words said = {.was_cut = was_cut};
    char line[2 * SESSION_CAP_REPORT];

    (void)str_printf(line, sizeof line, "a new ssh connection fails: %s", text);
    p->launcher->h.on_line(p->launcher->ctx, p->join.rank, line);
    if (!p->session.has_failed && !p->cancelled)
        tell(p, "the process is left running, and ssh is tried again");
    p->session.has_failed = true;
    (void)str_printf(said.line, sizeof said.line, "%s", text);
    (void)turn_note_failure(p, &said);
    choose_way(p, !p->gate[GATE_OF_HOST]->may_share);
    launcher_wake(p->launcher);
}

static void
on_failed(struct process *p, const char *text)
{
    note_failure(p, text, false);
}

static void
on_cut(struct process *p, const char *text)
{
    note_failure(p, text, true);
}

static void
on_audible(struct process *p, const char *text)
{
    (void)text;
    p->session.is_silent = false;
    turn_end(p);
    launcher_wake(p->launcher);
}

/* If this machine has lost its address, the worker's own connection has died,
 * too, and a byte tells it so (io/uplink.c).  After a mere outage that
 * connection may still deliver what the run waits for. */
static void
on_replaced(struct process *p, const char *text)
{
    turn_note_success(p);
    on_audible(p, text);
    if (p->join.tunnel == JOIN_SPARE_TUNNEL &&
        route_try_listen(p->join.host, 0, NULL) != 0)
        (void)child_write(p->child, "\n", 1, NULL);
    if (!p->cancelled)
        tell(p, "a new one has reached the same process");
}

static void
on_ended(struct process *p, const char *text)
{
    p->session.has_ended = true;
    (void)str_printf(p->session.why, sizeof p->session.why, "%s", text);
}

void
process_take_report(void *ctx, enum session_report kind, const char *text)
{
    static void (*const take[SESSION_N_REPORTS])(struct process *,
                                                 const char *) = {
        [SESSION_BEGUN] = on_begun,     [SESSION_SILENT] = on_stalled,
        [SESSION_DIED] = on_died,       [SESSION_ASKS] = on_asks,
        [SESSION_CUT] = on_cut,         [SESSION_FAILED] = on_failed,
        [SESSION_AUDIBLE] = on_audible, [SESSION_REPLACED] = on_replaced,
        [SESSION_ENDED] = on_ended};

    if ((unsigned)kind < SESSION_N_REPORTS)
        take[kind](ctx, text);
}
