/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator of a run in lockstep, with a fault at every point, and with
 * several together.  members/rig.h says how that works without processes, and
 * members/referee.c what must hold.  A run that fails is repeated with its log
 * on standard error.  An argument asks for so many times as many runs with
 * several faults. */
#include "live/worker/routes/mesh.h"
#include "members/rig.h"
#include "tap.h"

#include <malloc.h>

#define N_MIXED  200 /* runs of each setup with several faults */
#define N_ROUTED 80  /* the same where the setup is about routes */

static const struct setup setups[] = {
    {"buckets, over links and in shared memory", 3, 3, .hosts = "10340",
     .has_buckets = true},
    {"two workers over links", 2, 8, .hosts = "12345"},
    {"one worker", 1, 6, .hosts = "00000"},
    {"four workers with buckets", 4, 9, .hosts = "02045", .has_buckets = true},
    {"a slow lead", 3, 20, .hosts = "10045", .slow = 0x01},
    {"three trainings", 3, 6, .hosts = "02045", .training = 2},
    {"two trainings with a slow worker", 2, 36, .hosts = "12345", .slow = 0x02,
     .training = 18},
};

static const struct setup routed_setups[] = {
    {"fickle scripts below a fast coordinator", 4, 6, .hosts = "11022",
     .lags = true, .has_buckets = true, .is_fickle = true},
    {"fickle scripts on hosts that sum", 4, 6, .hosts = "12313",
     .rate = {5, 40, 40, 20}, .has_buckets = true, .is_fickle = true},
    {"small buckets with a codec", 4, 4, .hosts = "11220", .has_buckets = true,
     .has_small_buckets = true, .compresses = true, .is_fickle = true},
    {"plain calls and a poor link", 4, 4, .hosts = "01232",
     .rate = {40, 40, 40, 5}, .has_buckets = true, .has_small_buckets = true,
     .has_plain_calls = true},
    {"a slow head", 3, 20, .hosts = "11223", .rate = {5, 40, 40, 40},
     .slow = 0x01},
    {"links that are measured again", 3, 18, .hosts = "01223",
     .rate = {200, 200, 200, 200}, .congested = 1},
    {"three trainings on two hosts", 4, 3, .hosts = "11220", .lags = true,
     .training = 1},
};

/* A run of the setup without faults must reach the situation `sight`. */
static const struct scene {
    enum sight sight;
    struct setup setup;
} scenes[] = {
    {SAW_CENTRAL_PLAN,
     {"two hosts below a fast coordinator", 4, 2, .hosts = "11223",
      .lags = true, .has_buckets = true}},
    {SAW_SEVERAL_ROOTS,
     {"three equal hosts", 4, 2, .hosts = "10212", .rate = {20, 20, 20},
      .has_buckets = true}},
    {SAW_RELAY,
     {"hosts that do not all reach each other", 3, 2, .hosts = "12434",
      .rate = {20, 40, 40, 40, 40}, .walled = 0x0e, .has_buckets = true}},
    {SAW_NO_COORDINATOR,
     {"all members on another host", 3, 2, .hosts = "11112",
      .has_buckets = true}},
};

static struct rng rng;
static unsigned n_runs, n_seen[N_SIGHTS];

static bool
holds(struct plan plan)
{
    struct outcome o = rig_run(&plan);

    n_runs++;
    for (int i = 0; i < N_SIGHTS; i++)
        n_seen[i] += o.saw[i];
    if (!o.broken.code)
        return true;
    plan.log = stderr;
    (void)rig_run(&plan);
    printf("# run %u: %s\n", n_runs, o.broken.text);
    return false;
}

static struct plan
draw_order(const struct setup *setup)
{
    return (struct plan){.setup = setup, .seed = rng_u64(&rng)};
}

/* Most faults come while the run still deals with the one before. */
static struct plan
draw_faults(const struct setup *setup, unsigned n_points)
{
    struct plan plan = draw_order(setup);
    uint64_t n = 2 + rng_below(&rng, MAX_INCIDENTS - 1);
    uint64_t point = rng_below(&rng, n_points);

    for (struct incident *x = plan.incident; x < plan.incident + n; x++) {
        x->fault = &rig_faults[rng_below(&rng, rig_n_faults)];
        x->victim = (enum victim)rng_below(&rng, N_VICTIMS);
        x->point = (unsigned)point;
        point += rng_below(&rng, rng_below(&rng, 2) ? 12 : 80);
    }
    return plan;
}

/* Adds the fault to the plan at each point from `first` on. */
static bool
holds_from(struct plan plan, unsigned first, const struct fault *fault,
           enum victim victim)
{
    unsigned n_points = rig_run(&plan).n_points;

    for (unsigned i = first; i < n_points; i++) {
        plan.incident[MAX_INCIDENTS - 1] = (struct incident){fault, victim, i};
        if (!holds(plan))
            return false;
    }
    return first < n_points;
}

static const struct fault *
find_fault(const char *words)
{
    for (size_t i = 0; i < rig_n_faults; i++)
        if (strstr(rig_faults[i].name, words))
            return &rig_faults[i];
    printf("Bail out! no fault has the words \"%s\"\n", words);
    exit(EXIT_FAILURE);
}

/* Not every order of the messages leads to the situation that a test is about.
 * This tries up to n other orders, until one does or the run breaks. */
static struct outcome
find_order(struct plan *plan, enum sight wanted, int n)
{
    struct outcome o = rig_run(plan);

    for (int i = 0; i < n && !o.broken.code && !o.saw[wanted]; i++) {
        plan->seed += 2; /* so the lead asks for room in all or in none */
        o = rig_run(plan);
    }
    return o;
}

/* Returns a plan whose only incident makes a newcomer get the lead's state. */
static struct plan
draw_transfer(void)
{
    static const struct setup setup = {"a transfer", 2, 3, .hosts = "12345"};
    struct plan plan = draw_order(&setup);

    plan.incident[0] = (struct incident){
        find_fault("newcomer"), .point = rig_run(&plan).start_point + 1};
    (void)find_order(&plan, SAW_NEWCOMER, 100);
    return plan;
}

static void
test_every_point(const struct fault *fault)
{
    struct plan transfer = draw_transfer();
    unsigned first = transfer.incident[0].point;
    bool is_good = true;

    for (enum victim v = 0; is_good && v < (fault->hit_run ? 1 : N_VICTIMS);
         v++)
        is_good = holds_from(draw_order(setups), 0, fault, v);
    ok(is_good, "at every point of a run: %s", fault->name);
    ok(rig_run(&transfer).saw[SAW_NEWCOMER] &&
           holds_from(transfer, first, fault, THE_LEAD) &&
           (fault->hit_run || holds_from(transfer, first, fault, ALL_OTHERS)),
       "at every point of a newcomer's entry: %s", fault->name);
}

static void
test_next_training(const struct fault *fault)
{
    static const struct setup setup = {"two trainings", 2, 2, .hosts = "02345",
                                       .training = 1};
    bool is_good = true;

    for (enum victim v = 0; is_good && v < (fault->hit_run ? 1 : N_VICTIMS);
         v++)
        is_good = holds_from(draw_order(&setup), 0, fault, v);
    ok(is_good, "at every point of two trainings: %s", fault->name);
}

/* Returns a plan in which the request comes in the first step. */
static struct plan
draw_request(const struct setup *setup, const char *request)
{
    struct plan plan = draw_order(setup);

    plan.seed |= 1; /* the processes of a host can share memory */
    plan.incident[0] = (struct incident){
        find_fault(request), .point = rig_run(&plan).start_point + 1};
    return plan;
}

/* The faults take turns, because such a checkpoint has many points. */
static void
test_travelling_checkpoint(uint32_t workers, bool is_long)
{
    const struct setup setup = {"a large state", workers, 4, .hosts = "12123",
                                .state_bytes = 100000};
    struct plan plan = draw_request(&setup, "checkpoint");
    struct outcome calm = find_order(&plan, SAW_STEP_BESIDE_CHECKPOINT, 20);
    bool is_good = true;

    ok(calm.saw[SAW_STEP_BESIDE_CHECKPOINT],
       "%u workers step while a checkpoint travels", workers);
    for (unsigned i = calm.start_point; is_good && i < calm.n_points; i++)
        for (size_t k = 0; is_good && k < rig_n_faults; k++) {
            plan.incident[1] = (struct incident){
                &rig_faults[k], i % 3 ? THE_LEAD : EVERYONE, i};
            if (is_long || (i + k) % rig_n_faults == 0)
                is_good = holds(plan);
        }
    ok(is_good, "faults while the checkpoint of %u workers travels", workers);
}

/* A script raises no exception while it waits for the result of a state. */
static void
raise_in_script(void *process)
{
    struct process *p = process;

    if (!p->agent.blobs.given)
        agent_lose_script(p);
}

/* The lead's link is slow from now on, and the other script fails later. */
static void
raise_in_both(struct process *lead)
{
    rig.hit_ranks = 0x03;
    net_stall(lead->agent.conn, 2 * NS_PER_S);
    raise_in_script(lead);
    rig_after(rig_draw(600 * MS), raise_in_script, rig.process[1]);
}

static void
test_failing_scripts(const char *hosts)
{
    static const struct fault raises = {"both scripts raise", raise_in_both,
                                        .costs = COSTS_STATE};
    const struct setup setup = {"a large state", 2, 6, .hosts = hosts,
                                .state_bytes = 300000};
    struct plan plan = draw_request(&setup, "checkpoint");
    struct outcome calm = rig_run(&plan);
    unsigned n_saved = 0, n_lost = 0;

    for (unsigned i = calm.step_point; i < calm.step_point + 60; i++) {
        struct outcome o;

        plan.incident[1] = (struct incident){&raises, THE_LEAD, i};
        o = rig_run(&plan);
        n_saved += o.saw[SAW_ORPHAN] && o.saw[SAW_CHECKPOINT];
        n_lost += o.broken.code || (o.saw[SAW_ORPHAN] && o.has_lost_all);
    }
    ok(n_saved > 0 && n_lost == 0,
       "on the hosts %.2s a travelling checkpoint outlives all scripts in %u "
       "runs, and is lost in %u",
       hosts, n_saved, n_lost);
}

/* The referee allows no step back for a fault without COSTS_STATE. */
static void
test_removal(const char *hosts)
{
    const struct setup setup = {"a partner that rests", 2, 20, .hosts = hosts,
                                .slow = 0x02};
    struct fault removal = *find_fault("removed");
    struct plan plan = draw_order(&setup);
    unsigned n_before = n_seen[SAW_CHECKPOINT];

    removal.costs = COSTS_RANK;
    ok(holds_from(plan, rig_run(&plan).step_point, &removal, THE_LEAD) &&
           n_seen[SAW_CHECKPOINT] > n_before,
       "on the hosts %.2s the removal of the only member loses no step", hosts);
}

/* The lead is killed behind a checkpoint, while a far worker rests. */
static void
test_overtaking(void)
{
    static const struct setup setup = {
        "a far worker", 2, 24, .hosts = "01000", .slow = 0x02, .far = 0x02};
    struct plan plan = draw_order(&setup);
    unsigned point = rig_run(&plan).n_points - 50;
    bool is_good = true;
    struct outcome o;

    plan.incident[0] =
        (struct incident){find_fault("checkpoint"), .point = point};
    plan.incident[1] =
        (struct incident){find_fault("killed"), THE_LEAD, point + 12};
    o = find_order(&plan, SAW_OVERTAKING, 20);
    ok(!o.broken.code && o.saw[SAW_OVERTAKING] && o.saw[SAW_CHECKPOINT] &&
           o.restarter == 0,
       "a replacement overtakes the checkpoint for a far worker");
    for (unsigned i = point + 12; is_good && i < o.n_points; i++)
        for (size_t k = i % 4; is_good && k < rig_n_faults; k += 4) {
            plan.incident[2] = (struct incident){&rig_faults[k],
                                                 i % 3 ? THE_LEAD : ANOTHER, i};
            is_good = holds(plan);
        }
    ok(is_good, "faults while it does so");
}

/* Worker 0 is replaced, and its link then keeps it out. */
static void
test_saver(unsigned unfetched, bool gets_model, const char *files)
{
    const struct setup setup = {
        "a poor link",         2, 12, .hosts = "12345", .rate = {200, 1, 200},
        .unfetched = unfetched};
    struct plan plan = draw_request(&setup, "killed");
    struct outcome o = rig_run(&plan);

    ok(!o.broken.code && o.finishers == gets_model,
       "worker 0 %s the final model if %s reach the user",
       gets_model ? "gets" : "does not get", files);
}

/* Two newcomers arrive together.  The final state also crosses the lead's link.
 */
static void
test_crossings(const char *hosts, unsigned of_lead, unsigned of_second_host)
{
    const struct setup setup = {
        "two newcomers",     1, 3, .hosts = hosts, .slow = 0x01,
        .state_bytes = 50000};
    struct plan plan = draw_request(&setup, "newcomer");
    struct outcome o;

    plan.incident[1] = plan.incident[0];
    o = rig_run(&plan);
    ok(!o.broken.code && o.saw[SAW_NEWCOMER] && o.state_bytes[0] == 0 &&
           o.state_bytes[1] / setup.state_bytes == of_lead &&
           o.state_bytes[2] / setup.state_bytes == of_second_host,
       "on the hosts %.3s a state crosses the links %u and %u times", hosts,
       of_lead, of_second_host);
}

static void
test_together(const struct setup *setup, long n)
{
    struct plan calm = draw_order(setup);
    unsigned n_points = rig_run(&calm).n_points;
    bool is_good = holds(calm);

    for (long i = 0; is_good && i < n; i++)
        is_good = holds(draw_faults(setup, n_points));
    ok(is_good, "several faults together: %s", setup->name);
}

/* In a short search only the faults of a whole host come at every point. The
 * others take turns. */
static unsigned
get_stride(const struct fault *fault)
{
    if (!fault->needs_hosts)
        return 9;
    return fault->hit_run ? 2 : 1;
}

static void
test_scene(const struct scene *scene, bool is_long)
{
    struct plan plan = draw_order(&scene->setup);
    struct outcome calm = rig_run(&plan);
    bool is_good = true;

    ok(calm.saw[scene->sight], "the plan fits: %s", scene->setup.name);
    for (unsigned i = calm.start_point; i < calm.n_points; i++)
        for (size_t k = 0; is_good && k < rig_n_faults; k++) {
            plan.incident[0] = (struct incident){
                &rig_faults[k], rng_below(&rng, 2) ? THE_LEAD : ANOTHER, i};
            if (is_long || (i + k) % get_stride(&rig_faults[k]) == 0)
                is_good = holds(plan);
        }
    ok(is_good, "faults at every point: %s", scene->setup.name);
}

/* The run waits for no checkpoint of a worker whose stall it has named. */
static void
remove_stalled(struct process *p)
{
    rig.co->slot[p->rank].stall.named_ns = 1;
    find_fault("removed")->hit_process(p);
}

/* A worker may return with its last call, and be sent out.  If the lead goes
 * before that worker has ended, nobody is left to give the final state. */
static void
test_last_calls(void)
{
    static const struct setup setup = {"one step", 2, 1, .hosts = "00345"};
    static const struct fault removal = {"a stalled worker is removed",
                                         remove_stalled,
                                         .costs = COSTS_STATE | COSTS_RANK};
    unsigned n_before = n_seen[SAW_DESERTION];
    bool is_good = true;

    for (unsigned i = 0; is_good && i < 96; i++) {
        struct plan plan = draw_order(&setup);
        unsigned point = rig_run(&plan).step_point + 1 + i % 5;

        plan.incident[0] =
            (struct incident){find_fault("hangs"), THE_LEAD, point};
        plan.incident[1] =
            (struct incident){find_fault("reset"), ANOTHER, point + 1};
        plan.incident[2] =
            (struct incident){&removal, THE_LEAD, point + 5 + i % 8};
        is_good = holds(plan);
    }
    ok(is_good, "a run that loses its last member at the end does not pass for "
                "complete");
    ok(n_seen[SAW_DESERTION] > n_before, "%u of these runs have come to that",
       n_seen[SAW_DESERTION] - n_before);
}

/* The lead is lost after the last step, so the others end while the run goes
 * on.  All ranks have been used by then. */
static void
test_rank_after_end(void)
{
    static const struct setup setup = {"no spare rank", MAX_RANKS, 1,
                                       .hosts = "00000"};
    struct plan plan = draw_order(&setup);
    unsigned point = rig_run(&plan).step_point + 1;

    plan.incident[0] =
        (struct incident){find_fault("process is lost"), THE_LEAD, point};
    ok(holds_from(plan, point, find_fault("newcomer"), THE_LEAD),
       "a newcomer may take the rank of a program that has ended");
}

/* The last outage has begun where it has to cost a share, as when a result has
 * reached only some members. */
static bool is_excluded;
static int64_t outage_ns, returns_ns;

static bool
has_odd_results(const struct process *p)
{
    return p->agent.is_odd != p->agent.has_call;
}

/* The members return in any order within returns_ns. */
static void
close_coordinator(struct process *p)
{
    is_excluded |= has_odd_results(p) != has_odd_results(rig.process[0]) ||
                   p->agent.holds_result || p->agent.has_ended ||
                   !lockstep_is_member(&rig.co->slot[p->rank]);
    p->agent.away_ns = rig.now_ns + outage_ns +
                       (int64_t)rng_below(&rig.rng, (uint64_t)returns_ns);
    if (p->agent.conn)
        conn_close(p->agent.conn, false);
}

static void
lose_coordinator(struct process *p)
{
    if (p->agent.conn)
        net_break(p->agent.conn);
    close_coordinator(p);
}

/* The connections survive, but no frame arrives for some minutes. */
static void
fall_silent(struct process *p)
{
    struct conn *up = rig.co->slot[p->rank].conn;

    is_excluded |= !p->agent.conn || !up;
    if (is_excluded)
        return;
    net_silence(up, outage_ns);
    net_stall(p->agent.conn, outage_ns + returns_ns);
    for (uint32_t rank = 0; rank < MAX_RANKS; rank++) {
        const struct process *other = rig.process[rank];
        struct conn *c = other ? mesh_get(other->agent.mesh, p->rank) : NULL;

        if (c)
            net_stall(c, outage_ns + returns_ns);
    }
}

/* The fault comes at every point of some steps in the middle of a run. */
static bool
keeps_shares(void (*hit)(struct process *p), enum victim victim,
             uint32_t min_silence)
{
    const struct setup setup = {"three hosts",
                                3,
                                5,
                                .hosts = "12345",
                                .rate = {20, 40, 40, 40},
                                .has_buckets = true,
                                .min_silence = min_silence};
    const struct fault fault = {"an outage", hit, .costs = COSTS_STATE};
    struct plan plan = draw_order(&setup);
    struct outcome calm = rig_run(&plan);
    unsigned n = calm.n_points - calm.step_point, n_judged = 0, n_bad = 0;

    for (unsigned i = n / 4; i < n / 2; i++) {
        struct outcome o;

        plan.incident[0] =
            (struct incident){&fault, victim, calm.step_point + i};
        is_excluded = false;
        o = rig_run(&plan);
        n_judged += !is_excluded;
        n_bad += o.broken.code || (o.lacks_share && !is_excluded);
    }
    printf("# %u of %u runs are judged, and %u fail\n", n_judged, n / 2 - n / 4,
           n_bad);
    return n_judged > 0 && n_bad == 0;
}

static void
test_outages(void)
{
    outage_ns = 30 * NS_PER_S, returns_ns = 12 * NS_PER_S;
    ok(keeps_shares(lose_coordinator, EVERYONE, 0),
       "members that return one after the other make their step together");
    outage_ns = 0, returns_ns = 3 * NS_PER_S;
    ok(keeps_shares(lose_coordinator, EVERYONE, 0),
       "so they do if they return before the run has missed them");
    outage_ns = 30 * NS_PER_S, returns_ns = 60 * NS_PER_S;
    ok(keeps_shares(lose_coordinator, EVERYONE, 600) &&
           keeps_shares(close_coordinator, EVERYONE, 600),
       "with min_silence they may return a minute apart");
    outage_ns = 180 * NS_PER_S, returns_ns = 100 * NS_PER_S;
    ok(keeps_shares(fall_silent, ANOTHER, 600) &&
           keeps_shares(fall_silent, THE_LEAD, 600),
       "min_silence outlasts the time limits of a step and of a sum");
}

/* Equal workers get so unequal shares only in a probe of balance. */
static bool
is_probe(const struct outcome *o, unsigned step)
{
    return abs(o->step[step].samples - BATCH / 2) >= BATCH / 4;
}

/* Returns the step of the n-th trial of few parts from `first` on, or 0. */
static unsigned
find_trial(const struct outcome *o, unsigned first, unsigned n)
{
    for (unsigned i = first; i < MAX_STEPS; i++)
        if (o->step[i].has_few_parts && !o->step[i - 1].has_few_parts &&
            --n == 0)
            return i;
    return 0;
}

/* Changes the seed until the run has a late probe, and returns its step. */
static unsigned
draw_probe(struct plan *plan)
{
    for (int tries = 0; tries < 20; tries++, plan->seed++) {
        struct outcome o = rig_run(plan);

        for (unsigned i = MAX_STEPS / 2; i < MAX_STEPS - 20; i++)
            if (is_probe(&o, i))
                return i;
    }
    printf("Bail out! balance makes no probe\n");
    exit(EXIT_FAILURE);
}

/* The links become slow at one step after another, so that the fourth trial of
 * hiding.c is due before, in and after the first probe.  It follows them by
 * about 135 steps, and the third trial by 64. */
static void
test_trials(void)
{
    struct setup setup = {"slow links", 2, MAX_STEPS, .hosts = "12345",
                          .congested = 110};
    struct plan plan = draw_order(&setup);
    unsigned probe = draw_probe(&plan), n_in_probe = 0, n_on_time = 0;
    bool is_good = true;

    for (setup.congested = probe - 142; setup.congested < probe - 125;
         setup.congested += 2) {
        struct outcome o = rig_run(&plan);
        unsigned due = find_trial(&o, setup.congested, 3) + 64;
        unsigned made = find_trial(&o, setup.congested, 4);

        n_in_probe += is_probe(&o, due);
        n_on_time += made == due;
        is_good &= !o.broken.code && made >= due && made < due + 10 &&
                   !is_probe(&o, made);
    }
    ok(n_in_probe > 0 && n_on_time > 0,
       "a trial of few parts is due in a probe in %u runs, and on time in %u",
       n_in_probe, n_on_time);
    ok(is_good, "a probe of the policy puts it off until the shares are back");
}

static void
test_seeds(void)
{
    bool repeats = true, varies = true;

    for (size_t i = 0; i < 10 * ARRAY_LEN(setups); i++) {
        struct plan plan = draw_faults(&setups[i % ARRAY_LEN(setups)], 100);
        struct plan other = plan;
        uint64_t trace = rig_run(&plan).trace;

        other.seed++;
        varies &= rig_run(&other).trace != trace || trace == 0;
        repeats &= rig_run(&plan).trace == trace;
    }
    ok(repeats, "a seed repeats every frame and its time");
    ok(varies, "another seed does not");
}

static void
test_reach(void)
{
    static const char *const sights[N_SIGHTS] = {
        [SAW_EARLY_SUM] = "a sum has returned before the call",
        [SAW_SECOND_SUM] = "early sums were made again",
        [SAW_NEWCOMER] = "a newcomer has got the lead's state",
        [SAW_CHECKPOINT] = "the members have begun again from a checkpoint",
        [SAW_RETURN] = "a member has returned with the only state",
        [SAW_REST] = "a member has rested",
        [SAW_HANDOVER] = "the lead has handed over",
        [SAW_NEXT_TRAINING] = "a further training has begun",
        [SAW_DESERTION] = "the last worker has ended without a state",
        [SAW_CENTRAL_PLAN] = "the coordinator has added up for other hosts",
        [SAW_SEVERAL_ROOTS] = "several hosts have made a sum",
        [SAW_RELAY] = "a host has passed on the terms of another",
        [SAW_NO_COORDINATOR] = "a sum was made without the coordinator",
        [SAW_MAPPING] = "agents have shared their memory",
        [SAW_RENEWAL] = "the sums have paused for measurements",
        [SAW_RESEND] = "a push was sent again",
        [SAW_LATE_CALL] = "a call has waited behind its push",
        [SAW_HELD_RESULT] = "a result has waited for its sum",
        [SAW_STEP_BESIDE_CHECKPOINT] =
            "a step was made while a checkpoint travelled",
        [SAW_CONTINUED_UPLOAD] =
            "a checkpoint has gone on over a new connection",
        [SAW_ORPHAN] = "an agent has outlived its script for a checkpoint",
        [SAW_RELAYED_STATE] = "pieces of a state were passed on as they came",
        [SAW_SHARED_STATE] = "a worker has mapped the state of a remote lead",
        [SAW_OVERTAKING] = "a worker has overtaken a checkpoint",
        [SAW_LOST_SUM] =
            "a member with a result has lost its head, and asked for the sum",
    };

    for (int i = 0; i < N_SIGHTS; i++)
        ok(n_seen[i] > 0, "in %u of %u runs %s", n_seen[i], n_runs, sights[i]);
}

int
main(int argc, char **argv)
{
    long effort = argc > 1 ? strtol(argv[1], NULL, 10) : 1;

    /* Otherwise calloc clears megabytes of buffers for each connection. */
    mallopt(M_MMAP_THRESHOLD, 1 << 20);
    mallopt(M_TRIM_THRESHOLD, 64 << 20);
    setenv("EBSP_TEST_STRICT", "1", 1);
    unsetenv("EBSP_TEST_SECOND");
    rng_init(&rng, tap_seed(1));
    test_seeds();
    test_last_calls();
    test_rank_after_end();
    test_trials();
    test_travelling_checkpoint(1, effort > 1);
    test_travelling_checkpoint(2, effort > 1);
    test_crossings("00000", 0, 0);
    test_crossings("11111", 1, 0);
    test_crossings("10000", 2, 0);
    test_crossings("12222", 2, 1);
    test_crossings("02222", 0, 1);
    for (size_t i = 0; i < rig_n_faults; i++) {
        if (rig_faults[i].needs_hosts)
            continue;
        test_every_point(&rig_faults[i]);
        test_next_training(&rig_faults[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(setups); i++)
        test_together(&setups[i], effort * N_MIXED);
    for (size_t i = 0; i < ARRAY_LEN(routed_setups); i++)
        test_together(&routed_setups[i], effort * N_ROUTED);
    for (size_t i = 0; i < ARRAY_LEN(scenes); i++) {
        test_scene(&scenes[i], effort > 1);
        test_together(&scenes[i].setup, effort * N_ROUTED);
    }
    test_failing_scripts("12345");
    test_failing_scripts("11111");
    test_removal("00000");
    test_removal("12345");
    test_overtaking();
    test_outages();
    test_saver(0x02, true, "only its files");
    test_saver(0x00, false, "the lead's files, too,");
    test_saver(0x03, false, "no files");
    test_reach();
    return done();
}
