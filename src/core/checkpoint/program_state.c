/* SPDX-License-Identifier: Apache-2.0 */
#include "core/checkpoint/program_state.h"

#include "base/err.h"
#include "net/codec/precision.h"
#include "net/io/blob/blob.h"
#include "net/wire/frame.h"

#include <string.h>

#define ALIGN 64
#define BLOCK 4096 /* floats that are hashed at a time */

struct tables {
    uint64_t note_at, n_note;
    uint64_t at[];
};

static uint64_t
align(uint64_t n_bytes)
{
    return (n_bytes + ALIGN - 1) / ALIGN * ALIGN;
}

static uint64_t
count_table_bytes(const struct segtab *t)
{
    return align(sizeof(struct tables) + t->n * (sizeof(uint64_t) + 1));
}

static uint64_t
count_tensor_bytes(const struct segment *s, uint8_t type)
{
    return type == PROGRAM_STATE_ABSENT
               ? 0
               : align(s->count * tensors_get_width(type));
}

static int
fail_malformed(struct err *err)
{
    err_set(err, ERR_PROTO, "the state does not fit the tensors of the run");
    return -1;
}

struct blob *
program_state_new(struct program_state *s, uint64_t id, const struct segtab *t,
                  const uint8_t *type, uint64_t n_note, struct err *err)
{
    uint64_t n_bytes = count_table_bytes(t) + align(n_note);
    struct tables *to;
    struct blob *b;

    for (size_t i = 0; i < t->n; i++)
        n_bytes += count_tensor_bytes(&t->seg[i], type[i]);
    if (n_note > WIRE_MAX_BLOB || n_bytes > WIRE_MAX_BLOB) {
        err_set(err, ERR_CONFIG, "the state has more than 4 TiB");
        return NULL;
    }
    b = blob_new(id, n_bytes, err);
    if (!b)
        return NULL;
    to = (void *)b->shm.base;
    to->note_at = count_table_bytes(t);
    to->n_note = n_note;
    for (size_t i = 0; i < t->n; i++) {
        to->at[i] = to->note_at;
        to->note_at += count_tensor_bytes(&t->seg[i], type[i]);
    }
    memcpy(to->at + t->n, type, t->n);
    if (program_state_read(s, b, t, err) != 0)
        blob_drop(&b);
    return b;
}

int
program_state_read(struct program_state *s, const struct blob *b,
                   const struct segtab *t, struct err *err)
{
    const struct tables *x = (void *)b->shm.base;
    uint64_t at = count_table_bytes(t);

    if (b->shm.n_bytes < at)
        return fail_malformed(err);
    *s = (struct program_state){
        .values = {b->shm.base, x->at, (const uint8_t *)(x->at + t->n)},
        .has_all = true,
        .note_at = x->note_at,
        .n_note = x->n_note};
    for (size_t i = 0; i < t->n; i++) {
        uint8_t type = s->values.type[i];

        if (x->at[i] != at ||
            (type >= TENSORS_TYPES && type != PROGRAM_STATE_ABSENT))
            return fail_malformed(err);
        s->has_all &= type != PROGRAM_STATE_ABSENT;
        at += count_tensor_bytes(&t->seg[i], type);
    }
    if (s->note_at != at || at > b->shm.n_bytes ||
        s->n_note > b->shm.n_bytes - at)
        return fail_malformed(err);
    return 0;
}

void
program_state_widen(uint8_t type, const void *from, size_t n, float *to)
{
    static const enum codec_kind codec[TENSORS_TYPES] = {
        [TENSORS_F32] = CODEC_NONE,
        [TENSORS_BF16] = CODEC_BF16,
        [TENSORS_F16] = CODEC_FP16};

    precision_decode(codec[type], from, n, to);
}

static void
hash_tensor(struct wire_sum *sum, uint8_t type, const char *from, size_t count)
{
    float block[BLOCK];

    for (size_t at = 0; at < count; at += BLOCK) {
        size_t n = count - at < BLOCK ? count - at : BLOCK;

        program_state_widen(type, from + at * tensors_get_width(type), n,
                            block);
        wire_sum_add(sum, block, n * sizeof *block);
    }
}

int
program_state_hash(const struct blob *b, const struct segtab *t, uint64_t *hash,
                   struct err *err)
{
    static const float gap[SEGMENT_ALIGN];
    struct program_state s;
    struct wire_sum *sum;

    if (program_state_read(&s, b, t, err) != 0 || !s.has_all)
        return fail_malformed(err);
    sum = wire_sum_new();
    if (!sum)
        return err_nomem(err);
    for (size_t i = 0; i < t->n; i++) {
        hash_tensor(sum, s.values.type[i], s.values.base + s.values.at[i],
                    t->seg[i].count);
        wire_sum_add(sum, gap,
                     (segtab_get_span(t, i) - t->seg[i].count) * sizeof *gap);
    }
    *hash = wire_sum_get(sum);
    wire_sum_free(sum);
    return 0;
}
