/* SPDX-License-Identifier: Apache-2.0 */
/* One photo becomes a sample, in training as in prediction. */
#ifndef EBSP_DATA_SETS_PHOTO_H
#define EBSP_DATA_SETS_PHOTO_H

#include "base/json.h"
#include "data/image/resize.h"

/* First in a table of keys that has those of photo_size. */
#define PHOTO_KEYS "size", "resize", "channels", "range", "rules"

/* Reads these keys: of the "data" of a job, or of the encoding
 * that a model file keeps. */
int photo_size(struct image_size *to, const struct jcur *keys, struct err *err);
/* Adds them to an encoding; -1: out of memory. */
int photo_describe(const struct image_size *size, json_t *encoding);

/* Writes channels * height * width bytes. */
int photo_read(const char *path, const struct image_size *size, uint8_t *to,
               struct err *err);
/* Reads a photo like photo_read, and sets *found to the range of its values if
 * it has 16 bits.  Other photos leave *found unchanged. */
int photo_read_range(const char *path, const struct image_size *size,
                     uint8_t *to, struct image_range *found, struct err *err);

#endif
