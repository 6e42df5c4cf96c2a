/* SPDX-License-Identifier: Apache-2.0 */
/* The folder of a benchmark (ebsp-bench(1)): writes its bench.json as a page,
 * as text and as data.  A missing member is unknown, and no member is
 * trusted. */
#ifndef EBSP_STUDY_REPORT_MATRIX_H
#define EBSP_STUDY_REPORT_MATRIX_H

#include "base/json.h"

#include <stdio.h>

struct err;

struct matrix {
    char *dir;
    struct json_doc doc;
};

/* A "figure" of bench.json, by which its policies are judged. */
struct matrix_figure {
    const char *name, *target, *final, *best; /* keys of bench.json */
    const char *curve, *value;  /* keys of a cell, and of its curve's points */
    const char *words, *column; /* its name in a sentence, and in a summary */
    double scale;               /* its values are shown times this */
    int decimals;
};
extern const struct matrix_figure matrix_accuracy, matrix_loss,
    matrix_training_loss;

/* True if a group of bench.json has complete runs, and none has told the
 * figure. */
bool matrix_lacks_figure(const json_t *group, const struct matrix_figure *f);

/* True for the folder of a benchmark. */
bool matrix_is(const char *dir);
int matrix_read(struct matrix *m, const char *dir, struct err *err);
void matrix_release(struct matrix *m);

/* Like report_write. */
void matrix_write(const struct matrix *m, FILE *f, struct err *why);
void matrix_write_text(const struct matrix *m, FILE *f);

#define MATRIX_CSV "curves.csv"
/* Writes that file, with the curves of all cells, to `dir`; the
 * benchmark's own bench.csv has the rest. */
int matrix_write_csv(const struct matrix *m, const char *dir, struct err *err);

#endif
