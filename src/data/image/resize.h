/* SPDX-License-Identifier: Apache-2.0 */
/* Pictures of any size become samples of one size.  Whole numbers only: the
 * same bits on every machine. */
#ifndef EBSP_DATA_IMAGE_RESIZE_H
#define EBSP_DATA_IMAGE_RESIZE_H

#include "data/image/image.h"

enum image_fill {
    IMAGE_CROP, /* what sticks out on two sides is cut off */
    IMAGE_FIT   /* all is seen, between black borders */
};

struct image_size {
    int width, height;
    int channels; /* 3: red, green, blue; 1: grey */
    enum image_fill fill;
    struct image_style style; /* for image_decode */
};

/* Writes channels * height * width bytes.  A smaller picture is the mean of
 * what a pixel covers, a larger one is interpolated. */
int image_resize(const struct image *m, const struct image_size *size,
                 uint8_t *to, struct err *err);

#endif
