/* SPDX-License-Identifier: Apache-2.0 */
/* One run: its clock, its events and its processes. */
#include "../plugins.h"
#include "rig.h"

#include <string.h>

#define START_NS NS_PER_S /* the coordinator takes a time of 0 for none */
#define TICK_NS  (250 * MS)
#define LIMIT_NS (900 * NS_PER_S)
#define CODECS   "\"compress\": \"fp16\", \"compress_back\": \"fp16\", "

struct rig rig;

/* A list in the order of time. */
static struct due {
    struct due *next;
    int64_t at_ns;
    void (*fn)(void *);
    void *ctx;
} * agenda;

static size_t n_allocated;

bool
must(bool holds, const char *fmt, ...)
{
    va_list ap;

    if (holds)
        return true;
    va_start(ap, fmt);
    err_vset(&rig.outcome.broken, ERR_BUG, fmt, ap);
    va_end(ap);
    return false;
}

[[noreturn]] static void
bail_out(const char *why)
{
    printf("Bail out! %s\n", why);
    exit(1);
}

void *
rig_alloc(size_t n_bytes)
{
    static max_align_t arena[1 << 19];
    void *p = arena + n_allocated;

    n_allocated += n_bytes / sizeof *arena + 1;
    if (n_allocated > ARRAY_LEN(arena))
        bail_out("a run has too many events");
    return memset(p, 0, n_bytes);
}

/* ---- time ---------------------------------------------------------------- */

WRAPPED(clock_now_ns);
WRAPPED(clock_boot_ns);

int64_t
__wrap_clock_now_ns(void)
{
    return rig.now_ns;
}

int64_t
__wrap_clock_boot_ns(void)
{
    return rig.now_ns;
}

int64_t
rig_draw(int64_t usual_ns)
{
    uint64_t factor = rng_below(&rig.rng, 8) == 0 ? 12 : 1;

    return 1 + (int64_t)rng_below(&rig.rng, factor * (uint64_t)usual_ns);
}

void
rig_after(int64_t ns, void (*fn)(void *), void *ctx)
{
    struct due *x = rig_alloc(sizeof *x), **at = &agenda;

    while (*at && (*at)->at_ns <= rig.now_ns + ns)
        at = &(*at)->next;
    *x = (struct due){*at, rig.now_ns + ns, fn, ctx};
    *at = x;
}

static void
take_event(void)
{
    const struct due *x = agenda;

    agenda = x->next;
    rig.now_ns = x->at_ns;
    x->fn(x->ctx);
}

/* The loop of libuv does not run, so this stands in for its timer. */
static void
tick(void *ctx)
{
    if (rig.co->state.phase == COORDINATOR_OVER)
        return;
    coordinator_on_tick(&rig.co->tick);
    for (struct process *p = rig.newest; p; p = p->older)
        agent_tick(p);
    rig_after(TICK_NS, tick, ctx);
}

/* ---- processes ----------------------------------------------------------- */

struct ended {
    uint32_t rank, life;
    enum err_code code;
};

static void
report_exit(void *ctx)
{
    const struct ended *x = ctx;

    coordinator_worker_exited(rig.co, x->rank, x->life, x->code,
                              "it has ended");
}

/* The coordinator may hear of the exit before it has read the last frames. */
void
rig_end_process(struct process *p, enum err_code code)
{
    struct ended *x;

    if (p->is_dead)
        return;
    p->is_dead = true;
    agent_hang_up(p, code != ERR_WORKERS);
    x = rig_alloc(sizeof *x);
    *x = (struct ended){p->rank, p->life, code};
    rig_after(rig_draw(10 * MS), report_exit, x);
}

static int
start(void *ctx, uint32_t rank, uint32_t life, const int shared[JOIN_FDS],
      struct err *err)
{
    struct process *p = rig.process[rank];

    (void)ctx, (void)shared;
    must(!p || p->is_dead, "rank %u gets a second process", rank);
    if (rig.cannot_start[rank])
        return err_set(err, ERR_SYS, "it cannot be started");
    p = rig.process[rank] = rig_alloc(sizeof *p);
    p->rank = rank;
    p->life = life;
    p->host = hosts_find(rank);
    p->older = rig.newest;
    p->pid = p->older ? p->older->pid + 1 : 1;
    rig.newest = p;
    agent_start(p);
    return 0;
}

static void
kill_rank(void *ctx, uint32_t rank)
{
    (void)ctx;
    rig_end_process(rig.process[rank], ERR_WORKERS);
}

static bool
is_here(void *ctx, uint32_t rank)
{
    (void)ctx;
    return hosts_find(rank) == 0;
}

static const char *
get_host(void *ctx, uint32_t rank)
{
    (void)ctx;
    return hosts_get_name(hosts_find(rank));
}

static bool
deny(void *ctx, uint32_t rank)
{
    (void)ctx, (void)rank;
    return false;
}

static void
answer_ping(void *ctx)
{
    const struct process *p = ctx;

    coordinator_host_pinged(rig.co, p->rank, p->is_hung);
}

static int
ping(void *ctx, uint32_t rank)
{
    (void)ctx;
    rig_after(rig_draw(100 * MS), answer_ping, rig.process[rank]);
    return 0;
}

static enum files_way
get_files_way(void *ctx, uint32_t rank)
{
    if (rig.plan->setup->unfetched >> rank & 1)
        return FILES_STAY;
    return is_here(ctx, rank) ? FILES_ARE_HERE : FILES_ARE_FETCHED;
}

static int
place(void *ctx, uint32_t rank, const char *host, uint32_t *max_batch,
      struct err *err)
{
    (void)ctx, (void)host, (void)err;
    rig.cannot_start[rank] = false;
    *max_batch = 0;
    return 0;
}

static void
describe(void *ctx, uint32_t rank, char *to, size_t cap)
{
    str_printf(to, cap, "(%s)", get_host(ctx, rank));
}

static const struct coordinator_starter starter = {
    .start = start,
    .kill = kill_rank,
    .is_here = is_here,
    .get_host = get_host,
    .is_known = deny,
    .is_unreachable = deny,
    .is_seeking = deny,
    .ping = ping,
    .get_files_way = get_files_way,
    .place = place,
    .describe = describe,
};

/* ---- the run ------------------------------------------------------------- */

static void
open_coordinator(uv_loop_t *loop, struct job *job)
{
    static struct policy_lib policy;
    struct coordinator_config c = {
        .job = job,
        .policy = &policy,
        .run = "run",
        .host = hosts_get_name(0),
        .starter = &starter,
        .emulation = &job->emulation,
        .log = rig.log.file ? &rig.log : NULL,
        .share = strchr(rig.plan->setup->hosts, '0') != NULL,
        .start_timeout_ms = 60000};
    struct err err = ERR_INIT;
    uint32_t min_silence = rig.plan->setup->min_silence;
    char text[320];

    /* With the default max_iteration a withheld sum would outlast LIMIT_NS. */
    str_printf(text, sizeof text,
               "{\"command\": [\"script\"], \"policy\": \"balance\", "
               "\"lockstep\": true, %s"
               "\"workers\": %u, \"join_limit\": 60, \"faults\": "
               "{\"max_iteration\": 60, \"min_silence\": %u, "
               "\"max_workers\": %d, \"max_restarts\": %d}}",
               rig.plan->setup->compresses ? CODECS : "",
               rig.plan->setup->workers, min_silence ? min_silence : 5,
               MAX_RANKS, MAX_INCIDENTS);
    if ((!policy.spec && plugin_open(&policy, "balance", &err) != 0) ||
        job_parse_any(job, "job", ".", text, strlen(text), &err) != 0 ||
        !(rig.co = coordinator_new(loop, &c, &err)))
        bail_out(err.text);
}

static void
pass_point(void)
{
    for (size_t i = 0; i < MAX_INCIDENTS; i++) {
        const struct incident *x = &rig.plan->incident[i];

        if (x->fault && x->point == rig.outcome.n_points)
            faults_inflict(x);
    }
    rig.outcome.saw[SAW_DESERTION] |= referee_is_deserted();
    rig.outcome.saw[SAW_RENEWAL] |= survey_is_renewing(rig.co);
    if (rig.co->state.phase == COORDINATOR_STARTING)
        rig.outcome.start_point = rig.outcome.n_points;
    if (rig.co->lockstep->n_calls == 0)
        rig.outcome.step_point = rig.outcome.n_points;
    rig.outcome.n_points++;
}

static void
train(void)
{
    rig_after(rig_draw(TICK_NS / 12), tick, NULL);
    coordinator_start_workers(rig.co);
    while (!coordinator_is_over(rig.co) && !rig.outcome.broken.code &&
           must(rig.now_ns < LIMIT_NS && rig.outcome.n_points < 20000,
                "the run does not end")) {
        if (agenda->fn != tick)
            pass_point();
        take_event();
        referee_check_members();
        referee_watch_plans();
    }
    referee_check_end();
}

struct outcome
rig_run(const struct plan *plan)
{
    uv_loop_t *loop = uv_default_loop();
    struct job job;

    rig = (struct rig){.plan = plan,
                       .now_ns = START_NS,
                       .log = {.file = plan->log,
                               .file_level = LOG_DEBUG,
                               .role = "#",
                               .start_ns = START_NS}};
    n_allocated = 0;
    rng_init(&rig.rng, plan->seed);
    referee_begin();
    open_coordinator(loop, &job);
    train();
    coordinator_close(rig.co);
    for (struct process *p = rig.newest; p; p = p->older) {
        p->is_dead = true;
        agent_hang_up(p, false);
    }
    while (agenda)
        take_event();
    for (struct process *p = rig.newest; p; p = p->older)
        agent_release(p);
    uv_run(loop, UV_RUN_NOWAIT); /* only takes the coordinator's uv_stop */
    uv_run(loop, UV_RUN_DEFAULT);
    coordinator_free(rig.co);
    job_release(&job);
    return rig.outcome;
}
