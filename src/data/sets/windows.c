/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/windows.h"

#include "base/err.h"
#include "data/sets/kind.h"

size_t
windows_token_bytes(const struct dataset *d)
{
    return d->n_classes <= 1 << 8 ? 1 : d->n_classes <= 1 << 16 ? 2 : 4;
}

uint32_t
windows_get_token(const struct dataset *d, const struct data_split *s, size_t i)
{
    switch (windows_token_bytes(d)) {
    case 1:
        return ((const uint8_t *)s->x)[i];
    case 2:
        return ((const uint16_t *)s->x)[i];
    default:
        return ((const uint32_t *)s->x)[i];
    }
}

/* Each loop has one width, so that the compiler vectorizes it. */
static uint32_t
find_largest(const void *x, size_t n, size_t bytes)
{
    const uint8_t *u8 = x;
    const uint16_t *u16 = x;
    const uint32_t *u32 = x;
    uint8_t top8 = 0;
    uint16_t top16 = 0;
    uint32_t top32 = 0;

    for (size_t i = 0; bytes == 1 && i < n; i++)
        top8 = u8[i] > top8 ? u8[i] : top8;
    for (size_t i = 0; bytes == 2 && i < n; i++)
        top16 = u16[i] > top16 ? u16[i] : top16;
    for (size_t i = 0; bytes == 4 && i < n; i++)
        top32 = u32[i] > top32 ? u32[i] : top32;
    return top8 | top16 | top32;
}

bool
windows_are_below(const struct dataset *d, int64_t n)
{
    const size_t bytes = windows_token_bytes(d);

    return find_largest(d->train.x, d->n_tokens[0], bytes) < n &&
           find_largest(d->test.x, d->n_tokens[1], bytes) < n;
}

void
windows_put_tokens(const struct dataset *d, void *to, size_t at,
                   const uint32_t *token, size_t n)
{
    const size_t bytes = windows_token_bytes(d);

    for (size_t i = 0; bytes == 1 && i < n; i++)
        ((uint8_t *)to)[at + i] = (uint8_t)token[i];
    for (size_t i = 0; bytes == 2 && i < n; i++)
        ((uint16_t *)to)[at + i] = (uint16_t)token[i];
    for (size_t i = 0; bytes == 4 && i < n; i++)
        ((uint32_t *)to)[at + i] = token[i];
}

/* Lays at most `limit` windows end to end over the first n tokens of s. */
static int
line_up(const struct dataset *d, struct data_split *s, size_t n, size_t limit,
        const char *purpose, struct err *err)
{
    const size_t context = shape_count(&d->shape);

    if (n <= context)
        return err_set(err, ERR_CONFIG,
                       "%s: %zu tokens for %s, but a context of %zu needs %zu: "
                       "take a longer text, or a smaller \"input\"",
                       d->source, n, purpose, context, context + 1);
    s->n = data_min((n - 1) / context, limit);
    s->span = s->n * context;
    return 0;
}

static int
cut_training(struct dataset *d, const struct jcur *data, size_t n,
             struct err *err)
{
    const size_t context = shape_count(&d->shape);
    int64_t limit = DATA_MAX_SAMPLES, windows = 0;

    if (jcur_int_or(data, "limit_train", 1, DATA_MAX_SAMPLES, &limit, err) !=
            0 ||
        jcur_int_or(data, "windows", 1, DATA_MAX_SAMPLES, &windows, err) != 0 ||
        line_up(d, &d->train, n, (size_t)limit, "training", err) != 0)
        return -1;
    d->train.span = data_min(n, (size_t)limit * context + 1) - context;
    if (windows > 0)
        d->train.n = data_min((size_t)windows, (size_t)limit);
    return 0;
}

int
windows_cut(struct dataset *d, const struct jcur *data, double share,
            struct err *err)
{
    const size_t n_held = (size_t)(share * (double)d->n_tokens[0]);
    const size_t n_train = d->n_tokens[0] - n_held;
    int64_t limit = DATA_MAX_SAMPLES;

    if (jcur_int_or(data, "limit_test", 1, DATA_MAX_SAMPLES, &limit, err) !=
            0 ||
        line_up(d, &d->test, d->n_tokens[1], (size_t)limit, "testing", err) !=
            0)
        return -1;
    if (d->is_other)
        return 0;
    if (share > 0) {
        d->validation.x =
            (const char *)d->train.x + n_train * windows_token_bytes(d);
        if (line_up(d, &d->validation, n_held, SIZE_MAX, "validation", err) !=
            0)
            return -1;
    }
    return cut_training(d, data, n_train, err);
}

void
windows_load(const struct dataset *d, const struct data_split *s, size_t i,
             uint64_t shift, int32_t *token, int32_t *label)
{
    const size_t first = (i * s->span + shift % s->span) / s->n;
    const size_t context = shape_count(&d->shape);

    for (size_t t = 0; t < context; t++) {
        token[t] = (int32_t)windows_get_token(d, s, first + t);
        label[t] = (int32_t)windows_get_token(d, s, first + t + 1);
    }
}
