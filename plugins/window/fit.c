/* SPDX-License-Identifier: Apache-2.0 */
#include "fit.h"

#include "common/median.h"

#include <math.h>

#define SWEEPS 30
/* An outlier is off by so many median errors, and by this part of its time. */
#define OUTLIER_ERRORS 4.5
#define OUTLIER_PART   0.1

struct normal_equations {
    double left[N_TERMS][N_TERMS], right[N_TERMS];
};

struct terms
fit_scale(struct terms terms, double by)
{
    for (int i = 0; i < N_TERMS; i++)
        terms.at[i] *= by;
    return terms;
}

double
fit_get_distance(double a, double b)
{
    return 2 * fabs(a - b) / (a + b);
}

static void
add_point(struct normal_equations *e, const struct fit_point *p, double weight)
{
    for (int i = 0; i < N_TERMS; i++) {
        double x = weight * p->terms->at[i];

        e->right[i] += x * p->time;
        for (int k = 0; k < N_TERMS; k++)
            e->left[i][k] += x * p->terms->at[k];
    }
}

/* Coordinate descent needs no inverse, so terms may depend on each other, as
 * the sizes of tokens and of their mask do. */
static void
solve(const struct normal_equations *e, struct terms *factors)
{
    for (int sweep = 0; sweep < SWEEPS; sweep++)
        for (int i = 0; i < N_TERMS; i++) {
            double rest = e->right[i];

            if (e->left[i][i] <= 0)
                continue;
            for (int k = 0; k < N_TERMS; k++)
                rest -= e->left[i][k] * factors->at[k];
            factors->at[i] = larger(0, factors->at[i] + rest / e->left[i][i]);
        }
}

void
fit_improve(struct terms *factors, const struct fit_point *point,
            uint32_t n_measured, uint32_t n)
{
    struct normal_equations e = {0};
    double error[FIT_MAX_POINTS], limit;

    for (uint32_t i = 0; i < n_measured; i++)
        error[i] = fit_get_distance(point[i].time,
                                    fit_predict(factors, point[i].terms));
    limit = OUTLIER_PART + OUTLIER_ERRORS * median_find(error, n_measured);
    for (uint32_t i = 0; i < n; i++) {
        double unit = fit_predict(factors, point[i].terms);

        if (i < n_measured)
            unit = larger(unit, fabs(point[i].time - unit) / limit);
        else
            unit = larger(unit, point[i].time);
        add_point(&e, &point[i], point[i].weight / (unit * unit));
    }
    solve(&e, factors);
}
