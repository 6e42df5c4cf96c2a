/* SPDX-License-Identifier: Apache-2.0 */
/* Divides the time of a program in lockstep into its work and its collective
 * calls.  The program may go on working while a call is under way; that part of
 * the call is hidden. */
#ifndef EBSP_LIVE_WORKER_AGENT_CALL_TIMES_H
#define EBSP_LIVE_WORKER_AGENT_CALL_TIMES_H

#include "live/worker/emulator.h"
#include "net/wire/msg_lockstep.h"

struct job;

struct call_times {
    /* These are moments of the last call. */
    int64_t called_ns;
    int64_t sent_ns;  /* later than called_ns if a slow machine is emulated */
    int64_t first_ns; /* when its answer began to arrive; 0: not yet */
    int64_t answered_ns;
    struct work_times last; /* its parts */
    double stretch; /* the emulation has multiplied the work before it by this
                     */

    bool is_in_pass;    /* see EBSP_COLLECT_IN_PASS */
    int64_t in_pass_ns; /* in such calls, until the program tells their cost */

    /* These are sums since the last STEP. */
    struct work_times calls;
    int64_t busy_ns; /* in the program */
    int64_t idle_ns; /* the part of that in which it has waited for grants */
    int64_t emulated_ns; /* the part in passes that were emulated one by one */
    double unslowed_ns;  /* their time without the emulated slowness */
    int64_t meeting_ns;  /* the part that only calls within passes need */
    /* The emulated machine has worked so much longer during calls than the
     * program has. */
    int64_t lead_ns;
};

/* The program makes a call.  It has worked for ahead_ns after its last call,
 * before it asked for the result.  `total` has the times of the whole run. */
void call_times_begin(struct call_times *t, int64_t ahead_ns,
                      struct work_times *total);
/* Divides the work before a STEP into m->times and m->away_ns, and returns it
 * for the emulator, without iteration and without what is emulated already. */
struct emulator_order call_times_begin_step(struct call_times *t,
                                            struct msg_collect *m,
                                            const struct job *j);
/* Returns the work of the step up to a call with EBSP_COLLECT_IN_PASS. */
struct emulator_order call_times_begin_in_pass(struct call_times *t,
                                               const struct msg_collect *m,
                                               const struct job *j);
/* The emulated machine has come to that call, too. */
void call_times_send_in_pass(struct call_times *t);
/* Returns the size of a STEP for the emulator: 1 if the worker has computed an
 * equal share of each mini-batch. */
double call_times_get_size(const struct msg_collect *m, const struct job *j);
/* The emulated machine has done that work, too.  Completes m->times. */
void call_times_send_step(struct call_times *t, const struct emulator_order *o,
                          struct msg_collect *m, struct work_times *total);
/* The result has arrived, after the coordinator has held the call for held_ns.
 * Returns the rest of the call's time. */
int64_t call_times_take_result(struct call_times *t, int64_t held_ns,
                               struct work_times *total);
/* The program has its answer.  With `is_entry` its earlier work is forgotten.
 */
void call_times_end(struct call_times *t, bool is_entry);

#endif
