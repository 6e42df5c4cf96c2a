/* SPDX-License-Identifier: Apache-2.0 */
/* Beside other work nothing is sure to happen before a time limit.  A test that
 * asserts it belongs into TIMED_UNIT_TESTS, which `make check-alone` runs
 * again. */
#ifndef EBSP_ALONE_H
#define EBSP_ALONE_H

#include <stdlib.h>

static inline bool
is_alone(void)
{
    return getenv("EBSP_TEST_ALONE") != NULL;
}

#endif
