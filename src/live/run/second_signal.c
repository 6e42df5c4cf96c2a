/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/second_signal.h"

#include "base/clock.h"

#include <signal.h>

#define ECHO_NS (NS_PER_S / 5) /* two signals within it count as one */

/* A scheduler sends the same signal to all processes of a job, and again when
 * its time is over; so only SIGINT forces there.  Elsewhere SIGUSR1 and
 * SIGUSR2 show that a scheduler is at work.  A signal to all processes also
 * arrives twice if a parent passes it on, as that of --supervise does. */
bool
second_signal_forces(int signum, int64_t after_ns, bool is_scheduled)
{
    return signum == SIGINT || (!is_scheduled && after_ns >= ECHO_NS);
}
