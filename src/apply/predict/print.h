/* SPDX-License-Identifier: Apache-2.0 */
/* Prints predictions: for people, as lines of JSON, or as a table. */
#ifndef EBSP_APPLY_PREDICT_PRINT_H
#define EBSP_APPLY_PREDICT_PRINT_H

#include "apply/predict/predict.h"
#include "base/buf.h"

enum print_form { PRINT_TEXT, PRINT_JSON, PRINT_CSV };

struct printer {
    const struct model_signature *m;
    enum print_form form;
    size_t top;        /* most probable classes that are named */
    uint64_t n, bad;   /* samples so far; of them, those that were not read */
    size_t *best;      /* numbers of these classes */
    struct buf *class; /* the name of each class, as the form writes it */
    struct buf file;   /* the name of the previous sample's file */
    struct buf file_text; /* that name, as the form writes it */
    struct buf text;
};

/* top may be more than there are classes. */
int printer_init(struct printer *p, const struct model_signature *m,
                 enum print_form form, uint64_t top, struct err *err);
void printer_release(struct printer *p);
predict_fn printer_answer;
int printer_flush(void *printer, struct err *err);

#endif
