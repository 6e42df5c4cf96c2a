/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers of another width give a file another size, unless the other file is
 * wrong by the same factor.  Numbers of the same width have values that are
 * unusual for data. */
#include "data/sets/formats/raw_types.h"

#include "base/err.h"
#include "base/str.h"
#include "data/sets/archive.h"
#include "data/sets/formats/dtype.h"
#include "data/sets/formats/sniff.h"
#include "data/sets/kind.h"
#include "data/sets/numtype.h"

#include <string.h>

static int
refuse_float64_targets(const char *name, struct err *err)
{
    return err_set(err, ERR_CONFIG,
                   "%s: these are float64 numbers, NumPy's default, not "
                   "float32: save them by array.astype(\"float32\").tofile()",
                   name);
}

static int
refuse(const char *name, const char *is, const char *expected, struct err *err)
{
    return err_set(err, ERR_CONFIG,
                   "%s: these look like %s numbers, not %s: save them by "
                   "array.astype(\"%s\").tofile()",
                   name, is, expected, expected);
}

/* The description can name the type of the samples, except for byte orders. */
static int
refuse_description(const char *name, const char *is, const char *expected,
                   struct err *err)
{
    struct numtype unused;

    if (!numtype_named(&unused, is))
        return refuse(name, is, expected, err);
    return err_set(err, ERR_CONFIG,
                   "%s: these look like %s numbers, not %s: describe them by "
                   "\"type\": \"%s\"",
                   name, is, expected, is);
}

/* ---- width --------------------------------------------------------------- */

/* Are the labels in range as numbers of `width` bytes, but not as int32? */
static bool
are_narrow(const char *labels, size_t width, int64_t n_classes)
{
    return width < 4 && sniff_below(labels, width, (uint64_t)n_classes) &&
           !sniff_below(labels, 4, (uint64_t)n_classes);
}

/* Bytes per number of x, computed from the sizes of both files; 0 if they match
 * the description, or fit nothing. */
static size_t
find_width(const struct dataset *d, size_t expected, const struct input *x,
           const struct input *y)
{
    uint64_t per_sample = shape_count(&d->shape), n_bytes = input_size(x);
    uint64_t n, all;
    size_t label = 4 * (size_t)d->n_targets;

    if (!d->n_targets) {
        label = sniff_wider(input_name(y), 1);
        label = label ? label : 1;
        if (label == 1 &&
            input_size(y) == 4 * (n_bytes / per_sample / expected) &&
            !are_narrow(input_name(y), 1, d->n_classes))
            label = 4; /* too few labels to decide */
    }
    n = input_size(y) / label;
    all = n * per_sample;
    if (n == 0 || input_size(y) % label != 0 || n_bytes % all != 0 ||
        n_bytes / all == expected || n_bytes / all > 8)
        return 0;
    return (size_t)(n_bytes / all);
}

static int
check_width(const struct dataset *d, const struct numtype *said,
            const struct input *x, const struct input *y, struct err *err)
{
    size_t width = find_width(d, said->n_bytes, x, y);
    const char *name = input_name(x), *is = NULL;
    char room[NUMTYPE_CHARS];

    if (width == 1) {
        is = said->n_bytes == 4 ? dtype_guess(name, 4) : NULL;
        return is && strcmp(is, "float32") == 0
                   ? 0
                   : refuse_description(name, "uint8", numtype_name(said, room),
                                        err);
    }
    if (width == 2 || width == 4 || width == 8)
        is = dtype_guess(name, width);
    return is ? refuse_description(name, is, numtype_name(said, room), err) : 0;
}

/* ---- values -------------------------------------------------------------- */

/* Refuses a file whose values suggest another type than `said`. For 16 bits the
 * guess is mostly not trusted: any 16 bits can be a whole number, and the
 * float16 number 1 looks like a number of the other byte order. */
static int
check_values(const struct numtype *said, const char *name, struct err *err)
{
    const char *is =
        said->n_bytes > 1 ? dtype_guess(name, said->n_bytes) : NULL;
    char room[NUMTYPE_CHARS];

    numtype_name(said, room);
    if (!is || strcmp(is, room) == 0 ||
        (said->n_bytes == 2 && (said->kind != 'f' || strcmp(is, "int16") != 0)))
        return 0;
    return refuse_description(name, is, room, err);
}

static int
check_float32_targets(const char *name, struct err *err)
{
    const char *is = dtype_guess(name, 4);

    return !is || strcmp(is, "float32") == 0 ? 0
                                             : refuse(name, is, "float32", err);
}

int
raw_types_check(const struct dataset *d, const struct numtype *said,
                const struct input *x, const struct input *y, struct err *err)
{
    const char *x_name = input_name(x), *y_name = input_name(y);
    bool is_float32 = said->kind == 'f' && said->n_bytes == 4;

    if (is_float32 && sniff_float64(x_name, d->n_targets ? NULL : y_name))
        return err_set(err, ERR_CONFIG,
                       "%s: these are float64 numbers, NumPy's default, not "
                       "float32: describe them by \"type\": \"float64\"",
                       x_name);
    if (d->n_targets &&
        (sniff_float64(y_name, NULL) ||
         (is_float32 && sniff_halved(x_name) && sniff_halved(y_name))))
        return refuse_float64_targets(y_name, err);
    if (check_width(d, said, x, y, err) != 0)
        return -1;
    if (is_float32 && d->n_targets && dtype_is_half(x_name) &&
        dtype_is_half(y_name))
        return refuse_description(x_name, "float16", "float32", err);
    if (check_values(said, x_name, err) != 0)
        return -1;
    return d->n_targets ? check_float32_targets(y_name, err) : 0;
}

void
raw_types_warn(struct dataset *d, const struct numtype *said,
               const struct input *x, const struct input *y)
{
    int bits = 8 * (int)said->n_bytes;

    if (said->kind == 'f' && bits > 16 &&
        dtype_is_extreme(input_name(x), said->n_bytes))
        (void)str_printf(
            d->note, sizeof d->note,
            "as float%d most numbers are below 1e-12 or above 1e12: if they "
            "are integers, describe them by \"type\": \"int%d\"",
            bits, bits);
    else if (d->n_targets && dtype_is_extreme(input_name(y), 4))
        (void)str_printf(
            d->note, sizeof d->note,
            "as float32 most targets are below 1e-12 or above 1e12: if they "
            "are integers, save them by array.astype(\"float32\").tofile()");
}
