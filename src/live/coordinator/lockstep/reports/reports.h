/* SPDX-License-Identifier: Apache-2.0 */
/* What a run in lockstep tells its user.
 *   advice.c   what the user could change in the script
 *   verdict.c  whether the run trains what its script trains alone
 *   needs.c    the main memory that lockstep adds
 *   rests.c    why workers have rested
 *   gain.c     what the run gains over its fastest worker alone */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_REPORTS_REPORTS_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_REPORTS_REPORTS_H

#include "live/coordinator/ops.h"

struct memory_need;
struct msg_report;

/* advice.c */
/* All members have made a STEP. */
void advice_count_step(struct coordinator *co);

/* verdict.c */
/* Takes a report if it is about the verdict. */
void lockstep_judge_report(struct coordinator *co, const struct msg_report *m);
/* Notes a cut, local steps and compression in a STEP that all have made. */
void lockstep_judge_step(struct coordinator *co);
/* Completes the verdict and the gain at the end of the training. */
void lockstep_conclude(struct coordinator *co);

/* rests.c */
/* The arguments are those of slot_leave_out.  Without `why` the policy has
 * chosen this rest. */
void lockstep_note_rest(struct worker_slot *w, const char *why,
                        const char *remedy);
#define REST_FOR_LINK    "its link is too slow"
#define REST_LINK_REMEDY "try -p auto, or more samples in a step"
/* Explains the policy's choices, by the steps at the end of the training. */
void lockstep_explain_rests(struct coordinator *co);

/* needs.c */
/* The size of the lead's state with its values, as far as it is known. */
uint64_t lockstep_get_state_bytes(const struct coordinator *co);
void lockstep_add_need(const struct coordinator *co, struct memory_need *n);

/* gain.c */
/* The worker has waited from its call until then. */
void lockstep_count_wait(struct worker_slot *w, int64_t until_ns);
/* True once the trial of "ebsp check" has warmed up. */
bool lockstep_wants_solos(const struct coordinator *co);
/* Counts the time before the first ENTER of worker 0, if this is that call. */
void lockstep_count_join(const struct worker_slot *w);
/* Counts the times of a call that all members have made. */
void lockstep_count_gain(struct coordinator *co);
/* Is called often.  The time of an outage is no part of a member's time. */
void lockstep_count_silence(struct coordinator *co);
void lockstep_log_gain(struct coordinator *co);

#endif
