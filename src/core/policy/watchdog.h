/* SPDX-License-Identifier: Apache-2.0 */
/* Reports policies that do not return from a callback, or crash in one.
 *
 * A plugin is foreign code in this process.  Hosts mark when they are in one of
 * its callbacks, with only a few stores, as the simulator makes more than a
 * million calls per second.  watchdog_start creates a thread that checks the
 * mark, and handlers of the signals that a crash raises.  Without it the marks
 * have no effect.
 *
 * Work that ebsp does for a policy inside a callback (it moves gradients, or
 * trains in virtual time) counts neither as the policy's time nor as its
 * crash. */
#ifndef EBSP_CORE_POLICY_WATCHDOG_H
#define EBSP_CORE_POLICY_WATCHDOG_H

#include <stdint.h>

struct err;

/* Seconds, counted as checks that found the same callback, so time in which
 * this process was stopped does not count. */
struct watchdog_limits {
    unsigned warn_s; /* prints a warning on standard error */
    unsigned end_s;  /* prints another one and ends the process (ERR_POLICY) */
};
#define WATCHDOG_LIMITS                                                        \
    {                                                                          \
        .warn_s = 10, .end_s = 60                                              \
    }

/* Call it in the thread that makes all calls of hosts; further calls do
 * nothing.  Previous signal actions run after these. */
int watchdog_start(const struct watchdog_limits *limits, struct err *err);

/* ---- for hosts ----------------------------------------------------------- */

#define WATCHDOG_WORDS 5 /* for a policy's name, padded with zeros */

struct watchdog_name {
    uint64_t word[WATCHDOG_WORDS];
};

void watchdog_set_name(struct watchdog_name *to, const char *name);
/* `callback`: constant text ("PUSH"); worker: its number or EBSP_NO_WORKER. */
void watchdog_enter(const struct watchdog_name *name, const char *callback,
                    uint32_t worker);
/* The callback has returned, or has called the host ... */
void watchdog_leave(void);
/* ... which returns to it. */
void watchdog_return(void);

#endif
