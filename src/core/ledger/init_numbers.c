/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/init_numbers.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "data/sets/numtype.h"

#include <string.h>

#define CHUNK 65536u /* numbers converted at a time */

static const struct {
    const char *name;
    struct numtype type;
} types[] = {
    {"F32", {'f', 4, false}},
    {"F64", {'f', 8, false}},
    {"F16", {'f', 2, false}},
    {"BF16", {'f', 2, false}},
};

/* Converts bfloat16 numbers, each of which is the upper half of a float32.
 * Returns n, or 0 if one is not finite. */
static size_t
convert_bfloat16(const unsigned char *from, size_t n, float *to)
{
    for (size_t i = 0; i < n; i++) {
        uint32_t bits = (uint32_t)(from[2 * i] | from[2 * i + 1] << 8) << 16;

        memcpy(&to[i], &bits, sizeof bits);
    }
    return vec_all_finite(to, n) ? n : 0;
}

static int
convert(const struct tensors_list *l, const struct stored_tensor *x,
        const struct numtype *type, size_t count, float *to, struct err *err)
{
    unsigned char *part = mem_alloc(CHUNK, type->n_bytes);
    size_t n = 0, good = 0;
    int r = part ? 0 : err_nomem(err);

    for (size_t i = 0; r == 0 && good == n && i < count; i += n) {
        n = count - i < CHUNK ? count - i : CHUNK;
        r = tensors_list_read(l, x, i * type->n_bytes, part, n * type->n_bytes,
                              err);
        if (r == 0)
            good = *x->type == 'B' ? convert_bfloat16(part, n, to + i)
                                   : numtype_to_float(type, part, n, to + i);
    }
    mem_free(part);
    return r == 0 && good < n ? 1 : r;
}

int
init_numbers_read(const struct tensors_list *l, const struct stored_tensor *x,
                  const char *name, size_t count, float *to, struct err *err)
{
    const char *file = tensors_list_get_path(l, x);
    size_t k = 0;
    int r = 0;

    while (k < ARRAY_LEN(types) && strcmp(types[k].name, x->type) != 0)
        k++;
    if (k == ARRAY_LEN(types))
        return err_set(err, ERR_CONFIG,
                       "%s: tensor of \"%s\": expected dtype F32, F64, F16 or "
                       "BF16",
                       file, name);
    if (x->n_bytes != count * types[k].type.n_bytes)
        return err_set(err, ERR_CONFIG,
                       "%s: tensor of \"%s\": %llu bytes, expected %llu", file,
                       name, (unsigned long long)x->n_bytes,
                       (unsigned long long)count * types[k].type.n_bytes);
    if (!to)
        return 0;
    if (k > 0)
        r = convert(l, x, &types[k].type, count, to, err);
    else if (tensors_list_read(l, x, 0, to, x->n_bytes, err) != 0)
        r = -1;
    else if (!vec_all_finite(to, count))
        r = 1;
    return r <= 0 ? r
                  : err_set(err, ERR_CONFIG,
                            "%s: tensor of \"%s\" has NaN or numbers that are "
                            "too large",
                            file, name);
}
