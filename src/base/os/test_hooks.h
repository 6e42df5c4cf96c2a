/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a test hold workers in a step, state how long steps take, and hasten the
 * limits of a worker that fails on purpose.  Nothing happens without the
 * variables EBSP_TEST_* that tests/bats/hold.bash and ebsp.bash describe. */
#ifndef EBSP_BASE_OS_TEST_HOOKS_H
#define EBSP_BASE_OS_TEST_HOOKS_H

#include <stdint.h>

#define TEST_HOLD_MS 10 /* after this time a held worker asks again */

/* Returns whether the worker has to keep back the result of this step, which
 * counts from 1.  The test and the coordinator can see the answer. */
bool test_hold_ask(uint32_t rank, uint64_t step);
bool test_hold_is_held(uint32_t rank);
void test_hold_end_all(void);

/* Returns whether a run has to begin with all workers, however late they are.
 */
bool test_start_needs_all(void);

enum test_lapse {
    TEST_SILENT, /* it sends nothing */
    TEST_STUCK   /* it sends heartbeats, but reads nothing or ends no step */
};

/* Returns how long a lapse of this process counts against its limit.  That is
 * 100 times as long if a test has declared it, so the limit can stay long. */
int64_t test_lapse_scale(enum test_lapse lapse, uint64_t pid, int64_t ns);
/* Declares a lapse of the calling process. */
void test_lapse_declare(enum test_lapse lapse);

/* Returns the stated time of a push in microseconds, or 0 if there is none. */
double test_times_get_us(bool is_lockstep, uint32_t rank, uint64_t steps,
                         uint64_t samples);

#endif
