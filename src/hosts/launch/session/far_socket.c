/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/session/far_socket.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "hosts/launch/piped.h"
#include "net/wire/join.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define PREFIX    "ebsp-session/"
#define WISH_MS   1000 /* a caller says its wish within this time */
#define MAX_CALLS 256
#define LEAVE_NS  (60 * NS_PER_S) /* a worker may write a checkpoint first */

/* A wish, and room for the two descriptors of a connection. */
struct letter {
    struct msghdr m;
    struct iovec part;
    uint8_t wish;
    alignas(struct cmsghdr) char rights[CMSG_SPACE(2 * sizeof(int))];
};

static void
letter_init(struct letter *l)
{
    *l = (struct letter){.part = {&l->wish, 1},
                         .m = {.msg_iov = &l->part,
                               .msg_iovlen = 1,
                               .msg_control = l->rights,
                               .msg_controllen = sizeof l->rights}};
}

bool
far_socket_is_name(const char *name)
{
    size_t n = strlen(name);

    return n > 0 && n < FAR_CAP_NAME && strspn(name, "0123456789abcdef.") == n;
}

static socklen_t
make_address(struct sockaddr_un *a, const char *name)
{
    *a = (struct sockaddr_un){.sun_family = AF_UNIX};
    (void)str_printf(a->sun_path + 1, sizeof a->sun_path - 1, PREFIX "%s",
                     name);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 +
                       strlen(a->sun_path + 1));
}

/* Returns the process at the other end if it is one of this user; else -1. */
static pid_t
get_peer(int fd)
{
    struct ucred who;
    socklen_t n = sizeof who;

    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &n) != 0 ||
        who.uid != geteuid())
        return -1;
    return who.pid;
}

/* The beginning that the names of all workers of one rank have in common. */
static void
name_rank(char to[FAR_CAP_NAME], const struct join *j)
{
    (void)str_printf(to, FAR_CAP_NAME, "%s.%" PRIx32 ".", j->session, j->rank);
}

/* ---- the far end --------------------------------------------------------- */

int
far_socket_open(const struct join *j, char name[FAR_CAP_NAME], struct err *err)
{
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    char rank[FAR_CAP_NAME];
    struct sockaddr_un a;
    uint64_t random; /* so that no other user can take the name first */

    name_rank(rank, j);
    if (fd >= 0 && rng_secret(&random, sizeof random) == 0 &&
        str_printf(name, FAR_CAP_NAME, "%s%" PRIx64, rank, random) &&
        bind(fd, (struct sockaddr *)&a, make_address(&a, name)) == 0 &&
        listen(fd, SOMAXCONN) == 0)
        return fd;
    err_errno(err, "socket for the ssh session");
    piped_close(&fd);
    return -1;
}

static bool
read_wish(struct far_call *call)
{
    struct pollfd p = {.fd = call->fd, .events = POLLIN};
    int fd[2] = {-1, -1};
    struct cmsghdr *rights;
    struct letter l;

    letter_init(&l);
    if (poll(&p, 1, WISH_MS) != 1 ||
        recvmsg(call->fd, &l.m, MSG_CMSG_CLOEXEC) != 1)
        return false;
    rights = CMSG_FIRSTHDR(&l.m);
    if (rights && rights->cmsg_type == SCM_RIGHTS)
        memcpy(fd, CMSG_DATA(rights), rights->cmsg_len - CMSG_LEN(0));
    call->wish = (enum far_wish)l.wish;
    call->in = fd[0];
    call->out = fd[1];
    return l.wish == FAR_ATTACH ? fd[1] >= 0
                                : l.wish <= FAR_RESUME && fd[0] < 0;
}

bool
far_socket_accept(int listener, struct far_call *call)
{
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

    *call =
        (struct far_call){.fd = fd, .pid = get_peer(fd), .in = -1, .out = -1};
    if (call->pid >= 0 && read_wish(call))
        return true;
    piped_close(&call->fd);
    piped_close(&call->in);
    piped_close(&call->out);
    return false;
}

void
far_socket_decline(struct far_call *call)
{
    (void)send(call->fd, "", 1, MSG_NOSIGNAL);
    piped_close(&call->fd);
}

/* ---- its callers --------------------------------------------------------- */

/* Returns the socket that the far end closes when it is done, or -1. */
static int
call_on(const char *name, enum far_wish wish)
{
    static const int connection[2] = {STDIN_FILENO, STDOUT_FILENO};
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct sockaddr_un a;
    struct cmsghdr *rights;
    struct letter l;

    letter_init(&l);
    l.wish = (uint8_t)wish;
    rights = CMSG_FIRSTHDR(&l.m);
    *rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof connection),
                               .cmsg_level = SOL_SOCKET,
                               .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(rights), connection, sizeof connection);
    if (wish != FAR_ATTACH)
        l.m.msg_controllen = 0;
    if (fd >= 0 &&
        (connect(fd, (struct sockaddr *)&a, make_address(&a, name)) != 0 ||
         get_peer(fd) < 0 || sendmsg(fd, &l.m, MSG_NOSIGNAL) != 1))
        piped_close(&fd);
    return fd;
}

/* False: the call was declined, or the time is over. */
static bool
await_close(int fd, int ms)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    bool is_closed;
    char c;

    while (poll(&p, 1, ms) < 0 && errno == EINTR)
        continue;
    is_closed = read(fd, &c, 1) == 0;
    close(fd);
    return is_closed;
}

int
far_socket_attach(const char *name, struct err *err)
{
    int fd = far_socket_is_name(name) ? call_on(name, FAR_ATTACH) : -1;

    if (fd < 0)
        return err_set(err, ERR_WORKERS, "no such worker runs here");
    close(STDIN_FILENO);
    close(STDOUT_FILENO);
    (void)await_close(fd, -1);
    return 0;
}

static bool
begins_alike(const char *name, const char *own, size_t n)
{
    return strncmp(name, own, n) == 0;
}

/* Leaves call->fd at -1 if this far end is no earlier worker of the run. */
static void
dismiss(const char *name, const struct join *j, struct far_call *call)
{
    char own[FAR_CAP_NAME];

    name_rank(own, j);
    call->fd = -1;
    call->wish = begins_alike(name, own, strlen(j->session) + 1) ? FAR_REPLACE
                                                                 : FAR_RESUME;
    if (far_socket_is_name(name) &&
        begins_alike(name, own,
                     call->wish == FAR_REPLACE ? strlen(own)
                                               : strcspn(own, ".") + 1))
        call->fd = call_on(name, call->wish);
}

bool
far_socket_dismiss_earlier(const struct join *j)
{
    int64_t until_ns = clock_now_ns() + LEAVE_NS;
    FILE *sockets = fopen("/proc/net/unix", "re");
    struct far_call call[MAX_CALLS];
    bool has_ended_one = false;
    char line[512], *name;
    size_t n = 0;

    while (sockets && n < MAX_CALLS && fgets(line, sizeof line, sockets)) {
        line[strcspn(line, "\n")] = '\0';
        name = strstr(line, " @" PREFIX);
        if (!name)
            continue;
        dismiss(name + strlen(" @" PREFIX), j, &call[n]);
        n += call[n].fd >= 0;
    }
    if (sockets)
        (void)fclose(sockets);
    for (size_t i = 0; i < n; i++) {
        int64_t left_ms = (until_ns - clock_now_ns()) / 1000000;

        has_ended_one |=
            await_close(call[i].fd, left_ms > 0 ? (int)left_ms : 0) &&
            call[i].wish == FAR_RESUME;
    }
    return has_ended_one;
}
