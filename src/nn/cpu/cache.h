/* SPDX-License-Identifier: Apache-2.0 */
/* Prefetching, for patterns in which the processor does not read ahead by
 * itself.  Private to nn/. */
#ifndef EBSP_NN_CPU_CACHE_H
#define EBSP_NN_CPU_CACHE_H

#include <stddef.h>
#include <stdint.h>

#define CACHE_LINE ((size_t)16) /* floats */
/* The distance of rows of n floats in a copy.  A power of two would put them
 * all into the same few sets of the cache. */
#define CACHE_ROW(n) ((n) + CACHE_LINE)

/* The sum is one of integers, because the address may lie behind the array. */
static inline const void *
cache_address(const float *p, size_t offset)
{
    return (const void *)((uintptr_t)p + offset * sizeof *p);
}

/* Fetches the line of p[offset] into the first-level cache.  Without inlining,
 * gcc would drop the calls of a function that has no visible effect. */
static inline __attribute__((always_inline)) void
prefetch(const float *p, size_t offset)
{
    __builtin_prefetch(cache_address(p, offset));
}

/* Fetches a line that is needed later into the second-level cache. */
static inline __attribute__((always_inline)) void
prefetch_far(const float *p, size_t offset)
{
    __builtin_prefetch(cache_address(p, offset), 0, 2);
}

/* Fetches a line that a transform of Winograd reads later.  On a Zen 5 these
 * loops wait long for lines that prefetch_far has fetched. */
static inline __attribute__((always_inline)) void
prefetch_for_transform(const float *p, size_t offset)
{
#if defined(__x86_64__)
    if (__builtin_cpu_is("amd")) {
        prefetch(p, offset);
        return;
    }
#endif
    prefetch_far(p, offset);
}

#endif
