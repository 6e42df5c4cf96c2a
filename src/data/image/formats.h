/* SPDX-License-Identifier: Apache-2.0 */
/* What the formats share; for the files of src/data/image/. */
#ifndef EBSP_DATA_IMAGE_FORMATS_H
#define EBSP_DATA_IMAGE_FORMATS_H

#include "data/image/image.h"

/* One decoder: fills `to`, not yet turned.  *orientation is EXIF's and stays as
 * it is where the file does not say. */
typedef int image_decoder(struct image *to, const uint8_t *bytes, size_t n,
                          int least, const struct image_style *style,
                          int *orientation, struct err *err);
image_decoder image_decode_jpeg, image_decode_png, image_decode_webp;

/* Room for width * height pixels of so many bytes, unless that is too many. */
int image_alloc(struct image *m, uint32_t width, uint32_t height, int bytes,
                struct err *err);
/* RGBA becomes RGB on white, in place. */
void image_flatten(struct image *m);

/* 1 to 8 from an EXIF block (a TIFF file); 0: it does not say. */
int exif_orientation(const uint8_t *exif, size_t n);
/* Like exif_orientation, but the block may begin with JPEG's prefix. */
int exif_orientation_prefixed(const uint8_t *exif, size_t n);

#endif
