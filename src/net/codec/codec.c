/* SPDX-License-Identifier: Apache-2.0 */
#include "net/codec/codec.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "net/codec/impl.h"

/* The sparse codecs count the positions in a part with 32 bits.  So a part of
 * 2^32 numbers or more is cut into several of this length, which is a multiple
 * of any block.  Shorter parts stay whole: a cut would change their bytes. */
#define CUT_PART ((size_t)1 << 22)

struct codec {
    struct codec_spec spec;
    struct codec_part *part; /* [n_parts] */
    size_t n_parts, n_floats, max_part;
};

static bool
is_sparse(const struct codec *c)
{
    return c->spec.kind == CODEC_TOPK || c->spec.kind == CODEC_RANDOMK;
}

static void
add_part(struct codec *c, const struct codec_part *p)
{
    size_t most = p->n > UINT32_MAX ? CUT_PART : p->n;

    for (size_t at = 0; at < p->n; at += most)
        c->part[c->n_parts++] = (struct codec_part){
            p->first + at, p->n - at < most ? p->n - at : most, p->exact};
    if (most > c->max_part)
        c->max_part = most;
}

struct codec *
codec_new(const struct codec_spec *s, const struct codec_part *part,
          size_t n_parts, size_t n_floats, struct err *err)
{
    struct codec *c = mem_alloc(1, sizeof *c);
    size_t end = 0, room = n_parts + n_floats / CUT_PART;

    if (!c || !(c->part = mem_alloc(room, sizeof *c->part))) {
        err_nomem(err);
        goto fail;
    }
    c->spec = *s;
    c->n_floats = n_floats;
    for (size_t i = 0; i < n_parts; i++) {
        const struct codec_part *p = &part[i];

        if (p->first < end || p->first > n_floats ||
            p->n > n_floats - p->first) {
            err_set(err, ERR_BUG, "part %zu of the vector is out of order", i);
            goto fail;
        }
        end = p->first + p->n;
        add_part(c, p);
    }
    return c;
fail:
    codec_free(c);
    return NULL;
}

void
codec_free(struct codec *c)
{
    if (!c)
        return;
    mem_free(c->part);
    mem_free(c);
}

size_t
codec_count_room(const struct codec *c)
{
    return c->spec.kind == CODEC_TOPK ? 2 * c->max_part : 0;
}

struct codec_memory *
codec_memory_new(const struct codec *c, struct err *err)
{
    struct codec_memory *m = mem_alloc(1, sizeof *m);
    bool owes = is_sparse(c) || c->spec.kind == CODEC_SIGN ||
                c->spec.kind == CODEC_INT4;

    if (!m)
        goto fail;
    if (owes && c->spec.feedback &&
        !(m->residual = mem_reserve(c->n_floats * sizeof *m->residual)))
        goto fail;
    if (codec_count_room(c) > 0 &&
        !(m->room = mem_alloc(codec_count_room(c), sizeof *m->room)))
        goto fail;
    return m;
fail:
    codec_memory_free(m);
    shortage_fail(err, "the compression of gradients");
    return NULL;
}

void
codec_memory_free(struct codec_memory *m)
{
    if (!m)
        return;
    mem_free(m->residual);
    mem_free(m->room);
    mem_free(m);
}

const float *
codec_memory_get_residual(const struct codec_memory *m)
{
    return m->residual;
}

/* Returns the first part that ends behind the float `at`, or c->n_parts. */
static size_t
find_part(const struct codec *c, size_t at)
{
    size_t low = 0, high = c->n_parts;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (c->part[middle].first + c->part[middle].n <= at)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool
codec_next_range(const struct codec *c, size_t *i, size_t first, size_t end,
                 struct part_range *p)
{
    const struct codec_part *part;

    if (*i == 0)
        *i = find_part(c, first);
    if (*i == c->n_parts || c->part[*i].first >= end)
        return false;
    part = &c->part[(*i)++];
    if (end > part->first + part->n)
        end = part->first + part->n;
    p->at = part->first > first ? part->first : first;
    p->n = end - p->at;
    p->exact = part->exact;
    return true;
}

static enum codec_kind
kind_of(const struct codec *c, const struct part_range *p)
{
    return p->exact ? CODEC_NONE : c->spec.kind;
}

static size_t
range_bound(const struct codec *c, const struct part_range *p)
{
    switch (kind_of(c, p)) {
    case CODEC_FP16:
    case CODEC_BF16:
        return p->n * sizeof(uint16_t);
    case CODEC_INT8:
        return int8_size(p->n);
    case CODEC_INT4:
        return int4_size(p->n);
    case CODEC_TOPK:
        return topk_bound(codec_keep(&c->spec, p->n));
    case CODEC_RANDOMK:
        return codec_keep(&c->spec, p->n) * sizeof(float);
    case CODEC_SIGN:
        return sign_size(p->n);
    case CODEC_NONE:
        break;
    }
    return p->n * sizeof(float);
}

/* Frames require multiples of 4 bytes, and checksums are faster with them. */
static size_t
padded(size_t n_bytes)
{
    return (n_bytes + 3) & ~(size_t)3;
}

size_t
codec_bound(const struct codec *c, size_t first, size_t n)
{
    struct part_range p;
    size_t sum = 0;

    for (size_t i = 0; codec_next_range(c, &i, first, first + n, &p);)
        sum += range_bound(c, &p);
    return padded(sum);
}

size_t
codec_estimate(const struct codec *c, size_t first, size_t n)
{
    struct part_range p;
    size_t sum = 0;

    for (size_t i = 0; codec_next_range(c, &i, first, first + n, &p);)
        sum += kind_of(c, &p) == CODEC_TOPK
                   ? codec_keep(&c->spec, p.n) * (sizeof(float) + 1)
                   : range_bound(c, &p);
    return padded(sum);
}

static size_t
encode(const struct codec *c, struct codec_memory *m, uint64_t key,
       const struct part_range *p, const float *v, uint8_t *out)
{
    float *residual = m->residual ? m->residual + p->at : NULL;

    switch (kind_of(c, p)) {
    case CODEC_NONE:
        memcpy(out, v, p->n * sizeof *v);
        break;
    case CODEC_FP16:
        fp16_encode(v, p->n, out);
        break;
    case CODEC_BF16:
        bf16_encode(v, p->n, out);
        break;
    case CODEC_INT8:
        int8_encode(v, p->n, out);
        break;
    case CODEC_INT4:
        int4_encode(v, p->n, residual, out);
        break;
    case CODEC_TOPK:
        return topk_encode(v, p->n, codec_keep(&c->spec, p->n), residual,
                           m->room, out);
    case CODEC_RANDOMK:
        randomk_encode(v, p->n, codec_keep(&c->spec, p->n), key, p->at,
                       !m->is_difference, residual, out);
        break;
    case CODEC_SIGN:
        sign_encode(v, p->n, residual, out);
        break;
    }
    return range_bound(c, p);
}

size_t
codec_encode(const struct codec *c, struct codec_memory *m, uint64_t key,
             size_t first, size_t n, const float *v, void *out)
{
    uint8_t *to = out;
    struct part_range p;
    size_t used;

    for (size_t i = 0; codec_next_range(c, &i, first, first + n, &p);)
        to += encode(c, m, key, &p, v + (p.at - first), to);
    used = (size_t)(to - (uint8_t *)out);
    memset(to, 0, padded(used) - used);
    return padded(used);
}

/* Returns the number of bytes that it has read; 0 when they are malformed. */
static size_t
decode(const struct codec *c, uint64_t key, const struct part_range *p,
       const uint8_t *in, size_t n_bytes, float *v)
{
    size_t need = range_bound(c, p);

    if (kind_of(c, p) == CODEC_TOPK)
        return topk_decode(in, n_bytes, p->n, codec_keep(&c->spec, p->n), v);
    if (n_bytes < need)
        return 0;
    switch (kind_of(c, p)) {
    case CODEC_FP16:
        fp16_decode(in, p->n, v);
        break;
    case CODEC_BF16:
        bf16_decode(in, p->n, v);
        break;
    case CODEC_INT8:
        int8_decode(in, p->n, v);
        break;
    case CODEC_INT4:
        int4_decode(in, p->n, v);
        break;
    case CODEC_RANDOMK:
        randomk_decode(in, p->n, codec_keep(&c->spec, p->n), key, p->at, v);
        break;
    case CODEC_SIGN:
        sign_decode(in, p->n, v);
        break;
    case CODEC_TOPK:
    case CODEC_NONE:
        memcpy(v, in, need);
        break;
    }
    return need;
}

int
codec_decode(const struct codec *c, uint64_t key, size_t first, size_t n,
             const void *in, size_t n_bytes, float *v, struct err *err)
{
    static const uint8_t padding[3] = {0};
    const uint8_t *from = in;
    size_t done = 0, left = n_bytes;
    struct part_range p;

    for (size_t i = 0; codec_next_range(c, &i, first, first + n, &p);) {
        size_t gap = p.at - first - done;
        size_t used;

        memset(v + done, 0, gap * sizeof *v);
        used = decode(c, key, &p, from, left, v + done + gap);
        if (used == 0)
            return err_set(err, ERR_PROTO,
                           "compressed numbers from %zu on are damaged", p.at);
        from += used;
        left -= used;
        done = p.at - first + p.n;
    }
    memset(v + done, 0, (n - done) * sizeof *v);
    if (left != padded(n_bytes - left) - (n_bytes - left) ||
        memcmp(from, padding, left) != 0)
        return err_set(err, ERR_PROTO,
                       "compressed numbers take %zu bytes, not %zu",
                       padded(n_bytes - left), n_bytes);
    return 0;
}
