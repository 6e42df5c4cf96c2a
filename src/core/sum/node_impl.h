/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a node share.
 *   node.c          its life, its pieces, and rounds
 *   node_links.c    its neighbours, by a plan
 *   node_memory.c   the vectors that it shares with those on its host
 *   node_inbox.c    the terms that have come over connections
 *   node_queue.c    the terms that wait for room in a neighbour's inbox
 *   node_add.c      terms, and their sums
 *   node_send.c     frames to a neighbour
 *   node_receive.c  frames from one */
#ifndef EBSP_CORE_SUM_NODE_IMPL_H
#define EBSP_CORE_SUM_NODE_IMPL_H

#include "base/buf.h"
#include "base/os/shm.h"
#include "core/job/range_codec.h"
#include "core/sum/narrow.h"
#include "core/sum/node.h"
#include "net/codec/precision.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/msg_servers.h"
#include "net/wire/pieces.h"

static_assert(CODEC_FP16 == 1 && CODEC_BF16 == 2, "see struct msg_entry");

/* A frame is used only when it is whole, so it ends with the piece that brings
 * it to so many bytes. */
#define NODE_FRAME_BYTES ((size_t)48 << 10)
/* A codec may need so many bytes for a float. */
#define NODE_MOST_BYTES (4 * sizeof(float))
#define NODE_MAX_BULK   (NODE_FRAME_BYTES + PIECE_MAX * NODE_MOST_BYTES)
#define NODE_FLIGHTS    4

/* One piece of the pushes of some members.  It stands for factor times v. */
struct term {
    const void *v; /* NULL: none of them has the tensor */
    double factor, weight;
    enum codec_kind precision; /* in which it travels */
    enum codec_kind type;      /* of v */
    bool is_narrow;            /* v lies in the own push, and that is narrow */
};

/* The numbers of a term in the inbox. */
struct held_term {
    struct held_term *next; /* among the spare ones */
    uint32_t n_bytes;
    enum codec_kind type;
    char v[];
};

struct sum_piece {
    size_t first, count; /* floats of one tensor */
    uint32_t tensor, tree;
    uint32_t section; /* see cut_vector */

    struct piece_progress {
        uint32_t n_terms;
        uint32_t n_sent; /* bytes that its term takes in the inbox above */
        bool is_queued, is_due, was_sent_ahead, is_summed;
    } now;

    /* These describe its last sum.  No later round can replace that before all
     * below have it, because it needs their next terms. */
    bool is_present;
    enum codec_kind precision;
    struct buf packed; /* empty: it has no codec, or is not sent on */
};

/* Numbers of pieces.  A round adds each at most twice. */
struct piece_list {
    uint32_t *piece;
    uint32_t next, n;
};

/* A frame's bulk, which a connection may hold for longer than its link lives.
 */
struct flight {
    struct sum_link *link; /* NULL: it is freed when it returns */
    struct buf bulk;
    bool is_out;
};

struct sum_link {
    struct sum_node *node;
    struct sum_link *next;
    struct msg_edge edge; /* has only the rank if the plan lacks it */

    struct received {
        uint64_t round; /* in which the term has come */
        struct term term;
        struct held_term *held; /* NULL: the inbox lacks it */
    } * received;               /* [pieces]; NULL: it is below in no tree */

    uint32_t n_terms; /* that have come in the round */
    uint64_t receipt; /* the last round of which this server has all terms */

    struct piece_list terms, sums; /* that wait to be sent */
    struct piece_list urgent;      /* those of the terms that need no room */
    struct link_room {
        int64_t n_free, n_reserved; /* bytes that are left */
        uint32_t n_undue; /* the first pieces, which are not due yet */
    } room;
    struct {
        uint64_t round;
        const float *v;
        bool is_near;
    } of_sums;
    struct flight *flight[NODE_FLIGHTS];

    struct buf bulk; /* of the frame that arrives */
    struct buf kept; /* frames of a later round */
    uint64_t kept_round;

    struct link_memory {
        const float *push, *sums; /* the neighbour's; NULL: not mapped */
        struct shm mapped_push, mapped_sums;
        uint64_t token, serial;   /* of these; see struct sum_place */
        uint32_t n_unanswered;    /* offers */
        bool is_offered, is_read; /* this node's memory, to and by it */
    } memory;
};

struct sum_node {
    uint32_t rank;
    const struct sum_node_handlers *h;
    void *ctx;
    struct sum_link *links;
    struct buf body;
    struct thread_pool *pool;    /* NULL until it is needed */
    struct msg_round round;      /* the last one */
    uint64_t n_pushed, n_pulled; /* as in struct msg_traffic */

    uint64_t last_serial; /* see struct sum_place */

    struct node_inbox {
        struct held_term *spare;
        size_t n_held;        /* terms */
        size_t n_bytes, peak; /* of these and of the spare ones */
    } inbox;

    struct node_memory {
        struct shm own; /* the sums, unless they are the caller's */
        uint64_t serial;
        enum { SUMS_UNTOUCHED, SUMS_USED, SUMS_UNNEEDED } use;
        bool has_second; /* a round has used the second vector lately */
        bool is_pinned;  /* some program may have pinned that */
    } memory;

    struct node_model {
        struct sum_vectors v;
        const struct segtab *t; /* NULL: the node is closed */
        struct narrow_push narrow;
        struct sum_piece *piece;
        uint32_t n_pieces, n_sections;
        uint64_t n_narrow;       /* as in struct msg_traffic */
        uint32_t *first_piece;   /* [tensors + 1] */
        size_t piece_size;       /* the most floats of a piece */
        float *scratch;          /* [piece_size] */
        struct piece_list ready; /* it is their root, and has their terms */
        struct prefixes given, summed;
        struct range_codec pushed, pulled;
    } model;

    struct node_plan {
        bool is_set;
        uint32_t flags, n_links;
        uint32_t n_pieces; /* of the trees that the node is in */
        struct sum_link *link[WIRE_MAX_MEMBERS + 1];
        struct sum_link *own; /* NULL unless the node is a member */
        struct sum_link *above[WIRE_MAX_TREES];
        uint32_t n_below[WIRE_MAX_TREES];
        bool is_leaf; /* in all trees */
    } plan;

    struct node_progress {
        bool is_open, has_given, has_moves;
        bool is_broken, is_cut_off; /* see sum_node_drop_link */
        bool has_remainder;         /* a codec has kept a part of this round */
        bool is_infinite;           /* only looked for with a codec */
        bool has_own_sums;          /* some lie in the own vector */
        struct sum_link *lender;    /* or all in that of this neighbour */
        uint32_t n_summed;
        size_t offset; /* of the round's vector, in floats */
    } now;
};

static inline bool
link_is_below(const struct sum_link *l, const struct sum_piece *p)
{
    return l->edge.below >> p->tree & 1;
}

/* The coordinator and the servers count their own bytes. */
static inline bool
link_is_to_agent(const struct sum_link *l)
{
    return l->edge.rank < WIRE_SERVER_RANK;
}

/* Does the neighbour read this node's vectors where they are? */
static inline bool
link_is_shared(const struct sum_link *l)
{
    return l->memory.is_read && (l->edge.flags & MSG_EDGE_NEAR);
}

static inline float *
node_locate_sum(const struct sum_node *n, const struct sum_piece *p)
{
    return n->model.v.sums + n->now.offset + p->first;
}

static inline void
piece_list_add(struct piece_list *list, uint32_t piece)
{
    list->piece[list->n++] = piece;
}

static inline void
piece_list_clear(struct piece_list *list)
{
    list->next = list->n = 0;
}

static inline bool
piece_list_is_empty(const struct piece_list *list)
{
    return list->next == list->n;
}

/* node.c */
/* Appends the piece's floats in the codec.  Only a term has a sender. */
int node_encode(struct sum_node *n, struct range_codec *c,
                const struct sum_piece *p, const float *v, struct buf *to,
                struct err *err);
int node_decode(const struct sum_node *n, const struct range_codec *c,
                uint32_t sender, const struct sum_piece *p, const void *bytes,
                size_t n_bytes, float *v, struct err *err);

/* node_links.c */
/* Makes the link if it is new.  NULL: out of memory. */
struct sum_link *node_get_link(struct sum_node *n, uint32_t rank);
/* NULL: it has none that is open. */
struct conn *link_get_conn(const struct sum_link *l);
/* Frees what belongs to one training. */
void link_close(struct sum_link *l);

/* node_memory.c */
int node_open_memory(struct sum_node *n, struct err *err);
void node_close_memory(struct sum_node *n);
/* The open round stands, so no program reads an earlier sum any more. */
void node_forget_earlier_sums(struct sum_node *n);
/* Gives the own sums back if they are unneeded, and all are sent. */
void node_renew_memory(struct sum_node *n);
/* The round's sums lie in the own vector from now on. */
void node_use_own_sums(struct sum_node *n);
struct sum_place node_get_place(const struct sum_node *n);
/* Returns where the program finds a sum that lies in the neighbour's memory. */
const float *link_read_sum(struct sum_link *l, const struct sum_piece *p);
void link_offer_memory(struct sum_link *l);
int link_map_memory(struct sum_link *l, const void *body, size_t n,
                    struct err *err);
void link_take_answer(struct sum_link *l, bool has_mapped);
void link_forget_memory(struct sum_link *l);

/* node_inbox.c */
/* Returns the place for a term's numbers.  NULL: out of memory. */
void *link_hold_term(struct sum_link *l, uint32_t piece, enum codec_kind type);
/* The terms of the piece are added up. */
void node_drop_terms(struct sum_node *n, uint32_t piece);
void node_empty_inbox(struct sum_node *n);
/* Empties it, and gives its memory back. */
void node_free_inbox(struct sum_node *n);

/* node_queue.c */
/* A round begins. */
void link_open_queue(struct sum_link *l);
void link_queue_term(struct sum_link *l, uint32_t piece);
/* Returns the list whose next term may leave now, or NULL. */
struct piece_list *link_find_terms(struct sum_link *l);
void link_take_room(struct sum_link *l, const struct msg_entry *e);
/* The piece's sum has come. */
void link_return_room(struct sum_link *l, const struct sum_piece *p);

/* node_add.c */
/* Returns the type in which a piece of the own push travels without loss. */
enum codec_kind node_find_precision(const struct sum_node *n,
                                    const struct sum_piece *p);
/* Returns the type in which numbers of this type travel by the plan. */
enum codec_kind node_get_precision(const struct sum_node *n,
                                   enum codec_kind type);
void node_take_term(struct sum_link *l, uint32_t piece, struct term x);
/* Makes one term of all that a piece has, perhaps in model.scratch. */
struct term node_join_terms(const struct sum_node *n, uint32_t piece);
/* The piece's sum is at v, and is passed on to those below. */
void node_take_sum(struct sum_node *n, uint32_t piece, const float *v);
int node_add_ready(struct sum_node *n, struct err *err);

/* node_send.c */
int link_send(struct sum_link *l, struct err *err);
void link_drop_flights(struct sum_link *l);

/* node_receive.c */
/* A round has begun: takes or drops the frames that were kept. */
void link_take_kept(struct sum_link *l);

#endif
