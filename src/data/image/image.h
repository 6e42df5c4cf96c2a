/* SPDX-License-Identifier: Apache-2.0 */
/* Photos as users have them: JPEG, PNG and WebP, whatever the file is called.
 * The only door to the libraries that decode them.
 *
 * The bytes are a stranger's: size, memory and time are limited. */
#ifndef EBSP_DATA_IMAGE_IMAGE_H
#define EBSP_DATA_IMAGE_IMAGE_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

/* 134 million; three bytes each. */
#define IMAGE_MAX_PIXELS ((int64_t)1 << 27)

/* Values of 16 bits, from `low` to `high`. */
struct image_range {
    int low, high;
};
#define IMAGE_MAX_VALUE 65535

struct image {
    int width, height;
    uint8_t *rgb;             /* row after row, no gaps */
    bool is_deep;             /* the file has 16 bits for each value */
    struct image_range found; /* of the visible pixels of such a file */
};

/* How the values of a file become pixels. All zero is the usual way. */
struct image_style {
    /* The values of 16 bits that become 0 and 255. high = 0: the full range. */
    struct image_range range;
    /* Ignores EXIF where its format does not allow it: behind the pixels of a
     * PNG, or with the prefix of JPEG. */
    bool is_exif_strict;
};

/* The picture as people see it: turned as EXIF says, what is transparent on
 * white.  It may come smaller than it is, with no side below `least`, where
 * that is faster.  ERR_CONFIG: what is wrong with it, without a file's name. */
int image_decode(struct image *to, const void *bytes, size_t n, int least,
                 const struct image_style *style, struct err *err);
void image_release(struct image *m);
/* Appends it as a PNG file. */
int image_encode_png(const struct image *m, struct buf *to, struct err *err);

/* Does a file that begins so hold a picture, also of a format that
 * image_decode only knows by name?  IMAGE_HEAD bytes tell, fewer are fine. */
#define IMAGE_HEAD 16
bool image_is_one(const void *head, size_t n);

#endif
