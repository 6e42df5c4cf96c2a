/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/layers/formula.h"

#include <math.h>

/* Defines formula_NAME from the functions NAME and NAME_slope of one number. */
#define FORMULA(name)                                                          \
    static void name##_values(float *y, const float *x, size_t n)              \
    {                                                                          \
        for (size_t i = 0; i < n; i++)                                         \
            y[i] = name(x[i]);                                                 \
    }                                                                          \
    static void name##_gradients(float *dx, const float *g, const float *x,    \
                                 size_t n)                                     \
    {                                                                          \
        for (size_t i = 0; i < n; i++)                                         \
            dx[i] = g[i] * name##_slope(x[i]);                                 \
    }                                                                          \
    const struct formula formula_##name = {name##_values, name##_gradients}

/* NaN stays NaN. */
static float
clip(float x, float low, float high)
{
    return x < low ? low : x > high ? high : x;
}

/* The probability that a standard normal number is below x. */
static float
normal_below(float x)
{
    return 0.5f * erfcf(-x * (float)M_SQRT1_2);
}

static float
normal_density(float x)
{
    return expf(-x * x / 2) * (float)(M_2_SQRTPI * M_SQRT1_2 / 2);
}

static float
gelu10(float x)
{
    return clip(x * normal_below(x), -10, 10);
}

static float
gelu10_slope(float x)
{
    return x > 10 ? 0 : normal_below(x) + x * normal_density(x);
}

static float
relu2(float x)
{
    return x < 0 ? 0 : x * x;
}

static float
relu2_slope(float x)
{
    return x < 0 ? 0 : 2 * x;
}

static float
relu6(float x)
{
    return clip(x, 0, 6);
}

static float
relu6_slope(float x)
{
    return x > 0 && x < 6 ? 1 : 0;
}

static float
hardswish(float x)
{
    return x * relu6(x + 3) / 6;
}

static float
hardswish_slope(float x)
{
    return x <= -3 ? 0 : x < 3 ? x / 3 + 0.5f : 1;
}

/* Ma et al., "Mega: Moving Average Equipped Gated Attention" (2023), with the
 * digits that `transformers` has. */
#define LAPLACE_MEAN      0.707107f
#define LAPLACE_DEVIATION 0.282095f

static float
laplace(float x)
{
    return normal_below((x - LAPLACE_MEAN) / LAPLACE_DEVIATION);
}

static float
laplace_slope(float x)
{
    return normal_density((x - LAPLACE_MEAN) / LAPLACE_DEVIATION) /
           LAPLACE_DEVIATION;
}

static float
sqrtsoftplus(float x)
{
    return sqrtf(fmaxf(x, 0) + log1pf(expf(-fabsf(x))));
}

/* Far below 0 the quotient would be 0 / 0. */
static float
sqrtsoftplus_slope(float x)
{
    return x < -20 ? expf(x / 2) / 2 : 0.5f / (1 + expf(-x)) / sqrtsoftplus(x);
}

FORMULA(gelu10);
FORMULA(relu2);
FORMULA(relu6);
FORMULA(hardswish);
FORMULA(laplace);
FORMULA(sqrtsoftplus);
