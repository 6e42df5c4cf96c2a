/* SPDX-License-Identifier: Apache-2.0 */
#include "base/buf.h"
#include "base/os/machine.h"
#include "base/str.h"
#include "hosts/join/joiner_impl.h"
#include "hosts/join/task.h"
#include "hosts/launch/hosts.h"

#include <signal.h>
#include <string.h>

/* Output beyond so many bytes that wait for the network is not sent. */
#define MAX_QUEUED ((size_t)1 << 20)

/* ---- reports ------------------------------------------------------------- */

static bool
is_heard(const struct own_seat *s)
{
    return s->joiner->conn && s->running.number != 0;
}

static void
send_frame(const struct own_seat *s, uint16_t type, struct buf *body)
{
    conn_send_or_close(s->joiner->conn, type, body);
    buf_release(body);
}

static void
on_line(void *ctx, uint32_t rank, const char *line)
{
    const struct own_seat *s = ctx;

    if (strncmp(line, JOIN_NOTE, strlen(JOIN_NOTE)) == 0)
        own_joiner_note(s->joiner, "worker %u: %s", rank,
                        line + strlen(JOIN_NOTE));
}

static void
on_gpu(void *ctx, uint32_t rank, size_t n, const char *name)
{
    const struct own_seat *s = ctx;

    own_joiner_note(s->joiner, "worker %u gets GPU%s %s of %zu", rank,
                    strchr(name, '+') ? "s" : "", name, n);
}

/* The program of a worker that the joiner has ended only complains of that. */
static bool
was_ended(const struct own_seat *s)
{
    return s->running.number == 0 || s->joiner->signum != 0 ||
           s->joiner->err.code != ERR_OK;
}

static void
on_output(void *ctx, uint32_t rank, bool is_stderr, const char *bytes, size_t n)
{
    const struct own_seat *s = ctx;
    const struct own_joiner *j = s->joiner;
    struct msg_output m = {{s->index, s->running.number}, is_stderr, bytes, 0};

    (void)rank;
    if (is_stderr && was_ended(s))
        return;
    j->c->handlers->on_output(j->c->ctx, s->index, is_stderr, bytes, n);
    for (; n > 0 && is_heard(s) && conn_get_queued(j->conn) < MAX_QUEUED;
         n -= m.n_bytes, m.bytes += m.n_bytes) {
        struct buf body = BUF_INIT(WIRE_MAX_JOINER_BODY);

        m.n_bytes = (uint32_t)(n < WIRE_MAX_OUTPUT ? n : WIRE_MAX_OUTPUT);
        msg_put_output(&body, &m);
        send_frame(s, MSG_OUTPUT, &body);
    }
}

/* The last lines of a worker, which follow in `how`, may be about the files of
 * this machine, and stay here. */
static void
send_ended(const struct own_seat *s, enum err_code code, const char *how)
{
    struct msg_ended m = {.process = {s->index, s->running.number},
                          .code = code <= ERR_TARGET ? code : ERR_FAIL};
    struct buf body = BUF_INIT(WIRE_MAX_JOINER_BODY);

    str_printf(m.how, sizeof m.how, "%.*s", (int)strcspn(how, "\n"), how);
    msg_put_ended(&body, &m);
    send_frame(s, MSG_ENDED, &body);
}

/* ---- processes ----------------------------------------------------------- */

static void
clear(struct own_process *p)
{
    join_release(&p->join);
    p->number = 0;
}

static void
report_end(struct own_seat *s, enum err_code code, const char *how)
{
    const struct own_joiner *j = s->joiner;
    bool is_news = s->running.number != 0 && j->ending_ns == 0;

    j->c->handlers->on_exit(j->c->ctx, s->index, s->running.join.rank,
                            is_news ? how : NULL);
    if (is_heard(s))
        send_ended(s, code, how);
    clear(&s->running);
}

static void
start_next(struct own_seat *s)
{
    struct err err = ERR_INIT;

    if (s->running.join.job || !s->next.join.job || s->joiner->ending_ns)
        return;
    s->running = s->next;
    explicit_bzero(&s->next, sizeof s->next);
    own_joiner_note(s->joiner, "worker %u starts", s->running.join.rank);
    if (launch_start(s->launcher, HOST_LOCAL, &s->running.join, NULL, &err) !=
        0)
        report_end(s, err.code, err.text);
}

static void
on_exit_of(void *ctx, uint32_t rank, uint32_t life, enum err_code code,
           const char *how)
{
    (void)rank, (void)life;
    report_end(ctx, code, how);
    start_next(ctx);
}

int
own_seat_start(struct own_seat *s, uint64_t number, const char *bytes, size_t n,
               struct err *err)
{
    const struct own_joiner *j = s->joiner;
    const struct task_terms terms = {
        .coordinator = &j->c->invitation->at,
        .command = j->c->command,
        .data_dir = j->c->data_dir,
        .most_threads = machine_count_cpus(),
        .gpu_groups = j->c->gpu_groups,
        .local_rank = j->neighbours.own * j->c->n_seats + s->index,
        .local_workers = j->neighbours.n * j->c->n_seats};

    own_seat_kill(s);
    if (task_read(&s->next.join, bytes, n, &terms, err) != 0)
        return -1;
    s->next.number = number;
    start_next(s);
    return 0;
}

uint64_t
own_seat_get_process(const struct own_seat *s)
{
    return s->next.number ? s->next.number : s->running.number;
}

void
own_seat_kill(struct own_seat *s)
{
    clear(&s->next);
    s->running.number = 0;
    launcher_kill(s->launcher, SIGKILL);
}

void
own_seats_kill(struct own_joiner *j)
{
    for (uint32_t i = 0; i < j->c->n_seats; i++)
        own_seat_kill(&j->seat[i]);
}

int
own_seat_init(struct own_seat *s, struct own_joiner *j, uint32_t index,
              struct err *err)
{
    static const struct launch_options here = {.fanout = 1};
    static const struct launch_handlers handlers = {.on_line = on_line,
                                                    .on_output = on_output,
                                                    .on_gpu = on_gpu,
                                                    .on_exit = on_exit_of};

    *s = (struct own_seat){.joiner = j, .index = index};
    s->launcher = launcher_new(&j->loop, &here, &handlers, s, err);
    return s->launcher ? 0 : -1;
}

void
own_seat_release(struct own_seat *s)
{
    clear(&s->next);
    launcher_free(s->launcher);
}
