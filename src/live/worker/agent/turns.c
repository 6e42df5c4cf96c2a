/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/turns.h"

#include "base/str.h"
#include "client/packet.h"
#include "net/io/conn_wait.h"
#include "net/wire/join.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int
bind_name(const struct join *j, const char *what)
{
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct sockaddr_un address;
    char name[sizeof address.sun_path];
    socklen_t len;

    str_printf(name, sizeof name, "ebsp-%u-%zu-%s", getuid(),
               (size_t)j->script_seeds.generators, what);
    len = packet_address(&address, name);
    if (fd < 0 ||
        (setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) == 0 &&
         bind(fd, (const struct sockaddr *)&address, len) == 0))
        return fd;
    close(fd);
    return -1;
}

void
turns_open(struct turns *t, const struct join *j)
{
    char place[32];

    str_printf(place, sizeof place, "place-%u", j->rank);
    t->fd = bind_name(j, place);
    t->place.kind = MSG_WAIT_TURN;
    if (j->rank == 0 && j->life == 0) /* its output is shown */
        t->first_fd = bind_name(j, "shown");
}

/* Anyone on the machine may send to an abstract name. */
static bool
is_from_user(const struct msghdr *m)
{
    const struct cmsghdr *c = CMSG_FIRSTHDR(m);
    struct ucred sender;

    if (!c || c->cmsg_type != SCM_CREDENTIALS)
        return false;
    memcpy(&sender, CMSG_DATA(c), sizeof sender);
    return sender.uid == getuid();
}

/* There is room only for the credentials, so no descriptor can come in. */
static void
on_readable(uv_poll_t *p, int status, int events)
{
    struct turns *t = p->data;
    alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct ucred))];
    char text[sizeof t->place.text] = "";
    struct msghdr m = {.msg_iov = &(struct iovec){text, sizeof text - 1},
                       .msg_iovlen = 1,
                       .msg_control = control,
                       .msg_controllen = sizeof control};

    (void)status;
    (void)events;
    if (recvmsg(t->fd, &m, 0) >= 0 && is_from_user(&m))
        memcpy(t->place.text, text, sizeof text);
}

void
turns_listen(struct turns *t, uv_loop_t *loop)
{
    if (t->fd < 0 || uv_poll_init(loop, &t->poll, t->fd) != 0)
        return;
    t->poll.data = t;
    uv_poll_start(&t->poll, UV_READABLE, on_readable);
}

void
turns_tell(const struct turns *t, struct conn *up)
{
    if (t->fd >= 0 && *t->place.text)
        conn_tell_wait(up, &t->place);
}

void
turns_close(struct turns *t)
{
    if (t->poll.data)
        uv_close((uv_handle_t *)&t->poll, NULL);
    if (t->fd >= 0)
        close(t->fd);
    if (t->first_fd >= 0)
        close(t->first_fd);
    t->poll.data = NULL;
    t->fd = t->first_fd = -1;
}
