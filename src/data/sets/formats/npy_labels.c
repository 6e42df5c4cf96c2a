/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/npy_labels.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "data/sets/archive.h"
#include "data/sets/kind.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define FEW_VALUES 20 /* so few different values are always classes */
#define MAX_WHOLE  1e15

/* An array as numbers, or as the numbers of its texts in `classes`. */
struct values {
    size_t n, width; /* samples; numbers in each */
    double *v;
};

void
npy_labels_release(struct npy_labels *l)
{
    words_release(&l->classes);
    for (int i = 0; i < 2; i++) {
        mem_free(l->class[i]);
        mem_free(l->target[i]);
    }
}

/* ---- items --------------------------------------------------------------- */

static uint32_t
character(const struct npy_header *h, const unsigned char *p)
{
    struct numtype t = {'u', h->type.n_bytes, h->type.is_big};

    return (uint32_t)numtype_load(&t, p);
}

/* A text ends at its last character that is not zero. */
static int
add_text(struct npy_labels *l, const struct npy_header *h,
         const unsigned char *p, struct buf *text, struct input *in,
         struct err *err)
{
    size_t n = h->n_chars, size = h->type.n_bytes;

    buf_clear(text);
    while (n > 0 && character(h, p + (n - 1) * size) == 0)
        n--;
    for (size_t i = 0; i < n; i++) {
        uint32_t c = character(h, p + i * size);

        if (c == 0 || c > 0x10ffff || (c >= 0xd800 && c < 0xe000))
            return err_set(err, ERR_CONFIG, "%s: a text with a character 0x%x",
                           input_name(in), c);
        if (h->type.kind == 'S')
            buf_u8(text, (uint8_t)c);
        else
            text_put(text, c);
    }
    buf_add(text, "", 0);
    if (buf_ok(text, err) != 0)
        return -1;
    return words_add(&l->classes, text->data, text->len, err);
}

static int
read_values(struct npy_labels *l, struct values *to, struct input *in,
            const struct npy_header *h, struct err *err)
{
    bool are_texts = h->type.kind == 'S' || h->type.kind == 'U';
    struct buf text = BUF_INIT((size_t)1 << 16);
    unsigned char *item = mem_alloc(h->item_bytes + 1u, 1);
    int result = -1;

    to->n = h->n_dims > 0 ? (size_t)h->dim[0] : 0;
    to->width = to->n ? h->n_items / to->n : 1;
    to->v = mem_alloc(h->n_items, sizeof *to->v);
    if (!item || !to->v) {
        err_nomem(err);
        goto out;
    }
    if (to->n == 0 || h->n_items == 0 || h->n_items > DATA_MAX_SAMPLES ||
        (h->is_fortran && to->width > 1 && to->n > 1 && are_texts)) {
        err_set(err, ERR_CONFIG, "%s: expected one label for each sample",
                input_name(in));
        goto out;
    }
    for (size_t i = 0; i < h->n_items; i++) {
        size_t at = h->is_fortran ? i % to->n * to->width + i / to->n : i;
        int word;

        if (input_read(in, item, h->item_bytes, err) != 0)
            goto out;
        if (!are_texts) {
            to->v[at] = numtype_load(&h->type, item);
            continue;
        }
        word = add_text(l, h, item, &text, in, err);
        if (word < 0)
            goto out;
        to->v[at] = word;
    }
    result = 0;
out:
    buf_release(&text);
    mem_free(item);
    return result;
}

/* ---- what they are ------------------------------------------------------- */

static bool
is_one_hot(const struct values *v)
{
    for (size_t i = 0; i < v->n; i++) {
        size_t ones = 0;

        for (size_t k = 0; k < v->width; k++) {
            double x = v->v[i * v->width + k];

            if (x != 0 && x != 1)
                return false;
            ones += x == 1;
        }
        if (ones != 1)
            return false;
    }
    return v->width > 1;
}

static void
take_one_hot(struct values *v)
{
    for (size_t i = 0; i < v->n; i++) {
        size_t k = 0;

        while (v->v[i * v->width + k] != 1)
            k++;
        v->v[i] = (double)k;
    }
    v->width = 1;
}

static bool
are_whole(const struct values *v)
{
    for (size_t i = 0; i < v->n * v->width; i++)
        if (v->v[i] != floor(v->v[i]) || fabs(v->v[i]) > MAX_WHOLE)
            return false;
    return v->width == 1;
}

static int
add_number(struct words *to, double v, struct err *err)
{
    char name[32];

    snprintf(name, sizeof name, "%lld", (long long)v);
    return words_add(to, name, strlen(name), err);
}

/* Replaces each label by the number of its class. If the labels begin at 0 and
 * most whole numbers up to the largest occur, the missing ones become classes,
 * too, so that a part of the data has the same classes as the whole. */
static int
add_numbers(struct words *to, struct values *v, size_t n_values,
            struct err *err)
{
    double low = INFINITY, high = -INFINITY;

    for (size_t k = 0; k < n_values; k++)
        for (size_t i = 0; i < v[k].n; i++) {
            int word = add_number(to, v[k].v[i], err);

            if (word < 0)
                return -1;
            low = fmin(low, v[k].v[i]);
            high = fmax(high, v[k].v[i]);
            v[k].v[i] = word;
        }
    if (low == 0 && high < 2 * (double)to->n)
        for (int64_t i = 0; i < (int64_t)high; i++)
            if (add_number(to, (double)i, err) < 0)
                return -1;
    return 0;
}

/* ---- results ------------------------------------------------------------- */

/* Numbers the classes in the sorted order of their names. */
static int
make_classes(struct npy_labels *l, const struct values *v, size_t n_values,
             bool by_value, struct err *err)
{
    size_t n = l->classes.n;
    char **before = mem_alloc(n, sizeof *before);
    int32_t *rank = mem_alloc(n, sizeof *rank);
    int r = before && rank ? 0 : err_nomem(err);

    if (r == 0) {
        memcpy(before, l->classes.text, n * sizeof *before);
        words_sort(&l->classes, by_value);
        for (size_t i = 0; i < n; i++)
            rank[i] = words_find(&l->classes, before[i], strlen(before[i]));
    }
    for (size_t k = 0; r == 0 && k < n_values; k++) {
        l->class[k] = mem_alloc(v[k].n, sizeof *l->class[k]);
        if (!l->class[k])
            r = err_nomem(err);
        for (size_t i = 0; r == 0 && i < v[k].n; i++)
            l->class[k][i] = rank[(size_t)v[k].v[i]];
    }
    mem_free(before);
    mem_free(rank);
    return r;
}

static int
make_targets(struct npy_labels *l, const struct values *v, size_t n_values,
             struct input *const in[2], struct err *err)
{
    l->n_targets = v[0].width;
    for (size_t k = 0; k < n_values; k++) {
        size_t n = v[k].n * v[k].width;

        l->target[k] = mem_alloc(n, sizeof *l->target[k]);
        if (!l->target[k])
            return err_nomem(err);
        for (size_t i = 0; i < n; i++) {
            l->target[k][i] = (float)v[k].v[i];
            if (!isfinite(l->target[k][i]))
                return err_set(err, ERR_CONFIG,
                               "%s: number %zu is NaN or too large",
                               input_name(in[k]), i);
        }
    }
    return 0;
}

static int
judge(struct npy_labels *l, struct values *v, size_t n_values, bool are_texts,
      bool are_targets, struct input *const in[2], struct err *err)
{
    bool one_hot =
        !are_targets && is_one_hot(&v[0]) && is_one_hot(&v[n_values - 1]);
    bool whole;

    for (size_t k = 0; one_hot && k < n_values; k++)
        take_one_hot(&v[k]);
    whole = !are_targets && are_whole(&v[0]) && are_whole(&v[n_values - 1]);
    if (are_texts)
        return make_classes(l, v, n_values, false, err);
    if (!whole)
        return make_targets(l, v, n_values, in, err);
    if (add_numbers(&l->classes, v, n_values, err) != 0)
        return -1;
    if (l->classes.n <= FEW_VALUES || 3 * l->classes.n <= v[0].n)
        return make_classes(l, v, n_values, true, err);
    return err_set(err, ERR_CONFIG,
                   "%s: %zu different whole numbers: say that they are no "
                   "classes by \"targets\": true (--set data.targets=true)",
                   input_name(in[0]), l->classes.n);
}

int
npy_labels_read(struct npy_labels *l, struct input *const in[2],
                const struct npy_header h[2], bool are_targets, struct err *err)
{
    struct values v[2] = {{.n = 0}, {.n = 0}};
    size_t n = in[1] ? 2 : 1;
    bool are_texts = h[0].type.kind == 'S' || h[0].type.kind == 'U';
    int r = 0;

    if (n == 2 && are_texts != (h[1].type.kind == 'S' || h[1].type.kind == 'U'))
        return err_set(err, ERR_CONFIG, "%s: other labels than in %s",
                       input_name(in[1]), input_name(in[0]));
    for (size_t i = 0; r == 0 && i < n; i++) {
        r = read_values(l, &v[i], in[i], &h[i], err);
        l->n[i] = v[i].n;
    }
    if (r == 0 && n == 2 && v[0].width != v[1].width)
        r = err_set(err, ERR_CONFIG, "%s: %zu numbers for a sample, in %s %zu",
                    input_name(in[1]), v[1].width, input_name(in[0]),
                    v[0].width);
    if (r == 0)
        r = judge(l, v, n, are_texts, are_targets, in, err);
    mem_free(v[0].v);
    mem_free(v[1].v);
    return r;
}
