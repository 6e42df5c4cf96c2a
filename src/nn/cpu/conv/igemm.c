/* SPDX-License-Identifier: Apache-2.0 */
/* The geometry of igemm.h: which pixels meet which taps. */
#include "nn/cpu/conv/igemm.h"

#include "nn/cpu/conv/igemm_pixels.h"
#include "nn/layers/window.h"

/* A register must not reach into the next block of channels, and the offsets
 * of pixels have 32 bits. */
static bool
image_fits(const struct simd *simd, const struct dnn_layout *l)
{
    struct dnn_pixels px;

    return dnn_get_pixels(l, &px) && (size_t)l->dim[1] % simd->panel == 0 &&
           l->padded[1] == l->dim[1] && px.lanes % (simd->panel / 2) == 0 &&
           l->bytes / sizeof(float) < NO_PIXEL;
}

bool
igemm_fits(const struct simd *simd, const struct dnn_layout *src,
           const struct dnn_layout *dst, const struct window *w)
{
    return w->kernel[0] * w->kernel[1] <= IGEMM_MAX_TAPS &&
           w->stride[0] <= IGEMM_MAX_STRIDE &&
           w->stride[1] <= IGEMM_MAX_STRIDE && image_fits(simd, src) &&
           image_fits(simd, dst);
}

static void
set_image(struct igemm_image *m, const struct dnn_layout *layout)
{
    (void)dnn_get_pixels(layout, &m->px);
    m->channels = (size_t)layout->dim[1];
    m->step[0] = m->step[1] = 1;
}

void
igemm_init(struct igemm *c, const struct simd *simd,
           const struct dnn_layout *src, const struct dnn_layout *dst,
           const struct window *w, int threads)
{
    *c = (struct igemm){.simd = simd,
                        .n = (size_t)src->dim[0],
                        .n_phases = 1,
                        .n_taps = (size_t)(w->kernel[0] * w->kernel[1]),
                        .threads = (size_t)threads};
    set_image(&c->in, src);
    set_image(&c->out, dst);
    c->in.step[0] = (long)w->stride[0];
    c->in.step[1] = (long)w->stride[1];
    c->phase[0] = (struct igemm_phase){
        .size = {c->out.px.height, c->out.px.width}, .n_taps = c->n_taps};
    for (size_t t = 0; t < c->n_taps; t++) {
        const int64_t y = (int64_t)t / w->kernel[1];
        const int64_t x = (int64_t)t % w->kernel[1];

        c->tap[t] = (struct igemm_tap){{(long)(y * w->dilation[0] - w->pad[0]),
                                        (long)(x * w->dilation[1] - w->pad[1])},
                                       t};
    }
}

/* Appends the phase that begins at this pixel of the input's gradient, with
 * the taps of the forward pass that reach it. */
static void
add_phase(struct igemm *d, const struct igemm *forward, long y, long x)
{
    const long *step = d->out.step;
    struct igemm_phase *phase = &d->phase[d->n_phases++];

    *phase = (struct igemm_phase){
        .origin = {y, x},
        .size = {(size_t)(((long)d->out.px.height - y + step[0] - 1) / step[0]),
                 (size_t)(((long)d->out.px.width - x + step[1] - 1) / step[1])},
        .first_tap = d->n_taps};
    for (size_t t = 0; t < forward->n_taps; t++) {
        const long down = y - forward->tap[t].origin[0];
        const long right = x - forward->tap[t].origin[1];

        if (down % step[0] == 0 && right % step[1] == 0)
            d->tap[d->n_taps++] =
                (struct igemm_tap){{down / step[0], right / step[1]}, t};
    }
    phase->n_taps = d->n_taps - phase->first_tap;
}

void
igemm_init_data(struct igemm *c)
{
    const struct igemm forward = *c;

    c->in = forward.out;
    c->out = forward.in;
    c->is_exchanged = true;
    c->n_phases = c->n_taps = 0;
    for (long y = 0; y < c->out.step[0]; y++)
        for (long x = 0; x < c->out.step[1]; x++)
            add_phase(c, &forward, y, x);
}

/* Writes the offsets of the pixels of a block in the images `m`. */
static void
find_offsets(const struct igemm_image *m, const long *origin,
             const struct igemm_phase *phase, const struct pixel_block *b,
             uint32_t *to)
{
    const size_t height = m->px.height, width = m->px.width;
    size_t row = b->first / phase->size[1], column = b->first % phase->size[1];

    for (size_t i = 0; i < b->n; row++, column = 0) {
        const size_t image =
            row / phase->size[0] * height * width * m->channels;
        const size_t y =
            (size_t)(origin[0] + (long)(row % phase->size[0]) * m->step[0]);

        for (; column < phase->size[1] && i < b->n; column++, i++) {
            const size_t x = (size_t)(origin[1] + (long)column * m->step[1]);

            to[i] = y < height && x < width
                        ? (uint32_t)(image + (y * width + x) * m->px.lanes)
                        : NO_PIXEL;
        }
    }
}

void
igemm_find_pixels(const struct igemm *c, const struct igemm_phase *phase,
                  size_t first, size_t n, struct pixel_block *b)
{
    b->first = first;
    b->n = n;
    if (n == 0)
        return;
    find_offsets(&c->out, phase->origin, phase, b, b->out);
    for (size_t t = 0; t < phase->n_taps; t++)
        find_offsets(&c->in, c->tap[phase->first_tap + t].origin, phase, b,
                     b->in[t]);
}
