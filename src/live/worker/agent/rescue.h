/* SPDX-License-Identifier: Apache-2.0 */
/* An agent that gives up its coordinator leaves the state of its program as a
 * checkpoint on its host (checkpoint/rescue.h).
 *
 * The workers of a host take turns, so that they need memory for one state
 * only.  In its turn the agent answers the program's calls itself, with
 * EBSP_RESULT_ABANDONED, until the program gives a state. */
#ifndef EBSP_LIVE_WORKER_AGENT_RESCUE_H
#define EBSP_LIVE_WORKER_AGENT_RESCUE_H

#include "base/err.h"
#include "base/json.h"
#include "net/io/loop.h"
#include "net/wire/msg_lockstep.h"

struct agent;
struct worker;

struct agent_rescue {
    json_t *record;            /* NULL: no checkpoint can be left */
    uint64_t version, samples; /* by the last result for it as a member */

    int64_t end_ns; /* the agent ends by then; 0: it has not given up */
    struct err why; /* it has given up */
    char *home, *folder;
    int home_fd; /* its lock is the turn; -1: none */
    bool has_turn;
    bool has_answered; /* a call of the program */
    uv_timer_t timer;
};

/* These are an entry of struct worker_frame, and engine.on_give_up. */
int agent_on_rescue(struct worker *w, const struct frame_head *h,
                    const void *body, struct err *err);
bool agent_rescue_begin(struct worker *w, const struct err *why);

/* The run has answered a call of the program.  `is_member` is true if the
 * result lists this worker. */
void agent_rescue_note_result(struct agent_rescue *r,
                              const struct msg_result *m, bool is_member);
/* Without a coordinator, SIGTERM and SIGINT make the agent give up at its next
 * heartbeat.  The first function is also for the loss of the connection. */
void agent_rescue_divert_signals(const struct agent *a, int64_t now_ns);
void agent_rescue_on_beat(struct agent *a, int64_t now_ns);
/* Answers a call of the program in the agent's turn, or ends the agent. */
void agent_rescue_answer(struct agent *a, const struct msg_collect *m,
                         const char *note);
void agent_rescue_release(struct agent_rescue *r);

#endif
