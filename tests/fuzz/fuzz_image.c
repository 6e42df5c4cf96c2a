/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a photo; its first byte says what is to be made of it. */
#include "base/err.h"
#include "data/image/resize.h"

#include <stdlib.h>

#define SIDE 12

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t to[3 * SIDE * SIDE];
    struct image_size small = {.width = SIDE, .height = SIDE, .channels = 3};
    struct err err = ERR_INIT;
    struct image m;

    if (size == 0)
        return 0;
    if (data[0] & 1)
        small.fill = IMAGE_FIT;
    if (data[0] & 2)
        small.channels = 1;
    if (image_decode(&m, data + 1, size - 1, data[0] >> 2, &small.style,
                     &err) == 0) {
        if (m.width < 1 || m.height < 1 ||
            image_resize(&m, &small, to, &err) != 0)
            abort();
        image_release(&m);
    } else if (err.code != ERR_CONFIG || !*err.text) {
        abort();
    }
    return 0;
}
