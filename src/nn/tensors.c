/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/tensors.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "nn/tensors_header.h"
#include "nn/tensors_source.h"

#include <string.h>

/* Tensors are written and read in their memory layout. */
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ && sizeof(float) == 4,
              "safetensors are little-endian 32-bit floats");

static int
begin_image(struct tensors_image *f, const struct segtab *t,
            const struct tensors_typed *places, const struct tensors_meta *meta,
            size_t n_meta, struct err *err)
{
    *f = (struct tensors_image){
        .header = BUF_INIT(TENSORS_PREFIX + JSON_MAX_BYTES),
        .part = mem_alloc(t->n + 1, sizeof *f->part),
    };
    if (!f->part ||
        tensors_header_write(t, places, meta, n_meta, &f->header, err) != 0) {
        err_nomem(err);
        tensors_image_release(f);
        return -1;
    }
    f->part[f->n_parts++] = (struct fs_part){f->header.data, f->header.len};
    return 0;
}

int
tensors_image_init(struct tensors_image *f, const struct segtab *t,
                   const float *v, const struct tensors_meta *meta,
                   size_t n_meta, struct err *err)
{
    if (begin_image(f, t, &(struct tensors_typed){0}, meta, n_meta, err) != 0)
        return -1;
    for (size_t i = 0; i < t->n; i++)
        f->part[f->n_parts++] = (struct fs_part){
            v + t->seg[i].offset, t->seg[i].count * sizeof(float)};
    return 0;
}

int
tensors_image_init_typed(struct tensors_image *f, const struct segtab *t,
                         const struct tensors_typed *v,
                         const struct tensors_meta *meta, size_t n_meta,
                         struct err *err)
{
    uint64_t *at = mem_alloc(t->n, sizeof *at), end = 0;
    int r;

    if (!at) {
        err_nomem(err);
        return -1;
    }
    for (int type = 0; type < TENSORS_TYPES; type++)
        for (size_t i = 0; i < t->n; i++)
            if (v->type[i] == type) {
                at[i] = end;
                end += t->seg[i].count * tensors_get_width(v->type[i]);
            }
    r = begin_image(f, t, &(struct tensors_typed){NULL, at, v->type}, meta,
                    n_meta, err);
    for (int type = 0; r == 0 && type < TENSORS_TYPES; type++)
        for (size_t i = 0; i < t->n; i++)
            if (v->type[i] == type)
                f->part[f->n_parts++] = (struct fs_part){
                    v->base + v->at[i],
                    t->seg[i].count * tensors_get_width(v->type[i])};
    mem_free(at);
    return r;
}

void
tensors_image_release(struct tensors_image *f)
{
    buf_release(&f->header);
    mem_free(f->part);
    f->part = NULL;
}

int
tensors_save(const char *path, const struct segtab *t, const float *v,
             const struct tensors_meta *meta, size_t n_meta, struct err *err)
{
    struct tensors_image f;
    int r;

    if (tensors_image_init(&f, t, v, meta, n_meta, err) != 0)
        return -1;
    r = fs_write_parts(path, f.part, f.n_parts, err);
    tensors_image_release(&f);
    return r;
}

/* ---- reading ---- */

int
tensors_load(const char *path, const struct segtab *t, float *v,
             struct err *err)
{
    struct tensors_source s;
    uint64_t *at = mem_alloc(t->n, sizeof *at);
    int r = tensors_source_open(&s, path, err);

    if (!at)
        r = err_nomem(err);
    if (r == 0)
        r = tensors_header_parse(path, s.header, s.len, s.n_data,
                                 s.is_container, t, at, NULL, err);
    if (r == 0)
        memset(v, 0, t->n_floats * sizeof *v); /* gaps */
    for (size_t i = 0; r == 0 && i < t->n; i++)
        r = tensors_source_read(&s, path, v + t->seg[i].offset,
                                t->seg[i].count * sizeof *v, at[i], err);
    tensors_source_release(&s);
    mem_free(at);
    return r;
}

int
tensors_locate(const char *path, const struct segtab *t, uint64_t *at,
               uint8_t *type, struct err *err)
{
    struct tensors_source s;
    int r = tensors_source_open(&s, path, err);

    if (r == 0)
        r = tensors_header_parse(path, s.header, s.len, s.n_data,
                                 s.is_container, t, at, type, err);
    for (size_t i = 0; r == 0 && i < t->n; i++)
        at[i] += s.start;
    tensors_source_release(&s);
    return r;
}

char *
tensors_load_meta(const char *path, const char *key, struct err *err)
{
    struct tensors_source s;
    char *text = NULL;

    if (tensors_source_open(&s, path, err) == 0)
        text = tensors_header_meta(path, s.header, s.len, key, err);
    tensors_source_release(&s);
    return text;
}
