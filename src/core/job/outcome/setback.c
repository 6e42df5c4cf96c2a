/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/outcome/setback.h"

#include "base/str.h"
#include "core/job/outcome/baseline.h"

#include <math.h>

#define MIN_DROP 0.05 /* of an accuracy */
#define MIN_RISE 0.2  /* of any other figure, as a share of its best value */
/* A loss near 0 multiplies by chance.  So it must also rise by this share of
 * the loss of guessing, which counts as 1 for a program. */
#define MIN_LOSS 0.01

static bool
has_risen(double peak, double last)
{
    return last - peak > MIN_RISE * fabs(peak);
}

/* The drop must also exceed twice its standard error. */
static bool
judge_accuracy(struct setback *to, const struct dataset *d,
               const struct score *peak, const struct score *last)
{
    double a = peak->accuracy, b = last->accuracy;
    double variance = d ? (a * (1 - a) + b * (1 - b)) / (double)d->test.n : 0;

    (void)str_printf(to->peak, sizeof to->peak, "%.2f%%", 100 * a);
    (void)str_printf(to->last, sizeof to->last, "%.2f%%", 100 * b);
    return a - b > fmax(MIN_DROP, 2 * sqrt(variance));
}

static bool
judge_error(struct setback *to, const struct dataset *d,
            const struct score *peak, const struct score *last)
{
    double a = evaluation_get_error(d, peak->loss);
    double b = evaluation_get_error(d, last->loss);
    struct evaluation guess;

    (void)evaluation_error_text(to->peak, a);
    (void)evaluation_error_text(to->last, b);
    return has_risen(a, b) && baseline_evaluate(d, &guess, NULL) == 0 &&
           last->loss - peak->loss > MIN_LOSS * guess.loss;
}

/* The loss of a text is the logarithm of its perplexity. */
static bool
judge_loss(struct setback *to, const struct dataset *d,
           const struct score *peak, const struct score *last)
{
    double a = peak->loss, b = last->loss;

    (void)str_printf(to->peak, sizeof to->peak, "%.5g", a);
    (void)str_printf(to->last, sizeof to->last, "%.5g", b);
    return d ? b - a > log1p(MIN_RISE) : has_risen(a, b) && b - a > MIN_LOSS;
}

static const struct figure {
    const char *name;
    enum best_by by;
    bool (*judge)(struct setback *to, const struct dataset *d,
                  const struct score *peak, const struct score *last);
} by_accuracy = {"accuracy", BEST_BY_ACCURACY, judge_accuracy},
  by_error = {"error", BEST_BY_LOSS, judge_error},
  by_loss = {"loss", BEST_BY_LOSS, judge_loss};

static const struct figure *
choose_figure(const struct dataset *d, const struct score *s)
{
    if (!d)
        return isnan(s->accuracy) ? &by_loss : &by_accuracy;
    if (d->type == DATA_TOKENS)
        return &by_loss;
    return d->n_classes > 0 ? &by_accuracy : &by_error;
}

void
setback_update_peak(struct score *peak, const struct dataset *d,
                    const struct score *now)
{
    /* A program may report its first accuracy after its first loss. */
    if ((isnan(peak->accuracy) && !isnan(now->accuracy)) ||
        score_is_better(now, peak, choose_figure(d, peak)->by, 0))
        *peak = *now;
}

bool
setback_find(struct setback *to, const struct dataset *d,
             const struct score *peak, const struct score *last)
{
    const struct figure *f = choose_figure(d, peak);

    to->figure = f->name;
    return f->judge(to, d, peak, last);
}
