/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the members to the planner of windows (plugins/window).  The first
 * PASSES opens a window for all members, and the result of any call but a PLAIN
 * one ends it.  A program that tells of another window meanwhile, or that is no
 * member, is granted nothing. */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_WINDOWS_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_CALLS_WINDOWS_H

#include "base/adaptive_timeout.h"
#include "core/rundir/event_plan.h"
#include "live/coordinator/ops.h"
#include "net/wire/msg_windows.h"

/* A member's part in the open window. */
struct window_part {
    bool is_in;
    bool is_paused, is_closed;
    uint64_t serial;    /* 0: it has not told of this window */
    uint32_t n_in_hand; /* mini-batches that it is to compute */
};

/* It belongs to one connection. */
struct slot_window {
    bool is_allowed; /* the policy's last release lets the planner divide */
    /* These are set when its STEP comes, before the policy hears of it. */
    bool is_planned;
    double work;    /* its passes, in mini-batches of usual cost */
    uint32_t share; /* as window_get_share; 0: unknown */

    struct window_part part;
    bool is_known;         /* to the planner */
    struct msg_grant sent; /* the last one; serial 0: none */
    struct adaptive_timeout round_trips;
    bool lacks_memory;  /* for its last pass */
    bool has_new_limit; /* and no smaller mini-batch had failed before */

    struct {
        struct scripted_news *first; /* that the planner has not heard yet */
        int64_t began_ns;            /* its pass under way */
    } scripted;
};

struct run_windows {
    struct plan_state plan;
    struct alarm *alarm; /* NULL: no window has been planned */
    int64_t now_ns;      /* the planner's clock */
    bool is_scripted;    /* a test states the times of passes */
    int64_t transfer_ns; /* of the sum before the last window */
    uint64_t window;     /* the programs' number of the open one */
    uint32_t batches;
    struct {
        uint32_t in_hand_of; /* a rank plus 1; 0: nobody */
        bool is_told;        /* since it was last granted */
    } batch[EBSP_MAX_PLANNED];
};

/* Should a result have EBSP_RESULT_PLANS? */
bool windows_are_planned(const struct coordinator *co);
int windows_on_passes(struct worker_slot *w, const struct frame_head *h,
                      const void *body, struct err *err);
/* The worker has made a collective call. */
void windows_note_call(struct worker_slot *w);
/* Does the member have nothing to do until the planner decides? */
bool windows_is_waiting(const struct worker_slot *w);
/* Takes a worker out of the open window after its call. */
void windows_leave(struct worker_slot *w);
/* The worker is lost, cut off or removed. */
void windows_lose(struct worker_slot *w);
/* Ends the open window, if there is one. */
void windows_end(struct coordinator *co);
/* Also forgets all that the planner has learned. */
void windows_reset(struct coordinator *co);

/* Gives the planner an input, and sends its decisions. */
void windows_plan(struct coordinator *co, struct plan_input in);

/* windows_scripted.c */
/* Keeps a copy of a PLAN_TELL until its stated time has come. */
int windows_script_tell(struct worker_slot *w, const struct plan_input *in,
                        uint32_t slowness, struct err *err);
/* Gives the planner at once what is kept of this member. */
void windows_script_flush(struct worker_slot *w);
/* Moves the planner's clock as far as the members' news allow. */
void windows_script_advance(struct coordinator *co);

#endif
