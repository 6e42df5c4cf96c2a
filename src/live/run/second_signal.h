/* SPDX-License-Identifier: Apache-2.0 */
/* The first signal ends a run with a checkpoint, and a user's second one ends
 * it at once.  But not every second signal comes from a user. */
#ifndef EBSP_LIVE_RUN_SECOND_SIGNAL_H
#define EBSP_LIVE_RUN_SECOND_SIGNAL_H

#include <stdint.h>

/* Does this signal force the end?  It has come after_ns after the first.
 * is_scheduled: the run is in an allocation of Slurm, or the first signal was
 * a scheduler's warning. */
bool second_signal_forces(int signum, int64_t after_ns, bool is_scheduled);

#endif
