/* SPDX-License-Identifier: Apache-2.0 */
/* The connection between an agent and its program.  The socket has a random
 * abstract name, because launchers close inherited descriptors; only a
 * descendant with the same user gets in.  It passes memory, never the key. */
#include "base/clock.h"
#include "base/os/machine.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/sum/node.h"
#include "hosts/launch/proc.h"
#include "live/worker/agent/agent.h"
#include "live/worker/worker_impl.h"
#include "net/wire/msg_lockstep.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define FLAGS   (SOCK_CLOEXEC | SOCK_NONBLOCK)
#define BACKLOG 16

/* The program's ebsp_open fails with this text. */
static void
refuse(int fd, const char *why)
{
    const struct packet_head head = {PACKET_REFUSE, sizeof head};

    (void)packet_send(fd, &head, why, strlen(why), NULL, 0);
    (void)shutdown(fd, SHUT_RDWR);
}

/* ---- joining ------------------------------------------------------------- */

static int
check_way(const struct agent *a, struct err *err)
{
    if (a->model.is_lockstep == a->job.program.is_lockstep)
        return 0;
    return err_set(err, ERR_CONFIG,
                   a->model.is_lockstep
                       ? "the program joins for lockstep, but policy \"%s\" "
                         "deals mini-batches: use -p balance"
                       : "policy \"%s\" divides mini-batches, but the program "
                         "does not join for lockstep: see ebsp-client(3), or "
                         "use -p elasticbsp",
                   a->job.policy);
}

static int
take_model(struct agent *a, struct err *err)
{
    char name[] = "ebsp_open";
    struct json_doc doc = {.name = name, .root = a->model.v};
    struct jcur root = jcur_root(&doc);

    if (check_way(a, err) != 0 ||
        program_take_model(&a->job, &root, err) != 0 ||
        step_order_init(&a->order, &a->job, STEP_CONTRIBUTION, err) != 0)
        return -1;
    if (json_dump(a->model.v, 0, &a->model_text, NULL) != 0)
        return err_set(err, ERR_CONFIG,
                       "names and shapes of the tensors take more than %zu "
                       "MiB: give them shorter names",
                       a->model_text.max >> 20);
    a->w->model->order = &a->order;
    a->w->model->state.lie = lie_find(a->job.lies, a->w->join.rank);
    a->stage = AGENT_DESCRIBED;
    agent_send(a, MSG_MODEL, &a->model_text);
    return 0;
}

/* Reads a packet that describes the model. A mistake is sent back for the
 * program to report, because it knows the line of its source. */
static void
on_description(struct agent *a, size_t n)
{
    struct err why = ERR_INIT;

    if (packet_in_model(&a->model, a->packet, n, &why) != 0 ||
        (a->model.n_missing == 0 && take_model(a, &why) != 0))
        refuse(a->fd, why.text);
}

/* fds gets the descriptors of the memory, which stay open. */
static int
make_memory(struct agent *a, bool is_shared, int *fds, struct err *err)
{
    struct worker *w = a->w;
    size_t n_bytes = worker_vector_bytes(w);
    struct sum_memory_names names;

    if (rng_secret(&a->token, sizeof a->token) != 0)
        return err_errno(err, "random numbers");
    names = sum_name_memory(a->token);
    /* The second vector is the spare one, which most runs never touch. */
    if (shm_new(&a->pulled, names.sums, 2 * shm_stride(n_bytes), SHM_PEERS_READ,
                err) != 0)
        return -1;
    w->model->pulled = (void *)a->pulled.base;
    fds[PACKET_FD_PULLED] = fds[PACKET_FD_PUBLISHED] = a->pulled.fd;
    if (is_shared) {
        fds[PACKET_FD_PUBLISHED] = JOIN_FD_PARAMS;
        fds[PACKET_FD_PUSH] = JOIN_FD_PUSH;
        return worker_attach_memory(
            w, fcntl(JOIN_FD_PARAMS, F_DUPFD_CLOEXEC, 0),
            fcntl(JOIN_FD_PUSH, F_DUPFD_CLOEXEC, 0), err);
    }
    if (shm_new(&a->pushed, names.push, n_bytes, SHM_PEERS_WRITE, err) != 0)
        return -1;
    step_state_lend_push(&w->model->state, a->pushed.base);
    fds[PACKET_FD_PUSH] = a->pushed.fd;
    return 0;
}

int
agent_give_memory(struct agent *a, bool is_shared, uint64_t first_step,
                  struct err *err)
{
    struct packet_memory p = {.head = {PACKET_MEMORY, sizeof p},
                              .rank = a->w->join.rank,
                              .workers = a->job.workers,
                              .n_floats = worker_vector_floats(a->w),
                              .seed = a->job.seed,
                              .last_type = PACKET_LAST,
                              .first_step = first_step};
    int fds[PACKET_FDS], pair[2];
    struct machine_memory m = {0};

    if (make_memory(a, is_shared && a->w->join.shared, fds, err) != 0)
        return -1;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | FLAGS, 0, pair) != 0)
        return err_errno(err, "socket for the program");
    a->deal_fd = pair[0];
    fds[PACKET_FD_DEALS] = pair[1];
    /* Fails only if it has ended. */
    (void)packet_send(a->fd, &p.head, NULL, 0, fds, PACKET_FDS);
    close(pair[1]);
    a->stage = AGENT_ACCEPTED;
    (void)machine_get_memory(&m, NULL);
    agent_send_report(
        a, &(struct msg_report){.kind = MSG_REPORT_MEMORY, .samples = m.total});
    return a->way->on_accepted ? a->way->on_accepted(a, err) : 0;
}

float *
agent_get_spare(const struct agent *a)
{
    return (void *)(a->pulled.base + shm_stride(worker_vector_bytes(a->w)));
}

/* ---- packets ------------------------------------------------------------- */

int
agent_fail_unexpected(uint32_t type, struct err *err)
{
    return err_set(err, ERR_PROTO,
                   "the program has sent an unexpected packet %" PRIu32, type);
}

static void
on_report(const struct agent *a, size_t n)
{
    struct packet_report p;
    struct msg_report m;

    (void)packet_read(&p, sizeof p, a->packet, n);
    m = (struct msg_report){.kind = p.kind, .samples = p.samples};
    memcpy(m.text, p.text, sizeof m.text - 1);
    agent_send_report(a, &m);
}

static int
on_packet(struct agent *a, size_t n, struct err *err)
{
    uint32_t type = packet_get_type(a->packet, n);

    if (type > PACKET_LAST) /* a packet of a later version */
        return 0;
    if (a->stage == AGENT_STARTED) {
        if (type == PACKET_TRAINER)
            agent_on_trainer(a);
        else if (!agent_holds_line(a))
            on_description(a, n);
        return 0;
    }
    if (a->stage < AGENT_ACCEPTED)
        return agent_fail_unexpected(type, err);
    if (type == PACKET_REPORT) {
        on_report(a, n);
        return 0;
    }
    if (type != PACKET_TELL) {
        a->is_prompt = true;
        /* A child that runs beside the steps is a tracker or a loader. */
        a->activity.foreground =
            (struct proc_foreground){a->peer, clock_boot_ns()};
    }
    if (type == PACKET_SIGNAL) {
        agent_on_signal(a, n);
        return 0;
    }
    if (type == PACKET_WRITE_JOURNAL || type == PACKET_READ_JOURNAL)
        return agent_journal_on_packet(a, n, err);
    if (type != PACKET_TELL)
        return a->way->on_packet(a, type, n, err);
    if (packet_in_tell(a->packet, n, &a->told, err) != 0)
        return -1;
    agent_send_told(a);
    return 0;
}

bool
agent_read(struct agent *a)
{
    int fds[PACKET_FDS] = {-1, -1, -1, -1};
    ptrdiff_t n = packet_receive(a->fd, a->packet, fds);
    struct err err = ERR_INIT;

    if (n < 0) /* the end of its process will say why */
        uv_poll_stop(&a->poll);
    a->packet_fd = fds[0];
    if (n > 0 && on_packet(a, (size_t)n, &err) != 0)
        uplink_end(&a->w->up, &err);
    fds[0] = a->packet_fd;
    for (size_t i = 0; i < PACKET_FDS; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    return n > 0;
}

static void
on_readable(uv_poll_t *p, int status, int events)
{
    (void)status;
    (void)events;
    (void)agent_read(p->data);
}

void
agent_read_on(struct agent *a)
{
    uv_poll_start(&a->poll, UV_READABLE, on_readable);
}

/* ---- listening ----------------------------------------------------------- */

static int
admit(struct agent *a, int fd, struct err *err)
{
    struct ucred peer;
    socklen_t size = sizeof peer;

    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
        peer.uid != geteuid() || !proc_descends(peer.pid, getpid()))
        return err_set(err, ERR_PROTO,
                       "only a process that \"ebsp run\" has started can join");
    if (a->may_reopen && a->peer == peer.pid)
        return 0;
    if (a->peer && a->job.program.joins_trainers &&
        !proc_descends(a->peer, getpid()))
        return err_set(
            err, ERR_PROTO,
            "process %d has joined already, and has ended; if it had "
            "a trainer that is to train alone, add --no-auto-join",
            (int)a->peer);
    if (a->peer)
        return err_set(
            err, ERR_PROTO, "process %d has joined already%s", (int)a->peer,
            a->peer == peer.pid
                ? ""
                : ": does the script lack `if __name__ == \"__main__\":`?");
    a->peer = peer.pid;
    return 0;
}

/* The program opens the run for its next training.  The old socket may not have
 * ended, because the processes of a loader inherit it. */
static void
reopen(struct agent *a, int fd)
{
    struct err err = ERR_INIT;

    while (!a->w->up.ending && agent_read(a))
        continue;
    if (a->w->up.ending || !a->may_reopen)
        return;
    uv_poll_stop(&a->poll);
    agent_forget_model(a);
    shm_release(&a->w->published);
    shm_release(&a->w->contribution);
    a->stage = AGENT_STARTED;
    a->may_reopen = a->w->ready = false;
    a->has_reopened = true;
    if (dup3(fd, a->fd, O_CLOEXEC) >= 0) {
        agent_read_on(a);
        return;
    }
    err_errno(&err, "socket for the program");
    uplink_end(&a->w->up, &err);
}

void
agent_on_peer(uv_poll_t *p, int status, int events)
{
    struct agent *a = p->data;
    struct err why = ERR_INIT;
    int fd = accept4(a->listen_fd, NULL, NULL, FLAGS);

    (void)status;
    (void)events;
    if (fd < 0)
        return;
    if (admit(a, fd, &why) != 0) {
        refuse(fd, why.text);
        close(fd);
        return;
    }
    if (a->may_reopen) {
        reopen(a, fd);
        close(fd);
        return;
    }
    turns_close(&a->turns);
    a->fd = fd;
    a->poll.data = a;
    uv_poll_init(p->loop, &a->poll, fd);
    agent_read_on(a);
}

void
agent_dismiss_peer(struct agent *a)
{
    refuse(a->fd, "");
    uv_close((uv_handle_t *)&a->poll, NULL);
    close(a->fd);
    a->fd = -1;
    a->peer = 0;
}

int
agent_listen(struct agent *a, struct err *err)
{
    struct sockaddr_un address;
    uint64_t random;
    char name[32];
    socklen_t len;

    if (rng_secret(&random, sizeof random) != 0)
        return err_errno(err, "random numbers");
    str_printf(name, sizeof name, "ebsp-%016" PRIx64, random);
    len = packet_address(&address, name);
    a->listen_fd = socket(AF_UNIX, SOCK_SEQPACKET | FLAGS, 0);
    if (a->listen_fd < 0 ||
        bind(a->listen_fd, (struct sockaddr *)&address, len) != 0 ||
        listen(a->listen_fd, BACKLOG) != 0 ||
        setenv(PACKET_SOCKET, name, true) != 0)
        return err_errno(err, "socket for the program");
    return 0;
}
