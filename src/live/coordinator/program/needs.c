/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the main memory that a run will need on each machine with what that
 * machine has.  The formula is that of MEMORY in ebsp-run(1). */
#include "base/os/machine.h"
#include "base/str.h"
#include "live/coordinator/program/program.h"

#include <ebsp/client.h>

#include <string.h>
#include <unistd.h>

/* Servers and workers that mix their models need more, which is left out. */
void
program_add_need(const struct coordinator *co, struct memory_need *n)
{
    uint32_t n_all = coordinator_count(co, SLOT_REMAINING);
    /* Without rounds each worker may read another version of the parameters. */
    uint32_t n_versions = 1 + (program_has_rounds(co) ? 1 : n_all);
    double n_planes;

    if (!n->is_home || !co->placement->keeps_all) {
        n->exchange = 2 * n->vector * n->n_workers;
        return;
    }
    n_planes = store_count_planes(co->model->ledger.store);
    n->exchange =
        (n_planes + n_versions + n_all + 2 * n->n_unshared) * n->vector;
    n->state = (1 + n_planes) * n->vector;
}

static bool
is_on(const struct worker_slot *w, const char *hostname)
{
    return w->conn && !strcmp(w->hostname, hostname);
}

/* A program that has not joined yet is taken to need what `like` does. */
static struct memory_need
add_up(const struct worker_slot *like, const char *hostname, bool is_home)
{
    const struct coordinator *co = like->coordinator;
    struct memory_need n = {.is_home = is_home,
                            .vector =
                                (double)co->model->t->n_floats * sizeof(float)};

    EACH_SLOT (w, co) {
        const struct slot_needs *of = w->program->needs.has_joined
                                          ? &w->program->needs
                                          : &like->program->needs;

        if (!is_on(w, hostname))
            continue;
        n.n_workers++;
        n.programs += (double)of->program;
        n.pushes += (double)of->push;
        n.n_unshared += !is_home || w->has_link || !co->c.share;
    }
    co->engine->add_need(co, &n);
    return n;
}

static const char *
advise(const struct memory_need *n)
{
    return n->n_workers > 1 ? "start fewer workers there"
                            : "give it more memory";
}

/* Returns whether it has warned. */
static bool
compare(const struct coordinator *co, const char *machine,
        const struct memory_need *n, uint64_t memory)
{
    double training = n->programs + n->exchange;
    char all[32], has[32], programs[32], exchange[32], state[32];

    if (memory == 0 || training + n->state <= (double)memory)
        return false;
    log_warn(
        co->c.log, "run",
        "the run needs about %s of main memory on %s, which has %s: %s for %u "
        "worker%s, %s for the all-reduce, %s for a checkpoint; %s",
        str_bytes(all, training + n->state), machine,
        str_bytes(has, (double)memory), str_bytes(programs, n->programs),
        n->n_workers, n->n_workers == 1 ? "" : "s",
        str_bytes(exchange, n->exchange), str_bytes(state, n->state),
        advise(n));
    return true;
}

static bool
was_warned(const struct worker_slot *w)
{
    EACH_SLOT (other, w->coordinator)
        if (other->program->needs.was_warned &&
            !strcmp(other->hostname, w->hostname))
            return true;
    return false;
}

static void
check_machine(struct worker_slot *w, const char *home)
{
    struct memory_need n;

    if (!w->conn || !w->program->needs.has_joined || was_warned(w))
        return;
    n = add_up(w, w->hostname, is_on(w, home));
    w->program->needs.was_warned =
        compare(w->coordinator, w->host, &n, w->program->needs.machine);
}

/* The coordinator's machine holds the state even if it has no worker. */
static void
check_home(const struct worker_slot *like, const char *home)
{
    struct coordinator *co = like->coordinator;
    struct machine_memory own;
    struct memory_need n;

    EACH_SLOT (w, co)
        if (w->program->needs.has_joined && is_on(w, home)) {
            check_machine(w, home);
            return;
        }
    n = add_up(like, home, true);
    if (n.n_workers == 0 && !co->program->was_home_warned &&
        machine_get_memory(&own, NULL) == 0)
        co->program->was_home_warned =
            compare(co, "this machine", &n, own.total);
}

/* A worker changes the need of its own machine and of the coordinator's.  Only
 * the size of the state concerns all machines. */
static void
check_machines(struct worker_slot *changed, bool concerns_all)
{
    char home[WIRE_HOST_CAP] = "";

    (void)gethostname(home, sizeof home - 1);
    EACH_SLOT (w, changed->coordinator)
        if (concerns_all || w == changed)
            check_machine(w, home);
    check_home(changed, home);
}

void
program_note_need(struct worker_slot *w, const struct msg_report *m)
{
    struct slot_needs *n = &w->program->needs;

    if (m->kind == MSG_REPORT_MEMORY)
        *n = (struct slot_needs){.machine = m->samples,
                                 .was_warned = n->was_warned};
    else if (m->kind == MSG_REPORT_PUSH_SIZE)
        n->push = m->samples;
    else if (m->kind == EBSP_REPORT_OWN_MEMORY)
        n->program = m->samples;
    else if (m->kind == EBSP_REPORT_STATE_SIZE)
        n->state = m->samples;
    else if (m->kind == EBSP_REPORT_GRADIENT_SIZE)
        n->gradient = m->samples;
    else if (m->kind == EBSP_REPORT_LAST_STEP)
        n->last_step = m->samples;
    else
        return;
    if (n->has_joined)
        check_machines(w, m->kind == EBSP_REPORT_STATE_SIZE);
}

void
program_check_needs(struct worker_slot *w)
{
    if (w->program->needs.has_joined || !w->coordinator->engine->add_need)
        return;
    w->program->needs.has_joined = true;
    check_machines(w, false);
}
