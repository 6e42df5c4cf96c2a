/* SPDX-License-Identifier: Apache-2.0 */
/* The inner loops of maxpool, of the layers for sequences, of igemm.h and of
 * stem.h, compiled once for each width of vector registers (lanes.h).  All
 * numbers are float32, and each function runs in the calling thread.  Private
 * to nn/. */
#ifndef EBSP_NN_CPU_SIMD_H
#define EBSP_NN_CPU_SIMD_H

#include "nn/cpu/cache.h"

#include <stddef.h>
#include <stdint.h>

/* Element (i, j) is at[i * row + j * column]; one of the two strides is 1. */
struct matrix {
    const float *at;
    size_t row, column;
};

static inline struct matrix
matrix_transposed(struct matrix a)
{
    return (struct matrix){a.at, a.column, a.row};
}

/* c (m, n) = start + a (m, k) b (k, n).  The rows of c are ldc floats apart,
 * those of start ld_start.  So start is c to add to it, a bias with ld_start 0,
 * or NULL for zeros. */
struct gemm {
    size_t m, n, k;
    struct matrix a, b;
    float *c;
    size_t ldc;
    const float *start;
    size_t ld_start;
};

/* A product copies blocks of its factors into the order in which it reads
 * them.  The block of b has to stay in the second-level cache. */
#define GEMM_DEPTH   ((size_t)256)   /* most terms of a sum in a block */
#define GEMM_BLOCK_B ((size_t)49152) /* floats */
#define GEMM_BLOCK_A (64 * GEMM_DEPTH)
#define GEMM_SCRATCH (GEMM_BLOCK_B + GEMM_BLOCK_A)

/* A panel is as many columns as fill two registers. */
#define SIMD_MIN_PANEL ((size_t)8)
#define SIMD_MAX_PANEL ((size_t)32)

/* A panel of the channels of n pixels.  The first register of pixel i is at
 * at[pixel[i]], and the other one `second` floats behind it. */
struct panel {
    const float *at;
    size_t second;
    const uint32_t *pixel;
    size_t n;
};
#define NO_PIXEL UINT32_MAX /* lies outside the image; its channels are 0 */

/* The image y gets a convolution, plus the bias, plus its former content if
 * is_added.  Then elements are multiplied by *slope where `mask`, an image like
 * y, is <= 0, or without a mask where they are negative.  All pointers but y
 * may be NULL. */
struct pixel_output {
    float *y;
    const float *bias, *slope, *mask;
    bool is_added;
};

#define PIXEL_DEPTH ((size_t)256) /* most terms of a pixel_product */
#define PIXEL_ROW   CACHE_ROW(PIXEL_DEPTH)

/* a (n, depth) b (depth, panel) goes to n pixels of the output, which lie as in
 * struct panel.  The rows of a are PIXEL_ROW floats apart.  The product
 * prefetches the panels `ahead`, and the next b, which is ld_b floats on. */
struct pixel_product {
    const float *a, *b;
    size_t depth, ld_b;
    struct pixel_output out;
    const uint32_t *pixel;
    size_t n, second;
    const struct panel *ahead;
    size_t n_ahead;
};

/* c (panel, panel) gets a' b, with a and b (depth, panel), plus its former
 * content if is_added.  The product prefetches `ahead`. */
struct panel_product {
    const float *a, *b;
    float *c;
    size_t depth, ldc;
    bool is_added;
    struct panel ahead;
};

/* c (rows, `wide` registers) += a' b, summed over height x width pixels.  Pixel
 * (y, x) has `rows` numbers at a[y * a_down + x * a_right], and its register j
 * at b[j][(y * width + x) * b_right].  The first `skipped` lanes of a register
 * are not added. */
struct band_product {
    const float *a, *b[2];
    float *c;
    size_t rows, wide, skipped, height, width;
    size_t a_down, a_right, b_right, ldc;
};

/* [first, last) */
struct pool_span {
    uint32_t first, last;
};

/* The windows along the rows of an image (height, in_width, channels). */
struct pool_rows {
    size_t in_width, out_width, channels;
    const struct pool_span *covers; /* input columns of each output column */
    bool is_halving;                /* windows of 2 x 2 cover each pixel once */
    bool is_rectified;              /* the image comes from a relu of slope 0 */
};

#define SIMD_QUERIES 32 /* that attention handles at a time */

/* Mean and 1 / sqrt(variance + epsilon) of a row. */
struct moments {
    float mean, scale;
};

struct simd {
    const char *name;
    /* `scratch` has GEMM_SCRATCH floats. */
    void (*gemm)(const struct gemm *g, float *scratch);

    size_t panel; /* columns */
    /* Copies b (depth, width) into matrices (depth, panel). */
    void (*copy_panels)(float *to, struct matrix b, size_t depth, size_t width);
    /* Copies one of them from a b whose strides are both more than 1. */
    void (*gather_panel)(float *to, struct matrix b, size_t depth);
    /* Copies each pixel into a row; the rows are ld floats apart. */
    void (*copy_pixels)(float *to, size_t ld, const struct panel *from);
    void (*multiply_pixels)(const struct pixel_product *p);
    void (*multiply_panels)(const struct panel_product *p);
    void (*multiply_band)(const struct band_product *p);

    /* Computes one output row y (out_width, channels): the maximum of each
     * window over the input rows `rows`; NaN wins.  `from`, which is like y or
     * NULL, gets the bits of an int32: the number of the maximum's pixel,
     * counted from the window's corner; the first of equal ones.  It gets -1
     * where the relu before the pooling passes no gradient. */
    void (*maxpool)(const struct pool_rows *r, const float *x,
                    struct pool_span rows, float *y, float *from);
    /* Adds each gradient of that row to the pixel of the image dx that had the
     * maximum.  With is_halving it overwrites the two rows instead. */
    void (*maxpool_grad)(const struct pool_rows *r, const float *g,
                         const float *from, struct pool_span rows, float *dx);

    /* x (keys, SIMD_QUERIES) has a column of scores for each query.  Column i
     * becomes softmax(scale * x) over the keys up to first + i, and 0 below. */
    void (*attend)(float *x, size_t keys, size_t first, float scale);
    /* Turns g, the gradient of that result p, into the gradient of x. */
    void (*attend_grad)(float *g, const float *p, size_t keys, float scale);

    /* The others work on rows of n numbers. */
    float (*largest)(const float *x, size_t n);
    /* x <- factor * softmax(scale * x), where `largest` is that of x.  Returns
     * the sum of exp(scale * (x - largest)), NaN if x has one. */
    float (*softmax)(float *x, size_t n, float largest, float scale,
                     float factor);
    /* Adds the rows of x, which are ld floats apart, to `sum` in their order.
     */
    void (*sum_rows)(float *sum, const float *x, size_t rows, size_t ld,
                     size_t n);
    /* y = (x - mean) * scale * weight + bias */
    struct moments (*norm)(float *y, const float *x, const float *weight,
                           const float *bias, size_t n, float epsilon);
    /* Writes the gradient dx for the gradient g of y, and adds those of weight
     * and bias to the two halves of `sums` (2 n).  dx may be g. */
    void (*norm_grad)(float *dx, const float *g, const float *x,
                      const float *weight, struct moments m, float *sums,
                      size_t n);
    /* GELU with the tanh approximation.  y may be x, and dx may be g. */
    void (*gelu)(float *y, const float *x, size_t n);
    void (*gelu_grad)(float *dx, const float *g, const float *x, size_t n);
};

extern const struct simd simd_plain, simd_avx2, simd_avx512;

/* The loops for the widest registers that oneDNN uses, too. */
const struct simd *simd_choose(void);

/* Divides a product among the threads (par.h), each of which has GEMM_SCRATCH
 * floats of `scratch`.  The bits do not depend on their number. */
void simd_multiply(const struct simd *s, const struct gemm *g, float *scratch);

#endif
