/* SPDX-License-Identifier: Apache-2.0 */
/* The sum of a collective call in lockstep (ebsp/client.h), made at once of
 * whole pushes: one range of it in a parameter server, or a state in the
 * coordinator.  node.h makes it in pieces, by the same operations. */
#ifndef EBSP_CORE_SUM_SUM_H
#define EBSP_CORE_SUM_SUM_H

#include "core/job/range_codec.h"
#include "net/codec/precision.h"
#include "nn/range.h"

struct msg_range;
struct ranges;
struct thread_pool;

/* Fewer floats are added up sooner than threads wake. */
#define SUM_MIN_THREADED ((size_t)1 << 18)

/* A member's part, with the fields of its struct ebsp_collective. */
struct sum_term {
    const float *push;      /* the floats of the sum's range */
    const uint8_t *present; /* [tensors]; NULL: it has none */
    double factor, weight;
};

/* The compressed form of a sum, in the pieces in which it is sent. */
struct packed_sum {
    struct range_codec codec;
    struct packed_piece *piece;
    size_t n_pieces; /* 0: the sum is sent as it is */
    uint8_t *bytes;  /* [room] */
    size_t room;
    uint64_t key, n_sums;
};

struct sum {
    const struct segtab *t;
    struct range range;
    float *v;         /* the floats of the range; borrowed */
    uint8_t *present; /* [tensors], also outside of the range */
    struct thread_pool *pool;
    struct packed_sum packed;
};

struct sum_addend {
    const void *v;
    enum codec_kind type; /* of codec/precision.h */
    float scale;
};

/* Adds up n vectors in their order, each times its scale. */
void sum_add_scaled(float *to, const struct sum_addend *x, size_t n,
                    size_t n_floats);

/* Borrows the job.  Call sum_release also after a failure; it accepts a struct
 * of zeros, too. */
int sum_init(struct sum *s, const struct job *job, struct range range, float *v,
             struct err *err);
void sum_release(struct sum *s);

/* Sets `present` to the tensors that any of the terms has, and returns whether
 * there are some.  All weights are above 0. */
bool sum_find_present(struct sum *s, const struct sum_term *term, size_t n);
/* Adds up these tensors, in the order of the terms.  There
 * are at most WIRE_MAX_MEMBERS terms. */
void sum_add_up(struct sum *s, const struct sum_term *term, size_t n);
/* Returns whether the numbers are finite.  If they are not, a program skips its
 * step, so what compression has left out of them is forgotten. */
bool sum_check_finite(struct sum *s);
/* Returns the floats that are sent for a tensor: those of it and of the gap
 * behind it that lie in the range, or none if it is not present. */
struct range sum_get_offered(const struct sum *s, size_t tensor);
/* Adds the present tensors to the floats that wait to be sent. */
void sum_offer(const struct sum *s, struct ranges *to);

/* packed.c */
/* Compresses the sum if the job's compress_back or a policy's bits ask for
 * that.  The sum becomes what its receivers decode. */
int sum_pack(struct sum *s, uint32_t bits, bool has_moves, struct err *err);
/* Works like `pack` of io/ranges.h for the ranges of sum_offer. */
size_t sum_copy_packed(const struct sum *s, struct msg_range *m, void *to);

#endif
