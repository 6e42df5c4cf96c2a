/* SPDX-License-Identifier: Apache-2.0 */
/* What all calls need: errors, checks of arguments, waiting for the agent. */
#include "client/client_impl.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static thread_local char reason[640];

const char *
ebsp_client_error(void)
{
    return reason;
}

uint32_t
ebsp_client_abi_minor(void)
{
    return EBSP_CLIENT_ABI_MINOR;
}

int32_t
client_fail(const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(reason, sizeof reason, fmt, ap);
    va_end(ap);
    return EBSP_FAILED;
}

int32_t
client_lose(void)
{
    (void)client_fail(
        "this program is out of the run: its \"ebsp worker\" has ended");
    return EBSP_LOST;
}

int32_t
client_check(const struct ebsp_run *run)
{
    if (!run)
        return client_fail("there is no run: ebsp_open comes first");
    if (run->pid != getpid())
        return client_fail("process %d has joined the run, not its child %d",
                           (int)run->pid, (int)getpid());
    return EBSP_OK;
}

static size_t
get_size(const void *s)
{
    return s ? *(const uint32_t *)s : 0;
}

int32_t
client_check_size(const void *s, const char *name, size_t least)
{
    if (get_size(s) >= least)
        return EBSP_OK;
    return client_fail("struct %s: struct_size is %zu, expected at least %zu",
                       name, get_size(s), least);
}

void
client_fill(void *to, const void *from, size_t size)
{
    size_t room = get_size(to), skip = sizeof(uint32_t);

    memset((char *)to + skip, 0, room - skip);
    memcpy((char *)to + skip, (const char *)from + skip,
           (size < room ? size : room) - skip);
}

int32_t
client_fail_send(void)
{
    return errno == EPIPE || errno == ECONNRESET
               ? client_lose()
               : client_fail("send to \"ebsp worker\": %s", strerror(errno));
}

int32_t
client_send(const struct ebsp_run *run, const struct packet_head *head,
            const void *arrays, size_t n_bytes)
{
    return packet_send(run->fd, head, arrays, n_bytes, NULL, 0) == 0
               ? EBSP_OK
               : client_fail_send();
}

bool
client_poll(int fd, int64_t timeout_ms)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    bool has_limit = timeout_ms >= 0 && timeout_ms <= INT_MAX;

    return poll(&p, 1, has_limit ? (int)timeout_ms : -1) > 0;
}

int32_t
client_receive(int fd, uint32_t type, int64_t timeout_ms, char *to, size_t *n,
               int *fds)
{
    struct packet_arrays text;
    struct packet_head head;
    ptrdiff_t got;

    if (timeout_ms != 0)
        (void)client_poll(fd, timeout_ms);
    got = packet_receive(fd, to, fds);
    if (got < 0)
        return client_lose();
    *n = (size_t)got;
    if (packet_get_type(to, *n) != PACKET_REFUSE)
        return packet_get_type(to, *n) == type ? EBSP_OK : EBSP_AGAIN;
    text = packet_read(&head, sizeof head, to, *n);
    return client_fail("%.*s", (int)text.n, text.bytes);
}

int64_t
client_now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}
