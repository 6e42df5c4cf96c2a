/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/agent.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/os/cgroup.h"
#include "base/os/limits.h"
#include "base/os/test_hooks.h"
#include "base/str.h"
#include "core/job/command/command.h"
#include "core/job/program_env.h"
#include "live/worker/routes/hosts.h"
#include "live/worker/worker_impl.h"
#include "net/io/conn_wait.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_MS 1000000

/* ---- the coordinator ----------------------------------------------------- */

void
agent_send(const struct agent *a, uint16_t type, const struct buf *body)
{
    if (a->w->up.conn)
        conn_send_or_close(a->w->up.conn, type, body);
}

void
agent_send_ask(const struct agent *a, const struct msg_ask *m)
{
    struct buf body = BUF_INIT(64);

    msg_put_ask(&body, m);
    agent_send(a, MSG_ASK, &body);
    buf_release(&body);
}

void
agent_send_report(const struct agent *a, const struct msg_report *m)
{
    struct buf body = BUF_INIT(2 * WIRE_TEXT_CAP);

    msg_put_report(&body, m);
    agent_send(a, MSG_REPORT, &body);
    buf_release(&body);
}

void
agent_send_told(struct agent *a)
{
    if (a->told.len > 0)
        agent_send(a, MSG_TELL, &a->told);
    if (a->w->up.conn || a->told.len > a->told.max / 2)
        buf_clear(&a->told);
}

static void
on_connected(struct worker *w)
{
    struct agent *a = w->model->engine_state;

    if (a->stage <= AGENT_DESCRIBED && !a->script_text.bad)
        agent_send(a, MSG_SCRIPT, &a->script_text);
    agent_journal_repeat(a);
    agent_report_trainer(a);
    agent_send_told(a);
    if (a->ask.wants)
        agent_send_ask(a, &a->ask);
    if (a->has_ended)
        worker_send_bye(w);
    else if (a->stage == AGENT_DESCRIBED)
        agent_send(a, MSG_MODEL, &a->model_text);
    else if (a->stage == AGENT_WAITING)
        a->way->on_waiting(a);
}

static void
on_ready(struct worker *w)
{
    struct agent *a = w->model->engine_state;

    if (a->way->on_ready)
        a->way->on_ready(a);
}

static void
on_lost(struct worker *w)
{
    struct agent *a = w->model->engine_state;

    mesh_close_all(a->mesh, false);
    a->way->on_lost(a);
    agent_rescue_divert_signals(a, clock_now_ns());
}

/* A program that waits for the journal could not give its state. */
static bool
on_give_up(struct worker *w, const struct err *why)
{
    struct agent *a = w->model->engine_state;

    agent_journal_end_read(&a->journal);
    return agent_rescue_begin(w, why);
}

static void
on_values_sent(void *ctx, int status)
{
    (void)ctx;
    (void)status; /* a failure closes the connection */
}

/* The coordinator accepts the model.  The one byte says whether it shares its
 * memory. */
static int
on_accept(struct worker *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    struct agent *a = w->model->engine_state;
    uint64_t first_step;
    bool is_shared;
    struct rd r;

    rd_init(&r, body, h->body_len);
    is_shared = rd_u8(&r);
    first_step = rd_u64(&r);
    if (a->stage != AGENT_DESCRIBED || !rd_done(&r))
        return worker_refuse(h, err);
    if (agent_give_memory(a, is_shared, first_step, err) != 0)
        uplink_end(&w->up, err);
    return 0;
}

/* The coordinator asks for the program's initial values. */
static int
on_initial(struct worker *w, const struct frame_head *h, const void *body,
           struct err *err)
{
    struct agent *a = w->model->engine_state;

    (void)body;
    if (a->stage != AGENT_WAITING)
        return worker_refuse(h, err);
    return conn_send(w->up.conn, MSG_INITIAL, NULL, 0, w->model->state.push,
                     worker_vector_bytes(w), on_values_sent, a, err);
}

/* ---- other agents -------------------------------------------------------- */

static int
on_link(struct worker *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    struct agent *a = w->model->engine_state;

    return mesh_on_order(a->mesh, w->up.conn, h, body, err);
}

/* Tells the coordinator what advances while the program makes no call. */
static void
tell_waits(struct agent *a)
{
    struct msg_wait sum = {.kind = MSG_WAIT_SUM};
    struct conn *up = a->w->up.conn;

    if (a->hosts && hosts_route_is_arriving(a->hosts, &sum.done, &sum.total))
        conn_tell_wait(up, &sum);
    turns_tell(&a->turns, up);
    if (a->guard.pid && activity_look(&a->activity, a->guard.pid))
        conn_tell_wait(up, &(struct msg_wait){.kind = MSG_WAIT_WORK,
                                              .done = a->activity.seen.moved,
                                              .total = a->activity.seen.saved});
}

static void
on_beat(struct worker *w, int64_t now_ns, int64_t limit_ns)
{
    struct agent *a = w->model->engine_state;
    int64_t since_ns = now_ns - limit_ns;

    mesh_tick(a->mesh, w->up.excused_ns < since_ns ? since_ns : INT64_MIN);
    if (a->is_prompt)
        a->activity.worked_ns = now_ns;
    else
        tell_waits(a);
    a->is_prompt = false;
    agent_rescue_on_beat(a, now_ns);
}

/* ---- emulation ----------------------------------------------------------- */

/* The loop's timers count milliseconds, so the last one is slept. */
bool
agent_has_emulated(struct agent *a, uint64_t step, double *factor)
{
    int64_t left =
        emulator_get_end(&a->emulator, &a->timing, factor) - clock_now_ns();

    if (test_hold_ask(a->emulator.rank, step))
        left = TEST_HOLD_MS * NS_PER_MS;
    if (left > NS_PER_MS) {
        loop_start_timer(&a->timer, a->way->emulate, left / NS_PER_MS);
        return false;
    }
    uv_timer_stop(&a->timer);
    if (left > 0)
        (void)nanosleep(&(struct timespec){.tv_nsec = left}, NULL);
    return true;
}

static int
change_speed(struct worker *w, struct err *err)
{
    struct agent *a = w->model->engine_state;

    if (emulator_set(&a->emulator, w->join.slow, w->join.pace_ms, err) != 0)
        return -1;
    if (a->stage == AGENT_EMULATING)
        a->way->emulate(&a->timer);
    return 0;
}

/* ---- the program's process ----------------------------------------------- */

/* python3 may be another one than the user thinks, so the error has its path
 * unless the command has. */
static int
explain_status(const struct agent *a, int status, struct err *err)
{
    struct buf python = BUF_INIT(PATH_MAX);
    const struct join *j = &a->w->join;
    const struct program *p = &a->job.program;
    bool is_named = program_env_name_python(p, &python) &&
                    (j->is_elsewhere || *p->argv[0] != '/');

    err_set(err, ERR_FAIL, "`%.200s` ended with exit status %d%s%s%s", p->text,
            status, is_named ? " under " : "", is_named ? python.data : "",
            is_named && !a->has_joined && j->is_elsewhere && !j->is_joiner &&
                    !p->python
                ? " (python= behind the host names another interpreter)"
                : "");
    buf_release(&python);
    return -1;
}

static uint64_t
count_memory_kills(void)
{
    struct cgroup_limits limits;

    cgroup_read("", &limits);
    return limits.n_kills;
}

/* Turns the way the program ended into an error. After a signal a replacement
 * may succeed, but after an exception it will not, so the error codes
 * differ. */
static int
judge_end(const struct agent *a, int status, struct err *err)
{
    const char *command = a->job.program.text;

    if (WIFSIGNALED(status))
        return err_set(err, ERR_WORKERS,
                       "`%.200s` was killed by signal %d (%s)%s", command,
                       WTERMSIG(status), strsignal(WTERMSIG(status)),
                       WTERMSIG(status) == SIGKILL &&
                               count_memory_kills() > a->memory.n_kills
                           ? ": the kernel has ended it for lack of main memory"
                           : "");
    if (WEXITSTATUS(status) != 0)
        return explain_status(a, WEXITSTATUS(status), err);
    if (!a->has_joined)
        return err_set(err, ERR_CONFIG, "`%.200s` ended and never joined: %s",
                       command, program_ask_about_join(&a->job.program));
    return 0;
}

static void
end_with_program(struct agent *a)
{
    struct uplink *up = &a->w->up;

    if (a->failure.code != ERR_OK) {
        uplink_end(up, &a->failure);
        return;
    }
    a->has_ended = true;
    if (up->conn && !up->ending && !(a->way->outlives && a->way->outlives(a)))
        worker_send_bye(a->w);
}

static void
on_program_end(uv_poll_t *p, int status, int events)
{
    struct agent *a = p->data;
    struct uplink *up = &a->w->up;

    (void)status;
    (void)events;
    uv_close((uv_handle_t *)p, NULL);
    (void)judge_end(a, guard_end(&a->guard), &a->failure);
    agent_findings_read(&a->findings);
    if (a->failure.code == ERR_FAIL && !a->has_joined &&
        a->w->join.is_elsewhere && !a->w->join.is_joiner)
        agent_findings_tell_words(&a->job.program);
    /* Its last packets may say why it has failed. */
    while (a->fd >= 0 && !up->ending && agent_read(a))
        continue;
    a->blobs.is_orphaned = true;
    if (!a->blobs.kept || up->ending)
        end_with_program(a);
    else if (a->w->ready) /* a checkpoint is still to be delivered */
        agent_blobs_report(&a->blobs, up->conn);
}

/* The coordinator has no objection to the script.  A joiner does not look at
 * the end of its program before, so that a wrong script is named as the cause
 * even if it fails at once. */
static int
on_script(struct worker *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    struct agent *a = w->model->engine_state;

    (void)h, (void)body, (void)err;
    if (!uv_is_closing((uv_handle_t *)&a->guard_poll))
        uv_poll_start(&a->guard_poll, UV_READABLE, on_program_end);
    return 0;
}

/* ---- states -------------------------------------------------------------- */

static int
place_blob(struct worker *w, const struct frame_head *h, const void *body,
           void **bulk, struct err *err)
{
    struct agent *a = w->model->engine_state;

    return blob_place(h, body, &a->blobs.landing, bulk, err);
}

static int
on_blob(struct worker *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    struct agent *a = w->model->engine_state;

    if (agent_blobs_on_frame(&a->blobs, w->up.conn, h, body, err) != 0)
        return -1;
    if (a->blobs.is_orphaned && !a->blobs.kept)
        end_with_program(a);
    return 0;
}

/* ---- the table ----------------------------------------------------------- */

/* Describes the files that the program is about to read.  A command that is too
 * long for a frame is not compared. */
static int
describe_command(struct agent *a, struct err *err)
{
    struct command c;

    if (command_init(&c, a->job.program.argv, "", err) != 0)
        return -1;
    a->script_text.max = FRAME_MAX_BODY;
    a->script_text.bad = command_dump(&c, &a->script_text, NULL) != 0;
    command_release(&c);
    return 0;
}

/* Starts the program. */
static int
init(struct worker *w, struct err *err)
{
    struct agent *a = mem_alloc(1, sizeof *a);
    const struct join *j = &w->join;
    struct job *job;

    if (!a)
        return err_nomem(err);
    w->model->engine_state = a;
    job = &a->job;
    a->w = w;
    a->activity.worked_ns = clock_now_ns();
    a->listen_fd = a->fd = a->deal_fd = a->rescue.home_fd = -1;
    a->turns = TURNS_INIT;
    agent_findings_init(&a->findings);
    a->model_text.max = frame_get_max_body(MSG_MODEL);
    a->told.max = a->arrays.max = a->ahead.arrays.max = FRAME_MAX_BODY;
    emulator_init(&a->emulator, j->rank, j->seed, w->zero_ns);
    if (emulator_set(&a->emulator, j->slow, j->pace_ms, err) != 0 ||
        job_parse_any(job, "job.json", j->job_dir, j->job, strlen(j->job),
                      err) != 0 ||
        agent_set_environment(job, j, err) != 0 ||
        agent_findings_open(&a->findings, &job->program, j->program_env, err) !=
            0 ||
        describe_command(a, err) != 0 || agent_listen(a, err) != 0)
        return -1;
    a->mesh = mesh_new(&w->up.loop, j);
    if (!a->mesh)
        return err_nomem(err);
    a->way = job->program.is_lockstep ? &agent_lockstep_way : &agent_dealt_way;
    a->memory.n_kills = count_memory_kills();
    if (guard_start(&a->guard, job->program.argv, err) != 0)
        return -1;
    turns_open(&a->turns, j);
    return 0;
}

static void
open_handles(struct worker *w)
{
    struct agent *a = w->model->engine_state;
    uv_loop_t *loop = &w->up.loop;

    /* Each member may connect.  The program keeps the limit that it has. */
    (void)limits_raise_files(0, 2 * WIRE_MAX_MEMBERS, NULL);
    a->guard_poll.data = a->listen_poll.data = a->timer.data = a;
    a->linger.data = a;
    uv_timer_init(loop, &a->linger);
    uv_timer_init(loop, &a->timer);
    uv_poll_init(loop, &a->guard_poll, a->guard.fd);
    uv_poll_init(loop, &a->listen_poll, a->listen_fd);
    if (!w->join.is_joiner || a->script_text.bad)
        uv_poll_start(&a->guard_poll, UV_READABLE, on_program_end);
    uv_poll_start(&a->listen_poll, UV_READABLE, agent_on_peer);
    turns_listen(&a->turns, loop);
    agent_findings_listen(&a->findings, loop);
}

static bool
is_busy(const struct worker *w)
{
    const struct agent *a = w->model->engine_state;

    return a->stage != AGENT_WAITING;
}

static void
close_handles(struct worker *w)
{
    struct agent *a = w->model->engine_state;
    uv_handle_t *all[] = {
        (uv_handle_t *)&a->guard_poll,   (uv_handle_t *)&a->listen_poll,
        (uv_handle_t *)&a->poll,         (uv_handle_t *)&a->timer,
        (uv_handle_t *)&a->linger,       (uv_handle_t *)&a->rescue.timer,
        (uv_handle_t *)&a->findings.poll};

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (all[i]->data && !uv_is_closing(all[i]))
            uv_close(all[i], NULL);
    turns_close(&a->turns);
    mesh_close_all(a->mesh, w->up.err.code == ERR_OK);
}

static void
close_socket(int fd)
{
    if (fd >= 0)
        close(fd);
}

void
agent_forget_model(struct agent *a)
{
    close_socket(a->deal_fd);
    a->deal_fd = -1;
    if (a->way && a->way->release)
        a->way->release(a);
    a->lockstep = NULL;
    a->memory.copy_peak = 0;
    step_order_release(&a->order);
    a->order = (struct step_order){0};
    a->w->model->pulled = NULL; /* it was lent to the worker */
    shm_release(&a->pulled);
    shm_release(&a->pushed);
    model_in_clear(&a->model);
    buf_clear(&a->model_text);
}

/* Waits until all processes of the program have ended. */
static void
agent_free(struct agent *a)
{
    if (!a)
        return;
    /* This comes first, or the program would report that the run is lost. */
    (void)guard_end(&a->guard);
    close_socket(a->listen_fd);
    turns_close(&a->turns);
    agent_findings_release(&a->findings);
    agent_journal_release(&a->journal);
    close_socket(a->fd);
    agent_forget_model(a);
    agent_blobs_release(&a->blobs);
    agent_rescue_release(&a->rescue);
    mesh_free(a->mesh);
    hosts_route_free(a->hosts);
    job_release(&a->job);
    emulator_release(&a->emulator);
    msg_order_release(&a->message);
    buf_release(&a->script_text);
    buf_release(&a->model_text);
    buf_release(&a->told);
    buf_release(&a->arrays);
    buf_release(&a->ahead.arrays);
    mem_free(a->ahead.moved);
    mem_free(a);
}

/* Reports a failure as a marked line on stdout, because standard error belongs
 * to the program. It sends no ERROR frame: the coordinator would then kill the
 * ssh that still carries the program's traceback. */
static void
release(struct worker *w, struct err *failure)
{
    char shown[STR_SHOWN];

    agent_free(w->model->engine_state);
    if (!failure)
        return;
    dprintf(STDOUT_FILENO, JOIN_FAILED "%s\n", str_show(shown, failure->text));
    *failure->text = '\0';
}

static const struct worker_frame frames[] = {
    {MSG_DEAL, agent_on_deal, NULL},
    {MSG_TOTAL, agent_on_total, NULL},
    {MSG_JOURNAL, agent_on_journal, NULL},
    {MSG_LINK, on_link, NULL},
    {MSG_SCRIPT, on_script, NULL},
    {MSG_TRAINER, agent_on_trainer_declined, NULL},
    {MSG_ACCEPT, on_accept, NULL},
    {MSG_INITIAL, on_initial, NULL},
    {MSG_BLOB, on_blob, place_blob},
    {MSG_PLAN, agent_on_routed, agent_place_routed},
    {MSG_REPEAT, agent_on_routed, agent_place_routed},
    {MSG_PIECES, agent_on_routed, agent_place_routed},
    {MSG_RESULT, agent_on_result, agent_place_notes},
    {MSG_GRANT, agent_on_grant, NULL},
    {MSG_RESCUE, agent_on_rescue, NULL},
    {0},
};

const struct engine worker_agent_engine = {
    .frames = frames,
    .can_use_replica = true,
    .init = init,
    .open = open_handles,
    .on_connected = on_connected,
    .on_ready = on_ready,
    .on_beat = on_beat,
    .on_give_up = on_give_up,
    .is_busy = is_busy,
    .is_finishing = agent_is_finishing,
    .order = agent_order,
    .go_ahead = agent_go_ahead,
    .feed = agent_feed,
    .end_feed = on_lost,
    .emulate = change_speed,
    .close = close_handles,
    .release = release,
};
