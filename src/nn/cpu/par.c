/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/par.h"

#include "nn/cpu/sizes.h"

/* Calls the runtime's entry points instead of using pragmas: gcc and clang
 * compile pragmas for different runtimes, and a process should have only
 * oneDNN's.  GOMP_parallel is what gcc emits for `#pragma omp parallel`; LLVM's
 * runtime has it, too. */
void GOMP_parallel(void (*fn)(void *), void *data, unsigned n_threads,
                   unsigned flags);
int omp_get_max_threads(void);
void omp_set_num_threads(int n);
int omp_get_num_threads(void);
int omp_get_thread_num(void);
int omp_get_thread_limit(void);
int omp_get_max_active_levels(void);
void omp_set_dynamic(int on);

/* The thread sanitizer does not see how the runtime starts its threads and
 * waits for them.  So it is told: all that a thread did before SIGNAL(p) has
 * happened when another one passes AWAIT(p). */
#ifdef __SANITIZE_THREAD__
#    include <sanitizer/tsan_interface.h>
#    define SIGNAL(p) __tsan_release(p)
#    define AWAIT(p)  __tsan_acquire(p)
#else
#    define SIGNAL(p) (void)(p)
#    define AWAIT(p)  (void)(p)
#endif

struct loop {
    size_t n, grain;
    void (*fn)(void *ctx, size_t begin, size_t end);
    void *ctx;
};

int
par_limit_threads(int threads)
{
    int limit = omp_get_max_active_levels() < 1 ? 1 : omp_get_thread_limit();

    return threads > limit ? limit : threads;
}

/* The threads of a primitive wait for each other, for the number that it was
 * made for.  A runtime that provides fewer than requested would hang it.  So
 * request no more than the runtime can provide, and switch off OMP_DYNAMIC,
 * which reduces the number on a busy machine and would also change the order of
 * sums. */
int
par_set_threads(int threads)
{
    int before = omp_get_max_threads();

    omp_set_dynamic(0);
    omp_set_num_threads(par_limit_threads(threads));
    return before;
}

int
par_get_threads(void)
{
    return omp_get_max_threads();
}

size_t
par_share(size_t n, size_t grain, size_t thread, size_t threads, size_t *begin)
{
    size_t grains = (n + grain - 1) / grain;

    *begin = grains * thread / threads * grain;
    return min_size(grains * (thread + 1) / threads * grain, n) - *begin;
}

struct team {
    void (*fn)(void *ctx, size_t thread, size_t threads);
    void *ctx;
};

static void
run_member(void *data)
{
    struct team *t = data;

    AWAIT(&t->fn);
    t->fn(t->ctx, (size_t)omp_get_thread_num(), (size_t)omp_get_num_threads());
    SIGNAL(&t->ctx);
}

void
par_each(void (*fn)(void *ctx, size_t thread, size_t threads), void *ctx)
{
    struct team t = {fn, ctx};
    int threads = omp_get_max_threads();

    if (threads == 1) {
        fn(ctx, 0, 1);
        return;
    }
    SIGNAL(&t.fn);
    GOMP_parallel(run_member, &t, (unsigned)threads, 0);
    AWAIT(&t.ctx);
}

static void
run_share(void *ctx, size_t thread, size_t threads)
{
    const struct loop *l = ctx;
    size_t begin, n = par_share(l->n, l->grain, thread, threads, &begin);

    if (n > 0)
        l->fn(l->ctx, begin, begin + n);
}

void
par_for(size_t n, size_t grain, void (*fn)(void *ctx, size_t begin, size_t end),
        void *ctx)
{
    struct loop l = {n, grain, fn, ctx};

    if (n > grain)
        par_each(run_share, &l);
    else if (n > 0)
        fn(ctx, 0, n);
}
