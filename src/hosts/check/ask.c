/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one probe on each host and sends it questions.
 *
 * Three phases, so that one does not disturb the next: facts and data of all
 * hosts at the same time, then computing, then links. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "hosts/check/check_impl.h"

#include <signal.h>
#include <string.h>

#define TICK_MS       100
#define CLOCK_ROUNDS  8 /* the fastest one gives the offset of the clock */
#define NS(seconds)   ((seconds)*NS_PER_S)
#define READY_LIMIT_S 10 /* after the probe has joined */
#define END_LIMIT_NS  NS(1)

/* ---- asking -------------------------------------------------------------- */

void
check_run_give_up(struct check_run *r, struct check_node *n, enum err_code code,
                  const char *subject, const char *why)
{
    if (n->state != CHECK_GONE && r->phase != END)
        check_note(&n->findings, CHECK_ERROR, code, subject, "", "%s", why);
    n->state = CHECK_GONE;
    launcher_kill_rank(r->launcher, (uint32_t)(n - r->c->node), SIGKILL);
}

void
check_run_ask(struct check_run *r, struct check_node *n, const char *question,
              int limit_s)
{
    char line[192];
    struct err err = ERR_INIT;

    (void)str_printf(n->question, sizeof n->question, "%.*s",
                     (int)strcspn(question, " "), question);
    (void)str_printf(line, sizeof line, "%s\n", question);
    n->state = CHECK_ASKED;
    n->deadline_ns = clock_now_ns() + NS(limit_s);
    n->asked_ns = clock_real_ns();
    if (launcher_send(r->launcher, (uint32_t)(n - r->c->node), line, &err) != 0)
        check_run_give_up(r, n, err.code, n->question, err.text);
}

/* ---- facts --------------------------------------------------------------- */

static void
ask_clock(struct check_run *r, struct check_node *n)
{
    n->n_clocks++;
    check_run_ask(r, n, "clock", 10);
}

static void
after_clock(struct check_run *r, struct check_node *n, int64_t now)
{
    check_clock(n, n->asked_ns, (int64_t)n->facts.clock_ns, now);
    if (n->n_clocks < CLOCK_ROUNDS)
        ask_clock(r, n);
    else
        check_run_ask(r, n, "machine", 20);
}

static const char *
choose_job_question(const struct job *j)
{
    const struct program *p = &j->program;

    if (!job_is_program(j))
        return "data";
    return p->joins_trainers && (p->is_lockstep || program_is_policy_open(j))
               ? "program trainer"
               : "program";
}

static void
after_machine(struct check_run *r, struct check_node *n)
{
    if (n->slots > 0)
        check_run_ask(r, n, choose_job_question(&r->c->job), 120);
    else
        n->state = CHECK_IDLE;
}

/* ---- phases -------------------------------------------------------------- */

static bool
is_gathering(const struct check *c)
{
    for (size_t i = 0; i < c->n_nodes; i++)
        if (c->node[i].state == CHECK_STARTING ||
            c->node[i].state == CHECK_ASKED)
            return true;
    return false;
}

static void
stop_if_over(struct check_run *r)
{
    if (r->phase == END && launcher_get_running(r->launcher) == 0)
        uv_stop(&r->loop);
}

static void
begin_end(struct check_run *r)
{
    r->phase = END;
    r->end_ns = clock_now_ns();
    launcher_close_stdin(r->launcher);
    stop_if_over(r);
}

static void
advance(struct check_run *r)
{
    if (r->phase == FACTS && !is_gathering(r->c)) {
        door_close(&r->door);
        r->phase = job_is_program(&r->c->job) ? LINKS : COMPUTING;
    }
    if (r->phase == COMPUTING && !drive_computing(r))
        r->phase = LINKS;
    if (r->phase == LINKS && !drive_links(r))
        begin_end(r);
}

/* ---- answers ------------------------------------------------------------- */

static void
on_done(struct check_run *r, struct check_node *n, int64_t now)
{
    if (strcmp(n->question, "clock") == 0)
        after_clock(r, n, now);
    else if (strcmp(n->question, "machine") == 0)
        after_machine(r, n);
    else if (r->phase == LINKS)
        drive_after_link(r, n, NULL);
    else
        n->state = CHECK_IDLE;
}

static void
on_failed(struct check_run *r, struct check_node *n, const struct err *why)
{
    n->state = CHECK_IDLE;
    if (r->phase == LINKS)
        drive_after_link(r, n, why->text);
    else if (strcmp(n->question, "data") == 0)
        check_note(&n->findings, CHECK_ERROR, why->code, "data",
                   n == r->c->node || r->c->cluster.options->push_data
                       ? ""
                       : "copy it there, name its folder by "
                         "--remote-data-dir, or send it with --push-data",
                   "%s", why->text);
    else
        check_note(&n->findings, CHECK_ERROR, why->code,
                   job_is_program(&r->c->job) ? "program" : "computing", "",
                   "%s", why->text);
}

static void
on_line(void *ctx, uint32_t rank, const char *line)
{
    struct check_run *r = ctx;
    struct check_node *n = &r->c->node[rank];
    int64_t now = clock_real_ns();
    struct err err = ERR_INIT;
    enum check_answer a;
    struct check_end end;

    if (strncmp(line, JOIN_ANSWER, strlen(JOIN_ANSWER)) != 0) {
        if (r->c->verbose)
            fprintf(stderr, "%s: %s\n", n->name, line);
        return;
    }
    if (n->state == CHECK_GONE || r->phase == END)
        return;
    a = check_read(&n->facts, line + strlen(JOIN_ANSWER), &end, &err);
    if (a == CHECK_READY && n->state == CHECK_STARTING) {
        n->tunnel_port = launcher_get_tunnel_port(r->launcher, rank);
        ask_clock(r, n);
    } else if ((a == CHECK_DONE || a == CHECK_FAILED) &&
               n->state == CHECK_ASKED &&
               strcmp(n->question, end.question) == 0) {
        if (a == CHECK_DONE)
            on_done(r, n, now);
        else
            on_failed(r, n, &end.why);
    } else if (a != CHECK_FACT || n->state != CHECK_ASKED) {
        err_set(&err, ERR_PROTO, "a probe says \"%.80s\", which was not asked",
                line);
        check_run_give_up(r, n, err.code, "probe", err.text);
    }
    advance(r);
}

/* A finding names its host anyway. */
static const char *
skip_name(const struct check_node *n, const char *how)
{
    size_t len = strlen(n->name);

    return strncmp(how, n->name, len) == 0 && strncmp(how + len, ": ", 2) == 0
               ? how + len + 2
               : how;
}

static void
on_exit_of(void *ctx, uint32_t rank, uint32_t life, enum err_code code,
           const char *how)
{
    struct check_run *r = ctx;
    struct check_node *n = &r->c->node[rank];

    (void)life;
    if (n->state != CHECK_GONE && r->phase != END) {
        check_note(&n->findings, CHECK_ERROR,
                   code == ERR_WORKERS ? ERR_SYS : code,
                   n->state == CHECK_STARTING ? "start" : n->question, "", "%s",
                   skip_name(n, how));
        n->state = CHECK_GONE;
    }
    advance(r);
    stop_if_over(r);
}

/* ---- time and signals ---------------------------------------------------- */

static void
tell_of_wait(const struct check_run *r, struct check_node *n)
{
    const char *why = "its probe has not answered yet: is the machine busy, "
                      "or its disk slow";

    if (n->state != CHECK_STARTING && n->state != CHECK_ASKED) {
        n->overdue = (struct overdue){0};
        return;
    }
    if (n->state == CHECK_STARTING)
        why = launcher_describe(r->launcher, (uint32_t)(n - r->c->node));
    else if (r->phase == COMPUTING)
        why = "its speed is being measured";
    else if (r->phase == LINKS)
        why = "its link is being measured: is that slow, behind a firewall, "
              "or does it drop large packets (MTU)";
    overdue_tell(&n->overdue, r->c->cluster.remotes, n->name, why);
}

static void
on_tick(uv_timer_t *t)
{
    struct check_run *r = t->data;
    int64_t now = clock_now_ns();
    char why[320];

    if (r->phase == END) {
        if (now - r->end_ns > END_LIMIT_NS)
            launcher_kill(r->launcher, SIGKILL);
        return;
    }
    for (size_t i = 0; i < r->c->n_nodes; i++) {
        struct check_node *n = &r->c->node[i];

        tell_of_wait(r, n);
        if (n->state == CHECK_STARTING &&
            !launcher_has_joined(r->launcher, (uint32_t)i))
            n->deadline_ns = 0; /* also when it starts again, in a tunnel */
        else if (n->state == CHECK_STARTING && n->deadline_ns == 0)
            n->deadline_ns = now + NS(READY_LIMIT_S);
        if ((n->state != CHECK_ASKED && n->state != CHECK_STARTING) ||
            n->deadline_ns == 0 || now < n->deadline_ns)
            continue;
        if (n->state == CHECK_ASKED)
            (void)str_printf(why, sizeof why, "no answer to \"%s\" in time",
                             n->question);
        else
            (void)str_printf(why, sizeof why, "not ready within %d s: %s",
                             READY_LIMIT_S,
                             launcher_describe(r->launcher, (uint32_t)i));
        check_run_give_up(r, n, ERR_SYS,
                          n->state == CHECK_ASKED ? n->question : "start", why);
    }
    advance(r);
}

static void
on_signal(uv_signal_t *h, int signum)
{
    struct check_run *r = h->data;

    if (r->c->signal) { /* the second signal forces the end */
        launcher_kill(r->launcher, SIGKILL);
        return;
    }
    r->c->signal = signum;
    begin_end(r);
}

/* ---- life ---------------------------------------------------------------- */

static void
start(struct check_run *r, size_t i)
{
    const struct check *c = r->c;
    const struct cluster_options *o = c->cluster.options;
    struct check_node *n = &r->c->node[i];
    bool here = host_is_local(n->name);
    struct join j = {.task = JOIN_PROBE,
                     .rank = (uint32_t)i,
                     .threads = c->job.threads,
                     .data_dir = here ? NULL : r->data_dir,
                     .push_data = !here && o->push_data,
                     .data_hash = c->data_hash,
                     .job_dir = c->job.dir,
                     .job = r->job.data,
                     .program_env = c->program_env.data,
                     .is_elsewhere = !here,
                     .local_workers = n->workers,
                     .slow = n->slow_text};
    struct err err = ERR_INIT;

    (void)str_printf(n->slow_text, sizeof n->slow_text, "%.9g", n->slow);
    memcpy(j.key, r->key, sizeof j.key);
    j.gpu_groups = hosts_get_gpu_groups(&c->cluster.hosts, n->name,
                                        c->job.program.gpu_groups);
    door_direct(&r->door, &c->cluster, n->is_remote, &j);
    if (cluster_take_failure(&c->cluster, n->name, &err) != 0 ||
        cluster_adapt_program(&c->cluster, &c->job, n->name, &j.program_env,
                              &err) != 0 ||
        launch_start(r->launcher, n->name, &j, NULL, &err) != 0) {
        check_note(&n->findings, CHECK_ERROR, err.code, "start", "", "%s",
                   skip_name(n, err.text));
        n->state = CHECK_GONE;
    }
    explicit_bzero(j.key, sizeof j.key);
}

static void
on_closing(uv_handle_t *h, void *arg)
{
    (void)arg;
    if (!uv_is_closing(h))
        uv_close(h, NULL);
}

static int
on_knock(void *ctx, struct conn *c, const struct msg_hello *hello,
         struct err *err)
{
    (void)ctx;
    (void)c;
    (void)hello;
    return err_set(err, ERR_FAIL, "heard");
}

/* An address that does not work shows later, as a link without a connection. */
static void
open_door(struct check_run *r)
{
    static const struct listener_handlers h = {.on_peer = on_knock};

    (void)door_open(&r->door, &r->loop, &r->c->cluster, r->launcher, r->key, &h,
                    NULL, NULL);
    r->c->tunnel_port = r->door.local_port;
}

static void
run_probes(struct check_run *r)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};

    r->tick.data = r;
    uv_timer_init(&r->loop, &r->tick);
    uv_timer_start(&r->tick, on_tick, TICK_MS, TICK_MS);
    for (size_t i = 0; i < ARRAY_LEN(signals); i++) {
        struct sigaction now;

        r->signal[i].data = r;
        uv_signal_init(&r->loop, &r->signal[i]);
        /* Signals that the caller ignores stay ignored. */
        if (sigaction(signals[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            uv_signal_start(&r->signal[i], on_signal, signals[i]);
    }
    open_door(r);
    for (size_t i = 0; i < r->c->n_nodes; i++)
        start(r, i);
    advance(r);
    if (launcher_get_running(r->launcher) > 0)
        uv_run(&r->loop, UV_RUN_DEFAULT);
    door_close(&r->door);
    uv_walk(&r->loop, on_closing, NULL);
    while (uv_run(&r->loop, UV_RUN_DEFAULT) != 0)
        ; /* a pending uv_stop ends uv_run early */
}

int
check_ask(struct check *c, struct err *err)
{
    static const struct launch_handlers h = {.on_line = on_line,
                                             .on_exit = on_exit_of};
    const char *dir = c->cluster.options->remote_data_dir;
    struct check_run *r = mem_alloc(1, sizeof *r);
    int x = -1;

    if (!r)
        return err_nomem(err);
    r->c = c;
    r->job.max = JSON_MAX_BYTES;
    r->data_dir = dir ? mem_strdup(dir) : NULL;
    if (uv_loop_init(&r->loop) != 0) {
        mem_free(r->data_dir);
        mem_free(r);
        return err_set(err, ERR_SYS, "no event loop");
    }
    if (rng_secret(r->key, sizeof r->key) != 0)
        err_errno(err, "random key");
    else if (dir && !r->data_dir)
        err_nomem(err);
    else if (job_dump_for_workers(&c->job, &r->job, err) == 0)
        r->launcher = launcher_new(&r->loop, &c->cluster.launch, &h, r, err);
    if (r->launcher) {
        run_probes(r);
        x = 0;
    }
    uv_loop_close(&r->loop);
    launcher_free(r->launcher);
    buf_release(&r->job);
    mem_free(r->data_dir);
    explicit_bzero(r->key, sizeof r->key);
    mem_free(r);
    return x;
}
