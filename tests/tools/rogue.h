/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by rogue.c, an honest worker, and rogue_deeds.c, its misdeeds. */
#ifndef EBSP_ROGUE_H
#define EBSP_ROGUE_H

#include "core/step/network.h"
#include "rogue_wire.h"

struct deed {
    char what[16], when[16], value[2][16];
    unsigned n, every, lives, seed;
};

struct rogue {
    struct deed deed;
    struct join join;
    struct wire wire;
    struct network network;
    struct step_state state;
    float *pulled;                   /* parameters of the last order */
    float *values[MSG_VALUES_KINDS]; /* of the last order for a stage */
    unsigned orders;                 /* so far */
    struct msg_order order;
    bool given_back; /* it was cut off since it got its order */
};

[[noreturn]] void rogue_die(const char *why);
bool rogue_does(const struct rogue *r, const char *what);
/* Is it this order's turn?  Before the first one there is one turn. */
bool rogue_is_due(const struct rogue *r);
size_t rogue_vector_bytes(const struct rogue *r);
struct msg_ready rogue_make_ready(const struct rogue *r);
void rogue_send_ready(struct rogue *r, const struct msg_ready *m);

/* Not even the end of the run is a reason to go. */
[[noreturn]] void rogue_linger(void);
/* Closes, and is there until stdin ends. */
[[noreturn]] void rogue_end(struct rogue *r);

/* The deed, if this is its time.  What has an order in it happens when that is
 * answered: the next two. */
void rogue_strike(struct rogue *r, const char *when);
/* Message and bytes of a push that is wrong. */
void rogue_spoil(const struct rogue *r, struct msg_push *m, size_t *n_bytes);
/* Sends the n numbers of v in pieces, as the deed says.  Returns how many bytes
 * of v the push itself carries. */
size_t rogue_push_pieces(struct rogue *r, struct msg_push *m, const float *v,
                         size_t n);
/* Does not return. */
[[noreturn]] void rogue_push_strangely(struct rogue *r, const struct buf *body,
                                       const void *push);

#endif
