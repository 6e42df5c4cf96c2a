/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/peak.h"

#include "base/vec.h"
#include "nn/cpu/conv/wino.h"
#include "nn/cpu/par.h"
#include "nn/plan.h"

#if defined(__x86_64__)
#    include <immintrin.h>
#elif defined(__aarch64__)
#    include <arm_neon.h>
#endif

/* Independent sums: enough to keep all multipliers busy, few enough for the
 * registers. */
#if defined(__aarch64__)
#    define SUMS 24
#else
#    define SUMS 12
#endif
#define ROUNDS     500000
#define MIN_NS     2000000
#define MIN_FLOATS ((size_t)1 << 22) /* of one run over memory */
#define LINE       ((size_t)16)      /* floats */

#define EACH_SUM _Pragma("GCC unroll 24") for (int i = 0; i < SUMS; i++)

/* Defines a function for par_for.  `volatile` keeps the compiler from knowing
 * the numbers and from dropping the results. */
#define MULTIPLIER(name, lanes, multiply_add)                                  \
    static void name(void *ctx, size_t begin, size_t end)                      \
    {                                                                          \
        typedef float vector __attribute__((vector_size(4 * (lanes))));        \
        volatile float number = 1e-9f;                                         \
        vector sum[SUMS], x = number - (vector){0};                            \
                                                                               \
        (void)ctx;                                                             \
        EACH_SUM sum[i] = number - (vector){0};                                \
        for (size_t r = begin * ROUNDS; r < end * ROUNDS; r++) {               \
            EACH_SUM sum[i] = multiply_add(sum[i], x, sum[i]);                 \
        }                                                                      \
        EACH_SUM x += sum[i];                                                  \
        for (int i = 0; i < (lanes); i++)                                      \
            number = x[i];                                                     \
    }

#if defined(__aarch64__)
#    define MULTIPLY_ADD(a, b, c) vfmaq_f32(c, a, b)
#else
#    define MULTIPLY_ADD(a, b, c) ((a) * (b) + (c))
#endif

/* clang-format off */
MULTIPLIER(multiply_4, 4, MULTIPLY_ADD)
#if defined(__x86_64__)
__attribute__((target("avx2,fma")))
MULTIPLIER(multiply_8, 8, _mm256_fmadd_ps)
/* gcc 12's address sanitizer does not align stack frames for 16 lanes. */
__attribute__((target("avx512f"), no_sanitize_address))
MULTIPLIER(multiply_16, 16, _mm512_fmadd_ps)
#endif

/* Returns how often this par_for runs in a second.  It is repeated for at least
 * MIN_NS, because the clock can stand still during a single one. */
static double
runs_per_second(size_t n, size_t grain, void (*work)(void *, size_t, size_t),
                void *ctx)
/* clang-format on */
{
    const int64_t start = plan_clock_ns();
    int64_t ns, runs = 0;

    do {
        par_for(n, grain, work, ctx);
        runs++;
        ns = plan_clock_ns() - start;
    } while (ns < MIN_NS);
    return (double)runs * 1e9 / (double)ns;
}

static double
time_multiplier(void (*multiply)(void *, size_t, size_t), int lanes)
{
    const int threads = par_get_threads();

    return 2.0 * lanes * SUMS * ROUNDS * threads *
           runs_per_second((size_t)threads, 1, multiply, NULL);
}

double
peak_flops(void)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx512f"))
        return time_multiplier(multiply_16, 16);
    if (wino_has_kernels())
        return time_multiplier(multiply_8, 8);
#endif
    return time_multiplier(multiply_4, 4);
}

struct halves {
    float *v;
    size_t half, passes;
};

static void
add_halves(void *ctx, size_t begin, size_t end)
{
    const struct halves *h = ctx;

    for (size_t i = 0; i < h->passes; i++)
        vec_add(h->v + begin, h->v + h->half + begin, end - begin);
}

double
peak_bytes(float *zeros, size_t n)
{
    struct halves h = {zeros, n / 2 / LINE * LINE, MIN_FLOATS / n + 1};

    return (double)(3 * sizeof *zeros * h.half * h.passes) *
           runs_per_second(h.half, LINE, add_halves, &h);
}
