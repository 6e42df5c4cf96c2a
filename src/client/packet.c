/* SPDX-License-Identifier: Apache-2.0 */
#include "client/packet.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#define FD_BYTES (PACKET_FDS * sizeof(int))

struct control {
    alignas(struct cmsghdr) char bytes[CMSG_SPACE(FD_BYTES)];
};

uint32_t
packet_get_type(const void *bytes, size_t n)
{
    struct packet_head h;

    if (n < sizeof h)
        return 0;
    memcpy(&h, bytes, sizeof h);
    return h.size >= sizeof h && h.size <= n ? h.type : 0;
}

struct packet_arrays
packet_read(void *to, size_t size, const void *bytes, size_t n)
{
    struct packet_head h;

    memcpy(&h, bytes, sizeof h);
    memset(to, 0, size);
    memcpy(to, bytes, h.size < size ? h.size : size);
    return (struct packet_arrays){(const char *)bytes + h.size, n - h.size};
}

/* A system may give its sockets less room than the longest packet needs.  If
 * it has no more, the peer sees the end of the socket, and does not wait. */
static int
send_message(int fd, const struct msghdr *m)
{
    const int room = PACKET_MAX_BYTES; /* the kernel doubles it */
    bool is_widened = false;

    while (sendmsg(fd, m, MSG_NOSIGNAL) < 0) {
        if (errno == EMSGSIZE && !is_widened) {
            (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
            is_widened = true;
        } else if (errno != EINTR) {
            if (errno == EMSGSIZE || errno == ENOBUFS || errno == ENOMEM)
                (void)shutdown(fd, SHUT_WR);
            return -1;
        }
    }
    return 0;
}

int
packet_send(int fd, const struct packet_head *head, const void *arrays,
            size_t n_bytes, const int *fds, size_t n_fds)
{
    struct iovec part[] = {{(void *)(uintptr_t)head, head->size},
                           {(void *)(uintptr_t)arrays, n_bytes}};
    struct msghdr m = {.msg_iov = part, .msg_iovlen = 2};
    struct control control = {{0}};

    if (n_fds > 0) {
        struct cmsghdr *c;

        m.msg_control = control.bytes;
        m.msg_controllen = CMSG_SPACE(n_fds * sizeof *fds);
        c = CMSG_FIRSTHDR(&m);
        c->cmsg_level = SOL_SOCKET;
        c->cmsg_type = SCM_RIGHTS;
        c->cmsg_len = CMSG_LEN(n_fds * sizeof *fds);
        memcpy(CMSG_DATA(c), fds, n_fds * sizeof *fds);
    }
    return send_message(fd, &m);
}

ptrdiff_t
packet_receive(int fd, void *to, int *fds)
{
    struct iovec all = {to, PACKET_MAX_BYTES};
    struct control control;
    struct msghdr m = {.msg_iov = &all,
                       .msg_iovlen = 1,
                       .msg_control = fds ? control.bytes : NULL,
                       .msg_controllen = fds ? sizeof control.bytes : 0};
    struct cmsghdr *c;
    ssize_t n;

    /* A peer that has closed with unread packets causes one ECONNRESET, in
     * front of what it has sent. */
    do
        n = recvmsg(fd, &m, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    while (n < 0 && (errno == EINTR || errno == ECONNRESET));
    if (n <= 0)
        return n < 0 && errno == EAGAIN ? 0 : -1;
    c = CMSG_FIRSTHDR(&m);
    if (fds && c && c->cmsg_type == SCM_RIGHTS)
        memcpy(fds, CMSG_DATA(c), c->cmsg_len - CMSG_LEN(0));
    return n;
}

unsigned
packet_address(struct sockaddr_un *to, const char *name)
{
    size_t n = strnlen(name, sizeof to->sun_path - 1);

    *to = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(to->sun_path + 1, name, n);
    return (unsigned)(offsetof(struct sockaddr_un, sun_path) + 1 + n);
}
