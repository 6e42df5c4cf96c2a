/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/pack/number.h"

#include <stddef.h>

#define MOST_PLACES 40                            /* behind the point */
#define MOST_DIGITS UINT64_C(1000000000000000000) /* as a number, exclusive */

static bool
is_digit(const char *p, const char *end)
{
    return p < end && *p >= '0' && *p <= '9';
}

const char *
pack_scan_number(const char *p, const char *end, struct pack_number *x)
{
    *x = (struct pack_number){.digits = (uint64_t)(*p++ - '0')};
    while (x->digits > 0 && x->digits < MOST_DIGITS / 10 && is_digit(p, end))
        x->digits = 10 * x->digits + (uint64_t)(*p++ - '0');
    if (p == end || *p != '.' || !is_digit(p + 1, end) ||
        x->digits >= MOST_DIGITS / 10)
        return p;
    for (p++; x->places < MOST_PLACES && x->digits < MOST_DIGITS / 10 &&
              is_digit(p, end);
         x->places++)
        x->digits = 10 * x->digits + (uint64_t)(*p++ - '0');
    return p;
}

bool
pack_put_number(struct pack_text *to, struct pack_number x)
{
    char backwards[MOST_PLACES + 24];
    size_t n = 0;

    if (x.places > MOST_PLACES)
        return false;
    do {
        backwards[n++] = (char)('0' + x.digits % 10);
        x.digits /= 10;
        if (n == x.places)
            backwards[n++] = '.';
    } while (x.digits > 0 || (x.places > 0 && n <= x.places + 1u));
    if (n > (size_t)(to->end - to->at))
        return false;
    while (n > 0)
        *to->at++ = backwards[--n];
    return true;
}
