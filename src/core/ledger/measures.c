/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/measures.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define EXACT_UPDATES 10000
#define LATER_DIGITS  4

int
measures_count_digits(uint64_t version)
{
    return version < EXACT_UPDATES ? DBL_DECIMAL_DIG : LATER_DIGITS;
}

double
measures_round(double value, uint64_t version)
{
    char text[32];

    if (version < EXACT_UPDATES || !isfinite(value))
        return value;
    snprintf(text, sizeof text, "%.*g", LATER_DIGITS, value);
    return strtod(text, NULL);
}
