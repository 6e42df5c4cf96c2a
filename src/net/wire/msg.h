/* SPDX-License-Identifier: Apache-2.0 */
/* Messages: structs <-> bodies of frames.  Decoders accept hostile bytes, check
 * every range, and refuse what is too short, too long or out of range.
 *
 *   coordinator                      worker
 *   CHALLENGE  ------------------>
 *              <------------------  HELLO       (until here: 256 bytes, 5 s)
 *   WELCOME    ------------------>
 *              <------------------  FETCH       (only when it lacks the data)
 *   DATA (+ bytes) -------------->              until all is sent
 *              <------------------  READY
 *   ORDER (+ parameters) -------->              large vectors follow their
 *   PIECE (+ some of them) ------>              ORDER in pieces, and come in
 *              <------------------  PIECE         pieces before their PUSH
 *              <------------------  PUSH (+ gradient)     and so on
 *              <------------------  BEAT        (every second, also computing)
 *   EMULATE    ------------------>              at any time
 *   STOP       ------------------>
 *              <------------------  BYE
 *   either side: ERROR, then close */
#ifndef EBSP_NET_WIRE_MSG_H
#define EBSP_NET_WIRE_MSG_H

#include "net/wire/frame.h"
#include "net/wire/work_times.h"

struct buf;

enum msg_type {
    MSG_CHALLENGE = 1,
    MSG_HELLO,
    MSG_WELCOME,
    MSG_READY,
    MSG_ORDER,
    MSG_PUSH,
    MSG_BEAT,
    MSG_STOP,
    MSG_BYE,
    MSG_ERROR,
    MSG_FETCH,
    MSG_DATA,
    MSG_PIECE,
    MSG_EMULATE,
    MSG_SERVE, /* from here on: msg_servers.h */
    MSG_SERVING,
    MSG_SERVERS,
    MSG_COMMAND,
    MSG_HAVE,
    MSG_OPEN,
    MSG_MODEL, /* from here on: msg_program.h */
    MSG_ACCEPT,
    MSG_INITIAL,
    MSG_DEAL,
    MSG_ASK,
    MSG_USED,
    MSG_TELL,
    MSG_PEERS, /* from here on: msg_peers.h */
    MSG_SETTLE,
    MSG_MIX,
    MSG_SUMMED,
    MSG_INSTALL,
    MSG_WANT,
    MSG_GIVE,
    MSG_SEVER,
    MSG_COLLECT, /* from here on: msg_lockstep.h */
    MSG_RESULT,
    MSG_REPORT = 39,
    MSG_SQUARE,     /* from here on: msg_servers.h */
    MSG_TOTAL,      /* msg_program.h */
    MSG_OFFER = 44, /* from here on: msg_joiner.h */
    MSG_ADMIT,
    MSG_START,
    MSG_KILL,
    MSG_OUTPUT,
    MSG_ENDED,
    MSG_VALUES, /* in this file */
    MSG_PIECES, /* msg_sums.h */
    MSG_SCRIPT, /* from here on: msg_program.h */
    MSG_TRAINER,
    MSG_LINK, /* from here on: msg_links.h */
    MSG_LINKED,
    MSG_GAUGE,
    MSG_ECHO,
    MSG_PLAN, /* from here on: msg_sums.h */
    MSG_REPEAT,
    MSG_RECEIPT,
    MSG_MEMORY,
    MSG_MAPPED,
    MSG_MISSING, /* msg_servers.h */
    MSG_PASSES,  /* from here on: msg_windows.h */
    MSG_GRANT,
    MSG_BLOB,    /* msg_blob.h */
    MSG_RESCUE,  /* its body is a record of checkpoint/rescue.h */
    MSG_JOURNAL, /* msg_program.h */
    MSG_LAST = MSG_JOURNAL
};
const char *msg_name(uint16_t type); /* "ORDER"; "?" when unknown */

#define WIRE_KEY_BYTES   32
#define WIRE_NONCE_BYTES 32
#define WIRE_PROOF_BYTES 32
#define WIRE_HOST_CAP    64 /* with final zero */
#define WIRE_TEXT_CAP    512
#define WIRE_MAX_STEPS   4096
#define WIRE_MAX_HELLO   256 /* body limit before authentication */

struct msg_address {
    char host[WIRE_HOST_CAP];
    uint16_t port;
    bool tls;
};

struct msg_challenge {
    uint8_t nonce[WIRE_NONCE_BYTES];
};

/* proof = HMAC-SHA256(run key, "ebsp hello" 0 nonces rank life version) */
struct msg_hello {
    uint32_t rank;
    uint32_t life; /* number of earlier processes with this rank */
    uint8_t nonce[WIRE_NONCE_BYTES];
    uint8_t proof[WIRE_PROOF_BYTES];
    char host[WIRE_HOST_CAP];
    uint64_t pid;
};

/* proof = HMAC-SHA256(run key, "ebsp welcome" 0 nonces): the coordinator knows
 * the key, too. */
struct msg_welcome {
    uint8_t proof[WIRE_PROOF_BYTES];
};

/* The worker has read job and data and can compute. */
struct msg_ready {
    uint64_t segments_hash; /* segtab_fingerprint */
    uint64_t n_floats;
    uint64_t data_hash;
    int64_t setup_ns;    /* from the start of the process */
    uint64_t build_hash; /* tuning_hash_build; 0: not known */
};

struct msg_cursor {
    uint32_t epoch, shard;
    uint64_t first;
    uint32_t count;
};

enum {
    MSG_ORDER_PARAMS = 1u << 0,   /* bulk holds the parameters */
    MSG_ORDER_SHARED = 1u << 1,   /* they are in `slot` of the shared memory */
    MSG_ORDER_PIECES = 1u << 2,   /* they follow in pieces, from the first on */
    MSG_ORDER_SERVED = 1u << 3,   /* parameter servers send them */
    MSG_ORDER_SIZED = 1u << 4,    /* the policy chose the number of samples */
    MSG_ORDER_FRESH = 1u << 5,    /* the local optimizer starts anew */
    MSG_ORDER_TERMS = 1u << 6,    /* it has `terms`, and may have no steps */
    MSG_ORDER_PARTIAL = 1u << 7,  /* the limit may cut the gradient short */
    MSG_ORDER_LEVELS = 1u << 8,   /* the delta has the values of statistics */
    MSG_ORDER_PACKED = 1u << 9,   /* bulk has their difference: codec/copy.h */
    MSG_ORDER_BITS = 1u << 10,    /* it has `bits` */
    MSG_ORDER_OVERLAP = 1u << 11, /* it has `overlap` */
    MSG_ORDER_TASK = 1u << 12,    /* it has `task` */
    MSG_ORDER_ANCHOR = 1u << 13,  /* later distances are from its first model */
    MSG_ORDER_STAGE = 1u << 14,   /* it is for a stage, and has `follows` */
    MSG_ORDER_NEXT = 1u << 15     /* it has `next` */
};

/* The flags by which an order says where its parameters come from. */
#define MSG_ORDER_PULLS                                                        \
    (MSG_ORDER_PARAMS | MSG_ORDER_SHARED | MSG_ORDER_PIECES |                  \
     MSG_ORDER_SERVED | MSG_ORDER_PACKED | MSG_ORDER_STAGE)

/* What only some orders say. */
struct msg_terms {
    int64_t limit_ns; /* for the begin of steps; 0: none */
    double kept;      /* weight of the last order's work, if that was LOCAL */
    /* own above 0: the order's parameters do not replace the worker's model,
     * but are mixed with it. */
    double own, pulled;
    double width; /* above 0: parameters and push are those of a subnet */
};

struct msg_order {
    uint64_t iteration; /* number of this order for this worker, from 1 */
    uint64_t version;   /* of the parameters to compute on */
    uint32_t flags;
    uint32_t contribution; /* EBSP_PUSH_* */
    uint32_t slot;         /* MSG_ORDER_SHARED */
    double lr;             /* for local steps */
    int64_t held_ns;       /* how long the policy held the worker before this */
    uint32_t n_steps;      /* cursors, up to WIRE_MAX_STEPS */
    struct msg_cursor *step;
    struct msg_terms terms;
    uint32_t bits; /* as in struct ebsp_action */
    /* Further cursors in `step`: the first steps of the next order, which are
     * taken right after the push. */
    uint32_t overlap;
    struct msg_cursor next; /* the next order will probably begin with it */
    uint32_t task;          /* as in struct ebsp_action */
    uint32_t follows;       /* bit k: VALUES of the kind k follow the order */
};

/* What a pass needs, in the bulk. */
enum {
    MSG_VALUES_PARAMS,   /* of the stage */
    MSG_VALUES_VALUE,    /* at the cut before the stage */
    MSG_VALUES_GRADIENT, /* at the cut behind it */
    MSG_VALUES_KINDS
};
struct msg_values {
    uint64_t iteration; /* of the order */
    uint32_t kind;
};

/* How the contribution is sent. */
enum {
    MSG_PUSH_BULK,
    MSG_PUSH_SHARED, /* in shared memory, where the coordinator reads it */
    MSG_PUSH_PIECES, /* it was sent before, in pieces from the last on */
    MSG_PUSH_SERVED, /* it is sent to parameter servers */
    MSG_PUSH_STAYS   /* not at all: the order was LOCAL */
};

struct msg_push {
    uint64_t iteration, version; /* of the order it answers */
    uint64_t samples;
    uint64_t correct;
    uint32_t n_steps;
    uint32_t flags;
    double loss; /* mean over the samples; may be NaN */
    double norm; /* L2 of the contribution; may be NaN */
    /* data_ns and compute_ns of this iteration, the others of the exchange
     * before it. */
    struct work_times times;
    uint32_t factor; /* emulated slow-down, in thousandths; 0: 1 */
    /* Its order had terms: it may stay or have no steps, and has the rest. */
    bool is_long;
    double distance;  /* as in struct ebsp_event; may be NaN */
    uint64_t missing; /* floats at the start of a partial gradient */
};

/* Some of the numbers of a vector (pieces.h), in the bulk. */
struct msg_piece {
    uint64_t iteration; /* of the order that they belong to */
    uint64_t first, count;
};

struct msg_bye {
    uint64_t iterations;
    int64_t wall_ns;
    struct work_times times;
};

struct msg_error {
    uint32_t code; /* enum err_code */
    char text[WIRE_TEXT_CAP];
};

/* The worker lacks the data set: requests the bytes of its blob
 * (sets/serialized.h) from `offset` on. */
struct msg_fetch {
    uint64_t data_hash;
    uint64_t offset; /* a multiple of 4 */
};

/* Bytes of the blob, in the bulk: at most WIRE_MAX_DATA, in order, up to its
 * end. */
#define WIRE_MAX_DATA ((uint64_t)1 << 20)
struct msg_data {
    uint64_t offset; /* of the first byte */
    uint64_t total;  /* bytes of the whole blob */
};

/* Replaces everything that the worker emulates: job/emulation.h. */
struct msg_emulate {
    double pace_ms;
    const char *slow, *net; /* not ended by a zero; in the body that was read */
    uint32_t slow_len, net_len; /* 0: nothing */
};

void msg_put_challenge(struct buf *b, const struct msg_challenge *m);
void msg_put_hello(struct buf *b, const struct msg_hello *m);
void msg_put_welcome(struct buf *b, const struct msg_welcome *m);
void msg_put_ready(struct buf *b, const struct msg_ready *m);
void msg_put_order(struct buf *b, const struct msg_order *m);
void msg_put_push(struct buf *b, const struct msg_push *m);
void msg_put_piece(struct buf *b, const struct msg_piece *m);
void msg_put_values(struct buf *b, const struct msg_values *m);
void msg_put_bye(struct buf *b, const struct msg_bye *m);
void msg_put_error(struct buf *b, const struct msg_error *m);
void msg_put_fetch(struct buf *b, const struct msg_fetch *m);
void msg_put_data(struct buf *b, const struct msg_data *m);
void msg_put_emulate(struct buf *b, const struct msg_emulate *m);

/* ERR_PROTO with the message and the field.  BEAT and STOP have empty
 * bodies. */
int msg_get_challenge(struct msg_challenge *m, const void *p, size_t n,
                      struct err *err);
int msg_get_hello(struct msg_hello *m, const void *p, size_t n,
                  struct err *err);
int msg_get_welcome(struct msg_welcome *m, const void *p, size_t n,
                    struct err *err);
int msg_get_ready(struct msg_ready *m, const void *p, size_t n,
                  struct err *err);
/* m->step is allocated; free with msg_order_release. */
int msg_get_order(struct msg_order *m, const void *p, size_t n,
                  struct err *err);
void msg_order_release(struct msg_order *m);
int msg_get_push(struct msg_push *m, const void *p, size_t n, struct err *err);
int msg_get_piece(struct msg_piece *m, const void *p, size_t n,
                  struct err *err);
int msg_get_values(struct msg_values *m, const void *p, size_t n,
                   struct err *err);
int msg_get_bye(struct msg_bye *m, const void *p, size_t n, struct err *err);
int msg_get_error(struct msg_error *m, const void *p, size_t n,
                  struct err *err);
int msg_get_fetch(struct msg_fetch *m, const void *p, size_t n,
                  struct err *err);
int msg_get_data(struct msg_data *m, const void *p, size_t n, struct err *err);
int msg_get_emulate(struct msg_emulate *m, const void *p, size_t n,
                    struct err *err);

#endif
