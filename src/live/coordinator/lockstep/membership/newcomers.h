/* SPDX-License-Identifier: Apache-2.0 */
/* Workers in lockstep that are no members cost the members no time.
 *   admission.c    keeps out those whose links cannot pay
 *   preparation.c  lets them catch up with the data before they enter
 *   probation.c    lets go of those that take too long to their first step
 *   lateness.c     leaves members behind that are late outside of their steps
 *   parting.c      ends a training without those that would hold it up */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_MEMBERSHIP_NEWCOMERS_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_MEMBERSHIP_NEWCOMERS_H

#include "base/adaptive_timeout.h"
#include "live/coordinator/ops.h"

/* This is cleared when the worker becomes a member. */
struct slot_newcomer {
    uint64_t judged_at;  /* 1 + n_calls of the run at that time; 0: never */
    int64_t measured_ns; /* when its link began to be measured; 0: not yet */
    int64_t interval_ns; /* between two measurements; 0: it was not refused */
    bool is_preparing;   /* it has made a call with EBSP_COLLECT_PREPARES */
    bool is_place_asked; /* the lead has heard of its present call */
    bool is_expected;    /* see preparation_expect */
    bool has_place;      /* the note of the last STEP has it, for that reason */
    uint64_t asked_steps; /* of the optimizer, when it made that call */
    double seen_state_s;  /* at the rate of a transfer that was given up */
    bool is_doubted; /* while admission_judge_first runs: it may be dismissed */

    /* These are for its probation. */
    int64_t paid_ns;   /* when its state last came fast enough; 0: not yet */
    double paid_bytes; /* that were sent until then */
    int64_t flow_ns; /* when its first sum was seen to travel; 0: it was not */
    double hopeless_rate;   /* of that sum, if it cannot pay; or 0 */
    bool has_only_received; /* in its first step; it then has a second */
};

/* This is for lateness.c. */
struct slot_lateness {
    bool has_begun;  /* see EBSP_COLLECT_BEGINS */
    int n_in_row;    /* times that it was left behind, soon after each other */
    double replay_s; /* between its last two calls to enter */

    /* These are of the last of those times. */
    uint64_t n_steps;   /* that it has made since */
    uint64_t share;     /* that it had, and gets when it returns */
    int64_t missed_ns;  /* when the lead made that call; 0 once it is back */
    int64_t entered_ns; /* when it got its state; -1 while it waits for that */
    double late_s;      /* how long the members would have waited */
    double return_s;    /* how long its return has held them up */
    double telling_s;   /* a longer absence of the lead foretells the same */
};

struct run_newcomers {
    struct adaptive_timeout steps; /* of the optimizer, with so many members: */
    uint32_t n_members;
    double step_samples;
    bool wants_place; /* results have EBSP_RESULT_WANTS_PLACE */
    int64_t began_ns; /* of a training other than the first */
};

/* admission.c */
/* All members have made a STEP. */
void admission_count_step(struct coordinator *co);
/* Judges a worker that waits to enter; it is cheap if nothing has changed. */
void admission_judge(struct worker_slot *w);
/* Dismisses first members that the others had better begin without. */
void admission_judge_first(struct coordinator *co, bool has_state);
/* May this worker, which is no member, have the state now? */
bool admission_allows(const struct worker_slot *w);
/* True if the members cannot train without a further worker. */
bool admission_is_urgent(const struct coordinator *co);
/* The seconds of a state on the worker's own link; 0 if that is not known. */
double admission_time_state(const struct worker_slot *w);
/* The seconds of a state that the coordinator holds; infinite if not known. */
double admission_time_checkpoint(const struct worker_slot *w);
/* The seconds that the members need for a step, and for the rest of their
 * training. */
double admission_time_step(const struct coordinator *co);
double admission_time_rest(const struct coordinator *co);
/* Can the others go on without this member, and may they? */
bool admission_may_let_go(const struct worker_slot *w);
/* These ask that for a member that will catch up at once, and for the start of
 * a run with no other worker than this. */
bool admission_may_leave_behind(const struct worker_slot *w);
bool admission_may_begin_with(const struct worker_slot *w);
/* The rate that an exchange of so many seconds shows, if no speed of this new
 * member could make up for it; otherwise 0. */
double admission_judge_exchange(const struct worker_slot *w, double seconds);
/* Writes the rate of a link on which an exchange takes seconds, and longer than
 * the lead computes.  Returns false for any other link. */
bool admission_blame_link(const struct worker_slot *w, char to[32]);
/* Sets the pause of a member that is about to be refused, after which its link
 * is measured again. */
void admission_put_off(struct worker_slot *w);

/* probation.c */
/* All members have made a STEP.  This comes before admission_count_step. */
void probation_count_step(struct coordinator *co);
void probation_check(struct coordinator *co);

/* lateness.c */
void lateness_note_call(struct worker_slot *w);
void lateness_check(struct coordinator *co);
bool lateness_allows_start(const struct coordinator *co);

/* preparation.c */
/* The worker will soon ask where the members are.  The lead tells that from now
 * on, so that the answer can come at once. */
void preparation_expect(struct worker_slot *w);
void preparation_note_call(struct worker_slot *w);
/* True if the worker's ENTER is only a question. */
bool preparation_only_asks(const struct worker_slot *w);
/* All members have made a STEP.  Answers the calls that have waited for it. */
void preparation_count_step(struct coordinator *co);

/* parting.c */
/* A training ends.  Does this worker, which waits to enter, get the state? */
bool parting_gives_state(const struct worker_slot *w);
/* Answers that question without a warning. */
bool parting_is_state_quick(const struct worker_slot *w);
/* Do the members still wait for this worker, which was none at the end of their
 * training, after they have done so since that time? */
bool parting_awaits(const struct worker_slot *w, int64_t since_ns);
/* True for an ENTER that has crossed the STOP of a worker without the model. */
bool parting_ignores_call(const struct worker_slot *w);

#endif
