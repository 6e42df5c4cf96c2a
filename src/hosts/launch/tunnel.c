/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/tunnel.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/proc.h"
#include "hosts/launch/tunnel_frames.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define MAX_FRAME    32768 /* what ssh puts into one packet */
#define MAX_PAYLOAD  (MAX_FRAME - TUNNEL_HEAD)
#define LAST_WAIT_MS 1000
/* The loopback needs no more, and bytes that wait here delay all later ones. */
#define SOCKET_BYTES (256 << 10)

enum { LINK_IN, LINK_OUT, TEXT_IN, TEXT_OUT, SOCKET, LISTENER, N_FDS };

struct end {
    bool is_far;
    uint16_t port; /* the far end listens on it, the near end connects to it */
    int fd[N_FDS]; /* -1: closed.  The link leads to the other end. */
    /* A connection is over when each end has sent its END. */
    bool is_sending, is_receiving;

    uint8_t in[2 * MAX_FRAME];
    struct rd unread; /* of `in` */
    struct tunnel_reader reader;
    struct tunnel_piece piece; /* waits to be delivered */

    uint8_t out[2 * MAX_FRAME]; /* a frame of text and one of the connection */
    size_t n_out, n_sent;
};

/* ---- sockets ------------------------------------------------------------- */

static bool
would_block(ssize_t n)
{
    return n < 0 && (errno == EAGAIN || errno == EINTR);
}

static void
stop_blocking(int fd)
{
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
}

static struct sockaddr_in
get_address(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons(port),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* Accepted sockets inherit the options.  A failure only makes it slower. */
static int
make_socket(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int on = 1, bytes = SOCKET_BYTES;

    if (fd < 0)
        return -1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
    return fd;
}

static int
listen_for_worker(struct end *e, struct err *err)
{
    struct sockaddr_in a = get_address(0);
    socklen_t n = sizeof a;
    int fd = e->fd[LISTENER] = make_socket();

    if (fd < 0 || bind(fd, (struct sockaddr *)&a, n) != 0 ||
        listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (struct sockaddr *)&a, &n) != 0)
        return err_errno(err, "listen on " TUNNEL_ADDRESS);
    e->port = ntohs(a.sin_port);
    return 0;
}

/* If that fails, the connection ends as soon as this end can say so. */
static void
connect_to_coordinator(struct end *e)
{
    struct sockaddr_in a = get_address(e->port);
    int fd = e->fd[SOCKET] = make_socket();

    e->is_sending = e->is_receiving = true;
    if (fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof a) == 0)
        stop_blocking(fd);
    else
        piped_close(&e->fd[SOCKET]);
}

static bool
is_connected(const struct end *e)
{
    return e->is_sending || e->is_receiving;
}

static void
end_receiving(struct end *e)
{
    e->is_receiving = false;
    if (e->fd[SOCKET] >= 0)
        (void)shutdown(e->fd[SOCKET], SHUT_WR);
    if (!is_connected(e))
        piped_close(&e->fd[SOCKET]);
}

/* ---- to the other end ---------------------------------------------------- */

/* The frame's n bytes are in their place already. */
static void
add_frame(struct end *e, enum tunnel_kind kind, size_t n)
{
    tunnel_put_head(e->out + e->n_out, kind, (uint16_t)n);
    e->n_out += TUNNEL_HEAD + n;
}

/* False: there will be no more bytes. */
static bool
read_frame(struct end *e, int fd, enum tunnel_kind kind)
{
    ssize_t n;

    if (fd < 0)
        return false;
    n = read(fd, e->out + e->n_out + TUNNEL_HEAD, MAX_PAYLOAD);
    if (n > 0)
        add_frame(e, kind, (size_t)n);
    return n > 0 || would_block(n);
}

/* Other users of the host can connect to the port, too. */
static void
accept_worker(struct end *e)
{
    struct sockaddr_in a = {0};
    socklen_t n = sizeof a;

    e->fd[SOCKET] = accept4(e->fd[LISTENER], (struct sockaddr *)&a, &n,
                            SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (e->fd[SOCKET] >= 0 && proc_is_stranger(ntohs(a.sin_port), e->port))
        piped_close(&e->fd[SOCKET]);
    if (e->fd[SOCKET] < 0)
        return;
    e->is_sending = e->is_receiving = true;
    add_frame(e, TUNNEL_OPEN, 0);
}

/* Text and connection take turns, so that neither holds up the other. */
static void
collect(struct end *e, const struct pollfd *p)
{
    if (p[TEXT_IN].revents && !read_frame(e, e->fd[TEXT_IN], TUNNEL_TEXT))
        piped_close(&e->fd[TEXT_IN]);
    if (p[LISTENER].revents) {
        accept_worker(e);
    } else if (e->is_sending && !read_frame(e, e->fd[SOCKET], TUNNEL_DATA)) {
        add_frame(e, TUNNEL_END, 0);
        e->is_sending = false;
        if (!is_connected(e))
            piped_close(&e->fd[SOCKET]);
    }
}

/* The link ends with the text: at once when the coordinator has closed the
 * worker's input, and behind the last bytes of a worker that has ended. */
static void
send_frames(struct end *e, const struct pollfd *p)
{
    if (e->n_out == 0)
        collect(e, p);
    if (e->n_out > 0) {
        ssize_t n =
            write(e->fd[LINK_OUT], e->out + e->n_sent, e->n_out - e->n_sent);

        if (n > 0)
            e->n_sent += (size_t)n;
        else if (!would_block(n))
            piped_close(&e->fd[LINK_OUT]);
        if (e->n_sent == e->n_out)
            e->n_sent = e->n_out = 0;
    }
    if (e->n_out == 0 && e->fd[TEXT_IN] < 0 && !(e->is_far && e->is_sending))
        piped_close(&e->fd[LINK_OUT]);
}

/* ---- from the other end -------------------------------------------------- */

/* Bytes for a reader that is gone are dropped.  False: some have to wait. */
static bool
write_piece(struct tunnel_piece *piece, int fd)
{
    ssize_t n;

    if (fd < 0)
        return true;
    n = write(fd, piece->bytes, piece->n);
    if (n < 0)
        return !would_block(n);
    piece->bytes += n;
    piece->n -= (size_t)n;
    return piece->n == 0;
}

static bool
is_expected(const struct end *e, enum tunnel_kind kind)
{
    if (kind == TUNNEL_OPEN)
        return !e->is_far && !is_connected(e);
    return kind == TUNNEL_TEXT || e->is_receiving;
}

/* Delivers what has arrived, until a reader takes no more. */
static int
deliver(struct end *e, struct err *err)
{
    struct tunnel_piece *piece = &e->piece;

    for (;; piece->kind = TUNNEL_NONE) {
        if (piece->kind == TUNNEL_NONE &&
            tunnel_read_piece(&e->reader, &e->unread, piece, err) != 0)
            return -1;
        if (piece->kind == TUNNEL_NONE)
            return 0;
        if (!is_expected(e, piece->kind))
            return err_set(err, ERR_PROTO, "frames in the wrong order");
        if (piece->kind == TUNNEL_OPEN)
            connect_to_coordinator(e);
        else if (piece->kind == TUNNEL_END)
            end_receiving(e);
        else if (!write_piece(
                     piece,
                     e->fd[piece->kind == TUNNEL_TEXT ? TEXT_OUT : SOCKET]))
            return 0;
    }
}

static void
receive_frames(struct end *e)
{
    ssize_t n = read(e->fd[LINK_IN], e->in, sizeof e->in);

    if (n > 0) {
        rd_init(&e->unread, e->in, (size_t)n);
    } else if (!would_block(n)) {
        piped_close(&e->fd[LINK_IN]);
        piped_close(&e->fd[TEXT_OUT]);
        end_receiving(e);
    }
}

/* ---- both directions ----------------------------------------------------- */

static void
wait_for_work(const struct end *e, struct pollfd p[N_FDS])
{
    bool is_open = e->fd[LINK_OUT] >= 0, has_room = is_open && e->n_out == 0;
    enum tunnel_kind waiting = e->piece.kind;
    const int events[N_FDS] = {
        [LINK_IN] = waiting == TUNNEL_NONE ? POLLIN : 0,
        [LINK_OUT] = has_room ? 0 : POLLOUT,
        [TEXT_IN] = has_room ? POLLIN : 0,
        [TEXT_OUT] = waiting == TUNNEL_TEXT ? POLLOUT : 0,
        [SOCKET] = (has_room && e->is_sending ? POLLIN : 0) |
                   (waiting == TUNNEL_DATA ? POLLOUT : 0),
        [LISTENER] = has_room && !is_connected(e) ? POLLIN : 0};
    bool owes_end = has_room && e->is_sending && e->fd[SOCKET] < 0;

    for (int i = 0; i < N_FDS; i++)
        p[i] = (struct pollfd){.fd = events[i] ? e->fd[i] : -1,
                               .events = (short)events[i]};
    (void)poll(p, N_FDS, owes_end ? 0 : -1);
}

/* Runs until nothing more goes towards the coordinator. */
static int
relay(struct end *e, struct err *err)
{
    struct pollfd p[N_FDS];

    rd_init(&e->unread, e->in, 0);
    for (int i = 0; i < N_FDS; i++)
        if (e->fd[i] >= 0)
            stop_blocking(e->fd[i]);
    while (e->fd[e->is_far ? LINK_OUT : LINK_IN] >= 0) {
        wait_for_work(e, p);
        if (p[LINK_IN].revents)
            receive_frames(e);
        if (deliver(e, err) != 0)
            return err_wrap(err, "tunnel");
        if (e->fd[LINK_OUT] >= 0)
            send_frames(e, p);
    }
    return 0;
}

/* The coordinator shall read a worker's last frames before it learns that the
 * process has ended. */
static void
wait_for_close(struct end *e)
{
    struct pollfd p = {.fd = e->fd[SOCKET], .events = POLLIN};

    while (p.fd >= 0 && poll(&p, 1, LAST_WAIT_MS) > 0 &&
           read(p.fd, e->in, sizeof e->in) > 0)
        continue;
}

static struct end *
end_new(struct err *err)
{
    struct end *e = mem_alloc(1, sizeof *e);

    if (!e)
        err_nomem(err);
    for (int i = 0; e && i < N_FDS; i++)
        e->fd[i] = -1;
    return e;
}

static void
end_free(struct end *e)
{
    for (int i = 0; e && i < N_FDS; i++)
        piped_close(&e->fd[i]);
    mem_free(e);
}

/* Takes over the pipes of the child. */
static void
take_pipes(struct end *e, struct piped *child)
{
    e->fd[e->is_far ? LINK_IN : TEXT_IN] = STDIN_FILENO;
    e->fd[e->is_far ? LINK_OUT : TEXT_OUT] = STDOUT_FILENO;
    e->fd[e->is_far ? TEXT_IN : LINK_IN] = child->from;
    e->fd[e->is_far ? TEXT_OUT : LINK_OUT] = child->to;
    child->from = child->to = -1;
}

int
tunnel_run_near(uint16_t port, const char *const *ssh, int *status,
                struct err *err)
{
    struct end *e = end_new(err);
    struct piped child;
    int r = e ? piped_start(&child, ssh, false, err) : -1;

    if (r == 0 && piped_pass_lines(&child, TUNNEL_READY)) {
        e->port = port;
        take_pipes(e, &child);
        r = relay(e, err);
        wait_for_close(e);
    }
    end_free(e);
    if (r == 0)
        *status = piped_wait(&child);
    return r;
}

static void
print_reached_address(void)
{
    const char *ends = getenv("SSH_CONNECTION");
    char address[64];

    if (ends && sscanf(ends, "%*s %*s %63s", address) == 1)
        dprintf(STDOUT_FILENO, "\n" TUNNEL_REACHED "%s", address);
}

int
tunnel_run_far(const char *const *worker, int *status, struct err *err)
{
    struct end *e = end_new(err);
    struct piped child;
    int r = -1;

    if (e && listen_for_worker(e, err) == 0 &&
        piped_start(&child, worker, false, err) == 0) {
        print_reached_address();
        dprintf(STDOUT_FILENO, "\n" TUNNEL_READY "%u\n", e->port);
        e->is_far = true;
        take_pipes(e, &child);
        r = relay(e, err);
    }
    end_free(e);
    if (r == 0)
        *status = piped_wait(&child);
    return r;
}
