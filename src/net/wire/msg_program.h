/* SPDX-License-Identifier: Apache-2.0 */
/* The messages that a worker has besides those of msg.h when a program computes
 * for it.  The worker is then called its agent.
 *
 *   coordinator                      agent
 *              <------------------  SCRIPT      JSON: job/command/command.h
 *   SCRIPT     ------------------>              to a joiner whose script fits
 *              <------------------  TRAINER     if it needs another policy
 *   TRAINER    ------------------>              the run keeps its policy
 *              <------------------  MODEL       JSON: tensors, loop, ahead
 *   ACCEPT     ------------------>              a byte, 1: memory is shared;
 *                                               u64: the first step
 *              <------------------  READY
 *   INITIAL    ------------------>              to one agent of a new run
 *              <------------------  INITIAL (+ the initial values)
 *   DEAL, ORDER ----------------->
 *              <------------------  ASK         answered by DEAL
 *              <------------------  USED, PUSH  and so on
 *              <------------------  TOTAL       answered by TOTAL
 *              <------------------  TELL        at any time
 *              <------------------  JOURNAL     likewise, answered by JOURNAL
 *              <------------------  BYE         when the program has ended
 *
 * The mini-batches that a process is dealt have serial numbers from 0, by which
 * both sides find their place after a lost connection.  The arrays of a message
 * that was read stay in its body. */
#ifndef EBSP_NET_WIRE_MSG_PROGRAM_H
#define EBSP_NET_WIRE_MSG_PROGRAM_H

#include "base/rd.h"
#include "net/wire/msg.h"

#define WIRE_MAX_DEALT   8192 /* mini-batches dealt and not yet used */
#define WIRE_MAX_NOTICE  8000 /* bytes that the lead tells the others */
#define WIRE_MAX_ADDENDS 1024
#define WIRE_MAX_JOURNAL ((size_t)128 << 10) /* bytes in one message */

enum {
    MSG_DEAL_ANSWERS = 1u << 0, /* an ASK; else an ORDER follows, with: */
    MSG_DEAL_EVALUATES = 1u << 1,
    MSG_DEAL_FRESH = 1u << 2, /* its last push was bad */
    MSG_DEAL_OVER = 1u << 3   /* the final parameters */
};

struct msg_deal {
    uint32_t flags;
    uint32_t steps;                  /* local ones */
    uint64_t steps_done, steps_each; /* as in struct ebsp_order */
    uint32_t workers;
    uint64_t serial; /* of the first mini-batch */
    uint32_t n, notice_size;
    struct rd batches; /* n times u32 epoch, u32 index */
    const uint8_t *notice;
};

struct msg_ask {
    uint32_t epoch; /* of the program's loop */
    bool wants;     /* the mini-batch `serial`; else it only tells `order` */
    uint64_t serial;
    uint64_t order; /* hash of the epoch's mini-batches; 0: unknown */
};

enum msg_used_kind {
    MSG_USED_PUSHED,  /* the next PUSH stands for them */
    MSG_USED_SKIPPED, /* they are done without one, and so is the order */
    MSG_USED_IN_VAIN, /* before READY: their push was lost with a connection */
    MSG_USED_ENDED    /* like SKIPPED; the agent stays without its program */
};

struct msg_setting {
    double lr, decay, momentum, beta1, beta2, epsilon;
    bool nesterov;
};

/* The program has used its mini-batches below `serial`. */
struct msg_used {
    enum msg_used_kind kind;
    uint64_t serial;
    bool has_loss;
    int64_t away_ns; /* it has evaluated */
    double weight;   /* these two as in struct ebsp_done */
    uint64_t epoch_end;
    uint32_t n_groups, n_tensors, notice_size;
    struct rd settings;    /* n_groups */
    const uint8_t *absent; /* [n_tensors] */
    const uint8_t *notice;
};

/* TELL is any number of these. */
struct msg_number {
    char name[64];
    double value;
};

/* A worker's numbers, or their sums; as in struct ebsp_total. */
struct msg_total {
    uint64_t key;
    uint32_t epoch, workers, n;
    double value[WIRE_MAX_ADDENDS];
};

enum msg_journal_verb {
    MSG_JOURNAL_WRITE, /* of an agent: cuts to `offset`, and appends */
    MSG_JOURNAL_TAKEN, /* the writes up to `serial` need not be repeated */
    MSG_JOURNAL_READ,  /* of an agent */
    MSG_JOURNAL_BYTES  /* answers the read with this serial number */
};

/* An agent numbers its writes from 1, and likewise its reads. */
struct msg_journal {
    enum msg_journal_verb verb;
    uint64_t serial, offset;
    uint32_t n; /* 0 unless the verb is WRITE or BYTES */
    const uint8_t *bytes;
};

/* The caller appends the arrays, in the order of the struct. */
void msg_put_deal(struct buf *b, const struct msg_deal *m);
void msg_put_ask(struct buf *b, const struct msg_ask *m);
void msg_put_used(struct buf *b, const struct msg_used *m);
void msg_put_setting(struct buf *b, const struct msg_setting *m);
void msg_put_number(struct buf *b, const struct msg_number *m);
void msg_put_total(struct buf *b, const struct msg_total *m);
/* This one appends the bytes, too. */
void msg_put_journal(struct buf *b, const struct msg_journal *m);

/* ERR_PROTO. */
int msg_get_deal(struct msg_deal *m, const void *p, size_t n, struct err *err);
int msg_get_ask(struct msg_ask *m, const void *p, size_t n, struct err *err);
int msg_get_used(struct msg_used *m, const void *p, size_t n, struct err *err);
int msg_get_number(struct msg_number *m, struct rd *r, struct err *err);
int msg_get_total(struct msg_total *m, const void *p, size_t n,
                  struct err *err);
int msg_get_journal(struct msg_journal *m, const void *p, size_t n,
                    struct err *err);
/* ERR_CONFIG for a value that no optimizer takes. */
int msg_get_setting(struct msg_setting *m, struct rd *r, struct err *err);

#endif
