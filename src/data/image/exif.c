/* SPDX-License-Identifier: Apache-2.0 */
/* How a camera was held: tag 274 of the first directory of an EXIF block. */
#include "data/image/formats.h"

#include <string.h>

#define TAG_ORIENTATION 0x0112
#define TYPE_SHORT      3
#define ENTRY_BYTES     12

/* The number of n bytes at `at`; both orders of bytes are in use. */
static uint32_t
number(const uint8_t *at, int n, bool big_endian)
{
    uint32_t v = 0;

    for (int i = 0; i < n; i++)
        v = v << 8 | at[big_endian ? i : n - 1 - i];
    return v;
}

int
exif_orientation(const uint8_t *exif, size_t n)
{
    bool big = n > 0 && exif[0] == 'M';
    size_t at, entries;

    if (n < 8 || (memcmp(exif, "II*\0", 4) != 0 && memcmp(exif, "MM\0*", 4)))
        return 0;
    at = number(exif + 4, 4, big);
    if (at > n - 2)
        return 0;
    entries = number(exif + at, 2, big);
    at += 2;
    for (; entries > 0 && n - at >= ENTRY_BYTES; entries--, at += ENTRY_BYTES) {
        const uint8_t *entry = exif + at;
        uint32_t v = number(entry + 8, 2, big);

        if (number(entry, 2, big) == TAG_ORIENTATION)
            return number(entry + 2, 2, big) == TYPE_SHORT && v <= 8 ? (int)v
                                                                     : 0;
    }
    return 0;
}

int
exif_orientation_prefixed(const uint8_t *exif, size_t n)
{
    static const char prefix[6] = "Exif\0";
    size_t skip = n >= sizeof prefix && !memcmp(exif, prefix, sizeof prefix)
                      ? sizeof prefix
                      : 0;

    return exif_orientation(exif + skip, n - skip);
}
