/* SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"

#include "base/shortage.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define HUGE_PAGE ((size_t)2 << 20)

static _Atomic long fail_after = -1; /* several threads may allocate */

void
mem_fail_after(long n)
{
    fail_after = n;
}

static int
must_fail(void)
{
    return fail_after >= 0 && fail_after-- == 0;
}

static void *
noted(void *p, size_t n_bytes)
{
    if (!p)
        shortage_note(n_bytes);
    return p;
}

void *
mem_alloc(size_t n, size_t size)
{
    size_t bytes;

    if (must_fail() || ckd_mul(&bytes, n, size))
        return NULL;
    return noted(calloc(bytes ? bytes : 1, 1), bytes);
}

void *
mem_resize(void *p, size_t old_n, size_t n, size_t size)
{
    size_t bytes;
    char *q;

    if (must_fail() || ckd_mul(&bytes, n, size))
        return NULL;
    q = noted(realloc(p, bytes ? bytes : 1), bytes);
    if (q && n > old_n)
        memset(q + old_n * size, 0, (n - old_n) * size);
    return q;
}

void *
mem_alloc_aligned(size_t n_bytes)
{
    size_t align = n_bytes >= HUGE_PAGE ? HUGE_PAGE : 64;
    void *p;

    if (must_fail() || n_bytes > SIZE_MAX - align)
        return NULL;
    n_bytes = (n_bytes + align - 1) & ~(align - 1);
    p = noted(aligned_alloc(align, n_bytes ? n_bytes : align), n_bytes);
    if (!p)
        return NULL;
    if (align == HUGE_PAGE)
        (void)madvise(p, n_bytes, MADV_HUGEPAGE); /* may fail */
    memset(p, 0, n_bytes);
    return p;
}

/* The kernel refuses malloc more than the machine has, so a large reservation
 * is a mapping of its own.  mem_free finds it in this list. */
static struct reservation {
    struct reservation *next;
    char *mapping, *aligned;
    size_t n_bytes;
} * reservations;
static pthread_mutex_t reservations_lock = PTHREAD_MUTEX_INITIALIZER;

void *
mem_reserve(size_t n_bytes)
{
    struct reservation *r;

    if (n_bytes < HUGE_PAGE || n_bytes > SIZE_MAX / 2)
        return mem_alloc_aligned(n_bytes);
    r = mem_alloc(1, sizeof *r);
    if (!r)
        return NULL;
    r->n_bytes = n_bytes + HUGE_PAGE;
    r->mapping = mmap(NULL, r->n_bytes, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (r->mapping == MAP_FAILED) {
        free(r);
        return noted(NULL, n_bytes);
    }
    (void)madvise(r->mapping, r->n_bytes, MADV_HUGEPAGE); /* may fail */
    r->aligned = r->mapping + -(uintptr_t)r->mapping % HUGE_PAGE;
    pthread_mutex_lock(&reservations_lock);
    r->next = reservations;
    reservations = r;
    pthread_mutex_unlock(&reservations_lock);
    return r->aligned;
}

/* Takes it out of the list.  NULL: the block is no reservation. */
static struct reservation *
take_reservation(const void *p)
{
    struct reservation **at = &reservations, *r;

    if (!p || (uintptr_t)p % HUGE_PAGE != 0)
        return NULL;
    pthread_mutex_lock(&reservations_lock);
    while (*at && (*at)->aligned != p)
        at = &(*at)->next;
    r = *at;
    if (r)
        *at = r->next;
    pthread_mutex_unlock(&reservations_lock);
    return r;
}

void
mem_free(void *p)
{
    struct reservation *r = take_reservation(p);

    if (r)
        munmap(r->mapping, r->n_bytes);
    free(r ? r : p);
}

char *
mem_strdup(const char *s)
{
    size_t n = strlen(s) + 1;
    char *p = mem_alloc(n, 1);

    return p ? memcpy(p, s, n) : NULL;
}

char *
mem_printf(const char *fmt, ...)
{
    va_list ap, again;
    char *p = NULL;
    int n;

    va_start(ap, fmt);
    va_copy(again, ap);
    n = vsnprintf(NULL, 0, fmt, ap);
    if (n >= 0)
        p = mem_alloc((size_t)n + 1, 1);
    if (p)
        vsnprintf(p, (size_t)n + 1, fmt, again);
    va_end(again);
    va_end(ap);
    return p;
}
