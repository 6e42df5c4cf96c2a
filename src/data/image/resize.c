/* SPDX-License-Identifier: Apache-2.0 */
#include "data/image/resize.h"

#include "base/err.h"
#include "base/mem.h"

#include <string.h>

#define ONE 65536 /* the weights of one result */

/* Along one side: which pixels make each result, and their weights. */
struct taps {
    int n_max;
    struct span {
        int first, n;
    } * span;
    uint32_t *weight; /* n_max for each result */
};

static void
release(struct taps *t)
{
    mem_free(t->span);
    mem_free(t->weight);
}

/* Result i covers from * i / to to from * (i + 1) / to.  Rounded sums and not
 * rounded weights: they add up to ONE. */
static void
cover(struct span *s, uint32_t *weight, int i, int from, int to)
{
    int64_t begin = (int64_t)i * from, end = begin + from;
    int64_t sum = 0;

    s->first = (int)(begin / to);
    s->n = (int)((end - 1) / to) - s->first + 1;
    for (int k = 0; k < s->n; k++) {
        int64_t until = (int64_t)(s->first + k + 1) * to;
        int64_t next = ((until < end ? until : end) - begin) * ONE / from;

        weight[k] = (uint32_t)(next - sum);
        sum = next;
    }
}

/* The middle of result i lies between the middles of two pixels. */
static void
between(struct span *s, uint32_t *weight, int i, int from, int to)
{
    int64_t at = (2 * (int64_t)i + 1) * from - to; /* in pixels / (2 * to) */
    int64_t last = 2 * (int64_t)to * (from - 1);

    at = at < 0 ? 0 : at > last ? last : at;
    s->first = (int)(at / (2 * to));
    weight[1] = (uint32_t)(at % (2 * to) * ONE / (2 * to));
    weight[0] = ONE - weight[1];
    s->n = weight[1] ? 2 : 1;
}

static int
make_taps(struct taps *t, int from, int to, struct err *err)
{
    t->n_max = from > to ? from / to + 2 : 2;
    t->span = mem_alloc((size_t)to, sizeof *t->span);
    t->weight = mem_alloc((size_t)to, (size_t)t->n_max * sizeof *t->weight);
    if (!t->span || !t->weight)
        return err_nomem(err);
    for (int i = 0; i < to; i++) {
        uint32_t *weight = t->weight + (size_t)i * (size_t)t->n_max;

        if (from >= to)
            cover(&t->span[i], weight, i, from, to);
        else
            between(&t->span[i], weight, i, from, to);
    }
    return 0;
}

/* A part of a picture, and where it goes. */
struct box {
    int x, y, width, height;
};

/* side * a / b, rounded, from 1 to most. */
static int
scale(int side, int a, int b, int most)
{
    int64_t v = ((int64_t)side * a + b / 2) / b;

    return v < 1 ? 1 : v > most ? most : (int)v;
}

static void
choose(const struct image *m, const struct image_size *size, struct box *from,
       struct box *to)
{
    bool is_wide =
        (int64_t)m->width * size->height > (int64_t)m->height * size->width;

    *from = (struct box){0, 0, m->width, m->height};
    *to = (struct box){0, 0, size->width, size->height};
    if (size->fill == IMAGE_CROP && is_wide)
        from->width = scale(m->height, size->width, size->height, m->width);
    else if (size->fill == IMAGE_CROP)
        from->height = scale(m->width, size->height, size->width, m->height);
    else if (is_wide)
        to->height = scale(m->height, size->width, m->width, size->height);
    else
        to->width = scale(m->width, size->height, m->height, size->width);
    from->x = (m->width - from->width) / 2;
    from->y = (m->height - from->height) / 2;
    to->x = (size->width - to->width) / 2;
    to->y = (size->height - to->height) / 2;
}

/* One row, 256 times as fine. */
static void
resize_row(const struct taps *t, int width, const uint8_t *rgb, uint16_t *to)
{
    for (int x = 0; x < width; x++, to += 3) {
        const uint32_t *weight = t->weight + (size_t)x * (size_t)t->n_max;
        const uint8_t *p = rgb + 3 * (size_t)t->span[x].first;
        uint32_t r = 128, g = 128, b = 128;

        for (int k = 0; k < t->span[x].n; k++, p += 3) {
            r += weight[k] * p[0];
            g += weight[k] * p[1];
            b += weight[k] * p[2];
        }
        to[0] = (uint16_t)(r >> 8);
        to[1] = (uint16_t)(g >> 8);
        to[2] = (uint16_t)(b >> 8);
    }
}

/* Adds a row with its weight. */
static void
add_row(uint32_t *restrict sum, const uint16_t *restrict row, size_t n,
        uint32_t weight)
{
    for (size_t i = 0; i < n; i++)
        sum[i] += weight * row[i];
}

/* One row of the result from sums, which are 2^24 times as fine. */
static void
put_row(const uint32_t *sum, int width, int channels, size_t plane, uint8_t *to)
{
    for (int x = 0; x < width; x++, sum += 3, to++) {
        uint32_t r = sum[0] >> 24, g = sum[1] >> 24, b = sum[2] >> 24;

        if (channels == 1) { /* as bright as it looks: ITU-R BT.601 */
            *to = (uint8_t)((19595 * r + 38470 * g + 7471 * b + 32768) >> 16);
            continue;
        }
        to[0] = (uint8_t)r;
        to[plane] = (uint8_t)g;
        to[2 * plane] = (uint8_t)b;
    }
}

struct work {
    struct taps across, down;
    uint16_t *rows; /* of the part, as wide as the result */
    uint32_t *sum;
};

static int
resize_box(struct work *w, const struct image *m, const struct box *from,
           const struct box *box, const struct image_size *size, uint8_t *to,
           struct err *err)
{
    size_t n = 3 * (size_t)box->width;

    if (make_taps(&w->across, from->width, box->width, err) != 0 ||
        make_taps(&w->down, from->height, box->height, err) != 0)
        return -1;
    w->rows = mem_alloc((size_t)from->height, n * sizeof *w->rows);
    w->sum = mem_alloc(n, sizeof *w->sum);
    if (!w->rows || !w->sum)
        return err_nomem(err);
    for (int y = 0; y < from->height; y++)
        resize_row(&w->across, box->width,
                   m->rgb + 3 * ((size_t)(from->y + y) * (size_t)m->width +
                                 (size_t)from->x),
                   w->rows + (size_t)y * n);
    for (int y = 0; y < box->height; y++) {
        const struct span *s = &w->down.span[y];
        const uint32_t *weight =
            w->down.weight + (size_t)y * (size_t)w->down.n_max;

        for (size_t i = 0; i < n; i++)
            w->sum[i] = 1 << 23;
        for (int k = 0; k < s->n; k++)
            add_row(w->sum, w->rows + (size_t)(s->first + k) * n, n, weight[k]);
        put_row(w->sum, box->width, size->channels,
                (size_t)size->width * (size_t)size->height,
                to + (size_t)(box->y + y) * (size_t)size->width + box->x);
    }
    return 0;
}

int
image_resize(const struct image *m, const struct image_size *size, uint8_t *to,
             struct err *err)
{
    struct work w = {0};
    struct box from, box;
    int r;

    choose(m, size, &from, &box);
    memset(to, 0,
           (size_t)size->channels * (size_t)size->width * (size_t)size->height);
    r = resize_box(&w, m, &from, &box, size, to, err);
    release(&w.across);
    release(&w.down);
    mem_free(w.rows);
    mem_free(w.sum);
    return r;
}
