/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the main memory that a run will need on each machine with what that
 * machine has.  The formula is that of MEMORY in ebsp-run(1). */
#include "base/os/machine.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <string.h>
#include <unistd.h>

/* Unless a program says otherwise, a state has the parameters and two vectors
 * of an optimizer like Adam. */
#define STATE_VECTORS 3

/* In bytes. */
struct need {
    uint32_t n_workers;
    double programs, exchange, state;
};

static double
get_vector_bytes(const struct coordinator *co)
{
    return (double)co->model->t->n_floats * sizeof(float);
}

uint64_t
lockstep_get_state_bytes(const struct coordinator *co)
{
    uint64_t told = co->slot[co->lead].needs.state;

    EACH_SLOT (w, co)
        if (told == 0)
            told = w->needs.state;
    return told ? told : (uint64_t)(STATE_VECTORS * get_vector_bytes(co));
}

static bool
is_on(const struct worker_slot *w, const char *hostname)
{
    return w->conn && !strcmp(w->hostname, hostname);
}

/* Counts the vectors of float32 on a machine with so many workers. */
static double
count_vectors(const struct coordinator *co, uint32_t n_workers,
              uint32_t n_hosts)
{
    uint32_t n_all = coordinator_count(co, SLOT_REMAINING);

    /* Each worker has a sum, and brings a push and a part of a sum to a server.
     */
    if (co->placement->servers)
        return n_workers * (2 + 1.0 / n_all);
    /* A host has the sums, and the terms that come from other hosts. */
    return n_hosts > 1 || n_workers < n_all ? 2 * n_hosts : 1;
}

/* A program that has not joined yet is taken to need what `like` does. */
static struct need
add_up(const struct worker_slot *like, const char *hostname, bool is_home)
{
    const struct coordinator *co = like->coordinator;
    struct need n = {.state = (double)lockstep_get_state_bytes(co)};
    uint32_t n_hosts = 1;
    double pushes = 0;

    EACH_SLOT (w, co) {
        const struct slot_needs *of =
            w->needs.has_joined ? &w->needs : &like->needs;

        if (!is_on(w, hostname))
            continue;
        n.n_workers++;
        n.programs += (double)of->program;
        pushes += (double)of->push;
        /* Without shared memory a worker is a host of its own. */
        n_hosts += is_home && (w->has_link || !co->c.share);
    }
    if (coordinator_count(co, SLOT_REMAINING) > 1)
        n.exchange = pushes + count_vectors(co, n.n_workers, n_hosts) *
                                  get_vector_bytes(co);
    return n;
}

static const char *
advise(const struct need *n)
{
    return n->n_workers > 1 ? "start fewer workers there"
                            : "give it more memory";
}

/* Returns whether it has warned. */
static bool
compare(const struct coordinator *co, const char *machine, const struct need *n,
        uint64_t memory)
{
    double training = n->programs + n->exchange;
    char all[32], has[32], programs[32], exchange[32], state[32];

    if (memory == 0 || training + n->state <= (double)memory)
        return false;
    log_warn(co->c.log, "run",
             "the run needs about %s of main memory on %s, which has %s: %s "
             "for the script in %u worker%s, %s for gradients, and %s during "
             "a checkpoint; %s, or train fewer parameters",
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
        if (other->needs.was_warned && !strcmp(other->hostname, w->hostname))
            return true;
    return false;
}

/* The coordinator's machine holds the state even if it has no worker. */
static void
check_machines(struct worker_slot *like)
{
    struct coordinator *co = like->coordinator;
    char home[WIRE_HOST_CAP] = "";
    struct machine_memory own;
    struct need n;

    (void)gethostname(home, sizeof home - 1);
    EACH_SLOT (w, co) {
        if (!w->conn || !w->needs.has_joined || was_warned(w))
            continue;
        n = add_up(w, w->hostname, is_on(w, home));
        w->needs.was_warned = compare(co, w->host, &n, w->needs.machine);
    }
    n = add_up(like, home, true);
    if (n.n_workers == 0 && !co->lockstep.was_home_warned &&
        machine_get_memory(&own, NULL) == 0)
        co->lockstep.was_home_warned =
            compare(co, "this machine", &n, own.total);
}

void
lockstep_note_need(struct worker_slot *w, const struct msg_report *m)
{
    struct slot_needs *n = &w->needs;

    if (m->kind == MSG_REPORT_MEMORY)
        *n = (struct slot_needs){.machine = m->samples,
                                 .was_warned = n->was_warned};
    else if (m->kind == MSG_REPORT_PUSH_SIZE)
        n->push = m->samples;
    else if (m->kind == EBSP_REPORT_OWN_MEMORY)
        n->program = m->samples;
    else if (m->kind == EBSP_REPORT_STATE_SIZE)
        n->state = m->samples;
    else
        return;
    if (n->has_joined)
        check_machines(w);
}

void
lockstep_check_needs(struct worker_slot *w)
{
    if (w->needs.has_joined || w->coordinator->c.job->program.is_ddp)
        return;
    w->needs.has_joined = true;
    check_machines(w);
}
