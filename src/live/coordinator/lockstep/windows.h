/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the members to the planner of windows (plugins/window). */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_WINDOWS_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_WINDOWS_H

#include <stdbool.h>
#include <stdint.h>

struct slot_window {
    bool is_allowed; /* the policy's last release lets the planner divide */
    /* These are set when its STEP comes, before the policy hears of it. */
    bool is_planned;
    double work;    /* its passes, in mini-batches of usual cost */
    uint32_t share; /* the mini-batches that it should hold; 0: unknown */
};

#endif
