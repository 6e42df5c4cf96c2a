/* SPDX-License-Identifier: Apache-2.0 */
/* The collective calls of the members, and what the policy sees of them.
 * Functions without a comment are entries of the engine.
 *   calls.c    completes a call, or deals with calls that differ
 *   shares.c   steps as pushes for the policy; shares and their limits
 *   windows.h  offers and grants of whole mini-batches
 *   sum.c      who adds up the pushes
 *   hiding.h   whether sums ahead of the calls are worth their cost
 *   trials.h   whose trial of speeds is under way
 *   results.c  sends results */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_CALLS_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_CALLS_H

#include "live/coordinator/engine.h"
#include "live/coordinator/lockstep/calls/hiding.h"
#include "live/coordinator/lockstep/calls/trials.h"
#include "live/coordinator/lockstep/calls/windows.h"
#include "net/wire/msg_lockstep.h"

struct blob;

/* Notes of programs, which live until the last frame with them is sent. */
struct notes {
    unsigned refs;
    char *bytes; /* padded as in a frame */
    size_t n;
};

/* A result, as far as it is the same for all who get it. */
struct result {
    uint32_t flags;   /* EBSP_RESULT_*, MSG_RESULT_* */
    bool has_members; /* else it says nothing about them */
    bool has_sum;
    /* Those of the members, or one note in a result without members; or NULL.
     */
    struct notes *notes;
    struct blob *blob; /* of EBSP_RESULT_STATE and EBSP_RESULT_TAKES_LEAD */
};

/* calls.c */
/* Takes a call that has arrived with its tensors and its note. */
void lockstep_take_call(struct worker_slot *w);
/* Does all that is due: completes the call that all members have made, and
 * answers workers that want to enter. */
void lockstep_advance(struct coordinator *co);

/* shares.c */
/* Each call tells the times of the calls since the last STEP. */
void lockstep_count_times(struct worker_slot *w);
/* The time of the transfers that the worker's STEP tells of. */
int64_t lockstep_get_transfer(const struct worker_slot *w);
/* Tells the policy of the worker's STEP. */
void lockstep_push(struct worker_slot *w);
/* All members have made a STEP.  Fails the run if it cannot go on so. */
void lockstep_check_step(struct coordinator *co);
/* ERR_CONFIG if the limits of all workers leave no room for the mini-batch. */
int lockstep_check_room(const struct coordinator *co, uint64_t total,
                        struct err *err);
/* Fails the run with that error, after a last checkpoint. */
void lockstep_require_room(struct coordinator *co, uint64_t total);
/* The longest sync interval and overlap, and the fewest bits, that the policy
 * wants for any member. */
struct msg_sync lockstep_get_sync(const struct coordinator *co);
uint32_t lockstep_get_share(const struct worker_slot *w, uint32_t n_members);
/* The worker's program had no memory for a share of so many samples. */
void lockstep_limit_share(struct worker_slot *w, uint64_t samples);
int lockstep_take(struct worker_slot *w, const struct policy_host_release *how,
                  bool *none, struct err *err);
void lockstep_describe_push(const struct worker_slot *w, struct events *e);
double lockstep_get_last_share(const struct worker_slot *w);
/* What its STEP has computed of a planned window, in mini-batches of the usual
 * cost; 0: nothing, or the window was not planned. */
double lockstep_count_work(const struct worker_slot *w);
void lockstep_amend_push(const struct worker_slot *w,
                         struct policy_host_push *push);

/* sum.c */
int lockstep_open_sum(struct coordinator *co, struct err *err);
void lockstep_close_sum(struct coordinator *co); /* but keeps its memory */
/* All members have called.  True while the hosts are still adding up. */
bool lockstep_awaits_sum(struct coordinator *co);
/* Says in the result of a call that is no state what its sum is. */
void lockstep_sum(struct coordinator *co, struct result *r);
/* All members have made a STEP.  Decides about EBSP_RESULT_FEW_PARTS. */
void lockstep_plan_hiding(struct coordinator *co);

/* results.c */
/* Does the worker read sums in shared memory? */
bool lockstep_shares_sum(const struct worker_slot *w);
/* Returns n bytes of zeros with one reference, or NULL. */
struct notes *notes_new(size_t n);
struct notes *notes_ref(struct notes *x); /* NULL is fine for both */
void notes_unref(struct notes *x);
/* Joins the notes of the members' call.  -1: out of memory. */
int lockstep_join_notes(const struct coordinator *co, struct notes **all);
/* Sends the result of the worker's call.  The caller then ends the call. */
void lockstep_send(struct worker_slot *w, const struct result *r);
/* Sends the result that has waited until the worker has its state. */
void lockstep_send_held(struct worker_slot *w);
/* Takes that result back instead, so that the call stands again. */
void lockstep_reopen_call(struct worker_slot *w);
void lockstep_end_call(struct worker_slot *w);
/* These send a result that has only flags, or the reason why the call fails,
 * and end the call. */
void lockstep_answer(struct worker_slot *w, uint32_t flags);
void lockstep_refuse(struct worker_slot *w, const char *why);
/* Sends `r` to all members and ends their calls.  Newcomers get `state`. */
void lockstep_answer_members(struct coordinator *co, const struct result *r,
                             const struct result *state);
/* Forgets what was being sent, and the call. */
void lockstep_clear_slot(struct worker_slot *w);

#endif
