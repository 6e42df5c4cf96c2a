/* SPDX-License-Identifier: Apache-2.0 */
#include "data/image/image.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/image/formats.h"

#include <string.h>

/* ---- formats ------------------------------------------------------------- */

static const struct format {
    const char *name;
    size_t at; /* where its mark begins */
    const char *mark;
    size_t n;
    image_decoder *decode; /* NULL: only its name is known */
} formats[] = {
    {"JPEG", 0, "\xff\xd8\xff", 3, image_decode_jpeg},
    {"PNG", 0, "\x89PNG\r\n\x1a\n", 8, image_decode_png},
    {"WebP", 8, "WEBP", 4, image_decode_webp},
    {"GIF", 0, "GIF8", 4, NULL},
    {"BMP", 0, "BM", 2, NULL},
    {"TIFF or a camera's raw format", 0, "II*\0", 4, NULL},
    {"TIFF or a camera's raw format", 0, "MM\0*", 4, NULL},
    {"HEIC", 4, "ftyphei", 7, NULL},
    {"HEIC", 4, "ftyphev", 7, NULL},
    {"HEIC", 4, "ftypmif1", 8, NULL},
    {"AVIF", 4, "ftypavi", 7, NULL},
    {"JPEG XL", 0, "\xff\x0a", 2, NULL},
    {"JPEG XL", 4, "JXL ", 4, NULL},
    {"JPEG 2000", 4, "jP  ", 4, NULL},
    {"Photoshop", 0, "8BPS", 4, NULL},
};

/* The marks of these formats are weak: a table may begin in the same way. They
 * only serve to explain why a photo cannot be read. */
static const struct format rare_formats[] = {
    {"PBM", 0, "P1", 2, NULL},
    {"PBM", 0, "P4", 2, NULL},
    {"PGM", 0, "P2", 2, NULL},
    {"PGM", 0, "P5", 2, NULL},
    {"PPM", 0, "P3", 2, NULL},
    {"PPM", 0, "P6", 2, NULL},
    {"PAM", 0, "P7", 2, NULL},
    {"DICOM", 128, "DICM", 4, NULL},
    {"FITS", 0, "SIMPLE  =", 9, NULL},
    {"OpenEXR", 0, "v/1\1", 4, NULL},
    {"Radiance HDR", 0, "#?RADIANCE", 10, NULL},
    {"QOI", 0, "qoif", 4, NULL},
    {"DDS", 0, "DDS ", 4, NULL},
    {"ICO", 0, "\0\0\1\0", 4, NULL},
    {"SVG", 0, "<svg", 4, NULL},
};

static const struct format *
find_mark(const struct format *f, size_t n_formats, const uint8_t *head,
          size_t n)
{
    for (; n_formats > 0; n_formats--, f++)
        if (n >= (size_t)(f->at + f->n) &&
            memcmp(head + f->at, f->mark, (size_t)f->n) == 0)
            return f;
    return NULL;
}

static bool
is_text(const uint8_t *bytes, size_t n)
{
    for (size_t i = 0; i < n && i < 512; i++)
        if (bytes[i] < ' ' && !(bytes[i] && strchr("\t\n\r", bytes[i])))
            return false;
    return true;
}

/* "BM" may begin a word, too. */
static const struct format *
find_format(const uint8_t *head, size_t n)
{
    const struct format *f = find_mark(formats, ARRAY_LEN(formats), head, n);

    return f && !is_text(head, n) ? f : NULL;
}

bool
image_is_one(const void *head, size_t n)
{
    return find_format(head, n) != NULL;
}

static int
refuse(const struct format *f, const uint8_t *bytes, size_t n, struct err *err)
{
    if (!f)
        f = find_mark(rare_formats, ARRAY_LEN(rare_formats), bytes, n);
    if (f)
        return err_set(err, ERR_CONFIG, "%s: save it as JPEG or PNG", f->name);
    return err_set(err, ERR_CONFIG, "%s, not a picture",
                   n == 0              ? "an empty file"
                   : is_text(bytes, n) ? "text"
                                       : "an unknown format");
}

/* ---- memory -------------------------------------------------------------- */

int
image_alloc(struct image *m, uint32_t width, uint32_t height, int bytes,
            struct err *err)
{
    if (width == 0 || height == 0 || width > IMAGE_MAX_PIXELS / height)
        return err_set(err, ERR_CONFIG,
                       "%u x %u pixels: at most %lld million are read", width,
                       height, (long long)IMAGE_MAX_PIXELS / 1000000);
    m->width = (int)width;
    m->height = (int)height;
    m->rgb = mem_alloc((size_t)width * height, (size_t)bytes);
    return m->rgb ? 0 : err_nomem(err);
}

void
image_release(struct image *m)
{
    mem_free(m->rgb);
    memset(m, 0, sizeof *m);
}

void
image_flatten(struct image *m)
{
    size_t n = (size_t)m->width * (size_t)m->height;
    const uint8_t *from = m->rgb;
    uint8_t *to = m->rgb;

    for (; n > 0; n--, from += 4, to += 3) {
        unsigned alpha = from[3], white = 255 * (255 - alpha) + 127;

        for (int c = 0; c < 3; c++)
            to[c] = (uint8_t)((from[c] * alpha + white) / 255);
    }
}

/* ---- orientation --------------------------------------------------------- */

/* EXIF numbers the corners that the first row and column are at: 2, 4, 5, 7 are
 * mirrored, 5 to 8 lie on their side. */
static int
turn(struct image *m, int orientation, struct err *err)
{
    bool aside = orientation >= 5;
    bool from_right = orientation == 2 || orientation == 3 ||
                      orientation == 7 || orientation == 8;
    bool from_below = orientation == 3 || orientation == 4 ||
                      orientation == 6 || orientation == 7;
    struct image to = *m;
    uint8_t *at;

    if (orientation <= 1)
        return 0;
    to.width = aside ? m->height : m->width;
    to.height = aside ? m->width : m->height;
    to.rgb = at = mem_alloc((size_t)to.width * (size_t)to.height, 3);
    if (!at)
        return err_nomem(err);
    for (int y = 0; y < to.height; y++) {
        for (int x = 0; x < to.width; x++, at += 3) {
            int column = aside ? y : x, row = aside ? x : y;

            if (from_right)
                column = m->width - 1 - column;
            if (from_below)
                row = m->height - 1 - row;
            memcpy(at,
                   m->rgb +
                       3 * ((size_t)row * (size_t)m->width + (size_t)column),
                   3);
        }
    }
    image_release(m);
    *m = to;
    return 0;
}

int
image_decode(struct image *to, const void *bytes, size_t n, int least,
             const struct image_style *style, struct err *err)
{
    const struct format *f = find_format(bytes, n);
    int orientation = 1;

    memset(to, 0, sizeof *to);
    if (!f || !f->decode)
        return refuse(f, bytes, n, err);
    if (f->decode(to, bytes, n, least, style, &orientation, err) == 0 &&
        turn(to, orientation, err) == 0)
        return 0;
    image_release(to);
    return -1;
}
