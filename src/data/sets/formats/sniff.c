/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/sniff.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/table/foreign.h"

#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#define SAMPLE    ((size_t)64 << 10)
#define MIN_PAIRS 8

/* Reads the first bytes of a file; returns their number, 0 on error. */
static size_t
read_head(const char *path, unsigned char *to)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? 0 : read(fd, to, SAMPLE);

    if (fd >= 0)
        close(fd);
    return n < 0 ? 0 : (size_t)n;
}

int
sniff_plain(const char *path, struct err *err)
{
    static const struct {
        const char *magic;
        size_t n;
        const char *what;
    } formats[] = {
        {"\x93NUMPY", 6,
         "has the header of a NumPy file (.npy), which is data of \"type\": "
         "\"npy\""},
        {"PK\3\4", 4, "is a zip archive, as .npz files are"},
        {"\x1f\x8b\x08\0", 4, "is compressed by gzip"},
        {"\x1f\x8b\x08\x08", 4, "is compressed by gzip"},
        {"\x89HDF\r\n", 6, "is an HDF5 file"},
    };
    unsigned char *head = mem_alloc(SAMPLE, 1);
    size_t n;
    int r = 0;

    if (!head)
        return err_nomem(err);
    n = read_head(path, head);
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(formats); i++)
        if (n >= formats[i].n && !memcmp(head, formats[i].magic, formats[i].n))
            r = err_set(err, ERR_CONFIG,
                        "%s: %s; expected plain numbers, as array.tofile() "
                        "writes them",
                        path, formats[i].what);
    mem_free(head);
    return r;
}

int
sniff_numpy(const char *path, bool is_npz, struct err *err)
{
    unsigned char *head = mem_alloc(SAMPLE, 1);
    const struct foreign *f;
    enum foreign_kind kind;
    size_t n;
    int r = 0;

    if (!head)
        return err_nomem(err);
    n = read_head(path, head);
    f = foreign_find((const char *)head, n);
    kind = f ? f->kind : FOREIGN_OTHER;
    if (kind == FOREIGN_NPY && is_npz)
        r = err_set(err, ERR_CONFIG,
                    "%s: %s: name it by \"x\", and its labels by \"y\"", path,
                    f->what);
    else if (kind == FOREIGN_NPZ && !is_npz)
        r = err_set(err, ERR_CONFIG, "%s: %s: name them by \"path\"", path,
                    f->what);
    else if (!foreign_is_arrays(f) && (f || is_npz) && n > 0)
        r = err_set(err, ERR_CONFIG, "%s: %s, expected arrays of NumPy (%s)",
                    path, f ? f->what : "no archive", is_npz ? ".npz" : ".npy");
    mem_free(head);
    return r;
}

static uint32_t
word(const unsigned char *p)
{
    return (uint32_t)p[3] << 24 | (uint32_t)p[2] << 16 | (uint32_t)p[1] << 8 |
           p[0];
}

/* Are all words at position `side` (0, 1) of the pairs zero, and some at the
 * other not? */
static bool
has_zeros(const unsigned char *p, size_t n_pairs, size_t side)
{
    bool other = false;

    for (size_t i = 0; i < n_pairs; i++) {
        if (word(p + 8 * i + 4 * side) != 0)
            return false;
        other |= word(p + 8 * i + 4 * (1 - side)) != 0;
    }
    return other && n_pairs >= MIN_PAIRS;
}

/* The lower half of a float64, read as a float32, has any exponent, tiny and
 * huge; the upper half never has. */
static bool
has_noise(const unsigned char *p, size_t n_pairs)
{
    size_t tiny = 0, huge = 0;

    for (size_t i = 0; i < 2 * n_pairs; i++) {
        int exponent = (int)(word(p + 4 * i) >> 23 & 0xff) - 127;
        bool is_tiny = exponent < -50 && word(p + 4 * i) << 1 != 0;

        if (i % 2 == 1 && (is_tiny || exponent > 50))
            return false;
        tiny += is_tiny;
        huge += exponent > 50;
    }
    return n_pairs >= MIN_PAIRS && tiny > n_pairs / 8 && huge > n_pairs / 8;
}

bool
sniff_float64(const char *path, const char *labels)
{
    unsigned char *x = mem_alloc(SAMPLE, 1), *y = mem_alloc(SAMPLE, 1);
    size_t n = x ? read_head(path, x) / 8 : 0;
    size_t n_labels = y && labels ? read_head(labels, y) / 8 : 0;
    bool found =
        n > 0 && (has_noise(x, n) || (n_labels > 0 && has_zeros(x, n, 0) &&
                                      has_zeros(y, n_labels, 1)));

    mem_free(x);
    mem_free(y);
    return found;
}

bool
sniff_halved(const char *path)
{
    unsigned char *x = mem_alloc(SAMPLE, 1);
    bool found = x && has_zeros(x, read_head(path, x) / 8, 0);

    mem_free(x);
    return found;
}

/* Returns how many labels are needed for a proof. One label in `times` is at
 * the right place by chance, but this many never all are. */
static size_t
enough_labels(size_t times)
{
    return 60 / times + 3;
}

/* Are all bytes other than zero among the `bytes` from `first` on in each group
 * of `wide`?  y has n bytes.  Labels of which exactly every second one is 0 are
 * narrow ones that alternate, not wide ones. */
static bool
has_labels_at(const unsigned char *y, size_t n, size_t wide, size_t bytes,
              size_t first)
{
    size_t n_labels = 0, n_between = 0, n_zero = 0;

    for (size_t i = 0; i + wide <= n; i += wide) {
        size_t before = n_labels;

        for (size_t k = 0; k < wide; k++)
            *(k >= first && k < first + bytes ? &n_labels : &n_between) +=
                y[i + k] != 0;
        n_zero += n_labels == before;
    }
    return n_between == 0 && n_labels >= enough_labels(wide / bytes) &&
           (n_zero > 0 || wide > 2 * bytes);
}

size_t
sniff_wider(const char *labels, size_t bytes)
{
    unsigned char *y = mem_alloc(SAMPLE, 1);
    size_t n = y ? read_head(labels, y) : 0;
    size_t found = 0;

    for (size_t wide = 8; wide > bytes && !found; wide /= 2)
        if (has_labels_at(y, n, wide, bytes, 0) ||
            has_labels_at(y, n, wide, bytes, wide - bytes)) /* big-endian */
            found = wide;
    mem_free(y);
    return found;
}

bool
sniff_below(const char *labels, size_t bytes, uint64_t limit)
{
    unsigned char *y = mem_alloc(SAMPLE, 1);
    size_t n = y ? read_head(labels, y) : 0;
    bool are_below = n > 0;

    for (size_t i = 0; are_below && i + bytes <= n; i += bytes) {
        uint64_t v = 0;

        for (size_t k = bytes; k > 0; k--)
            v = v << 8 | y[i + k - 1];
        are_below = v < limit;
    }
    mem_free(y);
    return are_below;
}
