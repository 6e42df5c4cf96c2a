/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/check/reach.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/ticker.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/job/program_env.h"
#include "hosts/check/check.h"
#include "hosts/check/door.h"
#include "hosts/check/overdue.h"
#include "hosts/cluster/cluster.h"
#include "hosts/invite/roster.h"
#include "net/io/conn.h"
#include "net/io/loop.h"
#include "net/wire/msg_joiner.h"

#include <signal.h>
#include <string.h>

#define TICK_MS 100
/* For the start of all processes; the launcher gives up earlier. */
#define START_LIMIT (90 * NS_PER_S)
/* Longer than the time limit of a connection. */
#define PHASE_LIMIT (10 * NS_PER_S)
#define END_LIMIT   NS_PER_S
/* Name of the link to the coordinator; other links have numbers. */
#define TO_HERE "here"
#define REACHED "reach:"

enum reach_phase {
    START, /* processes start */
    MEET,  /* they connect to this process, which sees their addresses */
    LISTEN,
    TRY,
    COUNT, /* in place of MEET, LISTEN and TRY: they count their GPUs */
    END
};

/* The process on a host. */
struct prober {
    uint32_t left; /* answers still expected in this phase */
    bool gone;
    bool serves, works;      /* it listens; it connects to those that listen */
    bool is_alone;           /* but not to itself */
    char address[ROUTE_CAP]; /* address for the others; "": unknown */
    uint16_t port;           /* port on which it listens; 0: none */
    struct overdue overdue;
};

struct reach_run {
    struct reach *reach;
    const struct cluster *c;
    const struct job *job;
    uint32_t n_servers;
    struct err *failure;     /* of a host, if no link is tried; else NULL */
    const uint32_t *workers; /* of each host, if they listen; else NULL */
    uint32_t *n_gpus;        /* of each host, if they count these; else NULL */
    struct buf job_text, program_env;
    char *data_dir;
    struct prober *prober; /* [c->hosts.n] */
    enum reach_phase phase;
    int64_t since_ns; /* start of the phase */
    uv_loop_t loop;
    uv_timer_t tick;
    struct door door;
    struct launcher *launcher;
    uint8_t key[JOIN_KEY_BYTES];
};

/* ---- asking -------------------------------------------------------------- */

static void
give_up_host(struct reach_run *r, size_t i)
{
    r->prober[i].gone = true;
    r->prober[i].left = 0;
    launcher_kill_rank(r->launcher, (uint32_t)i, SIGKILL);
}

static void
ask(struct reach_run *r, size_t i, const char *question)
{
    if (r->prober[i].gone)
        return;
    r->prober[i].left++;
    r->prober[i].overdue = (struct overdue){0};
    if (launcher_send(r->launcher, (uint32_t)i, question, NULL) != 0)
        give_up_host(r, i);
}

/* Names the security that the connections of workers and servers will have. */
static const char *
describe_security(const struct cluster *c)
{
    if (*c->remote)
        return c->options->insecure ? "insecure" : "tls";
    return c->options->tls_always ? "tls" : "plain";
}

static void
ask_to_meet(struct reach_run *r, size_t i)
{
    char question[160];

    if (!r->c->is_remote[i]) { /* the coordinator's address */
        (void)str_printf(r->prober[i].address, ROUTE_CAP, "%s", r->c->remote);
        return;
    }
    (void)str_printf(question, sizeof question, "reach " TO_HERE " %s %u %s\n",
                     r->c->remote, r->door.remote_port,
                     describe_security(r->c));
    ask(r, i, question);
}

static void
ask_to_listen(struct reach_run *r, size_t i)
{
    char question[160];

    if (!r->prober[i].serves || !*r->prober[i].address)
        return;
    (void)str_printf(question, sizeof question, "listen %s 0 %s\n",
                     r->prober[i].address, describe_security(r->c));
    ask(r, i, question);
}

static void
ask_to_try(struct reach_run *r, size_t i)
{
    char question[160];

    for (size_t k = 0; r->prober[i].works && k < r->reach->n; k++) {
        const struct prober *to = &r->prober[r->reach->v[k].host];

        if (to->port == 0 || (to == &r->prober[i] && to->is_alone))
            continue;
        (void)str_printf(question, sizeof question, "reach %zu %s %u %s\n", k,
                         to->address, to->port, describe_security(r->c));
        ask(r, i, question);
    }
}

static void
ask_to_count(struct reach_run *r, size_t i)
{
    ask(r, i, "gpus\n");
}

/* ---- phases -------------------------------------------------------------- */

static bool
is_waiting(const struct reach_run *r)
{
    for (size_t i = 0; i < r->c->hosts.n; i++)
        if (r->prober[i].left > 0)
            return true;
    return false;
}

static enum reach_phase
get_next_phase(const struct reach_run *r)
{
    if (r->n_gpus && r->phase == START)
        return COUNT;
    return r->failure || remotes_find_tunneled(r->c->remotes) || r->phase == TRY
               ? END
               : r->phase + 1;
}

/* Starts the next phase when all have answered. */
static void
advance(struct reach_run *r)
{
    static void (*const question[])(struct reach_run * r,
                                    size_t i) = {[MEET] = ask_to_meet,
                                                 [LISTEN] = ask_to_listen,
                                                 [TRY] = ask_to_try,
                                                 [COUNT] = ask_to_count};

    while (r->phase != END && !is_waiting(r)) {
        r->phase = get_next_phase(r);
        r->since_ns = clock_now_ns();
        for (size_t i = 0; r->phase != END && i < r->c->hosts.n; i++)
            question[r->phase](r, i);
        if (r->phase == END)
            launcher_close_stdin(r->launcher);
    }
    if (r->phase == END && launcher_get_running(r->launcher) == 0)
        uv_stop(&r->loop);
}

/* ---- answers ------------------------------------------------------------- */

static void
add_name(struct reach_host *to, const char *name)
{
    static const char more[] = ", ...";
    size_t len = strlen(to->names), room = sizeof to->names - len;

    if (strstr(to->names, more))
        return;
    if (!str_printf(to->names + len, room - strlen(more), "%s%.100s",
                    len > 0 ? ", " : "", name))
        memcpy(to->names + len, more, sizeof more);
}

static void
note_closed(struct reach_run *r, size_t k, size_t from, const char *why)
{
    struct reach_host *to = &r->reach->v[k];

    add_name(to, r->c->hosts.v[from].name);
    if (to->n_closed++ > 0)
        return;
    to->from = from;
    (void)str_printf(to->why, sizeof to->why, "%s", why);
}

static void
on_end(struct reach_run *r, size_t i, enum check_answer a,
       const struct check_end *end)
{
    uint64_t k;

    if (r->prober[i].left > 0)
        r->prober[i].left--;
    if (r->phase == TRY && a == CHECK_FAILED &&
        strncmp(end->question, REACHED, strlen(REACHED)) == 0 &&
        str_u64(end->question + strlen(REACHED), &k) && k < r->reach->n)
        note_closed(r, (size_t)k, i, end->why.text);
}

static void
on_line(void *ctx, uint32_t rank, const char *line)
{
    struct reach_run *r = ctx;
    struct check_facts facts;
    struct check_end end;

    if (strncmp(line, JOIN_ANSWER, strlen(JOIN_ANSWER)) != 0 ||
        r->prober[rank].gone || r->phase == END)
        return;
    check_facts_init(&facts);
    switch (check_read(&facts, line + strlen(JOIN_ANSWER), &end, NULL)) {
    case CHECK_READY:
        r->prober[rank].left = 0;
        break;
    case CHECK_FACT:
        if (facts.port >= 1 && facts.port <= UINT16_MAX)
            r->prober[rank].port = (uint16_t)facts.port;
        if (r->n_gpus && facts.gpus >= 0 && facts.gpus <= GPUS_MAX)
            r->n_gpus[rank] = (uint32_t)facts.gpus;
        break;
    case CHECK_DONE:
        on_end(r, rank, CHECK_DONE, &end);
        break;
    case CHECK_FAILED:
        on_end(r, rank, CHECK_FAILED, &end);
        break;
    default:
        give_up_host(r, rank);
    }
    advance(r);
}

static void
note_failure(struct reach_run *r, enum err_code code, const char *how)
{
    if (r->failure && remotes_have_supplies(r->c->remotes))
        err_set(r->failure, code, "%s", how); /* else the run will report it */
}

static void
on_exit_of(void *ctx, uint32_t rank, uint32_t life, enum err_code code,
           const char *how)
{
    struct reach_run *r = ctx;
    struct remote *host = remotes_find(r->c->remotes, r->c->hosts.v[rank].name);

    (void)life;
    if (r->phase == START)
        note_failure(r, code, how);
    if (r->phase == START && host && !r->prober[rank].gone &&
        clock_now_ns() - r->since_ns > clock_limit(TICKER_HOST_S * NS_PER_S))
        err_set(&host->failure, code, "%s", how);
    r->prober[rank].gone = true;
    r->prober[rank].left = 0;
    advance(r);
}

/* The joiners of a resumed run call at this port meanwhile.  Without their keys
 * they would take it for that of another run. */
static bool
find_key(void *ctx, uint32_t rank, uint32_t life, uint8_t key[IO_KEY_BYTES])
{
    const struct roster *roster = ((struct reach_run *)ctx)->c->roster;
    const uint8_t *found;
    bool is_barred;

    if (!roster)
        return false;
    found = roster_find_key(roster, rank, life, clock_real_ns() / NS_PER_S,
                            &is_barred);
    if (!found || is_barred)
        return false;
    memcpy(key, found, IO_KEY_BYTES);
    return true;
}

/* ERR_SYS makes the joiner try again, but a listener does not pass it on. */
static int
put_off_joiner(struct conn *c, struct err *err)
{
    err_set(err, ERR_SYS, "the run is being resumed");
    conn_send_error(c, err);
    conn_close(c, true);
    return -1;
}

/* Records the address that a host connects from: the others connect to it
 * there. */
static int
on_peer(void *ctx, struct conn *c, const struct msg_hello *hello,
        struct err *err)
{
    struct reach_run *r = ctx;
    unsigned port;

    if (hello->rank >= WIRE_INVITED_RANK)
        return put_off_joiner(c, err);
    if (hello->rank < r->c->hosts.n)
        (void)route_parse(conn_get_peer(c), r->prober[hello->rank].address,
                          &port, NULL);
    return err_set(err, ERR_FAIL, "seen");
}

static const char *
describe_wait(const struct reach_run *r, size_t i)
{
    if (r->phase == START)
        return launcher_describe(r->launcher, (uint32_t)i);
    return r->phase == COUNT
               ? "it counts its GPUs: does their driver hang"
               : "it tries its connections: does a firewall hold them up";
}

static void
on_tick(uv_timer_t *t)
{
    struct reach_run *r = t->data;
    int64_t lasted = clock_now_ns() - r->since_ns;

    if (r->phase == END && lasted > END_LIMIT)
        launcher_kill(r->launcher, SIGKILL);
    for (size_t i = 0; r->phase != END && i < r->c->hosts.n; i++)
        if (r->prober[i].left > 0)
            overdue_tell(&r->prober[i].overdue, r->c->remotes,
                         r->c->hosts.v[i].name, describe_wait(r, i));
    /* Sending takes as long as the network needs. */
    if (r->phase == END ||
        (r->failure && remotes_have_supplies(r->c->remotes)) ||
        lasted <= (r->phase == START ? START_LIMIT : PHASE_LIMIT))
        return;
    for (size_t i = 0; i < r->c->hosts.n; i++)
        if (r->prober[i].left > 0)
            give_up_host(r, i);
    advance(r);
}

/* ---- life ---------------------------------------------------------------- */

static void
start(struct reach_run *r, size_t i)
{
    const char *host = r->c->hosts.v[i].name;
    const struct remote *known = remotes_find(r->c->remotes, host);
    struct join j = {.task = JOIN_PROBE,
                     .rank = (uint32_t)i,
                     .threads = r->job->threads,
                     .data_dir = r->data_dir,
                     .job_dir = r->job->dir,
                     .job = r->job_text.data,
                     .program_env = r->program_env.data,
                     .is_elsewhere = !host_is_local(host)};

    if (known && known->failure.code != ERR_OK) {
        note_failure(r, known->failure.code, known->failure.text);
        r->prober[i].gone = true;
        return;
    }
    door_direct(&r->door, r->c, r->c->is_remote[i], &j);
    memcpy(j.key, r->key, sizeof j.key);
    if (cluster_adapt_program(r->c, r->job, host, &j.program_env, NULL) == 0 &&
        launch_start(r->launcher, host, &j, NULL, NULL) == 0)
        r->prober[i].left = 1;
    else
        r->prober[i].gone = true;
    explicit_bzero(j.key, sizeof j.key);
}

/* Marks the hosts that would have workers and servers. */
static int
place_servers(struct reach_run *r, struct err *err)
{
    size_t n = r->c->hosts.n;
    uint32_t n_own = hosts_count_own(&r->c->hosts, r->job->workers);
    uint32_t *host_of_rank = mem_alloc(n_own, sizeof *host_of_rank);
    int x = host_of_rank ? hosts_deal(&r->c->hosts, n_own, host_of_rank, err)
                         : err_nomem(err);

    for (uint32_t i = 0; x == 0 && i < n_own; i++)
        r->prober[host_of_rank[i]].works = true;
    mem_free(host_of_rank);
    r->reach->n = r->n_servers < n ? r->n_servers : n;
    r->reach->v = mem_alloc(r->reach->n, sizeof *r->reach->v);
    if (!r->reach->v)
        return err_nomem(err);
    for (size_t k = 0; k < r->reach->n; k++) {
        r->reach->v[k].host = k;
        r->prober[k].serves = true;
    }
    return x;
}

static int
place_workers(struct reach_run *r, struct err *err)
{
    r->reach->v = mem_alloc(r->c->hosts.n, sizeof *r->reach->v);
    if (!r->reach->v)
        return err_nomem(err);
    for (size_t i = 0; i < r->c->hosts.n; i++) {
        if (r->workers[i] == 0)
            continue;
        r->reach->v[r->reach->n++].host = i;
        r->prober[i].serves = r->prober[i].works = true;
        r->prober[i].is_alone = r->workers[i] == 1;
    }
    return 0;
}

static bool
is_asked_for_gpus(const struct host *host)
{
    return host->is_bare && !host_is_local(host->name);
}

static int
place_counters(struct reach_run *r, struct err *err)
{
    for (size_t i = 0; i < r->c->hosts.n; i++)
        r->prober[i].works = is_asked_for_gpus(&r->c->hosts.v[i]);
    r->program_env.max = JSON_MAX_BYTES;
    return job_is_program(r->job)
               ? program_env_describe(&r->job->program, &r->program_env, err)
               : 0;
}

static void
run_loop(struct reach_run *r)
{
    r->tick.data = r;
    uv_timer_init(&r->loop, &r->tick);
    uv_timer_start(&r->tick, on_tick, TICK_MS, TICK_MS);
    r->since_ns = clock_now_ns();
    for (size_t i = 0; i < r->c->hosts.n; i++)
        if (r->prober[i].works || r->prober[i].serves)
            start(r, i);
        else
            r->prober[i].gone = true;
    advance(r);
    if (launcher_get_running(r->launcher) > 0)
        uv_run(&r->loop, UV_RUN_DEFAULT);
    uv_close((uv_handle_t *)&r->tick, NULL);
}

static int
try_all(struct reach_run *r, struct err *err)
{
    static const struct launch_handlers launch = {.on_line = on_line,
                                                  .on_exit = on_exit_of};
    static const struct listener_handlers peers = {.on_peer = on_peer,
                                                   .find_key = find_key};
    const struct cluster *c = r->c;
    int x;

    if (rng_secret(r->key, sizeof r->key) != 0)
        return err_errno(err, "random key");
    if (job_dump(r->job, &r->job_text, err) != 0)
        return -1;
    r->launcher = launcher_new(&r->loop, &c->launch, &launch, r, err);
    if (!r->launcher)
        return -1;
    x = door_open(&r->door, &r->loop, c, r->launcher, r->key, &peers, r, err);
    if (x == 0)
        run_loop(r);
    door_close(&r->door);
    return x;
}

static int
run(struct reach_run *r, int (*place)(struct reach_run *r, struct err *err),
    struct err *err)
{
    const struct cluster *c = r->c;
    const char *dir = c->options->remote_data_dir;
    int x = -1;

    if (!r->failure && (!*c->remote || remotes_find_tunneled(c->remotes)))
        return 0;
    if (uv_loop_init(&r->loop) != 0)
        return err_set(err, ERR_SYS, "no event loop");
    r->job_text.max = JSON_MAX_BYTES;
    r->data_dir = dir ? mem_strdup(dir) : NULL;
    r->prober = mem_alloc(c->hosts.n, sizeof *r->prober);
    if (!r->prober || (dir && !r->data_dir))
        err_nomem(err);
    else if (place(r, err) == 0)
        x = try_all(r, err);
    while (uv_run(&r->loop, UV_RUN_DEFAULT) != 0)
        ; /* a pending uv_stop ends uv_run early */
    uv_loop_close(&r->loop);
    launcher_free(r->launcher);
    buf_release(&r->job_text);
    buf_release(&r->program_env);
    mem_free(r->data_dir);
    mem_free(r->prober);
    explicit_bzero(r->key, sizeof r->key);
    return x;
}

int
reach_try(struct reach *reach, const struct cluster *c, const struct job *j,
          uint32_t n, struct err *err)
{
    struct reach_run r = {.reach = reach, .c = c, .job = j, .n_servers = n};

    return n > 0 ? run(&r, place_servers, err) : 0;
}

int
reach_try_workers(struct reach *reach, const struct cluster *c,
                  const struct job *j, const uint32_t *workers, struct err *err)
{
    struct reach_run r = {.reach = reach, .c = c, .job = j, .workers = workers};

    return j->workers > 1 ? run(&r, place_workers, err) : 0;
}

/* n_gpus: as in struct reach_run. */
static int
visit(const struct cluster *c, const struct job *j, uint32_t *n_gpus,
      struct err *err)
{
    struct reach none = REACH_INIT;
    struct err failure = ERR_INIT;
    struct reach_run r = {
        .reach = &none, .c = c, .job = j, .failure = &failure};
    int x;

    r.n_gpus = n_gpus;
    x = run(&r, n_gpus ? place_counters : place_servers, err);
    reach_release(&none);
    if (failure.code != ERR_OK && !n_gpus)
        return err_set(err, failure.code, "%s", failure.text);
    return x;
}

int
reach_visit(const struct cluster *c, const struct job *j, struct err *err)
{
    return c->hosts.n > 0 ? visit(c, j, NULL, err) : 0;
}

int
reach_count_gpus(const struct cluster *c, const struct job *j, uint32_t *n_gpus,
                 struct err *err)
{
    for (size_t i = 0; i < c->hosts.n; i++)
        if (is_asked_for_gpus(&c->hosts.v[i]))
            return visit(c, j, n_gpus, err);
    return 0;
}

void
reach_release(struct reach *r)
{
    mem_free(r->v);
    *r = (struct reach)REACH_INIT;
}

const struct reach_host *
reach_find_closed(const struct reach *r)
{
    for (size_t k = 0; k < r->n; k++)
        if (r->v[k].n_closed > 0)
            return &r->v[k];
    return NULL;
}
