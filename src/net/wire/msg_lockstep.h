/* SPDX-License-Identifier: Apache-2.0 */
/* The messages of an agent whose program runs in lockstep (ebsp/client.h).  It
 * joins as in msg_program.h, up to READY, and gets no ORDER.
 *
 *   coordinator                      agent
 *              <------------------  COLLECT (+ its note)
 *   RESCUE               -------->                      now and then
 *   RESULT (+ all notes) -------->                      when all have called
 *              <------------------  TELL, REPORT        at any time
 *              <------------------  BYE
 *
 * Pushes and their sums travel by msg_sums.h, and states by msg_blob.h.
 *
 * Notes are padded with zeros to a multiple of four bytes.  The arrays of a
 * message that was read stay in its body. */
#ifndef EBSP_NET_WIRE_MSG_LOCKSTEP_H
#define EBSP_NET_WIRE_MSG_LOCKSTEP_H

#include "net/wire/msg_blob.h"
#include "net/wire/msg_sums.h"

#define WIRE_MAX_TENSORS 131072
#define WIRE_WHAT_CAP    48

/* The fields of struct ebsp_collective, and the agent's account of its time. */
struct msg_collect {
    uint32_t kind, flags, batches;
    char what[WIRE_WHAT_CAP];
    uint64_t steps, mark, epoch, uncut, samples, total;
    double factor, weight, loss;
    int64_t away_ns;
    int64_t exchange_ns;     /* a part of times.compute_ns */
    int64_t idle_ns;         /* STEP: it has waited so long for grants */
    struct work_times times; /* STEP: since the last one */
    uint32_t slowness;       /* emulated, as `factor` of PUSH */
    uint64_t round;          /* that has its push; 0: none */
    bool reads_early;        /* the program may be reading sums of that round */
    struct msg_traffic traffic;
    struct msg_blob_place state; /* of STATE and END */
    uint64_t n_note;
    uint32_t n_tensors;
    const uint8_t *present; /* [n_tensors] */
};

/* The agent sets this flag of COLLECT in every other call.  So the coordinator
 * can tell a call that is repeated over a new connection from the next one. */
#define MSG_COLLECT_ODD (1u << 16)
/* It sets this one if its machine has no room for a step beside the state. */
#define MSG_COLLECT_TIGHT (1u << 17)

/* These flags of RESULT follow those of EBSP_RESULT_*. */
enum {
    MSG_RESULT_KEEP = 1u << 17,    /* the state of the call still travels */
    MSG_RESULT_REFUSED = 1u << 18, /* the notes are the reason, as text */
    MSG_RESULT_ROUTED = 1u << 19,  /* a sum comes by the agent's route */
    MSG_RESULT_FOR_PROGRAM = 0x1d01ffff
};

struct msg_member {
    uint32_t rank, flags, share, most, ahead;
    uint64_t n_note;
};

/* The sync interval and the compression that the policy wants from now on. */
struct msg_sync {
    uint32_t steps; /* of the optimizer for each STEP; 0: it is not told */
    uint32_t bits, overlap; /* as in RELEASE */
};

struct msg_result {
    uint32_t flags;
    uint64_t from;
    uint64_t version, samples; /* of the run, as a checkpoint has them */
    int64_t held_ns;           /* the call has waited for those of others */
    uint64_t n_notes;
    struct msg_sync sync;
    struct msg_round round; /* for the next call */
    uint32_t n_members, n_tensors;
    struct rd members;
    const uint8_t *present; /* [n_tensors] */
};

/* The agent itself reports these bytes when its program has joined: the main
 * memory of its machine or container, and then a gradient in its own types. */
#define MSG_REPORT_MEMORY    0x10100u
#define MSG_REPORT_PUSH_SIZE 0x10101u
/* A report of the agent itself: the program's handler is about to get a signal
 * that usually ends a process.  `samples` is the number of that signal. */
#define MSG_REPORT_SIGNAL 0x10000u

struct msg_report {
    uint32_t kind; /* EBSP_REPORT_*, MSG_REPORT_SIGNAL */
    uint64_t samples;
    char text[WIRE_TEXT_CAP];
};

static inline uint64_t
msg_pad_note(uint64_t n_bytes)
{
    return n_bytes + -n_bytes % 4;
}

/* A sum that takes the place of early ones lies in a second vector.  Returns
 * the float at which that begins. */
uint64_t msg_get_second_vector(uint64_t n_floats);

bool msg_has_tensors(const struct msg_collect *m);

void msg_put_collect(struct buf *b, const struct msg_collect *m);
/* The caller appends the members, and then `present`. */
void msg_put_result(struct buf *b, const struct msg_result *m);
void msg_put_member(struct buf *b, const struct msg_member *m);
void msg_put_report(struct buf *b, const struct msg_report *m);

/* ERR_PROTO. */
int msg_get_collect(struct msg_collect *m, const void *p, size_t n,
                    struct err *err);
int msg_get_result(struct msg_result *m, const void *p, size_t n,
                   struct err *err);
/* Reads the next of the members of a RESULT. */
struct msg_member msg_get_member(struct rd *members);
int msg_get_report(struct msg_report *m, const void *p, size_t n,
                   struct err *err);

#endif
