/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses the sum on its way back, once for all members.  The sum becomes
 * what they decode, so those who read it from shared memory get the same. */
#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/sum/sum.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/pieces.h"

#include <stdlib.h>
#include <string.h>

struct packed_piece {
    size_t first, count; /* floats */
    size_t at, n_bytes;  /* in `bytes` */
};

/* Cuts the present tensors as io/ranges.h does: neighbours are joined, and what
 * is too long is divided from its start on.  Returns the number of pieces. */
static size_t
cut(const struct sum *s, struct packed_piece *piece)
{
    size_t n = 0;

    for (size_t i = 0; i < s->t->n; i++) {
        struct range x = range_clip_tensor(s->t, i, &s->range);
        size_t at = x.first, end = at + x.count;

        while (s->present[i] && at < end) {
            struct packed_piece *last = n > 0 ? &piece[n - 1] : NULL;
            size_t count;

            if (!last || last->first + last->count < at ||
                last->count == PIECE_MAX) {
                last = &piece[n++];
                *last = (struct packed_piece){.first = at};
            }
            count = PIECE_MAX - last->count;
            count = count < end - at ? count : end - at;
            last->count += count;
            at += count;
        }
    }
    return n;
}

static int
prepare(struct sum *s, struct err *err)
{
    struct packed_sum *p = &s->packed;
    size_t n_bytes = 0;

    if (!p->piece)
        p->piece = mem_alloc(s->t->n + s->range.count / PIECE_MAX + 1,
                             sizeof *p->piece);
    if (!p->piece)
        return err_nomem(err);
    p->n_pieces = cut(s, p->piece);
    for (struct packed_piece *x = p->piece; x < p->piece + p->n_pieces; x++) {
        x->at = n_bytes;
        n_bytes += codec_bound(p->codec.codec, x->first, x->count);
    }
    if (n_bytes <= p->room)
        return 0;
    mem_free(p->bytes);
    p->bytes = mem_alloc(n_bytes, 1);
    p->room = p->bytes ? n_bytes : 0;
    return p->bytes ? 0 : err_nomem(err);
}

int
sum_pack(struct sum *s, uint32_t bits, bool has_moves, struct err *err)
{
    struct packed_sum *p = &s->packed;
    struct range_codec *c = &p->codec;

    p->n_pieces = 0;
    if (range_codec_choose(c, bits, err) != 0 ||
        range_codec_begin(c, has_moves, err) != 0)
        return -1;
    if (!c->codec)
        return 0;
    if (prepare(s, err) != 0)
        return -1;
    p->key = job_codec_key(c->job, 1, 0, p->n_sums++);
    for (struct packed_piece *x = p->piece; x < p->piece + p->n_pieces; x++) {
        float *v = s->v + (x->first - s->range.first);

        x->n_bytes = codec_encode(c->codec, c->remainder, p->key, x->first,
                                  x->count, v, p->bytes + x->at);
        if (codec_decode(c->codec, p->key, x->first, x->count, p->bytes + x->at,
                         x->n_bytes, v, err) != 0)
            return -1;
    }
    return 0;
}

static int
compare_first(const void *first, const void *piece)
{
    size_t a = *(const size_t *)first;
    size_t b = ((const struct packed_piece *)piece)->first;

    return (a > b) - (a < b);
}

size_t
sum_copy_packed(const struct sum *s, struct msg_range *m, void *to)
{
    const struct packed_sum *p = &s->packed;
    size_t first = m->first;
    const struct packed_piece *x =
        p->n_pieces > 0
            ? bsearch(&first, p->piece, p->n_pieces, sizeof *x, compare_first)
            : NULL;

    if (!x || x->count != m->count)
        return 0;
    m->is_packed = true;
    m->bits = p->codec.bits;
    m->key = p->key;
    memcpy(to, p->bytes + x->at, x->n_bytes);
    return x->n_bytes;
}
