/* SPDX-License-Identifier: Apache-2.0 */
/* All memory is allocated here, so that a test can make the Nth allocation
 * fail. */
#ifndef EBSP_BASE_MEM_H
#define EBSP_BASE_MEM_H

#include <stddef.h>

#define ARRAY_LEN(a) (sizeof(a) / sizeof((a)[0]))

/* n * size zeroed bytes, or NULL (also when the product overflows).  Never
 * NULL for zero bytes.  Freed with mem_free. */
void *mem_alloc(size_t n, size_t size);
/* Resizes a block; bytes beyond old_n * size are zero.  On failure the old
 * block is unchanged. */
void *mem_resize(void *p, size_t old_n, size_t n, size_t size);
/* n_bytes zeroed bytes for arrays of numbers, aligned to 64 bytes; from 2 MiB
 * on aligned to 2 MiB, with a request for huge pages. */
void *mem_alloc_aligned(size_t n_bytes);
/* Likewise, for a vector that may never be used.  A large one takes memory only
 * where it is written, and may be larger than that of the machine. */
void *mem_reserve(size_t n_bytes);
void mem_free(void *p);

char *mem_strdup(const char *s);
char *mem_printf(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* Test hook: the allocation after the next n ones fails; -1 means never. */
void mem_fail_after(long n);

#endif
