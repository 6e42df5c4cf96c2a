/* SPDX-License-Identifier: Apache-2.0 */
/* One of the processes that make the sums of a run in lockstep: the
 * coordinator, an agent or a parameter server.
 *
 * The tensors are cut into pieces, and a plan (plan.h) gives each piece one of
 * its trees.  When a node has a piece's terms from all below it, it adds them
 * up and sends the result up as one term.  The root's result is the sum, which
 * comes down the same tree.  So each number is made once, and all members get
 * the same bits.  No piece waits for another one, or for a call.
 *
 * All of that belongs to a round.  Nodes begin a round at different times, so a
 * frame of a later round is kept, and one of an earlier round is dropped.  Only
 * the coordinator decides whether a round stands. */
#ifndef EBSP_CORE_SUM_NODE_H
#define EBSP_CORE_SUM_NODE_H

#include "core/sum/prefixes.h"
#include "net/wire/msg_sums.h"

struct conn;
struct job;
struct sum_node;

struct sum_node_handlers {
    /* NULL: there is no connection to that rank. */
    struct conn *(*get_conn)(void *ctx, uint32_t rank);
    /* Optional.  More pieces may be sent or summed. */
    void (*on_progress)(void *ctx);
    /* The node has run out of memory. */
    void (*on_failure)(void *ctx, const struct err *why);
};

/* The vectors of one training.  All is borrowed. */
struct sum_vectors {
    const struct job *job;
    /* Parameter servers add up.  So tree k has range k of the job, whatever
     * parts a plan names. */
    bool is_served;
    /* Two vectors; see msg_get_second_vector.  NULL in a server, and in a
     * member whose program reads each sum wherever its host has it (struct
     * sum_place). */
    float *sums;
    /* Only a member has the rest. */
    const float *push;
    const uint8_t *precision; /* [tensors] of codec/precision.h; or NULL */
    struct msg_memory memory; /* of both; pid 0: others cannot map them */
};

/* The fields of struct ebsp_collective that a push is added up by. */
struct sum_weights {
    double factor, weight;
    bool has_moves, is_narrow;
};

/* The shared memory that has the two vectors of a round. */
struct sum_place {
    uint64_t serial; /* changes with the memory; 0: `sums` of the vectors */
    int fd;          /* borrowed until the node's next frame or advance */
};

/* What a node knows of its last round. */
struct sum_status {
    struct msg_round round;
    bool is_open;
    bool has_given; /* some of the own push is in it */
    /* It has no other terms, and some of the own may leave, or a server has yet
     * to confirm them. */
    bool is_sending;
    bool is_whole;   /* it has the sums of all trees that it is in */
    bool is_cut_off; /* a connection is lost over which sums were to come */
    bool compresses; /* the round has a codec */
    const struct prefixes *summed; /* without the tensors that no push has */
    struct sum_place place;
    size_t n_inbox; /* bytes that it has allocated for terms of others */
};

/* rank: WIRE_COORDINATOR, a member's or a server's.  NULL: out of memory. */
struct sum_node *sum_node_new(uint32_t rank, const struct sum_node_handlers *h,
                              void *ctx);
void sum_node_free(struct sum_node *n); /* NULL is fine */
/* A node outlives its trainings, because their frames may still arrive. */
int sum_node_open(struct sum_node *n, const struct sum_vectors *v,
                  struct err *err);
void sum_node_close(struct sum_node *n);
struct sum_status sum_node_get_status(const struct sum_node *n);

/* No round may be open for these three. */
int sum_node_set_plan(struct sum_node *n, const struct msg_plan *m,
                      struct err *err);
/* The coordinator and a worker have inherited each other's memory.  The first
 * reads this push, and the worker's program these sums; the other is NULL.  It
 * holds while their edge is near, until the link is dropped. */
void sum_node_inherit(struct sum_node *n, uint32_t rank, const float *push,
                      const float *sums);
int sum_node_begin(struct sum_node *n, const struct msg_round *r,
                   struct err *err);
/* Ends the round if it is open.  Sums of one that stands are still sent. */
void sum_node_end(struct sum_node *n, bool stands);
/* The worker is no member, so the next advance gives its memory back. */
void sum_node_rest(struct sum_node *n);
/* The connection to that rank is gone.  If the plan has it, the node adds up
 * nothing more in this round.  Only a server goes on with the terms it has. */
void sum_node_drop_link(struct sum_node *n, uint32_t rank);
/* The coordinator has made the sum of round r alone, and sends it once more, to
 * a member that is cut off.  That must not have begun a later round. */
int sum_node_send_again(struct sum_node *n, uint32_t rank,
                        const struct msg_round *r, struct err *err);
/* True if the round lacks a term that this rank has room to send. */
bool sum_node_awaits(const struct sum_node *n, uint32_t rank);
/* Counts the floats of the vector that have come from this rank in the round,
 * with the gaps behind them. */
size_t sum_node_count_arrived(const struct sum_node *n, uint32_t rank);
/* Returns the bytes since this was last called. */
struct msg_traffic sum_node_take_traffic(struct sum_node *n);

/* These three put a member's push into the open round, and sum_node_advance
 * follows them.  The first floats of a tensor are final. */
void sum_node_give(struct sum_node *n, size_t tensor, uint64_t count,
                   const struct sum_weights *w);
/* A tensor is final, but its weights are not known yet. */
void sum_node_send_ahead(struct sum_node *n, size_t tensor);
/* All is final.  present: [tensors], or NULL for none.  False: the round has a
 * tensor already that the push lacks now. */
bool sum_node_give_rest(struct sum_node *n, const uint8_t *present,
                        const struct sum_weights *w);
/* Adds up and sends what it can. */
void sum_node_advance(struct sum_node *n);

/* These take PIECES, RECEIPT, MEMORY and MAPPED as struct conn_handlers does.
 */
int sum_node_on_body(struct sum_node *n, uint32_t rank,
                     const struct frame_head *h, void **bulk, struct err *err);
int sum_node_on_frame(struct sum_node *n, uint32_t rank,
                      const struct frame_head *h, const void *body,
                      struct err *err);

/* The names that the vectors of struct msg_memory have for shm_new. */
struct sum_memory_names {
    char push[32], sums[32];
};
struct sum_memory_names sum_name_memory(uint64_t token);

#endif
