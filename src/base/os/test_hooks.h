/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a test hold workers in a step, and state how long steps take.  Nothing
 * happens without the variables EBSP_TEST_* that tests/bats/hold.bash sets and
 * describes. */
#ifndef EBSP_BASE_OS_TEST_HOOKS_H
#define EBSP_BASE_OS_TEST_HOOKS_H

#include <stdbool.h>
#include <stdint.h>

#define TEST_HOLD_MS 10 /* after this time a held worker asks again */

/* Returns whether the worker has to keep back the result of this step, which
 * counts from 1.  The test and the coordinator can see the answer. */
bool test_hold_ask(uint32_t rank, uint64_t step);
bool test_hold_is_held(uint32_t rank);
void test_hold_end_all(void);

/* Returns the stated time of a push in microseconds, or 0 if there is none. */
double test_times_get_us(bool is_lockstep, uint32_t rank, uint64_t steps,
                         uint64_t samples);

#endif
