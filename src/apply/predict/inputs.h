/* SPDX-License-Identifier: Apache-2.0 */
/* What the user names becomes samples, in the same order: photos, folders of
 * photos, tables, arrays, and streams of them. */
#ifndef EBSP_APPLY_PREDICT_INPUTS_H
#define EBSP_APPLY_PREDICT_INPUTS_H

#include "apply/predict/source.h"
#include "apply/predict/stream.h"

struct inputs {
    struct model_signature *m;
    char *const *path; /* "-": standard input */
    size_t n, next;
    struct source *source; /* of path[next - 1] */
    struct stream stream;
    int kept; /* the stream as a file; -1: it is none */
};

void inputs_init(struct inputs *in, struct model_signature *m,
                 char *const *path, size_t n);
void inputs_release(struct inputs *in);
/* Adds samples to `to`, which is empty; only live inputs make it wait.  1; 0:
 * there are no more; -1.  What cannot be read is a sample without numbers. */
int inputs_next(struct inputs *in, struct samples *to, struct err *err);

#endif
