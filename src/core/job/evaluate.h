/* SPDX-License-Identifier: Apache-2.0 */
/* Computes loss and accuracy of parameters on the test samples, or others. */
#ifndef EBSP_CORE_JOB_EVALUATE_H
#define EBSP_CORE_JOB_EVALUATE_H

#include "data/sets/loader.h"

#include <stdatomic.h>
#include <stdint.h>

struct err;

struct evaluation {
    double loss;     /* mean over the samples */
    double accuracy; /* 0..1; NAN: the data have no classes */
    uint64_t samples;
    double worst; /* accuracy of the worst group; NAN: there are no groups */
};

/* "accuracy 98.10%, test loss 0.0654", or with `of` in the place of "test".
 * Data with targets has no accuracy: the root of the mean squared error, in the
 * unit of the targets, is in its place.  A text has its perplexity at the end.
 */
const char *evaluation_text(char to[96], const struct dataset *d,
                            const char *of, double accuracy, double loss);

/* Only that error, for a mean squared error of `loss`.  NAN if the data have
 * classes, or if d is NULL. */
double evaluation_get_error(const struct dataset *d, double loss);
/* "12.34", or "-" for NAN. */
const char *evaluation_error_text(char to[32], double error);

struct evaluator;

/* Borrows all arguments.  device: a word as in os/device.h, or NULL.  For one
 * thread at a time. */
struct evaluator *evaluator_new(const struct graph *g, const struct dataset *d,
                                const struct augment_config *a, int threads,
                                const char *device, struct err *err);
void evaluator_free(struct evaluator *e);
/* Later runs measure these samples, not those for testing. */
void evaluator_choose(struct evaluator *e, const struct data_split *samples);
/* Later runs add 1 to table[i * outputs + j] for each sample of class i that is
 * taken for class j.  The data must have classes. */
void evaluator_count(struct evaluator *e, uint64_t *table);
/* Fails with ERR_FAIL soon after another thread has set *stop (may be NULL). */
int evaluator_run(struct evaluator *e, const float *params,
                  const atomic_bool *stop, struct evaluation *result,
                  struct err *err);

#endif
