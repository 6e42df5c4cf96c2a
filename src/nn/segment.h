/* SPDX-License-Identifier: Apache-2.0 */
/* The parameters of a network are one flat vector of float32 with a table of
 * segments, one per tensor, in forward order.  Push, pull, optimizer,
 * checkpoints and compression work on flat memory.
 *
 * The layout is plain and the same on every machine: PyTorch's order of weights
 * (convolution: O, I/groups, kh, kw; dense: out, in), the last dimension
 * contiguous.  Offsets are multiples of 16 floats; the gaps are always zero. */
#ifndef EBSP_NN_SEGMENT_H
#define EBSP_NN_SEGMENT_H

#include <stddef.h>
#include <stdint.h>

#define SEGMENT_DIMS  8
#define SEGMENT_ALIGN 16 /* floats */

enum segment_kind {
    SEGMENT_WEIGHT, /* weight decay applies */
    SEGMENT_BIAS,   /* trained, no weight decay: biases, norm scale and shift */
    SEGMENT_STAT    /* running statistics of batch normalization: a push holds
                     * those of the mini-batch, an update moves the running ones
                     * towards them by `momentum` */
};

struct segment {
    char name[256]; /* "conv1.weight", as in the safetensors file */
    enum segment_kind kind;
    int n_dims;
    int64_t dim[SEGMENT_DIMS];
    size_t offset, count; /* floats */
    double momentum;      /* SEGMENT_STAT */
    bool frozen;          /* no update changes it; its gradient is zero */
    /* SEGMENT_STAT of a program: every kind of push holds its value, and an
     * update takes their mean. */
    bool is_level;
    uint32_t group; /* of a program: index of its optimizer's settings */
};

struct segtab {
    struct segment *seg;
    size_t n;
    size_t n_floats; /* length of the flat vector, gaps included */
    size_t n_params; /* elements, without statistics and gaps */
};

/* How many of its floats lie within first .. end - 1; they begin at *at. */
static inline size_t
segment_clip(const struct segment *s, size_t first, size_t end, size_t *at)
{
    *at = s->offset > first ? s->offset : first;
    if (end > s->offset + s->count)
        end = s->offset + s->count;
    return end > *at ? end - *at : 0;
}

/* The floats of tensor i, with the gap behind it. */
static inline size_t
segtab_get_span(const struct segtab *t, size_t i)
{
    return (i + 1 < t->n ? t->seg[i + 1].offset : t->n_floats) -
           t->seg[i].offset;
}

/* A 64-bit hash of names, kinds, shapes and offsets: tables with the same
 * fingerprint describe the same vector. */
uint64_t segtab_fingerprint(const struct segtab *t);

#endif
