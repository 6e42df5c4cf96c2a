/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/manifest.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"
#include "base/str.h"
#include "hosts/launch/send/send.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

bool
send_is_name(const char *name)
{
    if (strncmp(name, SEND_RECORD, strlen(SEND_RECORD)) == 0)
        return false;
    for (size_t n;; name += n + 1) {
        n = strcspn(name, "/");
        if (n > NAME_MAX || (n <= 2 && strspn(name, ".") == n))
            return false;
        if (!name[n])
            return true;
    }
}

static int
by_name(const void *a, const void *b)
{
    return strcmp(((const struct send_file *)a)->name,
                  ((const struct send_file *)b)->name);
}

void
send_manifest_sort(struct send_manifest *m)
{
    qsort(m->v, m->n, sizeof *m->v, by_name);
}

void
send_manifest_encode(const struct send_manifest *m, struct buf *to)
{
    buf_u64(to, m->inode);
    buf_i64(to, m->changed_ns);
    buf_u32(to, (uint32_t)m->n);
    for (const struct send_file *f = m->v; f < m->v + m->n; f++) {
        buf_str(to, f->name);
        buf_str(to, f->target ? f->target : "");
        buf_u32(to, f->mode);
        buf_u64(to, f->size);
        buf_u64(to, f->hash);
    }
}

static int
refuse(struct err *err)
{
    return err_set(err, ERR_PROTO, "the list of files is malformed");
}

/* Appends a file to m->v, which has room for it. */
static int
decode_file(struct send_manifest *m, struct rd *r, struct err *err)
{
    char name[PATH_MAX], target[PATH_MAX], shown[STR_SHOWN];
    struct send_file *f = &m->v[m->n];

    rd_str(r, name, sizeof name);
    rd_str(r, target, sizeof target);
    f->mode = rd_u32(r);
    f->size = rd_u64(r);
    f->hash = rd_u64(r);
    if (r->bad || f->mode > 0777 ||
        (m->n > 0 && strcmp(m->v[m->n - 1].name, name) >= 0))
        return refuse(err);
    if (!send_is_name(name))
        return err_set(err, ERR_PROTO, "\"%s\" is no name inside the folder",
                       str_show(shown, name));
    m->n++;
    f->name = mem_strdup(name);
    f->target = *target ? mem_strdup(target) : NULL;
    return f->name && (f->target || !*target) ? 0 : err_nomem(err);
}

int
send_manifest_decode(struct send_manifest *m, const void *bytes, size_t n,
                     struct err *err)
{
    uint32_t n_files;
    struct rd r;

    *m = (struct send_manifest){0};
    rd_init(&r, bytes, n);
    m->inode = rd_u64(&r);
    m->changed_ns = rd_i64(&r);
    n_files = rd_u32(&r);
    if (n_files > SEND_MAX_FILES || n_files > n)
        return refuse(err);
    m->v = mem_alloc(n_files, sizeof *m->v);
    if (!m->v)
        return err_nomem(err);
    while (m->n < n_files)
        if (decode_file(m, &r, err) != 0)
            return -1;
    return rd_done(&r) ? 0 : refuse(err);
}

static int
compare_name(const void *name, const void *file)
{
    return strcmp(name, ((const struct send_file *)file)->name);
}

const struct send_file *
send_manifest_find(const struct send_manifest *m, const char *name)
{
    return m->n ? bsearch(name, m->v, m->n, sizeof *m->v, compare_name) : NULL;
}

void
send_manifest_release(struct send_manifest *m)
{
    for (size_t i = 0; i < m->n; i++) {
        mem_free(m->v[i].name);
        mem_free(m->v[i].target);
    }
    mem_free(m->v);
    *m = (struct send_manifest){0};
}
