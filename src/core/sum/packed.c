/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses the sum on its way back, once for all members. */
#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/sum/sum.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/piece_queue.h"

#include <stdlib.h>
#include <string.h>

struct packed_piece {
    size_t first, count; /* floats */
    size_t at, n_bytes;  /* in `bytes` */
};

/* Cuts the sum into the pieces in which io/ranges.c will send it. */
static int
cut(struct sum *s, struct err *err)
{
    struct packed_sum *p = &s->packed;
    struct piece_queue queue = {0};
    int r = 0;

    for (size_t i = 0; r == 0 && i < s->t->n; i++) {
        struct range x = sum_get_offered(s, i);

        if (x.count > 0)
            r = piece_queue_add(&queue, x.first, x.count, err);
    }
    while (r == 0 && !piece_queue_is_empty(&queue)) {
        struct piece x = piece_queue_take(&queue);

        p->piece[p->n_pieces++] =
            (struct packed_piece){.first = x.first, .count = x.count};
    }
    piece_queue_release(&queue);
    return r;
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
    if (cut(s, err) != 0)
        return -1;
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
