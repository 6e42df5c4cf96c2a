/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/numtype.h"

#include "base/mem.h"
#include "base/str.h"

#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *name;
    char kind;
} kinds[] = {{"float", 'f'}, {"int", 'i'}, {"uint", 'u'}};

bool
numtype_named(struct numtype *t, const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        size_t n = strlen(kinds[i].name);
        uint64_t bits;

        if (strncmp(name, kinds[i].name, n) != 0 || !str_u64(name + n, &bits) ||
            (bits != 8 && bits != 16 && bits != 32 && bits != 64))
            continue;
        *t = (struct numtype){kinds[i].kind, (unsigned char)(bits / 8), false};
        return kinds[i].kind != 'f' || bits > 8;
    }
    return false;
}

const char *
numtype_name(const struct numtype *t, char to[NUMTYPE_CHARS])
{
    const char *name = "bool";

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (kinds[i].kind == t->kind)
            name = kinds[i].name;
    if (t->kind == 'b')
        snprintf(to, NUMTYPE_CHARS, "bool");
    else
        snprintf(to, NUMTYPE_CHARS, "%s%s%d",
                 t->is_big && t->n_bytes > 1 ? "big-endian " : "", name,
                 8 * t->n_bytes);
    return to;
}

/* ---- one number ---------------------------------------------------------- */

static uint64_t
load_bits(const struct numtype *t, const unsigned char *p)
{
    uint64_t v = 0;

    for (size_t i = 0; i < t->n_bytes; i++)
        v = v << 8 | p[t->is_big ? i : t->n_bytes - 1u - i];
    return v;
}

static double
load_half(uint64_t bits)
{
    int exponent = (int)(bits >> 10 & 31), fraction = (int)(bits & 1023);
    double v = exponent == 0   ? ldexp(fraction, -24)
               : exponent < 31 ? ldexp(fraction + 1024, exponent - 25)
               : fraction == 0 ? INFINITY
                               : NAN;

    return bits >> 15 ? -v : v;
}

double
numtype_load(const struct numtype *t, const void *p)
{
    uint64_t bits = load_bits(t, p);
    uint32_t low = (uint32_t)bits;
    float single;
    double v;

    switch (t->kind) {
    case 'b':
        return bits != 0;
    case 'u':
        return (double)bits;
    case 'i':
        return t->n_bytes == 1   ? (double)(int8_t)bits
               : t->n_bytes == 2 ? (double)(int16_t)bits
               : t->n_bytes == 4 ? (double)(int32_t)bits
                                 : (double)(int64_t)bits;
    default:
        break;
    }
    if (t->n_bytes == 2)
        return load_half(bits);
    if (t->n_bytes == 4) {
        memcpy(&single, &low, 4);
        return (double)single;
    }
    memcpy(&v, &bits, 8);
    return v;
}

/* ---- many ---------------------------------------------------------------- */

static bool
is_float(double v)
{
    return isfinite((float)v);
}

static bool
is_native(const struct numtype *t)
{
    return t->is_big == (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__);
}

size_t
numtype_to_float(const struct numtype *t, const void *from, size_t n, float *to)
{
    const unsigned char *p = from;

    if (t->kind == 'f' && t->n_bytes == 8 && is_native(t)) {
        for (size_t i = 0; i < n; i++) {
            double v;

            memcpy(&v, p + 8 * i, 8);
            to[i] = (float)v;
            if (!isfinite(to[i]))
                return i;
        }
        return n;
    }
    for (size_t i = 0; i < n; i++, p += t->n_bytes) {
        double v = numtype_load(t, p);

        if (!is_float(v))
            return i;
        to[i] = (float)v;
    }
    return n;
}

const char *
numtype_why(const struct numtype *t, const void *p, char to[40])
{
    double v = numtype_load(t, p);

    if (isnan(v))
        return "NaN";
    if (isinf(v))
        return "infinity";
    snprintf(to, 40, "%g, too large for float32", v);
    return to;
}
