/* SPDX-License-Identifier: Apache-2.0 */
/* Converts an image of the data set to the floats of a mini-batch, in one pass:
 * scale, normalize, crop, flip. */
#ifndef EBSP_DATA_SETS_AUGMENT_H
#define EBSP_DATA_SETS_AUGMENT_H

#include "data/sets/loader.h"

/* A place between two pixels of a row or column. */
struct between {
    int at, next;
    float weight; /* of the next one */
};

/* y = scale * x + offset per channel; bytes count as x / 255.  Without fused
 * multiply-add, so that all machines compute the same bits. */
struct pixel_map {
    int channels, height, width; /* for shape {K}: 1, 1, K */
    bool identity;               /* scale 1, offset 0 */
    float *scale, *offset;       /* one per channel */
    struct between *column;      /* of the part that is enlarged */
    float *row;
};
int pixel_map_init(struct pixel_map *m, const struct dataset *d,
                   const struct augment_config *a, struct err *err);
void pixel_map_release(struct pixel_map *m);

/* A part of one side of an image, in 1/65536 of the side. */
#define PART_ONE 65536
struct part {
    int first, n; /* n == 0: all of it */
};

/* Position of the crop: pixel (i, j) of the result is pixel (i + dy, j + dx) of
 * the image, zero outside; or the result is `down` and `across` of the image,
 * enlarged.  Then mirrored if flip. */
struct view {
    int dy, dx;
    bool flip;
    struct part down, across;
};
/* The random view of the sample with this key. */
struct view augment_draw(const struct augment_config *a, uint64_t key);

/* Converts one image, (C, H, W) of `type`, to floats. */
void pixel_map_image(const struct pixel_map *m, enum data_type type,
                     const void *image, const struct view *v, float *to);

#endif
