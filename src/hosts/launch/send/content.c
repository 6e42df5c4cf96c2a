/* SPDX-License-Identifier: Apache-2.0 */
/* Reads, sends and writes the content of a file, one block at a time. */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/place.h"
#include "net/wire/frame.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* It stops at the size that the file had at first, so a growing one ends. */
static int
read_blocks(int fd, send_block_fn *take, void *ctx, struct err *err)
{
    char block[SEND_BLOCK];
    struct stat st;
    ssize_t n = 0;

    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        return err_set(err, ERR_SYS, "not a regular file");
    for (off_t at = 0;
         at < st.st_size && (n = read(fd, block, sizeof block)) > 0; at += n)
        if (take(ctx, block, (size_t)n) != 0)
            return -1;
    return n < 0 ? err_errno(err, "read") : 0;
}

int
send_read_content(int dir, const char *path, send_block_fn *take, void *ctx,
                  struct err *err)
{
    int fd = openat(dir, path, SEND_OPEN_FILE), r;
    struct err why = ERR_INIT;

    if (fd < 0)
        return err_errno(err, "%s", path);
    r = read_blocks(fd, take, ctx, &why);
    close(fd);
    return why.code == ERR_OK
               ? r
               : err_set(err, why.code, "%s: %s", path, why.text);
}

struct digest {
    struct wire_sum *sum;
    uint64_t size;
    int fd; /* for copy_block */
};

static int
digest_block(void *ctx, const void *bytes, size_t n)
{
    struct digest *d = ctx;

    wire_sum_add(d->sum, bytes, n);
    d->size += n;
    return 0;
}

static void
finish_digest(struct digest *d, struct send_file *to)
{
    to->size = d->size;
    to->hash = wire_sum_get(d->sum);
    wire_sum_free(d->sum);
}

static int
digest_file(int dir, const char *path, send_block_fn *take, int fd,
            struct send_file *to, struct err *err)
{
    struct digest d = {.sum = wire_sum_new(), .fd = fd};
    int r;

    if (!d.sum)
        return err_nomem(err);
    r = send_read_content(dir, path, take, &d, err);
    finish_digest(&d, to);
    return r;
}

int
send_hash_content(int dir, const char *path, struct send_file *to,
                  struct err *err)
{
    return digest_file(dir, path, digest_block, -1, to, err);
}

int
send_append_content(int fd, const char *block, size_t n, struct err *err)
{
    off_t end;

    if (n < SEND_BLOCK || block[0] || memcmp(block, block + 1, n - 1) != 0)
        return fs_write_all(fd, block, n, err);
    end = lseek(fd, (off_t)n, SEEK_CUR);
    return end < 0 || ftruncate(fd, end) != 0 ? err_errno(err, "write") : 0;
}

static int
copy_block(void *ctx, const void *bytes, size_t n)
{
    struct digest *d = ctx;

    (void)digest_block(d, bytes, n);
    return send_append_content(d->fd, bytes, n, NULL);
}

int
send_copy_content(int dir, const char *path, int fd, struct send_file *to)
{
    return digest_file(dir, path, copy_block, fd, to, NULL);
}

int
send_receive_content(int in, int fd, struct send_file *to, struct err *err)
{
    struct digest d = {.sum = wire_sum_new()};
    struct buf block = BUF_INIT(SEND_BLOCK);
    int r = 0;

    if (!d.sum)
        return err_nomem(err);
    while (r == 0 && (r = send_read_block(in, &block, err)) == 0 &&
           block.len > 0) {
        (void)digest_block(&d, block.data, block.len);
        r = send_append_content(fd, block.data, block.len, err);
    }
    finish_digest(&d, to);
    buf_release(&block);
    return r;
}
