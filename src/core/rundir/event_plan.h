/* SPDX-License-Identifier: Apache-2.0 */
/* The event "plan": one input of the planner of windows, with the decisions
 * that it has led to.  A live run and its replay both reach the planner only
 * through plan_take. */
#ifndef EBSP_CORE_RUNDIR_EVENT_PLAN_H
#define EBSP_CORE_RUNDIR_EVENT_PLAN_H

#include "window/window.h"

struct err;
struct event;
struct events;

#define PLAN_TICK_NS 1000 /* all times of an input are multiples of this */

enum plan_kind {
    PLAN_NEW,
    PLAN_OPEN,
    PLAN_TELL,
    PLAN_PAUSE,
    PLAN_LOSE,
    PLAN_FORGET,
    PLAN_WAKE
};

/* The arguments of the planner's function of that name. */
struct plan_input {
    enum plan_kind kind;
    int64_t now_ns;
    uint32_t rank;
    uint32_t n; /* workers, members or passes */

    const struct window_member *member;
    uint32_t batches;
    int64_t exchange_ns;

    const struct ebsp_pass *pass;
    uint32_t flags;
    int64_t load_ns;
};

/* It begins as zeros. */
struct plan_state {
    struct window_planner *planner;         /* NULL before PLAN_NEW */
    const struct window_decision *decision; /* after the last input */
    uint32_t n_decisions;
};

/* Fails only for lack of memory. */
int plan_take(struct plan_state *s, const struct plan_input *in,
              struct err *err);
void plan_state_release(struct plan_state *s);

/* Writes the input that was taken last. */
void event_plan_write(const struct plan_state *s, const struct plan_input *in,
                      struct events *e, int64_t now_ns);
/* Takes the input of the event, and compares the decisions.  After an event of
 * a planner with another version, s->planner is NULL and nothing differs. */
int event_plan_repeat(struct plan_state *s, const struct event *e,
                      bool *differs, struct err *err);

#endif
