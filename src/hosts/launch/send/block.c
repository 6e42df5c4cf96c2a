/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/rd.h"

#include <errno.h>
#include <unistd.h>

int
send_write_block(int fd, const void *bytes, size_t n, struct err *err)
{
    const uint8_t head[] = {(uint8_t)n, (uint8_t)(n >> 8), (uint8_t)(n >> 16),
                            (uint8_t)(n >> 24)};

    if (fs_write_all(fd, head, sizeof head, err) != 0)
        return -1;
    return fs_write_all(fd, bytes, n, err);
}

static int
read_all(int fd, uint8_t *to, size_t n, struct err *err)
{
    while (n > 0) {
        ssize_t got = read(fd, to, n);

        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return err_set(err, ERR_SYS, "the transfer has ended early");
        to += got;
        n -= (size_t)got;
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
