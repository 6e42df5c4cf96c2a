/* SPDX-License-Identifier: Apache-2.0 */
/* Translates the packets of a program (client/packet.h), which are untrusted,
 * into the bodies of messages to the coordinator. It uses no sockets. */
#ifndef EBSP_LIVE_WORKER_AGENT_PACKET_IN_H
#define EBSP_LIVE_WORKER_AGENT_PACKET_IN_H

#include "base/json.h"
#include "client/packet.h"

struct buf;
struct err;
struct program_model;

/* The body of MODEL, as OPEN and TENSORs make it.  All zero: nothing yet. */
struct model_in {
    bool is_lockstep;
    bool follows_sums; /* EBSP_START_MOVING_SUMS */
    bool rescues;      /* EBSP_START_RESCUES */
    json_t *v;
    uint32_t n_missing; /* tensors */
    /* For each tensor, the codec that keeps all bits of its gradients:
     * CODEC_NONE, CODEC_BF16 or CODEC_FP16.  Workers may differ in it, so it is
     * no part of `v`. */
    uint8_t *precision;
};

/* Takes the next packet; the model is whole when n_missing is 0. */
int packet_in_model(struct model_in *m, const void *bytes, size_t n,
                    struct err *err);
void model_in_clear(struct model_in *m);

/* Reads a PUSH packet. If it has samples, `arrays` gets the arrays for the
 * message USED. */
int packet_in_push(struct packet_push *p, const struct program_model *m,
                   const void *bytes, size_t n, struct buf *arrays,
                   struct err *err);
/* TELL: appends its numbers to the body of such a message. */
int packet_in_tell(const void *bytes, size_t n, struct buf *to,
                   struct err *err);

/* Appends the passes to an array of struct ebsp_pass.  It limits sizes and
 * times to what a message may have. */
int packet_in_passes(struct packet_passes *p, const void *bytes, size_t n,
                     struct buf *passes, struct err *err);

struct msg_journal;
/* WRITE_JOURNAL or READ_JOURNAL.  The bytes stay in the packet. */
int packet_in_journal(struct msg_journal *m, const void *bytes, size_t n,
                      struct err *err);

struct msg_collect;
/* Leaves `present` in the packet; a short note follows it there. */
int packet_in_collect(struct msg_collect *m, int64_t *ahead_ns,
                      uint32_t n_tensors, const void *bytes, size_t n,
                      struct err *err);

#endif
