/* SPDX-License-Identifier: Apache-2.0 */
/* Runs our own loops on oneDNN's threads, those of the OpenMP runtime: a second
 * pool would compete for the cores.  Private to nn/. */
#ifndef EBSP_NN_CPU_PAR_H
#define EBSP_NN_CPU_PAR_H

#include <stddef.h>

/* The number of threads that OpenMP provides if `threads` are requested: its
 * environment may limit them (OMP_THREAD_LIMIT). */
int par_limit_threads(int threads);
/* Sets the number of threads that oneDNN and par_for use when called from this
 * thread.  Returns the previous number, for the caller to restore. */
int par_set_threads(int threads);

/* Returns the number that par_set_threads has set. */
int par_get_threads(void);

/* Calls fn(ctx, begin, end) on ranges that cover 0 .. n - 1; the length of all
 * but the last is a multiple of `grain`.  The ranges depend only on n, grain
 * and the number of threads. */
void par_for(size_t n, size_t grain,
             void (*fn)(void *ctx, size_t begin, size_t end), void *ctx);

/* Calls fn once in each thread, with its number and the number of all: for
 * loops that need memory of their own. */
void par_each(void (*fn)(void *ctx, size_t thread, size_t threads), void *ctx);

/* Returns the length of a thread's range in par_for; it begins at *begin. */
size_t par_share(size_t n, size_t grain, size_t thread, size_t threads,
                 size_t *begin);

#endif
