/* SPDX-License-Identifier: Apache-2.0 */
/* WebP by libwebp. */
#include "data/image/formats.h"

#include "base/err.h"

#include <string.h>

#include <webp/decode.h>

#define RIFF_HEAD  12
#define CHUNK_HEAD 8

/* The chunk "EXIF" of the RIFF file. */
static void
find_orientation(const uint8_t *bytes, size_t n, bool is_strict,
                 int *orientation)
{
    size_t at = RIFF_HEAD;

    while (at < n && n - at >= CHUNK_HEAD) {
        const uint8_t *chunk = bytes + at;
        size_t size = chunk[4] | (size_t)chunk[5] << 8 |
                      (size_t)chunk[6] << 16 | (size_t)chunk[7] << 24;

        at += CHUNK_HEAD;
        if (size > n - at)
            return;
        if (memcmp(chunk, "EXIF", 4) == 0)
            *orientation =
                (is_strict ? exif_orientation : exif_orientation_prefixed)(
                    chunk + CHUNK_HEAD, size);
        at += size + size % 2;
    }
}

int
image_decode_webp(struct image *to, const uint8_t *bytes, size_t n, int least,
                  const struct image_style *style, int *orientation,
                  struct err *err)
{
    WebPBitstreamFeatures about;
    const uint8_t *done;
    size_t row;

    (void)least;
    if (WebPGetFeatures(bytes, n, &about) != VP8_STATUS_OK)
        return err_set(err, ERR_CONFIG, "damaged WebP");
    if (about.has_animation)
        return err_set(err, ERR_CONFIG,
                       "an animated WebP: save one of its pictures");
    if (image_alloc(to, (uint32_t)about.width, (uint32_t)about.height,
                    about.has_alpha ? 4 : 3, err) != 0)
        return -1;
    find_orientation(bytes, n, style->is_exif_strict, orientation);
    row = (size_t)about.width * (about.has_alpha ? 4 : 3);
    done = about.has_alpha
               ? WebPDecodeRGBAInto(bytes, n, to->rgb,
                                    row * (size_t)about.height, (int)row)
               : WebPDecodeRGBInto(bytes, n, to->rgb,
                                   row * (size_t)about.height, (int)row);
    if (!done)
        return err_set(err, ERR_CONFIG, "damaged WebP: it ends too early");
    if (about.has_alpha)
        image_flatten(to);
    return 0;
}
