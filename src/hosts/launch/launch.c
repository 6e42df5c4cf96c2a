/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/launch.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "hosts/launch/process.h"
#include "hosts/launch/srun.h"
#include "hosts/launch/ssh.h"
#include "net/wire/frame.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* After a failure of ssh the next tries follow after 0.5, 1, 2, 4, 4 ...
 * seconds. */
#define FIRST_WAIT_MS 500
#define LAST_WAIT_MS  4000
#define MAX_NOISE     1000 /* lines before the greeting */

struct launcher *
launcher_new(uv_loop_t *loop, const struct launch_options *options,
             const struct launch_handlers *h, void *ctx, struct err *err)
{
    struct launcher *l = mem_alloc(1, sizeof *l);

    if (!l) {
        err_nomem(err);
        return NULL;
    }
    l->loop = loop;
    l->options = *options;
    l->h = *h;
    l->ctx = ctx;
    machine_name_network(l->network);
    l->id = (uint64_t)clock_real_ns();
    (void)rng_secret(&l->id, sizeof l->id);
    launcher_set_run(l, l->id);
    join_make_padding(l->padding);
    return l;
}

void
launcher_set_run(struct launcher *l, uint64_t run)
{
    (void)str_printf(l->session, sizeof l->session, "%" PRIx64 ".%" PRIx64, run,
                     l->id);
}

void
launcher_set_tunnel_end(struct launcher *l, uint16_t port, bool tls)
{
    l->tunnel_port = port;
    l->tunnel_tls = tls;
}

static bool
runs_program(const struct process *p)
{
    return p->state == JOINED && p->join.task == JOIN_TRAIN &&
           p->join.program_env;
}

/* srun has a process beside it that ends the step when srun is killed, so only
 * srun itself is killed. */
static void
signal_child(struct process *p, int signal)
{
    if (is_step(p))
        (void)child_kill_alone(p->child, signal);
    else
        (void)child_kill(p->child, signal);
}

/* The worker of a session would outlast its ssh, so the near end has to kill
 * it. */
static void
kill_child(struct process *p, int signal)
{
    session_watch_read(p->session.watch);
    if (!p->session.has_begun) {
        signal_child(p, signal);
        return;
    }
    session_watch_kill(p->session.watch);
    signal_child(p, SIGCONT);
}

/* ---- the list ------------------------------------------------------------ */

static void
list_add(struct launcher *l, struct process *p)
{
    p->prev = l->last;
    *(l->last ? &l->last->next : &l->first) = p;
    l->last = p;
    l->n++;
}

static void
list_remove(struct launcher *l, struct process *p)
{
    *(p->prev ? &p->prev->next : &l->first) = p->next;
    *(p->next ? &p->next->prev : &l->last) = p->prev;
    l->n--;
}

static bool
must_wait(const struct process *p)
{
    return (p->ssh_path && gateway_is_busy(p->ssh_path->gateway)) ||
           (p->remote && p->remote->is_busy) || turn_is_taken(p);
}

static bool
can_begin(const struct process *p)
{
    return p->state == QUEUED && !p->wait &&
           (p->cancelled || p->refused.code != ERR_OK || !must_wait(p));
}

/* Returns the next process to start. */
static struct process *
next_queued(const struct launcher *l)
{
    for (struct process *p = l->first; p; p = p->next)
        if (can_begin(p))
            return p;
    return NULL;
}

/* Every change of a state goes through here, to keep the counters right. */
static void
set_state(struct process *p, enum state to)
{
    struct launcher *l = p->launcher;

    l->n_starting -= p->state == ASKING || p->state == STARTING;
    l->n_starting += to == ASKING || to == STARTING;
    if (p->ssh_path) {
        p->ssh_path->gateway->n_starting -= p->state == STARTING;
        p->ssh_path->gateway->n_starting += to == STARTING;
    }
    p->state = to;
    p->owes_echo = false;
}

/* ---- the end ------------------------------------------------------------- */

static void
close_shared(struct process *p)
{
    for (int i = 0; i < JOIN_FDS; i++) {
        if (p->shared[i] >= 0)
            close(p->shared[i]);
        p->shared[i] = -1;
    }
}

static void start_queued(struct launcher *l);

/* Reports the end of a process and frees it. */
static void
report(struct process *p, enum err_code code, const char *how)
{
    struct launcher *l = p->launcher;

    list_remove(l, p);
    set_state(p, QUEUED);
    if (p->is_ping)
        l->h.on_ping(l->ctx, p->join.rank, p->has_answer);
    else
        l->h.on_exit(l->ctx, p->join.rank, p->join.life, code, how);
    close_shared(p);
    explicit_bzero(&p->join, sizeof p->join);
    mem_free(p);
    start_queued(l);
}

/* ---- retries ------------------------------------------------------------- */

static void
free_timer(uv_handle_t *timer)
{
    mem_free(timer);
}

static void
on_waited(uv_timer_t *timer)
{
    struct process *p = timer->data;

    p->wait = NULL;
    uv_close((uv_handle_t *)timer, free_timer);
    start_queued(p->launcher);
}

/* Keeps a queued process from beginning for so long.  False: out of memory. */
static bool
delay(struct process *p, int64_t ms)
{
    p->wait = mem_alloc(1, sizeof *p->wait);
    if (!p->wait)
        return false;
    uv_timer_init(p->launcher->loop, p->wait);
    p->wait->data = p;
    loop_start_timer(p->wait, on_waited, ms);
    return true;
}

void
launcher_wake(struct launcher *l)
{
    struct process *p = next_queued(l);

    if (p)
        (void)delay(p, 0);
}

/* Queues the process again after a delay.  False: out of memory. */
static bool
retry_later(struct process *p, const char *why)
{
    int64_t ms = FIRST_WAIT_MS;
    char line[80];

    for (int i = 0; i < p->n_retries && ms < LAST_WAIT_MS; i++)
        ms *= 2;
    if (!delay(p, ms))
        return false;
    p->n_retries++;
    set_state(p, QUEUED);
    p->child = NULL; /* frees itself afterwards */
    (void)str_printf(line, sizeof line, "%s, next try in %.1f s", why,
                     (double)ms / 1e3);
    p->launcher->h.on_line(p->launcher->ctx, p->join.rank, line);
    return true;
}

/* Returns whether the session has ended as planned, and another one follows. */
static bool
take_result(struct process *p, int status)
{
    const struct launcher *l = p->launcher;
    struct remotes *all = l->options.remotes;

    if (p->state == SUPPLYING)
        return remotes_finish_step(all, p->remote, status);
    if (p->state != JOINED || !p->remote || !p->join.knock ||
        status != JOIN_UNREACHED || (l->h.is_closed && l->h.is_closed(l->ctx)))
        return false;
    if (all->links_for) {
        remotes_refuse_tunnel(all, "it", &p->refused);
        return false;
    }
    p->remote->is_tunneled = true;
    remotes_note_tunnel(all, p->host);
    return true;
}

static void
on_exit_of(void *ctx, int64_t status, int signal)
{
    struct process *p = ctx;
    struct buf how = BUF_INIT(4096);
    const struct gate *failed_at;
    const char *why;
    enum err_code code;

    session_watch_read(p->session.watch);
    session_watch_close(p->session.watch);
    p->session.watch = NULL;
    if (p->step != REMOTE_WORK)
        p->remote->is_busy = false;
    if (p->remote && !is_step(p) && p->state != JOINED && signal == 0)
        process_note_answer(p, !ssh_was_unreachable(p->child, (int)status));
    failed_at = process_judge_login(p, (int)status, signal);
    if (signal == 0 && take_result(p, (int)status)) {
        turn_ask(p);
        set_state(p, QUEUED);
        p->child = NULL; /* frees itself afterwards */
        start_queued(p->launcher);
        return;
    }
    why = process_judge_retry(p, (int)status, signal);
    if (why && retry_later(p, why)) {
        start_queued(p->launcher);
        return;
    }
    code = process_explain_end(p, status, signal, &how);
    if (failed_at && how.data)
        process_share_failure(p, failed_at, code, how.data);
    p->child = NULL; /* frees itself afterwards */
    report(p, code, how.data ? how.data : "ended");
    buf_release(&how);
}

static void
refuse(struct process *p, const struct err *why)
{
    if (p->refused.code == ERR_OK)
        p->refused = *why;
    kill_child(p, SIGKILL);
}

/* ---- start --------------------------------------------------------------- */

/* A worker with a direct way knocks there first, and keeps the tunnel for when
 * that way breaks. */
static void
direct_join(struct process *p)
{
    struct launcher *l = p->launcher;
    struct join *j = &p->join;

    j->padding = p->owes_echo ? l->padding : NULL;
    j->knock = NULL;
    j->session = p->session.watch ? l->session : NULL;
    j->tunnel = JOIN_NO_TUNNEL;
    j->tunnel_tls = l->tunnel_tls;
    if (!p->remote)
        return;
    if (j->session && p->remote->is_tunneled) {
        j->tunnel = JOIN_ONLY_TUNNEL;
    } else if (l->options.remotes->tunnel == TUNNEL_AUTO && j->port != 0) {
        j->knock = l->network;
        if (j->session && j->task == JOIN_TRAIN)
            j->tunnel = JOIN_SPARE_TUNNEL;
    }
}

static int
send_join(struct process *p, struct err *err)
{
    struct buf input = BUF_INIT(JOIN_MAX_BYTES + 64);
    int r = join_encode(&p->join, &input, err);

    if (r == 0)
        r = child_write(p->child, input.data, input.len, err);
    if (input.data)
        explicit_bzero(input.data, input.len); /* the key is in it */
    buf_release(&input);
    if (!p->join.knock)
        explicit_bzero(p->join.key, sizeof p->join.key);
    return r;
}

static int
send_input(struct process *p, struct err *err)
{
    struct remotes *all = p->launcher->options.remotes;

    if (p->step == REMOTE_SEND)
        return remotes_write_request(all, p->remote, p->child, err);
    if (p->step != REMOTE_WORK)
        return 0;
    if (p->remote &&
        remotes_place_program(all, p->remote, &p->join.program_env, err) != 0)
        return -1;
    direct_join(p);
    return send_join(p, err);
}

static void
on_greeting(struct process *p, uint32_t protocol, const char *version)
{
    struct launcher *l = p->launcher;
    struct err why = ERR_INIT;

    child_set_alarm(p->child, 0);
    process_note_answer(p, true);
    turn_note_success(p);
    if (p->is_ping) {
        kill_child(p, SIGKILL);
        return;
    }
    if (protocol != WIRE_VERSION) {
        err_set(&why, ERR_PROTO,
                "%s runs ebsp %s (protocol %u), this is %s (protocol %d): "
                "install the same version there, or name it by --remote-path; "
                "--send-ebsp copies this one there",
                p->host, version, protocol, join_version(), WIRE_VERSION);
        refuse(p, &why);
        return;
    }
    set_state(p, p->step == REMOTE_WORK ? JOINED : SUPPLYING);
    p->owes_echo = p->remote && p->step != REMOTE_FETCH;
    if (p->owes_echo)
        process_set_limit(p);
    if (runs_program(p)) /* its guard holds the pipes until all have ended */
        child_linger(p->child, (uint64_t)JOIN_GRACE_S * 1000);
    if (runs_program(p) && p->remote)
        p->remote->has_worked = true;
    if (send_input(p, &why) != 0)
        refuse(p, &why);
    start_queued(l);
}

/* Returns whether this line reports a signal. */
static bool
take_signal(const struct process *p, const char *line)
{
    const struct launcher *l = p->launcher;
    size_t n = strlen(JOIN_SIGNAL);
    uint64_t signum;

    if (!is_step(p) || strncmp(line, JOIN_SIGNAL, n) != 0 ||
        !str_u64(line + n, &signum) || signum < 1 || signum >= NSIG)
        return false;
    if (l->h.on_signal)
        l->h.on_signal(l->ctx, p->join.rank, (int)signum);
    return true;
}

static void
take_gpu(const struct process *p, const char *line)
{
    const struct launcher *l = p->launcher;
    unsigned long n;
    char *name;

    if (!l->h.on_gpu || strncmp(line, JOIN_GPU, strlen(JOIN_GPU)) != 0)
        return;
    n = strtoul(line + strlen(JOIN_GPU), &name, 10);
    if (n > 0 && *name == ' ')
        l->h.on_gpu(l->ctx, p->join.rank, n, name + 1);
}

static bool
take_note(const struct process *p, const char *line, const char *mark,
          bool is_warning)
{
    if (strncmp(line, mark, strlen(mark)) != 0)
        return false;
    remotes_note(p->launcher->options.remotes, is_warning, "%s: %s", p->host,
                 line + strlen(mark));
    return true;
}

/* Returns whether the line is a word of a sender or a fetcher. */
static bool
take_own_line(struct process *p, const char *line)
{
    return p->step != REMOTE_WORK &&
           (remotes_take_line(p->launcher->options.remotes, p->remote, line) ||
            take_note(p, line, JOIN_NOTE, false) ||
            take_note(p, line, JOIN_WARNING, true));
}

static void
on_line(void *ctx, enum child_stream from, const char *line)
{
    struct process *p = ctx;
    char version[JOIN_VERSION_CAP];
    struct err why = ERR_INIT;
    uint32_t protocol;

    if (process_take_echo(p, from, line) || take_own_line(p, line))
        return;
    if (p->state == STARTING && from == CHILD_OUT &&
        p->refused.code == ERR_OK) {
        if (join_is_greeting(line, &protocol, version)) {
            on_greeting(p, protocol, version);
            return;
        }
        if (++p->n_lines > MAX_NOISE) {
            err_set(&why, ERR_PROTO,
                    "%s: more than %d lines and no greeting of ebsp among "
                    "them; is it a login script that prints them?",
                    p->host, MAX_NOISE);
            refuse(p, &why);
        }
    }
    if (from == CHILD_OUT && (runs_program(p) || p->join.device))
        take_gpu(p, line);
    if (from == CHILD_OUT && p->remote && !strcmp(line, JOIN_SHARED_FOLDER))
        p->remote->shares_folder = true;
    if (*line && (from != CHILD_OUT || !take_signal(p, line)) &&
        !runs_program(p) && !p->is_ping)
        p->launcher->h.on_line(p->launcher->ctx, p->join.rank, line);
}

static void
on_bytes(void *ctx, enum child_stream from, const char *bytes, size_t n)
{
    const struct process *p = ctx;

    if (runs_program(p))
        p->launcher->h.on_output(p->launcher->ctx, p->join.rank,
                                 from == CHILD_ERR, bytes, n);
}

static void
on_alarm(void *ctx)
{
    struct process *p = ctx;
    struct err why = ERR_INIT;

    process_explain_delay(p, &why);
    process_note_answer(p, false);
    refuse(p, &why);
}

static const struct child_handlers handlers = {.on_line = on_line,
                                               .on_bytes = on_bytes,
                                               .on_alarm = on_alarm,
                                               .on_exit = on_exit_of};

/* Copies the descriptors: a process may be queued for longer than the caller's
 * are open. */
static int
copy_shared(struct process *p, const int shared[JOIN_FDS], struct err *err)
{
    for (int i = 0; i < JOIN_FDS; i++)
        p->shared[i] = -1;
    for (int i = 0; p->join.shared && i < JOIN_FDS; i++) {
        p->shared[i] = fcntl(shared[i], F_DUPFD_CLOEXEC, 0);
        if (p->shared[i] < 0)
            return err_set(err, ERR_SYS, "descriptors for a worker: %s",
                           strerror(errno));
    }
    return 0;
}

static int
spawn(struct process *p, struct err *err)
{
    p->step = p->remote ? p->remote->step : REMOTE_WORK;
    p->session = (struct process_session){0};
    p->child = process_start_child(p, &handlers, err);
    close_shared(p);
    if (!p->child)
        return -1;
    if (p->remote)
        p->remote->is_busy = p->step != REMOTE_WORK;
    set_state(p, STARTING);
    turn_begin(p);
    process_set_limit(p);
    return 0;
}

static void
on_path(void *ctx, const struct ssh_path_found *found)
{
    struct process *p = ctx;

    set_state(p, QUEUED);
    p->child = NULL; /* frees itself afterwards */
    p->ssh_path = ssh_paths_find(&p->launcher->ssh_paths, p->host);
    if (!p->ssh_path)
        p->ssh_path = ssh_paths_add(&p->launcher->ssh_paths, p->host,
                                    *found->gateway ? found->gateway : p->host,
                                    found->way);
    start_queued(p->launcher);
}

static int
spawn_or_wait(struct process *p, struct err *err)
{
    int64_t ms;

    if (process_may_log_in(p, &ms))
        return spawn(p, err);
    return delay(p, ms) ? 0 : err_nomem(err);
}

/* Starts the process, or first asks ssh for the path to its host. */
static int
begin(struct process *p, struct err *err)
{
    struct launcher *l = p->launcher;

    if (l->options.remotes && is_remote(p) &&
        !(p->remote = remotes_get(l->options.remotes, p->host)))
        return err_nomem(err);
    if (!p->ssh_path)
        p->ssh_path = ssh_paths_find(&l->ssh_paths, p->host);
    if (!p->ssh_path && is_remote(p) && !is_step(p))
        p->child = ssh_path_query(l->loop, l->options.ssh, p->host, on_path, p);
    if (p->child) {
        set_state(p, ASKING);
        return 0;
    }
    if (!p->ssh_path)
        p->ssh_path = ssh_paths_add(&l->ssh_paths, p->host, p->host, 0);
    if (!p->ssh_path || !turn_find_gates(p))
        return err_nomem(err);
    return must_wait(p) ? 0 : spawn_or_wait(p, err);
}

/* Starts as many processes as `fanout` allows.  Only called from the loop,
 * because it may call on_exit. */
static void
start_queued(struct launcher *l)
{
    struct process *p;

    if (l->is_starting) /* called from on_exit: the loop below continues */
        return;
    l->is_starting = true;
    while (l->n_starting < l->options.fanout && (p = next_queued(l))) {
        struct err err = ERR_INIT;

        if (p->cancelled)
            report(p, ERR_WORKERS, "was cancelled before its start");
        else if (p->refused.code != ERR_OK)
            report(p, p->refused.code, p->refused.text);
        else if (begin(p, &err) != 0)
            report(p, err.code, err.text);
    }
    l->is_starting = false;
}

/* ---- calls --------------------------------------------------------------- */

/* A cancelled process is reported when its turn comes: after others have
 * started or when its timer ends. */
static void
cancel(struct process *p)
{
    p->cancelled = true;
    if (p->wait)
        loop_start_timer(p->wait, on_waited, 0);
}

static void
kill_process(struct process *p, int signal)
{
    cancel(p);
    if (p->child)
        kill_child(p, signal);
}

static int
add_process(struct launcher *l, const char *host, const struct join *j,
            const int shared[JOIN_FDS], bool is_ping, struct err *err)
{
    size_t n = strlen(host) + 1;
    struct process *p = mem_alloc(1, sizeof *p + n);

    if (!p)
        return err_nomem(err);
    p->launcher = l;
    p->is_ping = is_ping;
    memcpy(p->host, host, n);
    p->join = *j;
    if (copy_shared(p, shared, err) != 0 ||
        (l->n_starting < l->options.fanout && begin(p, err) != 0)) {
        close_shared(p);
        explicit_bzero(&p->join, sizeof p->join);
        mem_free(p);
        return -1;
    }
    list_add(l, p);
    return 0;
}

int
launch_start(struct launcher *l, const char *host, const struct join *j,
             const int shared[JOIN_FDS], struct err *err)
{
    for (struct process *old = l->first; old; old = old->next)
        if (old->join.rank == j->rank)
            kill_process(old, SIGKILL);
    return add_process(l, host, j, shared, false, err);
}

int
launch_ping(struct launcher *l, const char *host, uint32_t rank,
            struct err *err)
{
    return add_process(l, host, &(struct join){.rank = rank}, NULL, true, err);
}

static struct process *
newest(const struct launcher *l, uint32_t rank)
{
    for (struct process *p = l->last; p; p = p->prev)
        if (p->join.rank == rank && !p->is_ping)
            return p;
    return NULL;
}

bool
launcher_has_joined(const struct launcher *l, uint32_t rank)
{
    const struct process *p = newest(l, rank);

    return p && p->state == JOINED;
}

uint16_t
launcher_get_tunnel_port(const struct launcher *l, uint32_t rank)
{
    const struct process *p = newest(l, rank);

    if (!p)
        return 0;
    session_watch_read(p->session.watch);
    return p->session.tunnel_port;
}

bool
launcher_is_seeking(const struct launcher *l, uint32_t rank)
{
    const struct process *p = newest(l, rank);

    return p && p->session.is_silent;
}

const char *
launcher_describe(const struct launcher *l, uint32_t rank)
{
    const struct process *p = newest(l, rank);

    return p ? process_describe(p) : "no process";
}

int
launcher_send(struct launcher *l, uint32_t rank, const char *text,
              struct err *err)
{
    struct process *p = newest(l, rank);

    if (!p || p->state != JOINED)
        return err_set(err, ERR_WORKERS, "no process has joined");
    return child_write(p->child, text, strlen(text), err);
}

void
launcher_kill_rank(struct launcher *l, uint32_t rank, int signal)
{
    struct process *p = newest(l, rank);

    if (p)
        kill_process(p, signal);
}

void
launcher_kill(struct launcher *l, int signal)
{
    for (struct process *p = l->first; p; p = p->next)
        kill_process(p, signal);
}

void
launcher_ask_to_stay(struct launcher *l)
{
    for (struct process *p = l->first; p; p = p->next)
        if (p->child && !is_step(p))
            signal_child(p, JOIN_STAY);
}

uint32_t
launcher_get_running(const struct launcher *l)
{
    return l->n;
}

/* ssh would wait for a silent host until its own time limit. */
static bool
is_trying_host(const struct process *p)
{
    return p->state == STARTING &&
           (p->is_ping || (p->remote && p->remote->is_unreachable));
}

void
launcher_close_stdin(struct launcher *l)
{
    for (struct process *p = l->first; p; p = p->next) {
        cancel(p);
        if (p->state == SUPPLYING || is_trying_host(p))
            kill_child(p, SIGKILL);
        else if (p->state == STARTING || p->state == JOINED)
            child_close_stdin(p->child);
    }
}

void
launcher_free(struct launcher *l)
{
    if (l)
        ssh_paths_release(&l->ssh_paths);
    mem_free(l);
}
