/* SPDX-License-Identifier: Apache-2.0 */
/* A few threads that compute one task together and sleep in between.  OpenMP's
 * threads would spin for a while after each call, on cores that workers
 * need. */
#ifndef EBSP_BASE_OS_THREAD_POOL_H
#define EBSP_BASE_OS_THREAD_POOL_H

struct thread_pool;
struct err;

#define THREAD_POOL_MAX 64

/* Makes a pool of the caller and n - 1 threads. */
struct thread_pool *thread_pool_new(unsigned n, struct err *err);
void thread_pool_free(struct thread_pool *c);
unsigned
thread_pool_get_size(const struct thread_pool *c); /* 1 when c is NULL */
/* Calls fn(ctx, 0) ... fn(ctx, parts - 1) once each, on any thread, and returns
 * when all are done.  One call at a time.  c NULL: the caller does all. */
void thread_pool_run(struct thread_pool *c, unsigned parts,
                     void (*fn)(void *ctx, unsigned part), void *ctx);

#endif
