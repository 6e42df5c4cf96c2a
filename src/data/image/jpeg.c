/* SPDX-License-Identifier: Apache-2.0 */
/* JPEG by libjpeg-turbo, whose result is the same on every processor. */
#include "data/image/formats.h"

#include "base/err.h"

#include <setjmp.h>
#include <stdio.h>
#include <string.h>

#include <jpeglib.h>

#include <jerror.h>

#define MAX_SCANS  64 /* cameras write up to a dozen */
#define MAX_MEMORY (1L << 30)
#define MARKER     (JPEG_APP0 + 1) /* EXIF's */

struct reader {
    struct jpeg_decompress_struct in;
    struct jpeg_error_mgr errors;
    struct jpeg_progress_mgr progress;
    jmp_buf failed;
    struct err *err;
};

[[noreturn]] static void
fail(j_common_ptr in, const char *why)
{
    struct reader *r = in->client_data;

    err_set(r->err, ERR_CONFIG, "damaged JPEG: %s", why);
    longjmp(r->failed, 1);
}

[[noreturn]] static void
on_error(j_common_ptr in)
{
    char why[JMSG_LENGTH_MAX];

    in->err->format_message(in, why);
    fail(in, why);
}

/* Cameras and programs write much that the library warns of and everybody
 * shows; but half a picture is none. */
static void
on_message(j_common_ptr in, int level)
{
    if (level < 0 && in->err->msg_code == JWRN_HIT_MARKER)
        fail(in, "it ends too early");
}

/* A small file can ask for hours of work. */
static void
on_progress(j_common_ptr in)
{
    const struct reader *r = in->client_data;

    if (r->in.input_scan_number > MAX_SCANS)
        fail(in, "too many scans");
}

static int
find_orientation(const struct reader *r)
{
    static const char head[6] = "Exif\0";
    jpeg_saved_marker_ptr m = r->in.marker_list;

    for (; m; m = m->next)
        if (m->data_length > sizeof head &&
            memcmp(m->data, head, sizeof head) == 0)
            return exif_orientation(m->data + sizeof head,
                                    m->data_length - sizeof head);
    return 0;
}

/* The library computes halves, quarters and eighths faster than the whole. */
static void
choose_scale(struct jpeg_decompress_struct *in, int least)
{
    unsigned side =
        in->image_width < in->image_height ? in->image_width : in->image_height;

    in->scale_num = 1;
    in->scale_denom = 8;
    while (in->scale_denom > 1 && side / in->scale_denom < (unsigned)least)
        in->scale_denom /= 2;
}

/* Ink on paper.  Adobe's programs store it upside down, and say so. */
static void
from_cmyk(uint8_t *rgb, const uint8_t *cmyk, unsigned width, bool is_adobe)
{
    int flip = is_adobe ? 0 : 255;

    for (unsigned x = 0; x < width; x++, cmyk += 4, rgb += 3)
        for (int c = 0; c < 3; c++)
            rgb[c] =
                (uint8_t)(((cmyk[c] ^ flip) * (cmyk[3] ^ flip) + 127) / 255);
}

static void
read_rows(struct reader *r, struct image *to)
{
    struct jpeg_decompress_struct *in = &r->in;
    bool is_cmyk = in->out_color_space == JCS_CMYK;
    JSAMPARRAY ink = NULL;

    if (is_cmyk)
        ink = in->mem->alloc_sarray((j_common_ptr)in, JPOOL_IMAGE,
                                    4 * in->output_width, 1);
    while (in->output_scanline < in->output_height) {
        uint8_t *row =
            to->rgb + (size_t)in->output_scanline * 3 * in->output_width;

        jpeg_read_scanlines(in, is_cmyk ? ink : &row, 1);
        if (is_cmyk)
            from_cmyk(row, ink[0], in->output_width, in->saw_Adobe_marker);
    }
}

static int
decode(struct reader *r, struct image *to, const uint8_t *bytes, size_t n,
       int least, int *orientation)
{
    struct jpeg_decompress_struct *in = &r->in;

    if (setjmp(r->failed))
        return -1;
    jpeg_create_decompress(in);
    in->progress = &r->progress;
    in->mem->max_memory_to_use = MAX_MEMORY;
    jpeg_mem_src(in, bytes, n);
    jpeg_save_markers(in, MARKER, 0xffff);
    (void)jpeg_read_header(in, TRUE);
    if ((int64_t)in->image_width * in->image_height > IMAGE_MAX_PIXELS)
        fail((j_common_ptr)in, "too many pixels");
    *orientation = find_orientation(r);
    choose_scale(in, least);
    in->dct_method = JDCT_ISLOW;
    in->out_color_space =
        in->jpeg_color_space == JCS_CMYK || in->jpeg_color_space == JCS_YCCK
            ? JCS_CMYK
            : JCS_RGB;
    (void)jpeg_start_decompress(in);
    if (image_alloc(to, in->output_width, in->output_height, 3, r->err) != 0)
        return -1;
    read_rows(r, to);
    return 0;
}

int
image_decode_jpeg(struct image *to, const uint8_t *bytes, size_t n, int least,
                  const struct image_style *style, int *orientation,
                  struct err *err)
{
    struct reader r = {.progress.progress_monitor = on_progress, .err = err};
    int result;

    (void)style;
    r.in.err = jpeg_std_error(&r.errors);
    r.in.client_data = &r;
    r.errors.error_exit = on_error;
    r.errors.emit_message = on_message;
    result = decode(&r, to, bytes, n, least, orientation);
    jpeg_destroy_decompress(&r.in);
    return result;
}
