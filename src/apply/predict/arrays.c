/* SPDX-License-Identifier: Apache-2.0 */
/* Arrays of NumPy: a .npy file, or the first array of a .npz that fits the
 * model. */
#include "apply/predict/source.h"
#include "base/err.h"
#include "base/mem.h"
#include "data/sets/archive.h"
#include "data/sets/formats/npy_samples.h"

#include <string.h>

struct array {
    struct source base;
    const char *name;
    const struct model_signature *m;
    struct input *in;
    struct npy_header h;
    enum npy_layout layout;
    size_t n, done;
    char *all; /* samples of an array that does not have them one by one */
};

static size_t
sample_bytes(const struct model_signature *m)
{
    return shape_count(&m->shape) * (m->type == DATA_U8 ? 1 : sizeof(float));
}

/* ---- samples ------------------------------------------------------------- */

/* The next n samples are an array, too. */
static int
read_part(struct array *a, void *const *to, size_t n, struct err *err)
{
    struct npy_header part = a->h;

    /* NOLINTNEXTLINE(*DivideZero): an array without samples is not read. */
    part.n_items = a->h.n_items / a->n * n;
    part.dim[0] = (int64_t)n;
    return npy_samples_read(a->in, &part, a->layout, to, err);
}

/* With the first index the fastest, samples lie across the whole file. */
static int
read_all(struct array *a, struct err *err)
{
    size_t bytes = sample_bytes(a->m);
    void **to = mem_alloc(a->n, sizeof *to);
    int r;

    a->all = mem_alloc(a->n, bytes);
    if (!a->all || !to) {
        mem_free(to);
        return err_nomem(err);
    }
    for (size_t i = 0; i < a->n; i++)
        to[i] = a->all + i * bytes;
    r = read_part(a, to, a->n, err);
    mem_free(to);
    return r;
}

static int
next_of_array(struct source *s, struct samples *to, struct err *err)
{
    struct array *a = (struct array *)s;
    size_t n = a->n - a->done, first = to->n;
    void **x;
    int r = 0;

    n = n < to->cap - to->n ? n : to->cap - to->n;
    x = mem_alloc(n, sizeof *x);
    if (!x)
        return err_nomem(err);
    for (size_t i = 0; i < n && r == 0; i++) {
        x[i] = samples_add(to, a->name, PLACE_INDEX, a->done + i, err);
        r = x[i] ? 0 : -1;
    }
    if (r == 0 && a->h.is_fortran && !a->all)
        r = read_all(a, err);
    if (r == 0 && a->all)
        memcpy(x[0], a->all + a->done * sample_bytes(a->m),
               n * sample_bytes(a->m));
    else if (r == 0)
        r = read_part(a, x, n, err);
    for (size_t i = 0; i < n && r == 0; i++)
        scale_sample(&a->m->scale, x[i], shape_count(&a->m->shape));
    mem_free(x);
    if (r == 0 && a->done + n == a->n)
        r = input_verify(a->in, err);
    if (r != 0)
        samples_drop(to, first);
    a->done += n;
    return r == 0 ? a->done < a->n : -1;
}

/* ---- does it fit? -------------------------------------------------------- */

static bool
is_same(const struct shape *a, const struct shape *b)
{
    return shape_count(a) == shape_count(b) &&
           (a->n_dims != b->n_dims ||
            memcmp(a->dim, b->dim, (size_t)a->n_dims * sizeof *a->dim) == 0);
}

/* One sample alone is an array of one. */
static void
add_first_index(struct npy_header *h)
{
    memmove(h->dim + 1, h->dim, (NPY_MAX_DIMS - 1) * sizeof *h->dim);
    h->dim[0] = 1;
    h->n_dims++;
}

static int
fit(struct array *a, const struct model_signature *m, struct err *err)
{
    struct npy_header *h = &a->h;
    struct shape shape;
    char have[64], want[64];

    if (h->n_items == shape_count(&m->shape) && h->n_dims < NPY_MAX_DIMS &&
        (h->n_dims == 0 || h->dim[0] != 1))
        add_first_index(h);
    a->layout = m->layout;
    h->as_floats = m->scale.n > 0;
    if (npy_samples_shape(h, input_name(a->in), &a->layout, &shape, err) != 0)
        return -1;
    if (!is_same(&shape, &m->shape))
        return err_set(err, ERR_CONFIG,
                       "%s: samples of %s, the model expects %s",
                       input_name(a->in), shape_text(&shape, have),
                       shape_text(&m->shape, want));
    if (npy_samples_type(h) != m->type)
        return err_set(err, ERR_CONFIG, "%s: %s: the model has learned from %s",
                       input_name(a->in), numtype_name(&h->type, have),
                       m->type == DATA_U8 ? "bytes (uint8)"
                                          : "numbers other than uint8");
    a->n = (size_t)h->dim[0];
    return 0;
}

/* ---- files --------------------------------------------------------------- */

static int
open_member(struct array *a, const char *path, const struct model_signature *m,
            struct err *err)
{
    const char *member;
    uint64_t size;
    int r;

    a->in = input_open_as(a->name, path, INPUT_ZIP, err);
    if (!a->in)
        return -1;
    while ((r = input_next(a->in, &member, &size, err)) == 1) {
        struct err why = ERR_INIT;

        if (npy_header_read(&a->h, a->in, &why) == 0 && fit(a, m, &why) == 0)
            return 0;
    }
    return r < 0 ? -1
                 : err_set(err, ERR_CONFIG,
                           "%s: none of its arrays has samples for this model",
                           a->name);
}

static int
open_array(struct array *a, const char *path, const struct model_signature *m,
           struct err *err)
{
    a->in = input_open_as(a->name, path, INPUT_GZIP, err);
    return a->in && npy_header_read(&a->h, a->in, err) == 0 ? fit(a, m, err)
                                                            : -1;
}

static void
close_array(struct source *s)
{
    struct array *a = (struct array *)s;

    input_close(a->in);
    mem_free(a->all);
    mem_free(a);
}

struct source *
source_array(const char *name, const char *path, bool is_zip,
             const struct model_signature *m, struct err *err)
{
    struct array *a = mem_alloc(1, sizeof *a);

    if (!a) {
        err_nomem(err);
        return NULL;
    }
    a->base = (struct source){next_of_array, close_array};
    a->name = name;
    a->m = m;
    if ((is_zip ? open_member(a, path, m, err) : open_array(a, path, m, err)) ==
        0)
        return &a->base;
    close_array(&a->base);
    return NULL;
}
