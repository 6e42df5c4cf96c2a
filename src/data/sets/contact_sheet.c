/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/contact_sheet.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/image/image.h"
#include "data/sets/dataset.h"

#include <math.h>
#include <string.h>

#define MAX_ROWS  20   /* classes */
#define MAX_SIDE  2048 /* pixels; at least one sample fits */
#define MIN_PIXEL 48   /* smaller samples are enlarged */
#define MAX_TIMES 4
#define GAP       2
#define COLUMNS   16

struct contact_sheet {
    struct image image;
    const struct dataset *d;
    int channels, height, width; /* the shape of a sample */
    int times;                   /* the factor by which samples are enlarged */
    int rows, columns;
    double least, greatest; /* the values drawn as black and white */
};

static double
value_at(const struct contact_sheet *s, size_t sample, size_t i)
{
    size_t at = sample * shape_count(&s->d->shape) + i;

    return s->d->type == DATA_U8 ? (double)((const uint8_t *)s->d->train.x)[at]
                                 : (double)((const float *)s->d->train.x)[at];
}

static void
find_range(struct contact_sheet *s, const size_t *place, size_t n)
{
    s->least = s->d->type == DATA_U8 ? 0 : INFINITY;
    s->greatest = s->d->type == DATA_U8 ? 255 : -INFINITY;
    for (size_t i = 0; s->d->type != DATA_U8 && i < n; i++)
        for (size_t k = 0;
             place[i] < s->d->train.n && k < shape_count(&s->d->shape); k++) {
            s->least = fmin(s->least, value_at(s, place[i], k));
            s->greatest = fmax(s->greatest, value_at(s, place[i], k));
        }
}

static void
draw(const struct contact_sheet *s, size_t sample, int row, int column)
{
    int side = s->times, x0 = column * (s->width * side + GAP);
    int y0 = row * (s->height * side + GAP);
    double range = s->greatest > s->least ? s->greatest - s->least : 1;

    for (int y = 0; y < s->height * side; y++)
        for (int x = 0; x < s->width * side; x++)
            for (int c = 0; c < 3; c++) {
                int channel = s->channels == 3 ? c : 0;
                size_t i =
                    (size_t)((channel * s->height + y / side) * s->width +
                             x / side);
                double v = (value_at(s, sample, i) - s->least) / range;

                s->image.rgb[((size_t)(y0 + y) * (size_t)s->image.width +
                              (size_t)(x0 + x)) *
                                 3 +
                             (size_t)c] =
                    (uint8_t)(v > 0 ? v < 1 ? v * 255 + 0.5 : 255 : 0);
            }
}

/* Fills the places of the grid with the indices of the first samples of each
 * class.  A place that stays empty gets an index past the last sample. */
static void
choose(const struct contact_sheet *s, size_t *place)
{
    const struct data_split *from = &s->d->train;
    int *found = mem_alloc((size_t)s->rows, sizeof *found);
    int left = s->rows * s->columns;

    for (int i = 0; i < left; i++)
        place[i] = from->label ? from->n : (size_t)i;
    for (size_t i = 0; found && from->label && left > 0 && i < from->n; i++) {
        int32_t row = from->label[i];

        if (row >= s->rows || found[row] == s->columns)
            continue;
        place[row * s->columns + found[row]++] = i;
        left--;
    }
    mem_free(found);
}

static int
lay_out(struct contact_sheet *s, int64_t n_classes, const uint64_t *n_of_class,
        struct err *err)
{
    const struct shape *shape = &s->d->shape;
    uint64_t most = 0;
    int side;

    if (shape->n_dims != 3)
        return err_set(err, ERR_CONFIG,
                       "%s: samples are no pictures: nothing to draw",
                       s->d->source);
    s->channels = (int)shape->dim[0];
    s->height = (int)shape->dim[1];
    s->width = (int)shape->dim[2];
    side = s->height > s->width ? s->height : s->width;
    s->times = side < MIN_PIXEL ? (MIN_PIXEL + side - 1) / side : 1;
    s->times = s->times > MAX_TIMES ? MAX_TIMES : s->times;
    s->columns = MAX_SIDE / (s->width * s->times + GAP);
    s->columns = s->columns < 1         ? 1
                 : s->columns > COLUMNS ? COLUMNS
                                        : s->columns;
    s->rows =
        n_classes > MAX_ROWS || n_classes == 0 ? MAX_ROWS : (int)n_classes;
    for (int64_t i = 0; i < s->rows && i < n_classes; i++)
        if (n_of_class[i] > most)
            most = n_of_class[i];
    if (most > 0 && most < (uint64_t)s->columns)
        s->columns = (int)most;
    while (s->rows > 1 && n_classes == 0 &&
           (size_t)((s->rows - 1) * s->columns) >= s->d->train.n)
        s->rows--;
    s->image.width = s->columns * (s->width * s->times + GAP) - GAP;
    s->image.height = s->rows * (s->height * s->times + GAP) - GAP;
    return 0;
}

int
contact_sheet_write(const struct dataset *d, int64_t n_classes,
                    const uint64_t *n_of_class, const char *path,
                    struct err *err)
{
    struct contact_sheet s = {.d = d};
    struct buf png = BUF_INIT((size_t)1 << 30);
    size_t *place, n;
    int r;

    if (lay_out(&s, n_classes, n_of_class, err) != 0)
        return -1;
    n = (size_t)(s.rows * s.columns);
    place = mem_alloc(n, sizeof *place);
    s.image.rgb = mem_alloc((size_t)s.image.width * 3, (size_t)s.image.height);
    r = place && s.image.rgb ? 0 : err_nomem(err);
    if (r == 0) {
        memset(s.image.rgb, 255,
               (size_t)s.image.width * 3 * (size_t)s.image.height);
        choose(&s, place);
        find_range(&s, place, n);
        for (size_t i = 0; i < n; i++)
            if (place[i] < s.d->train.n)
                draw(&s, place[i], (int)i / s.columns, (int)i % s.columns);
        r = image_encode_png(&s.image, &png, err);
    }
    if (r == 0)
        r = fs_write(path, png.data, png.len, err);
    buf_release(&png);
    mem_free(s.image.rgb);
    mem_free(place);
    return r;
}
