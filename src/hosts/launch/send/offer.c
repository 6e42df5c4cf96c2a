/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/fetch.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"
#include "base/str.h"
#include "hosts/launch/send/manifest.h"

#include <limits.h>
#include <string.h>
#include <strings.h>

bool
fetch_is_name(const char *name)
{
    if (strlen(name) >= PATH_MAX || !send_is_name(name))
        return false;
    for (int depth = 1; depth <= FETCH_MAX_DEPTH; depth++) {
        size_t n = strcspn(name, "/");

        if (n == 4 && strncasecmp(name, ".git", n) == 0)
            return false;
        if (!name[n])
            return true;
        name += n + 1;
    }
    return false;
}

void
fetch_offer_encode(const struct fetch_offer *o, struct buf *to)
{
    buf_u32(to, o->n_omitted);
    buf_u32(to, (uint32_t)o->n);
    for (const struct fetch_file *f = o->v; f < o->v + o->n; f++) {
        buf_str(to, f->name);
        buf_u64(to, f->size);
        buf_i64(to, f->modified_ns);
        buf_u8(to, (uint8_t)f->fate);
    }
}

static int
refuse(struct err *err)
{
    return err_set(err, ERR_PROTO, "the host's list of files is malformed");
}

static int
decode_file(struct fetch_file *f, struct rd *r, struct err *err)
{
    char name[PATH_MAX], shown[STR_SHOWN];

    rd_str(r, name, sizeof name);
    f->size = rd_u64(r);
    f->modified_ns = rd_i64(r);
    f->fate = (enum fetch_fate)rd_u8(r);
    if (r->bad || f->fate > FETCH_UNREADABLE)
        return refuse(err);
    if (!fetch_is_name(name))
        return err_set(err, ERR_PROTO,
                       "the host offers the illegal name \"%s\"",
                       str_show(shown, name));
    f->name = mem_strdup(name);
    return f->name ? 0 : err_nomem(err);
}

int
fetch_offer_decode(struct fetch_offer *o, const void *bytes, size_t n,
                   struct err *err)
{
    uint32_t n_files;
    struct rd r;

    *o = (struct fetch_offer){0};
    rd_init(&r, bytes, n);
    o->n_omitted = rd_u32(&r);
    n_files = rd_u32(&r);
    if (n_files > SEND_MAX_FILES || n_files > n)
        return refuse(err);
    o->v = mem_alloc(n_files, sizeof *o->v);
    if (!o->v)
        return err_nomem(err);
    for (; o->n < n_files; o->n++)
        if (decode_file(&o->v[o->n], &r, err) != 0)
            return -1;
    return rd_done(&r) ? 0 : refuse(err);
}

void
fetch_offer_release(struct fetch_offer *o)
{
    for (size_t i = 0; i < o->n; i++)
        mem_free(o->v[i].name);
    mem_free(o->v);
    *o = (struct fetch_offer){0};
}
