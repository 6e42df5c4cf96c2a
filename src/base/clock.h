/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_BASE_CLOCK_H
#define EBSP_BASE_CLOCK_H

#include <stdint.h>

#define NS_PER_S INT64_C(1000000000)

static inline double
clock_seconds(int64_t ns)
{
    return (double)ns / (double)NS_PER_S;
}

/* Monotonic time in nanoseconds; only differences have a meaning. */
int64_t clock_now_ns(void);
/* Like clock_now_ns, but includes the time while the machine is suspended. */
int64_t clock_boot_ns(void);
/* CLOCK_REALTIME in nanoseconds, comparable between machines. */
int64_t clock_real_ns(void);
/* Converts the monotonic time t_ns to Unix time in seconds. */
double clock_unix(int64_t t_ns);
/* CLOCK_REALTIME as "2026-01-31T12:00:00Z". */
void clock_iso(char to[32]);
/* CLOCK_REALTIME in a form for file names: "20260131-120000". */
void clock_stamp(char to[32]);
/* Sleeps until the monotonic time t_ns. */
void clock_sleep_until(int64_t t_ns);
/* Returns a fixed time limit, in any unit, unchanged.  A test that must outlast
 * the limit sets EBSP_TEST_SECOND=MS, which makes each second that short. */
int64_t clock_limit(int64_t limit);
/* Does so for a pause between two tries.  EBSP_TEST_PAUSE=MS shortens only
 * these, so that a slow machine runs into no limit. */
int64_t clock_pause(int64_t pause);

#endif
