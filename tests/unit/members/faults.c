/* SPDX-License-Identifier: Apache-2.0 */
/* What can happen to a run.  Each row of the table is tried at every point, and
 * together with the others. */
#include "live/worker/routes/mesh.h"
#include "rig.h"

#define FOR_GOOD_NS (3600 * NS_PER_S)

/* ---- processes ----------------------------------------------------------- */

static void
touch(struct process *p)
{
    rig.hit_ranks |= 1u << p->rank;
    rig.is_end_hit |= p->script.state.place.step + 1 >= rig.plan->setup->steps;
}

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
    net_break_unreachable();
}

static void
disconnect(struct process *p, int64_t ns)
{
    p->agent.away_ns = rig.now_ns + ns;
    if (p->agent.conn)
        conn_close(p->agent.conn, false);
}

static void
reset_connection(struct process *p)
{
    disconnect(p, rig_draw(100 * MS));
}

/* The coordinator notices the silence, or only the next connection. */
static void
lose_network(struct process *p)
{
    if (p->agent.conn)
        net_break(p->agent.conn);
    disconnect(p, rig_draw(20 * NS_PER_S));
}

/* ---- hosts --------------------------------------------------------------- */

static void
hit_host(unsigned host, void (*hit)(struct process *p))
{
    for (struct process *p = rig.newest; p; p = p->older)
        if (p->host == host && !p->is_dead)
            hit(p);
}

static void
kill_host(struct process *p)
{
    hit_host(p->host, touch);
    hit_host(p->host, kill_for_good);
}

/* The other members of its host depend on it. */
static void
withhold(struct process *p)
{
    hit_host(p->host, touch);
    p->withholds = true;
}

static void
part_hosts(unsigned a, unsigned b, int64_t ns)
{
    if (rig.apart_until_ns[a][b] < rig.now_ns + ns)
        rig.apart_until_ns[a][b] = rig.now_ns + ns;
    net_break_unreachable();
}

static void
cut_host_off(struct process *p)
{
    int64_t ns = rig_draw(10 * NS_PER_S);

    if (p->host == 0)
        return;
    hit_host(p->host, touch);
    for (unsigned other = 0; other < MAX_HOSTS; other++)
        part_hosts(p->host, other, ns);
}

/* ---- direct connections, whose faults touch no member -------------------- */

struct direct {
    struct conn *conn; /* NULL: there is none */
    unsigned host, other;
};

static struct direct
draw_direct(bool crosses)
{
    struct direct drawn = {0};
    unsigned n = 0;

    for (const struct process *p = rig.newest; p; p = p->older)
        for (uint32_t rank = 0; rank < MAX_RANKS; rank++) {
            struct direct d = {mesh_get(p->agent.mesh, rank), p->host,
                               hosts_find(rank)};

            if (d.conn && (!crosses || d.host != d.other) &&
                rng_below(&rig.rng, ++n) == 0)
                drawn = d;
        }
    return drawn;
}

static void
part_two_hosts(void)
{
    struct direct d = draw_direct(true);

    part_hosts(d.host, d.other, rig_draw(10 * NS_PER_S));
}

static void
part_two_for_good(void)
{
    struct direct d = draw_direct(true);

    part_hosts(d.host, d.other, FOR_GOOD_NS);
}

static void
reset_direct(void)
{
    struct conn *c = draw_direct(false).conn;

    if (c)
        conn_close(c, false);
}

static void
stall_direct(void)
{
    struct conn *c = draw_direct(false).conn;

    if (c)
        net_stall(c, rig_draw(NS_PER_S));
}

/* ---- requests ------------------------------------------------------------ */

/* The coordinator may refuse the requests of ebsp-ctl(1) that follow. */
static void
remove_worker(struct process *p)
{
    p->is_removed |= coordinator_remove_worker(rig.co, p->rank, NULL) == 0 &&
                     !rig.co->slot[p->rank].lockstep->rank.is_leaving;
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

/* ---- the table ----------------------------------------------------------- */

const struct fault rig_faults[] = {
    {"a process is killed and replaced", kill_process, NULL, COSTS_STATE,
     false},
    {"a process is lost for good", kill_for_good, NULL,
     COSTS_STATE | COSTS_RANK, false},
    {"a script fails", agent_lose_script, NULL, COSTS_STATE, false},
    {"a process hangs", hang, NULL, COSTS_STATE, false},
    {"a connection is reset", reset_connection, NULL, 0, false},
    {"the network is silent for a while", lose_network, NULL, COSTS_STATE,
     false},
    {"a worker is removed", remove_worker, NULL, COSTS_STATE | COSTS_RANK,
     false},
    {"a newcomer arrives", NULL, add_worker, 0, false},
    {"a checkpoint is asked for", NULL, ask_checkpoint, 0, false},
    {"the run is stopped", NULL, stop, COSTS_REST, false},
    {"a host is lost for good", kill_host, NULL, COSTS_STATE | COSTS_RANK,
     true},
    {"a member withholds its part of the sums", withhold, NULL, COSTS_STATE,
     true},
    {"a host is cut off", cut_host_off, NULL, COSTS_STATE, true},
    {"two hosts lose each other for a while", NULL, part_two_hosts, 0, true},
    {"two hosts lose each other for good", NULL, part_two_for_good, 0, true},
    {"a direct connection is closed", NULL, reset_direct, 0, true},
    {"a direct connection stalls", NULL, stall_direct, 0, true},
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
        touch(p);
        x->fault->hit_process(p);
        if (x->victim == ANOTHER)
            return;
    }
}
