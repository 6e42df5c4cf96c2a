/* SPDX-License-Identifier: Apache-2.0 */
/* PNG by libpng: every colour type becomes RGB, or RGBA and then RGB. */
#include "data/image/formats.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"

#include <setjmp.h>
#include <string.h>

#include <png.h>

#define MAX_CHUNK   8000000 /* bytes of a profile or text, expanded */
#define SIGNATURE   8       /* bytes before the first chunk */
#define CHUNK_FRAME 12      /* bytes of a chunk's length, name and checksum */

struct reader {
    png_structp png;
    png_infop info;
    const uint8_t *at, *end;
    const struct image_style *style;
    uint8_t **row;
    struct err *err;
};

[[noreturn]] static void
on_error(png_structp png, const char *why)
{
    const struct reader *r = png_get_error_ptr(png);

    err_set(r->err, ERR_CONFIG, "damaged PNG: %s", why);
    png_longjmp(png, 1);
}

static void
on_warning(png_structp png, const char *why)
{
    (void)png;
    (void)why;
}

static void
on_read(png_structp png, png_bytep to, size_t n)
{
    struct reader *r = png_get_io_ptr(png);

    if (n > (size_t)(r->end - r->at))
        png_error(png, "it ends too early");
    memcpy(to, r->at, n);
    r->at += n;
}

static void
find_orientation(const struct reader *r, int *orientation)
{
#ifdef PNG_eXIf_SUPPORTED
    png_uint_32 n;
    png_bytep exif;

    if (png_get_eXIf_1(r->png, r->info, &n, &exif) == PNG_INFO_eXIf)
        *orientation = exif_orientation(exif, n);
#endif
}

/* Looks for the chunk "eXIf" in the whole file. libpng would read on behind the
 * pixels only if all the rest is whole. */
static void
find_late_orientation(const uint8_t *bytes, size_t n, int *orientation)
{
    for (size_t at = SIGNATURE; n - at >= CHUNK_FRAME;) {
        size_t size = png_get_uint_32(bytes + at);

        if (size > n - at - CHUNK_FRAME)
            return;
        if (memcmp(bytes + at + 4, "eXIf", 4) == 0)
            *orientation = exif_orientation_prefixed(bytes + at + 8, size);
        at += CHUNK_FRAME + size;
    }
}

static uint8_t
to_byte(int v, struct image_range range)
{
    int span = range.high - range.low;

    v = v < range.low ? 0 : v > range.high ? span : v - range.low;
    return (uint8_t)((255 * v + span / 2) / span);
}

/* Values of 16 bits become bytes, in place. */
static void
narrow(struct image *m, int channels, struct image_range range)
{
    static const struct image_range full = {0, IMAGE_MAX_VALUE};
    size_t n = (size_t)m->width * (size_t)m->height;
    const uint8_t *from = m->rgb;
    uint8_t *to = m->rgb;

    m->is_deep = true;
    m->found = (struct image_range){IMAGE_MAX_VALUE, 0};
    for (; n > 0; n--, from += 2 * channels, to += channels) {
        int alpha = channels == 4 ? from[6] << 8 | from[7] : IMAGE_MAX_VALUE;

        for (int c = 0; c < 3; c++) {
            int v = from[2 * c] << 8 | from[2 * c + 1];

            if (alpha > 0 && v < m->found.low)
                m->found.low = v;
            if (alpha > 0 && v > m->found.high)
                m->found.high = v;
            to[c] = to_byte(v, range.high ? range : full);
        }
        if (channels == 4)
            to[3] = to_byte(alpha, full);
    }
}

static int
decode(struct reader *r, struct image *to, int *orientation)
{
    uint32_t width, height;
    size_t row_bytes;
    int channels, bytes;

    if (setjmp(png_jmpbuf(r->png)))
        return -1;
    png_set_read_fn(r->png, r, on_read);
    png_set_user_limits(r->png, INT32_MAX, INT32_MAX);
    png_set_chunk_malloc_max(r->png, MAX_CHUNK);
    png_read_info(r->png, r->info);
    find_orientation(r, orientation);
    png_set_expand(r->png);
    png_set_gray_to_rgb(r->png);
    (void)png_set_interlace_handling(r->png);
    png_read_update_info(r->png, r->info);
    width = png_get_image_width(r->png, r->info);
    height = png_get_image_height(r->png, r->info);
    channels = png_get_channels(r->png, r->info);
    row_bytes = png_get_rowbytes(r->png, r->info);
    bytes = png_get_bit_depth(r->png, r->info) / 8;
    if (image_alloc(to, width, height, channels * bytes, r->err) != 0)
        return -1;
    r->row = mem_alloc(height, sizeof *r->row);
    if (!r->row)
        return err_nomem(r->err);
    for (uint32_t y = 0; y < height; y++)
        r->row[y] = to->rgb + y * row_bytes;
    png_read_image(r->png, r->row);
    if (bytes == 2)
        narrow(to, channels, r->style->range);
    if (channels == 4)
        image_flatten(to);
    return 0;
}

int
image_decode_png(struct image *to, const uint8_t *bytes, size_t n, int least,
                 const struct image_style *style, int *orientation,
                 struct err *err)
{
    struct reader r = {
        .at = bytes, .end = bytes + n, .style = style, .err = err};
    int result = -1;

    (void)least;
    r.png =
        png_create_read_struct(PNG_LIBPNG_VER_STRING, &r, on_error, on_warning);
    r.info = r.png ? png_create_info_struct(r.png) : NULL;
    if (r.info)
        result = decode(&r, to, orientation);
    else
        err_nomem(err);
    if (result == 0 && !style->is_exif_strict)
        find_late_orientation(bytes, n, orientation);
    png_destroy_read_struct(&r.png, &r.info, NULL);
    mem_free(r.row);
    return result;
}

int
image_encode_png(const struct image *m, struct buf *to, struct err *err)
{
    png_image png = {.version = PNG_IMAGE_VERSION,
                     .width = (png_uint_32)m->width,
                     .height = (png_uint_32)m->height,
                     .format = PNG_FORMAT_RGB};
    png_alloc_size_t n = 0;
    char *bytes = NULL;
    int r = -1;

    if (png_image_write_get_memory_size(png, n, 0, m->rgb, 0, NULL) &&
        (bytes = mem_alloc(n, 1)) &&
        png_image_write_to_memory(&png, bytes, &n, 0, m->rgb, 0, NULL)) {
        buf_add(to, bytes, n);
        r = buf_ok(to, err);
    } else {
        err_nomem(err);
    }
    mem_free(bytes);
    png_image_free(&png);
    return r;
}
