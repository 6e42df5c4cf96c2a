/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/record.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rd.h"
#include "net/wire/frame.h"

#include <stdlib.h>
#include <string.h>

#define MAGIC      "ebspcopy" /* a bare manifest begins with an inode number */
#define FILE_BYTES 17

uint64_t
record_get_key(const char *name)
{
    return wire_hash(name, strlen(name));
}

static int
by_key(const void *a, const void *b)
{
    const struct record_file *x = a, *y = b;

    return (x->key > y->key) - (x->key < y->key);
}

struct record_file *
record_find(const struct record *r, const char *name)
{
    const struct record_file f = {.key = record_get_key(name)};

    return r->n ? bsearch(&f, r->v, r->n, sizeof f, by_key) : NULL;
}

void
record_sort(struct record *r)
{
    if (r->n > 0)
        qsort(r->v, r->n, sizeof *r->v, by_key);
}

void
record_encode(const struct record *r, struct buf *to)
{
    buf_adds(to, MAGIC);
    send_owner_encode(&r->owner, to);
    buf_u32(to, r->number);
    buf_u8(to, r->is_fetched);
    buf_u32(to, (uint32_t)r->n);
    for (size_t i = 0; i < r->n; i++) {
        buf_u64(to, r->v[i].key);
        buf_u64(to, r->v[i].stamp);
        buf_u8(to, (uint8_t)r->v[i].origin);
    }
    send_manifest_encode(&r->sent, to);
}

int
record_decode(struct record *r, const void *bytes, size_t n, struct err *err)
{
    uint32_t n_files;
    struct rd in;

    *r = (struct record){0};
    if (n < strlen(MAGIC) || memcmp(bytes, MAGIC, strlen(MAGIC)) != 0)
        return send_manifest_decode(&r->sent, bytes, n, err);
    rd_init(&in, bytes, n);
    (void)rd_skip(&in, strlen(MAGIC));
    send_owner_decode(&r->owner, &in);
    r->number = rd_u32(&in);
    r->is_fetched = rd_u8(&in);
    n_files = rd_u32(&in);
    in.bad |= n_files > n / FILE_BYTES;
    if (!in.bad && !(r->v = mem_alloc(n_files, sizeof *r->v)))
        return err_nomem(err);
    while (!in.bad && r->n < n_files) {
        struct record_file *f = &r->v[r->n++];

        f->key = rd_u64(&in);
        f->stamp = rd_u64(&in);
        f->origin = (enum record_origin)rd_u8(&in);
        in.bad |= f->origin >= RECORD_ORIGINS;
    }
    if (in.bad)
        return err_set(err, ERR_PROTO, "the record of the folder is malformed");
    return send_manifest_decode(&r->sent, in.p, (size_t)(in.end - in.p), err);
}

void
record_read(struct record *r, const char *dir, const char *name)
{
    struct buf bytes = BUF_INIT(RECORD_MAX_BYTES);
    char *path = fs_join(dir, name);

    *r = (struct record){0};
    if (path && fs_read_regular(path, &bytes, NULL) == 0 &&
        record_decode(r, bytes.data, bytes.len, NULL) != 0)
        record_release(r);
    buf_release(&bytes);
    mem_free(path);
}

int
record_write(const struct record *r, const char *dir, const char *name,
             struct err *err)
{
    struct buf bytes = BUF_INIT(RECORD_MAX_BYTES);
    char *path = fs_join(dir, name);
    int x;

    record_encode(r, &bytes);
    x = path ? buf_ok(&bytes, err) : err_nomem(err);
    if (x == 0)
        x = fs_write_secret(path, bytes.data, bytes.len, err);
    buf_release(&bytes);
    mem_free(path);
    return x;
}

void
record_release_files(struct record *r)
{
    for (size_t i = 0; i < r->n; i++)
        mem_free(r->v[i].name);
    mem_free(r->v);
    r->v = NULL;
    r->n = 0;
}

void
record_release(struct record *r)
{
    record_release_files(r);
    send_manifest_release(&r->sent);
    *r = (struct record){0};
}
