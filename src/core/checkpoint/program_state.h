/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a program in lockstep, as one blob (io/blob/blob.h).  It has the
 * values of the tensors in their own types, and a note that ebsp does not read.
 *
 *   uint64_t    where the note begins, and its length
 *   uint64_t[]  where each tensor begins
 *   uint8_t[]   the type of each, or PROGRAM_STATE_ABSENT
 *   the tensors, and then the note, each at a multiple of 64 bytes
 *
 * libebsp reads these tables, so they are as stable as client/packet.h. */
#ifndef EBSP_CORE_CHECKPOINT_PROGRAM_STATE_H
#define EBSP_CORE_CHECKPOINT_PROGRAM_STATE_H

#include "nn/tensors.h"

#define PROGRAM_STATE_ABSENT 255

struct blob;

struct program_state {
    struct tensors_typed values;
    bool has_all; /* tensors */
    uint64_t note_at, n_note;
};

/* Returns a blob that has only its tables, or NULL. */
struct blob *program_state_new(struct program_state *s, uint64_t id,
                               const struct segtab *t, const uint8_t *type,
                               uint64_t n_note, struct err *err);
/* Checks the tables of a whole blob, which are hostile.  ERR_PROTO.  Only a
 * process of the same user and machine could change them afterwards. */
int program_state_read(struct program_state *s, const struct blob *b,
                       const struct segtab *t, struct err *err);

void program_state_widen(uint8_t type, const void *from, size_t n, float *to);
/* Computes the wire_hash of all values as one vector of float32. */
int program_state_hash(const struct blob *b, const struct segtab *t,
                       uint64_t *hash, struct err *err);

#endif
