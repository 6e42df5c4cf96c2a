/* SPDX-License-Identifier: Apache-2.0 */
/* What can happen to a run.  Each row of the table is tried at every point, and
 * together with the others. */
#include "rig.h"

static void
kill_process(struct process *p)
{
    rig_end_process(p, ERR_WORKERS);
}

static void
kill_for_good(struct process *p)
{
    rig.cannot_start[p->rank] = true;
    kill_process(p);
}

static void
hang(struct process *p)
{
    p->is_hung = true;
    if (p->agent.conn)
        net_break(p->agent.conn);
}

static void
disconnect(struct process *p, int64_t ns)
{
    if (!p->agent.conn)
        return;
    net_break(p->agent.conn);
    agent_reconnect(p, ns);
}

static void
reset_connection(struct process *p)
{
    if (p->agent.conn)
        net_hang_up(p->agent.conn);
    disconnect(p, rig_draw(100 * MS));
}

/* The coordinator notices the silence, or only the next connection. */
static void
lose_network(struct process *p)
{
    disconnect(p, rig_draw(20 * NS_PER_S));
}

/* The coordinator may refuse the requests of ebsp-ctl(1) that follow. */
static void
remove_worker(struct process *p)
{
    p->is_removed |= coordinator_remove_worker(rig.co, p->rank, NULL) == 0;
}

static void
add_worker(void)
{
    uint32_t rank;

    (void)coordinator_add_worker(rig.co, "host", &rank, NULL);
}

static void
ask_checkpoint(void)
{
    (void)coordinator_ask_checkpoint(rig.co, NULL);
}

static void
stop(void)
{
    coordinator_stop(rig.co, "the user has asked for it");
}

const struct fault rig_faults[] = {
    {"a process is killed and replaced", kill_process, NULL, COSTS_STATE},
    {"a process is lost for good", kill_for_good, NULL,
     COSTS_STATE | COSTS_RANK},
    {"a process hangs", hang, NULL, COSTS_STATE},
    {"a connection is reset", reset_connection, NULL, 0},
    {"the network is silent for a while", lose_network, NULL, COSTS_STATE},
    {"a worker is removed", remove_worker, NULL, COSTS_STATE | COSTS_RANK},
    {"a newcomer arrives", NULL, add_worker, 0},
    {"a checkpoint is asked for", NULL, ask_checkpoint, 0},
    {"the run is stopped", NULL, stop, COSTS_REST},
};
const size_t rig_n_faults = ARRAY_LEN(rig_faults);

void
faults_inflict(const struct incident *x)
{
    uint32_t lead = coordinator_get_lead(rig.co);
    uint64_t first = rng_below(&rig.rng, MAX_RANKS);

    if (x->fault->hit_run) {
        rig.costs |= x->fault->costs;
        log_info(&rig.log, "fault", "%s", x->fault->name);
        x->fault->hit_run();
        return;
    }
    for (uint32_t i = 0; i < MAX_RANKS; i++) {
        struct process *p = rig.process[(first + i) % MAX_RANKS];

        if (!p || p->is_dead ||
            (x->victim != EVERYONE &&
             (p->rank == lead) != (x->victim == THE_LEAD)))
            continue;
        log_info(&rig.log, "fault", "rank=%u %s", p->rank, x->fault->name);
        rig.costs |= x->fault->costs;
        rig.hit_ranks |= 1u << p->rank;
        rig.is_end_hit |=
            p->script.state.place.step + 1 >= rig.plan->setup->steps;
        x->fault->hit_process(p);
        if (x->victim == ANOTHER)
            return;
    }
}
