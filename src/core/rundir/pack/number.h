/* SPDX-License-Identifier: Apache-2.0 */
/* Takes decimal numbers out of a text, and writes them back the same. */
#ifndef EBSP_CORE_RUNDIR_PACK_NUMBER_H
#define EBSP_CORE_RUNDIR_PACK_NUMBER_H

#include <stdint.h>

/* Without sign and exponent, which stay in the text: 0.025 is 25 and 3. */
struct pack_number {
    uint64_t digits;
    uint8_t places; /* behind the point */
};

/* Room for a text that is being decoded. */
struct pack_text {
    char *at, *end;
};

/* Reads as much of the number at p as pack_put_number writes back the same,
 * and returns its end.  What is left of it is the next number.  *p must be a
 * digit. */
const char *pack_scan_number(const char *p, const char *end,
                             struct pack_number *x);
/* False if there is no room, or if no text gives this number. */
bool pack_put_number(struct pack_text *to, struct pack_number x);

#endif
