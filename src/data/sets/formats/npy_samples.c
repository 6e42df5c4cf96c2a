/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/npy_samples.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/sets/archive.h"
#include "data/sets/kind.h"

#include <string.h>

#define PART         4096 /* items that are read at once */
#define MAX_CHANNELS 4

enum data_type
npy_samples_type(const struct npy_header *h)
{
    return h->type.kind == 'u' && h->type.n_bytes == 1 && !h->as_floats
               ? DATA_U8
               : DATA_F32;
}

/* ---- shape --------------------------------------------------------------- */

/* Guesses where the channels are: images have few channels, and failing that,
 * their height and width are equal. */
static enum npy_layout
guess_layout(const int64_t *d)
{
    bool first = d[0] <= MAX_CHANNELS, last = d[2] <= MAX_CHANNELS;

    if (first == last) {
        first = d[1] == d[2];
        last = d[0] == d[1];
    }
    return first == last ? NPY_UNKNOWN : first ? NPY_CHW : NPY_HWC;
}

int
npy_samples_shape(const struct npy_header *h, const char *name,
                  enum npy_layout *layout, struct shape *to, struct err *err)
{
    const int64_t *d = h->dim + 1;

    if (h->type.kind == 'S' || h->type.kind == 'U')
        return err_set(err, ERR_CONFIG, "%s: texts, expected numbers", name);
    if (h->n_dims == 0 || h->n_items == 0)
        return err_set(err, ERR_CONFIG, "%s: an empty array", name);
    *to =
        (struct shape){1, {(int64_t)(h->n_items / (uint64_t)h->dim[0]), 0, 0}};
    if (h->n_dims == 3)
        *to = (struct shape){3, {1, d[0], d[1]}};
    if (h->n_dims != 4) {
        *layout = NPY_CHW;
        return 0;
    }
    if (*layout == NPY_UNKNOWN)
        *layout = guess_layout(d);
    if (*layout == NPY_UNKNOWN)
        return err_set(
            err, ERR_CONFIG,
            "%s: samples of %lldx%lldx%lld: say where the channels "
            "are by \"layout\": \"chw\" or \"hwc\" (--set data.layout=hwc)",
            name, (long long)d[0], (long long)d[1], (long long)d[2]);
    *to = *layout == NPY_CHW ? (struct shape){3, {d[0], d[1], d[2]}}
                             : (struct shape){3, {d[2], d[0], d[1]}};
    return 0;
}

/* ---- order --------------------------------------------------------------- */

/* Walks through an array in the order of its file. The dimensions are listed
 * with the fastest first. step[i] is how far the position within a sample moves
 * along dimension i. */
struct walk {
    int n;
    size_t size[NPY_MAX_DIMS], step[NPY_MAX_DIMS], index[NPY_MAX_DIMS];
    int samples; /* the dimension that counts the samples */
    size_t at;   /* the position within the sample */
};

static struct walk
start_walk(const struct npy_header *h, enum npy_layout layout)
{
    size_t step[NPY_MAX_DIMS] = {0}, stride = 1;
    struct walk w = {.n = h->n_dims};

    if (!h->is_fortran && layout == NPY_CHW) { /* samples are in one piece */
        w.n = 2;
        w.size[0] = (size_t)(h->n_items / (uint64_t)h->dim[0]);
        w.size[1] = (size_t)h->dim[0];
        w.step[0] = 1;
        w.samples = 1;
        return w;
    }
    for (int i = h->n_dims - 1; i > 0; i--) {
        step[i] = stride;
        stride *= (size_t)h->dim[i];
    }
    if (layout == NPY_HWC) {
        step[3] = (size_t)(h->dim[1] * h->dim[2]);
        step[1] = (size_t)h->dim[2];
        step[2] = 1;
    }
    for (int i = 0; i < w.n; i++) {
        int from = h->is_fortran ? i : w.n - 1 - i;

        w.size[i] = (size_t)h->dim[from];
        w.step[i] = step[from];
        if (from == 0)
            w.samples = i;
    }
    return w;
}

/* Advances by n items, which must not pass the end of the fastest dimension. */
static void
move_on(struct walk *w, size_t n)
{
    w->index[0] += n;
    w->at += n * w->step[0];
    for (int i = 0; i < w->n && w->index[i] == w->size[i]; i++) {
        w->at -= w->size[i] * w->step[i];
        w->index[i] = 0;
        if (i + 1 == w->n)
            break;
        w->index[i + 1]++;
        w->at += w->step[i + 1];
    }
}

static void
put_items(const struct walk *w, void *const *to, const char *from, size_t n,
          size_t bytes)
{
    size_t sample = w->index[w->samples];

    if (w->samples > 0 && !to[sample])
        return;
    if (w->samples > 0 && w->step[0] == 1) {
        memcpy((char *)to[sample] + w->at * bytes, from, n * bytes);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        size_t k = w->samples == 0 ? sample + i : sample;

        if (to[k])
            memcpy((char *)to[k] + (w->at + i * w->step[0]) * bytes,
                   from + i * bytes, bytes);
    }
}

/* ---- all ----------------------------------------------------------------- */

static int
refuse_number(struct input *in, const struct npy_header *h, const void *p,
              uint64_t item, uint64_t begin, struct err *err)
{
    char room[40];

    return err_set(err, ERR_CONFIG, "%s: %s at byte %llu", input_name(in),
                   numtype_why(&h->type, p, room),
                   (unsigned long long)(begin + item * h->item_bytes));
}

int
npy_samples_read(struct input *in, const struct npy_header *h,
                 enum npy_layout layout, void *const *to, struct err *err)
{
    bool are_bytes = npy_samples_type(h) == DATA_U8;
    struct walk w = start_walk(h, layout);
    uint64_t begin = input_tell(in);
    char part[PART * sizeof(double)];
    float number[PART];

    for (uint64_t done = 0, n; done < h->n_items; done += n) {
        const char *from = are_bytes ? part : (const char *)number;
        size_t bytes = are_bytes ? 1 : sizeof *number;

        n = h->n_items - done < PART ? h->n_items - done : PART;
        if (input_read(in, part, n * h->item_bytes, err) != 0)
            return -1;
        if (!are_bytes) {
            size_t good = numtype_to_float(&h->type, part, n, number);

            if (good < n)
                return refuse_number(in, h, part + good * h->item_bytes,
                                     done + good, begin, err);
        }
        for (size_t i = 0, run; i < n; i += run) {
            run = data_min(n - i, w.size[0] - w.index[0]);
            put_items(&w, to, from + i * bytes, run, bytes);
            move_on(&w, run);
        }
    }
    return 0;
}
