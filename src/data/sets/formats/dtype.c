/* SPDX-License-Identifier: Apache-2.0 */
/* Real data have magnitudes around 1, or are small integers.  The bits of such
 * numbers, read as another type, are denormal, huge or tiny. */
#include "data/sets/formats/dtype.h"

#include "base/mem.h"

#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PART     ((size_t)4 << 10)
#define PARTS    64
#define MIN_SEEN 8 /* numbers needed to report a big-endian type */

/* ---- a sample of the file ------------------------------------------------ */

static bool
is_blank(const unsigned char *p, size_t n)
{
    return n == 0 || (*p == 0 && memcmp(p, p + 1, n - 1) == 0);
}

/* Reads parts at equal distances, skips those that are all zero, and returns
 * the number of bytes. */
static size_t
read_parts(int fd, size_t distance, size_t size, unsigned char *to)
{
    size_t n = 0;

    for (size_t at = 0; at < size && n + PART <= PARTS * PART; at += distance) {
        ssize_t got = pread(fd, to + n, PART, (off_t)at);

        if (got <= 0)
            break;
        if (!is_blank(to + n, (size_t)got))
            n += (size_t)got;
    }
    return n;
}

/* If all these parts are zero, reads the whole file. */
static size_t
read_sample(const char *path, unsigned char *to)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;
    size_t n = 0, size;

    if (fd < 0)
        return 0;
    if (fstat(fd, &st) == 0 && st.st_size > 0) {
        size = (size_t)st.st_size;
        n = read_parts(fd, (size / PARTS / PART + 1) * PART, size, to);
        if (n == 0)
            n = read_parts(fd, PART, size, to);
    }
    close(fd);
    return n;
}

/* ---- numbers ------------------------------------------------------------- */

static const struct format {
    size_t width;
    int mantissa, bias, reach; /* reach: largest usual exponent */
    const char *name[4];       /* real, integer; then both big-endian */
} formats[] = {
    {2,
     10,
     15,
     10,
     {"float16", "int16", "big-endian float16", "big-endian int16"}},
    {4,
     23,
     127,
     40,
     {"float32", "int32", "big-endian float32", "big-endian int32"}},
    {8,
     52,
     1023,
     40,
     {"float64", "int64", "big-endian float64", "big-endian int64"}},
};

/* Counts of numbers other than zero; n_usual[i]: usual as type name[i]. */
struct sample_counts {
    size_t n, n_usual[4];
    size_t n_long; /* larger than 255 */
};

static uint64_t
number_at(const unsigned char *p, size_t width, bool big)
{
    uint64_t v = 0;

    for (size_t i = 0; i < width; i++)
        v = v << 8 | p[big ? i : width - 1 - i];
    return v;
}

static bool
is_usual_real(const struct format *f, uint64_t v)
{
    int exponent = (int)(v >> f->mantissa & (uint64_t)(2 * f->bias + 1));

    return exponent >= f->bias - f->reach && exponent <= f->bias + f->reach;
}

/* Small enough to leave a float's sign and exponent bits unset, or negative and
 * as small.  Infinity and the usual NaN do not count. */
static bool
is_usual_whole(const struct format *f, uint64_t v)
{
    uint64_t high = v >> f->mantissa, low = v & ((1ull << f->mantissa) - 1);

    return high == 0 || (high == (uint64_t)(4 * f->bias + 3) && low != 0 &&
                         low != 1ull << (f->mantissa - 1));
}

static struct sample_counts
count(const struct format *f, const unsigned char *p, size_t n)
{
    struct sample_counts t = {.n = 0};

    for (size_t i = 0; i + f->width <= n; i += f->width) {
        uint64_t v[2] = {number_at(p + i, f->width, false),
                         number_at(p + i, f->width, true)};

        if (v[0] == 0)
            continue;
        t.n++;
        t.n_long += v[0] > 0xff;
        for (int big = 0; big < 2; big++) {
            t.n_usual[2 * big] += is_usual_real(f, v[big]);
            t.n_usual[2 * big + 1] += is_usual_whole(f, v[big]);
        }
    }
    return t;
}

static bool
are_most(size_t some, size_t all)
{
    return all > 0 && some >= all - all / 10;
}

static const struct format *
get_format(size_t width)
{
    return &formats[width == 2 ? 0 : width == 4 ? 1 : 2];
}

/* Counts the usual numbers in a sample of the file. All counts are 0 if memory
 * runs out. */
static struct sample_counts
count_file(const struct format *f, const char *path)
{
    unsigned char *sample = mem_alloc(PARTS, PART);
    struct sample_counts t =
        count(f, sample, sample ? read_sample(path, sample) : 0);

    mem_free(sample);
    return t;
}

bool
dtype_is_extreme(const char *path, size_t width)
{
    struct sample_counts t = count_file(get_format(width), path);

    return 2 * t.n_usual[0] < t.n;
}

const char *
dtype_guess(const char *path, size_t width)
{
    const struct format *f = get_format(width);
    struct sample_counts t = count_file(f, path);
    const char *name = NULL;

    if (are_most(t.n_usual[0], t.n))
        name = f->name[0];
    else if (2 * t.n_usual[0] > t.n)
        name = NULL;
    else if (t.n >= MIN_SEEN && t.n_long > 0 && are_most(t.n_usual[2], t.n))
        name = f->name[2];
    else if (2 * t.n_usual[1] > t.n)
        name = f->name[1];
    else if (t.n >= MIN_SEEN && are_most(t.n_usual[3], t.n))
        name = f->name[3];
    return name;
}

/* In a file of float16, both halves of each word are usual float16 numbers.
 * Read as a float32, the word has bits of a mantissa in its exponent, and so
 * may have any magnitude. */
bool
dtype_is_half(const char *path)
{
    unsigned char *p = mem_alloc(PARTS, PART);
    size_t n = p ? read_sample(path, p) : 0;
    size_t n_words = 0, n_near = 0, n_half[2] = {0, 0}, n_usual = 0;

    for (size_t i = 0; i + 4 <= n; i += 4) {
        int exponent = (int)(number_at(p + i, 4, false) >> 23 & 0xff) - 127;

        if (number_at(p + i, 4, false) == 0)
            continue;
        n_words++;
        n_near += exponent >= -6 && exponent <= 10;
        for (size_t side = 0; side < 2; side++) {
            uint64_t v = number_at(p + i + 2 * side, 2, false);

            n_half[side] += v != 0;
            n_usual += v != 0 && is_usual_real(&formats[0], v);
        }
    }
    mem_free(p);
    return n_words >= MIN_SEEN && n_near < n_words - n_words / 4 &&
           n_half[0] > n_half[1] / 4 && n_half[1] > n_half[0] / 4 &&
           n_usual >= (n_half[0] + n_half[1]) / 20 * 19;
}
