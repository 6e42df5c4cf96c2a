/* SPDX-License-Identifier: Apache-2.0 */
/* A flat vector that is sent in pieces, so that its first part can be used
 * while the rest is computed or sent: parameters from the start on, as a
 * forward pass reads them, gradients from the end on, as back-propagation makes
 * them.  Each piece adjoins the previous one, so that no number is missing or
 * sent twice. */
#ifndef EBSP_NET_WIRE_PIECES_H
#define EBSP_NET_WIRE_PIECES_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* Floats of a piece: small enough to be hashed and sent while it is in the
 * cache, and to arrive soon; large enough that the cost of a frame does not
 * matter. */
#define PIECE_MAX ((size_t)1 << 17)
#define PIECE_MIN ((size_t)1 << 16) /* except for the last piece */

struct piece {
    size_t first, count; /* floats */
};

struct pieces {
    size_t n;    /* floats of the vector; 0: none is being sent */
    size_t done; /* floats sent or received so far */
    bool from_end;
};

void pieces_begin(struct pieces *p, size_t n, bool from_end);
/* Returns whether all of a vector is done. */
bool pieces_is_whole(const struct pieces *p);
/* Sending: finds the next piece when the first `ready` floats (the last ones
 * with from_end) can be sent; false: none yet.  Call pieces_add when it is
 * sent.  When all floats are ready at once every piece but the last has
 * PIECE_MAX floats. */
bool pieces_next(const struct pieces *p, size_t ready, struct piece *next);
/* Receiving: ERR_PROTO unless the piece adjoins what is done and lies in the
 * vector.  first and count are hostile. */
int pieces_check(const struct pieces *p, const struct piece *x,
                 struct err *err);
/* Like pieces_check, for a frame whose bulk has n_bytes. That length is
 * hostile, too. */
int pieces_check_frame(const struct pieces *p, const struct piece *x,
                       uint64_t n_bytes, struct err *err);
void pieces_add(struct pieces *p, const struct piece *x);

#endif
