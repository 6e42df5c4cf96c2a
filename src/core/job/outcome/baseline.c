/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/outcome/baseline.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/sets/windows.h"

#include <math.h>

#define MIN_GAIN                                                               \
    0.05 /* share of the baseline's loss that a model must save                \
          */

static size_t
row_of(const struct data_split *s, size_t i)
{
    return s->row ? s->row[i] : i;
}

/* The labels of a text are its tokens from the second on. */
static size_t
count_labels(const struct dataset *d, const struct data_split *s)
{
    return d->type == DATA_TOKENS ? s->span : s->n;
}

static int32_t
get_label(const struct dataset *d, const struct data_split *s, size_t i)
{
    return d->type == DATA_TOKENS ? (int32_t)windows_get_token(d, s, i + 1)
                                  : s->label[row_of(s, i)];
}

static int
guess_class(const struct dataset *d, double *accuracy, struct err *err)
{
    size_t *count = mem_alloc((size_t)d->n_classes, sizeof *count), right = 0;
    int32_t commonest = 0;

    if (!count)
        return err_nomem(err);
    for (size_t i = 0; i < count_labels(d, &d->train); i++)
        count[get_label(d, &d->train, i)]++;
    for (int32_t k = 1; k < d->n_classes; k++)
        if (count[k] > count[commonest])
            commonest = k;
    for (size_t i = 0; i < count_labels(d, &d->test); i++)
        right += get_label(d, &d->test, i) == commonest;
    *accuracy = (double)right / (double)count_labels(d, &d->test);
    mem_free(count);
    return 0;
}

/* Returns the mean squared error. */
static double
guess_mean(const struct dataset *d)
{
    size_t n = (size_t)d->n_targets;
    double squares = 0;

    for (size_t k = 0; k < n; k++) {
        double mean = 0;

        for (size_t i = 0; i < d->train.n; i++)
            mean += (double)d->train.target[row_of(&d->train, i) * n + k];
        mean /= (double)d->train.n;
        for (size_t i = 0; i < d->test.n; i++)
            squares += pow(
                (double)d->test.target[row_of(&d->test, i) * n + k] - mean, 2);
    }
    return squares / (double)(n * d->test.n);
}

int
baseline_evaluate(const struct dataset *d, struct evaluation *to,
                  struct err *err)
{
    *to =
        (struct evaluation){.samples = count_labels(d, &d->test), .worst = NAN};
    if (d->n_classes > 0)
        return guess_class(d, &to->accuracy, err);
    to->loss = guess_mean(d);
    return 0;
}

/* An accuracy must be better by more than its standard error. */
bool
baseline_is_beaten(const struct dataset *d, const struct evaluation *base,
                   double accuracy, double loss)
{
    if (d->n_classes == 0)
        return loss < (1 - MIN_GAIN) * base->loss;
    return accuracy - base->accuracy >
           sqrt(accuracy * (1 - accuracy) / (double)base->samples) + 1e-6;
}
