/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a program that works from one that hangs, from the outside.
 *
 * Processor time is no sign of work, because a wait for a GPU spins.  Nor is a
 * trickle of bytes in the background, where trackers and heartbeats go on while
 * the program hangs. */
#ifndef EBSP_HOSTS_LAUNCH_ACTIVITY_H
#define EBSP_HOSTS_LAUNCH_ACTIVITY_H

#include "hosts/launch/proc.h"

/* Begins as zeros, but for `worked_ns`. */
struct activity {
    struct proc_foreground foreground; /* the caller may narrow it */
    struct proc_work seen;             /* at the last sign of work */
    int64_t worked_ns; /* the time of that sign, or of the start */
    int64_t next_ns;   /* an earlier look would cost too much */
};

/* Returns whether these counts show work since the last sign of it. */
bool activity_judge(struct activity *a, struct proc_work now, int64_t now_ns);
/* This does so for the descendants of a guard. */
bool activity_look(struct activity *a, pid_t guard);

#endif
