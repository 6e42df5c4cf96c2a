/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/predict/stream.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define PIECE ((size_t)256 << 10)

int
stream_init(struct stream *s, int fd, struct err *err)
{
    *s = (struct stream){.fd = fd, .piece = mem_alloc(PIECE, 1)};
    return s->piece ? 0 : err_nomem(err);
}

void
stream_release(struct stream *s)
{
    mem_free(s->piece);
    s->piece = NULL;
}

int
stream_fill(struct stream *s, struct err *err)
{
    ssize_t n;

    memmove(s->piece, s->piece + s->at, s->n - s->at);
    s->n -= s->at;
    s->at = 0;
    if (s->is_over || s->n == PIECE)
        return 0;
    do
        n = read(s->fd, s->piece + s->n, PIECE - s->n);
    while (n < 0 && errno == EINTR);
    if (n < 0)
        return err_errno(err, "standard input");
    s->n += (size_t)n;
    s->is_over = n == 0;
    return 0;
}

int
stream_read(void *stream, void *to, size_t n, size_t *got, struct err *err)
{
    struct stream *s = stream;

    if (s->at == s->n && stream_fill(s, err) != 0)
        return -1;
    *got = s->n - s->at < n ? s->n - s->at : n;
    memcpy(to, s->piece + s->at, *got);
    s->at += *got;
    return 0;
}

int
stream_keep(struct stream *s, struct err *err)
{
    int fd = memfd_create("ebsp", MFD_CLOEXEC), r = 0;

    if (fd < 0)
        return err_errno(err, "standard input");
    while (r == 0 && (s->at < s->n || !s->is_over)) {
        r = fs_write_all(fd, s->piece + s->at, s->n - s->at, err);
        s->at = s->n;
        if (r == 0)
            r = stream_fill(s, err);
    }
    if (r == 0)
        return fd;
    close(fd);
    return -1;
}
