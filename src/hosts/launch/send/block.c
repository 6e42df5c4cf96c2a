/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/rd.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/proc.h"

#include <poll.h>
#include <unistd.h>

static int patience_ms = -1; /* of this process */

void
send_set_patience(int seconds)
{
    patience_ms = seconds > 0 ? (int)clock_limit(seconds * INT64_C(1000)) : -1;
}

/* sshd would wait for a quarter of an hour, or for two hours. */
static int
await(int fd, short events, struct err *err)
{
    struct pollfd p = {.fd = fd, .events = events};

    if (poll(&p, 1, patience_ms) != 0)
        return 0;
    proc_end_own_sshd(getpid());
    return err_set(err, ERR_SYS, "the transfer stands still");
}

static int
write_all(int fd, const uint8_t *bytes, size_t n, struct err *err)
{
    while (n > 0) {
        ssize_t put = write(fd, bytes, n);

        if (put >= 0) {
            bytes += put;
            n -= (size_t)put;
        } else if (!piped_would_block(put)) {
            return err_errno(err, "write");
        } else if (await(fd, POLLOUT, err) != 0) {
            return -1;
        }
    }
    return 0;
}

int
send_write_block(int fd, const void *bytes, size_t n, struct err *err)
{
    const uint8_t head[] = {(uint8_t)n, (uint8_t)(n >> 8), (uint8_t)(n >> 16),
                            (uint8_t)(n >> 24)};

    if (write_all(fd, head, sizeof head, err) != 0)
        return -1;
    return write_all(fd, bytes, n, err);
}

static int
read_all(int fd, uint8_t *to, size_t n, struct err *err)
{
    while (n > 0) {
        ssize_t got = read(fd, to, n);

        if (got > 0) {
            to += got;
            n -= (size_t)got;
        } else if (!piped_would_block(got)) {
            return err_set(err, ERR_SYS, "the transfer has ended early");
        } else if (await(fd, POLLIN, err) != 0) {
            return -1;
        }
    }
    return 0;
}

int
send_read_block(int fd, struct buf *to, struct err *err)
{
    uint8_t head[4] = {0}, *bytes;
    struct rd r;
    uint32_t n;

    if (read_all(fd, head, sizeof head, err) != 0)
        return -1;
    rd_init(&r, head, sizeof head);
    n = rd_u32(&r);
    if (n > to->max)
        return err_set(err, ERR_PROTO, "%u bytes, where at most %zu may follow",
                       n, to->max);
    buf_clear(to);
    bytes = buf_grow(to, n);
    return bytes ? read_all(fd, bytes, n, err) : err_nomem(err);
}
