/* SPDX-License-Identifier: Apache-2.0 */
#include "worker/agent/agent.h"

#include "base/mem.h"
#include "worker/worker_impl.h"

#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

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
agent_send_told(struct agent *a)
{
    if (a->told.len > 0)
        agent_send(a, MSG_TELL, &a->told);
    if (a->w->up.conn || a->told.len > a->told.max / 2)
        buf_clear(&a->told);
}

void
agent_on_connected(struct agent *a)
{
    agent_send_told(a);
    if (a->ask.wants)
        agent_send_ask(a, &a->ask);
    if (a->has_ended)
        worker_send_bye(a->w);
    else if (a->stage == AGENT_DESCRIBED)
        agent_send(a, MSG_MODEL, &a->model_text);
    else if (a->stage == AGENT_WAITING)
        agent_finish(a);
}

static void
on_values_sent(void *ctx, int status)
{
    (void)ctx;
    (void)status; /* a failure closes the connection */
}

int
agent_on_frame(struct agent *a, uint16_t type, const void *body, size_t n,
               struct err *err)
{
    if (type == MSG_ACCEPT && a->stage == AGENT_DESCRIBED && n == 1) {
        if (agent_give_memory(a, *(const uint8_t *)body, err) != 0)
            uplink_end(&a->w->up, err);
        return 0;
    }
    if (type == MSG_INITIAL && a->stage == AGENT_WAITING)
        return conn_send(a->w->up.conn, type, NULL, 0, a->compute.push,
                         worker_vector_bytes(a->w), on_values_sent, a, err);
    if (type == MSG_DEAL && a->stage >= AGENT_WAITING)
        return agent_on_deal(a, body, n, err);
    return err_set(err, ERR_PROTO, "unexpected %s", msg_name(type));
}

/* ---- the program's process ----------------------------------------------- */

/* A signal may spare the next process, an exception will not: the codes tell
 * the coordinator which it was. */
static int
judge_end(const struct agent *a, int status, struct err *err)
{
    const char *command = a->compute.job.program.text;

    if (WIFSIGNALED(status))
        return err_set(err, ERR_WORKERS,
                       "`%.200s` was killed by signal %d (%s)", command,
                       WTERMSIG(status), strsignal(WTERMSIG(status)));
    if (WEXITSTATUS(status) != 0)
        return err_set(err, ERR_FAIL, "`%.200s` ended with exit status %d",
                       command, WEXITSTATUS(status));
    if (a->order.iteration == 0)
        return err_set(
            err, ERR_CONFIG,
            "`%.200s` ended and never joined: does it call `ebsp.join`?",
            command);
    return 0;
}

static void
on_program_end(uv_poll_t *p, int status, int events)
{
    struct agent *a = p->data;
    struct uplink *up = &a->w->up;
    struct err err = ERR_INIT;

    (void)status;
    (void)events;
    uv_close((uv_handle_t *)p, NULL);
    if (judge_end(a, guard_end(&a->guard), &err) != 0) {
        uplink_end(up, &err);
        return;
    }
    while (!up->ending && agent_read(a))
        continue;
    a->has_ended = true;
    if (up->conn && !up->ending)
        worker_send_bye(a->w);
}

struct agent *
agent_new(struct worker *w, struct err *err)
{
    struct agent *a = mem_alloc(1, sizeof *a);
    const struct join *j = &w->join;
    struct job *job;

    if (!a) {
        err_nomem(err);
        return NULL;
    }
    job = &a->compute.job;
    a->w = w;
    a->listen_fd = a->fd = a->deal_fd = -1;
    a->model_text.max = a->told.max = a->arrays.max = FRAME_MAX_BODY;
    emulator_init(&a->emulator, j->rank, j->seed, w->zero_ns);
    if (emulator_set(&a->emulator, j->slow, j->pace_ms, err) == 0 &&
        job_parse_any(job, "job.json", j->job_dir, j->job, strlen(j->job),
                      err) == 0 &&
        agent_set_environment(job, j, err) == 0 && agent_listen(a, err) == 0 &&
        guard_start(&a->guard, job->program.argv, err) == 0)
        return a;
    agent_free(a);
    return NULL;
}

void
agent_open(struct agent *a)
{
    uv_loop_t *loop = &a->w->up.loop;

    a->guard_poll.data = a->listen_poll.data = a->timer.data = a;
    uv_timer_init(loop, &a->timer);
    uv_poll_init(loop, &a->guard_poll, a->guard.fd);
    uv_poll_init(loop, &a->listen_poll, a->listen_fd);
    uv_poll_start(&a->guard_poll, UV_READABLE, on_program_end);
    uv_poll_start(&a->listen_poll, UV_READABLE, agent_on_peer);
}

void
agent_close(struct agent *a)
{
    uv_handle_t *all[] = {(uv_handle_t *)&a->guard_poll,
                          (uv_handle_t *)&a->listen_poll,
                          (uv_handle_t *)&a->poll, (uv_handle_t *)&a->timer};

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (all[i]->data && !uv_is_closing(all[i]))
            uv_close(all[i], NULL);
}

static void
close_socket(int fd)
{
    if (fd >= 0)
        close(fd);
}

void
agent_free(struct agent *a)
{
    if (!a)
        return;
    (void)guard_end(&a->guard); /* first: the program would report a lost run */
    close_socket(a->listen_fd);
    close_socket(a->fd);
    close_socket(a->deal_fd);
    a->compute.own = a->compute.push = NULL;
    compute_release(&a->compute);
    shm_release(&a->pulled);
    shm_release(&a->pushed);
    emulator_release(&a->emulator);
    model_in_clear(&a->model);
    msg_order_release(&a->order);
    buf_release(&a->model_text);
    buf_release(&a->told);
    buf_release(&a->arrays);
    mem_free(a);
}
