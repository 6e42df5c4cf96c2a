/* SPDX-License-Identifier: Apache-2.0 */
/* The messages with which a run in lockstep makes its sums (sum/node.h).
 *
 *   coordinator                      agent
 *   PLAN ------------------------->          before its first round
 *   RESULT ----------------------->          opens a round
 *              <------------------  COLLECT
 *   REPEAT ----------------------->          if that round cannot stand
 *              <------------------  RECEIPT  if the plan asks for it
 *              <------------------  REPEAT   or else, if its head is lost
 *
 * A parameter server gets PLAN, and a REPEAT for every round.  It sends a
 * member RECEIPT when it has all of its terms.
 *
 *   between the two ends of an edge, each way
 *   MEMORY, answered by MAPPED               within a host
 *   PIECES (+ numbers)                       terms upward, sums downward */
#ifndef EBSP_NET_WIRE_MSG_SUMS_H
#define EBSP_NET_WIRE_MSG_SUMS_H

#include "net/wire/fields.h"

#define WIRE_MAX_MEMBERS 1024
#define WIRE_MAX_TREES   64
#define WIRE_COORDINATOR UINT32_MAX /* in place of a rank */

enum {
    MSG_EDGE_NEAR = 1,       /* both ends are on one host */
    MSG_EDGE_COMPRESSES = 2, /* terms cross it in the codec of pushes */
    MSG_EDGE_LIMITED = 4     /* by `room` */
};

#define MSG_ALL_ROOM 65536u

/* A neighbour in some trees.  The edge with a member's own rank stands for its
 * own push, which is below it in all trees. */
struct msg_edge {
    uint32_t rank, flags;
    uint64_t below, above; /* bits of the trees in which the neighbour is so */
    uint32_t room; /* this node's part of the neighbour's room for terms */
};

enum {
    MSG_PLAN_CROSSES = 1, /* some edge is between two hosts */
    MSG_PLAN_CONFIRMS = 2 /* the members send RECEIPT */
};

/* The trees, as one node sees them. */
struct msg_plan {
    uint32_t flags, n_trees, n_edges;
    uint32_t part[WIRE_MAX_TREES]; /* of the vector, in proportion */
    struct msg_edge edge[WIRE_MAX_MEMBERS + 1]; /* in the order of addition */
};

/* One try to make the sum of a call. */
struct msg_round {
    uint64_t id;     /* grows; 0: there is no round */
    uint64_t n_sums; /* that the run has made before; codecs draw by it */
    uint32_t bits;   /* as in RELEASE */
    bool is_second;  /* the sum goes into the second vector */
};

/* The head of PIECES.  Entries follow up to the end of the body. */
struct msg_pieces {
    uint64_t round;
    bool has_sums;  /* and not terms */
    bool has_moves; /* see EBSP_COLLECT_MOVES */
    bool pins_sums; /* the sender's program lacks EBSP_START_MOVING_SUMS */
};

enum msg_form {
    MSG_FORM_ABSENT, /* no push has this tensor */
    MSG_FORM_SHARED, /* the numbers are in the sender's memory */
    MSG_FORM_PLAIN,  /* they are in the bulk, in their precision */
    MSG_FORM_PACKED, /* or in the codec of the round */
    MSG_FORM_AHEAD,  /* like PLAIN, but their weights are not known yet */
    MSG_FORM_KEPT,   /* they have come as AHEAD */
    MSG_FORM_NARROW  /* like SHARED, but in their precision, from byte `at` */
};

/* The bytes of the entries lie in the bulk one behind the other. */
struct msg_entry {
    uint32_t piece, n_bytes;
    enum msg_form form;
    uint8_t precision;     /* 0: float32, 1: float16, 2: bfloat16 */
    double factor, weight; /* of a term */
    uint64_t at;
};

/* What an agent tells of its sums with each call. */
struct msg_traffic {
    /* The bytes of the terms that it has sent, and of the sums that it has got,
     * over direct connections since its last call. */
    uint64_t n_pushed, n_pulled;
    uint64_t n_narrow; /* numbers of its push that are declared as 16 bits */
};

/* Where an agent has its push and its sums.  The token is a part of their
 * names, and only those who are told it know it. */
struct msg_memory {
    uint32_t pid, push_fd, sums_fd;
    uint64_t token;
};

void msg_put_plan(struct buf *b, const struct msg_plan *m);
void msg_put_round(struct buf *b, const struct msg_round *m);
void msg_put_pieces(struct buf *b, const struct msg_pieces *m);
/* `last` is the entry before, or zeros. */
void msg_put_entry(struct buf *b, const struct msg_entry *m,
                   const struct msg_entry *last);
void msg_put_memory(struct buf *b, const struct msg_memory *m);
void msg_put_receipt(struct buf *b, uint64_t round);

/* ERR_PROTO.  In each tree a plan has at most one edge above. */
int msg_get_plan(struct msg_plan *m, const void *p, size_t n, struct err *err);
int msg_get_repeat(struct msg_round *m, const void *p, size_t n,
                   struct err *err);
int msg_get_memory(struct msg_memory *m, const void *p, size_t n,
                   struct err *err);
int msg_get_receipt(uint64_t *round, const void *p, size_t n, struct err *err);

/* These read a part of a body, and in_end reports their failures. */
struct msg_round msg_read_round(struct in *in);
struct msg_pieces msg_read_pieces(struct in *in);
/* Replaces the entry before, or zeros, by the next.  False: there is none. */
bool msg_read_entry(struct in *in, uint32_t n_pieces, struct msg_entry *m);

#endif
