/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/session/relay.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/str.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/proc.h"
#include "net/wire/join.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define MAX_PAYLOAD  (STREAM_PAYLOAD - RELAY_HEAD)
#define MAX_TURN     ((size_t)4 * STREAM_PAYLOAD) /* written by one `collect` */
#define LAST_WAIT_MS 1000
/* The loopback needs no more, and bytes that wait here delay all later ones. */
#define SOCKET_BYTES (256 << 10)
/* If ssh has worked for so long, the worker's last try of the direct way has
 * not failed because of an outage that is over by now. */
#define STEADY_NS ((JOIN_DIRECT_S + 1) * NS_PER_S)

int
relay_init(struct relay *r, struct err *err)
{
    *r = (struct relay){.stream = stream_new(err)};
    for (int i = 0; i < RELAY_OWN_FDS; i++)
        r->fd[i] = -1;
    return r->stream ? 0 : -1;
}

void
relay_release(struct relay *r)
{
    for (int i = 0; i < RELAY_OWN_FDS; i++)
        piped_close(&r->fd[i]);
    stream_free(r->stream);
}

void
relay_set_fd(struct relay *r, enum relay_fd which, int fd)
{
    piped_stop_blocking(fd);
    r->fd[which] = fd;
}

/* ---- sockets ------------------------------------------------------------- */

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

int
relay_listen(struct relay *r, struct err *err)
{
    struct sockaddr_in a = get_address(0);
    socklen_t n = sizeof a;
    int fd = r->fd[RELAY_LISTENER] = make_socket();

    if (fd < 0 || bind(fd, (struct sockaddr *)&a, n) != 0 ||
        listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (struct sockaddr *)&a, &n) != 0)
        return err_errno(err, "listen on " JOIN_TUNNEL_ADDRESS);
    r->port = ntohs(a.sin_port);
    return 0;
}

/* If that fails, the connection ends as soon as this end can say so. */
static void
connect_to_coordinator(struct relay *r)
{
    struct sockaddr_in a = get_address(r->port);
    int fd = r->fd[RELAY_SOCKET] = make_socket();

    r->is_sending = r->is_receiving = true;
    if (fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof a) == 0)
        piped_stop_blocking(fd);
    else
        piped_close(&r->fd[RELAY_SOCKET]);
}

static bool
is_connected(const struct relay *r)
{
    return r->is_sending || r->is_receiving;
}

static void
end_receiving(struct relay *r)
{
    r->is_receiving = false;
    if (r->fd[RELAY_SOCKET] >= 0)
        (void)shutdown(r->fd[RELAY_SOCKET], SHUT_WR);
    if (!is_connected(r))
        piped_close(&r->fd[RELAY_SOCKET]);
}

/* ---- to the other end ---------------------------------------------------- */

static void
add_frame(struct relay *r, enum relay_kind kind, const void *bytes, size_t n)
{
    uint8_t head[RELAY_HEAD];

    relay_put_head(head, kind, (uint16_t)n);
    stream_write(r->stream, head, sizeof head);
    stream_write(r->stream, bytes, n);
}

static bool
has_room(const struct relay *r)
{
    return stream_get_room(r->stream) >= MAX_TURN;
}

/* Bytes that waited in the stream would delay all later ones. */
static bool
takes_data(const struct relay *r)
{
    return has_room(r) && !stream_has_unsent(r->stream);
}

/* A worker may train on while ssh is down, so its output must not hold it up
 * then.  What the stream has no room for is dropped. */
static bool
takes_text(const struct relay *r, int64_t now)
{
    return takes_data(r) ||
           (r->is_far && stream_get_uptime(r->stream, now) < 0);
}

/* False: there will be no more bytes. */
static bool
read_frame(struct relay *r, int fd, enum relay_kind kind)
{
    uint8_t bytes[MAX_PAYLOAD];
    ssize_t n = fd < 0 ? 0 : read(fd, bytes, sizeof bytes);

    if (n > 0)
        add_frame(r, kind, bytes, (size_t)n);
    return n > 0 || piped_would_block(n);
}

static bool
drop_text(struct relay *r, int fd)
{
    uint8_t bytes[MAX_PAYLOAD];
    ssize_t n = read(fd, bytes, sizeof bytes);

    if (n > 0)
        r->n_dropped += (uint64_t)n;
    return n > 0 || piped_would_block(n);
}

static void
tell_of_dropped(struct relay *r)
{
    char line[160];

    (void)str_printf(line, sizeof line,
                     "\n" JOIN_WARNING "%" PRIu64 " bytes of its output are "
                     "lost, because ssh was down for too long\n",
                     r->n_dropped);
    add_frame(r, RELAY_TEXT, line, strlen(line));
    r->n_dropped = 0;
}

static void
collect_text(struct relay *r, int *fd, enum relay_kind kind, bool is_kept)
{
    if (!(is_kept ? read_frame(r, *fd, kind) : drop_text(r, *fd)))
        piped_close(fd);
}

/* A worker that has waited in vain has closed its connection, and other users
 * of the host can connect to the port, too. */
static bool
is_welcome(const struct relay *r, int fd, uint16_t from_port, int64_t now)
{
    struct pollfd p = {.fd = fd, .events = POLLRDHUP};

    if (r->is_spare && stream_get_uptime(r->stream, now) < STEADY_NS)
        return false;
    return poll(&p, 1, 0) <= 0 && !proc_is_stranger(from_port, r->port);
}

static void
accept_worker(struct relay *r, int64_t now)
{
    struct sockaddr_in a = {0};
    socklen_t n = sizeof a;
    int *fd = &r->fd[RELAY_SOCKET];

    *fd = accept4(r->fd[RELAY_LISTENER], (struct sockaddr *)&a, &n,
                  SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (*fd >= 0 &&
        !(has_room(r) && is_welcome(r, *fd, ntohs(a.sin_port), now)))
        piped_close(fd);
    if (*fd < 0)
        return;
    r->is_sending = r->is_receiving = true;
    add_frame(r, RELAY_OPEN, "", 0);
}

static bool
owes_end(const struct relay *r)
{
    return r->is_sending && r->fd[RELAY_SOCKET] < 0 && takes_data(r);
}

/* Text and connection take turns, so that neither holds up the other. */
static void
collect(struct relay *r, const struct pollfd *p, int64_t now)
{
    bool is_kept = has_room(r);
    bool has_data = r->is_sending && takes_data(r) &&
                    (p[RELAY_SOCKET].revents || owes_end(r));

    if (is_kept && r->n_dropped > 0)
        tell_of_dropped(r);
    if (p[RELAY_TEXT_IN].revents)
        collect_text(r, &r->fd[RELAY_TEXT_IN], RELAY_TEXT, is_kept);
    if (p[RELAY_ERRORS_IN].revents)
        collect_text(r, &r->fd[RELAY_ERRORS_IN], RELAY_ERRORS, is_kept);
    if (p[RELAY_LISTENER].revents) {
        accept_worker(r, now);
    } else if (has_data && !read_frame(r, r->fd[RELAY_SOCKET], RELAY_DATA)) {
        add_frame(r, RELAY_END, "", 0);
        r->is_sending = false;
        if (!is_connected(r))
            piped_close(&r->fd[RELAY_SOCKET]);
    }
}

/* ---- from the other end -------------------------------------------------- */

static enum relay_fd
get_target(enum relay_kind kind)
{
    return kind == RELAY_TEXT     ? RELAY_TEXT_OUT
           : kind == RELAY_ERRORS ? RELAY_ERRORS_OUT
                                  : RELAY_SOCKET;
}

/* Bytes for a reader that is gone are dropped.  False: some have to wait. */
static bool
write_piece(struct relay_piece *piece, int fd)
{
    ssize_t n;

    if (fd < 0)
        return true;
    n = write(fd, piece->bytes, piece->n);
    if (n < 0)
        return !piped_would_block(n);
    piece->bytes += n;
    piece->n -= (size_t)n;
    return piece->n == 0;
}

static bool
is_expected(const struct relay *r, enum relay_kind kind)
{
    if (kind == RELAY_OPEN)
        return !r->is_far && !is_connected(r);
    return get_target(kind) != RELAY_SOCKET || r->is_receiving;
}

/* Leaves RELAY_NONE in r->piece only if the stream has no more bytes. */
static int
find_piece(struct relay *r, struct err *err)
{
    const uint8_t *bytes;

    while (r->piece.kind == RELAY_NONE) {
        if (rd_done(&r->unread)) {
            stream_take(r->stream, r->n_peeked);
            r->n_peeked = stream_peek(r->stream, &bytes);
            rd_init(&r->unread, bytes, r->n_peeked);
        }
        if (r->n_peeked == 0)
            break;
        if (relay_read_piece(&r->reader, &r->unread, &r->piece, err) != 0)
            return -1;
    }
    return 0;
}

/* Delivers what has arrived, until a reader takes no more. */
static int
deliver(struct relay *r, struct err *err)
{
    struct relay_piece *piece = &r->piece;

    for (;; piece->kind = RELAY_NONE) {
        if (find_piece(r, err) != 0)
            return -1;
        if (piece->kind == RELAY_NONE)
            return 0;
        if (!is_expected(r, piece->kind))
            return err_set(err, ERR_PROTO, "frames in the wrong order");
        if (piece->kind == RELAY_OPEN)
            connect_to_coordinator(r);
        else if (piece->kind == RELAY_END)
            end_receiving(r);
        else if (!write_piece(piece, r->fd[get_target(piece->kind)]))
            return 0;
    }
}

/* ---- both directions ----------------------------------------------------- */

int
relay_watch(const struct relay *r, struct pollfd p[RELAY_FDS], int64_t now)
{
    int text = takes_text(r, now) ? POLLIN : 0;
    int events[RELAY_OWN_FDS] = {
        [RELAY_TEXT_IN] = text,
        [RELAY_ERRORS_IN] = text,
        [RELAY_SOCKET] = r->is_sending && takes_data(r) ? POLLIN : 0,
        [RELAY_LISTENER] = is_connected(r) ? 0 : POLLIN};

    if (r->piece.kind != RELAY_NONE)
        events[get_target(r->piece.kind)] |= POLLOUT;
    for (int i = 0; i < RELAY_OWN_FDS; i++)
        p[i] = (struct pollfd){.fd = events[i] ? r->fd[i] : -1,
                               .events = (short)events[i]};
    stream_watch(r->stream, p + RELAY_OWN_FDS);
    return owes_end(r) ? 0 : RELAY_TICK_MS;
}

int
relay_move(struct relay *r, const struct pollfd p[RELAY_FDS], int64_t now,
           struct err *err)
{
    uint32_t code;

    if (p[RELAY_OWN_FDS].revents)
        stream_receive(r->stream, now);
    if (deliver(r, err) != 0)
        return err_wrap(err, "ssh session");
    if (stream_was_closed(r->stream, &code)) {
        piped_close(&r->fd[RELAY_TEXT_OUT]);
        piped_close(&r->fd[RELAY_LISTENER]);
        end_receiving(r);
    }
    collect(r, p, now);
    return 0;
}

/* The near end is done as soon as the launcher has closed the worker's input.
 * The far end also sends the last bytes of the worker's connection. */
bool
relay_is_drained(const struct relay *r)
{
    return r->fd[RELAY_TEXT_IN] < 0 && r->fd[RELAY_ERRORS_IN] < 0 &&
           !(r->is_far && r->is_sending);
}

void
relay_await_close(struct relay *r)
{
    struct pollfd p = {.fd = r->fd[RELAY_SOCKET], .events = POLLIN};
    uint8_t bytes[MAX_PAYLOAD];

    while (p.fd >= 0 && poll(&p, 1, LAST_WAIT_MS) > 0 &&
           read(p.fd, bytes, sizeof bytes) > 0)
        continue;
}
