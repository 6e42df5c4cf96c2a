/* SPDX-License-Identifier: Apache-2.0 */
/* Where samples come from: one file for each kind. */
#ifndef EBSP_APPLY_PREDICT_SOURCE_H
#define EBSP_APPLY_PREDICT_SOURCE_H

#include "apply/predict/model_signature.h"
#include "apply/predict/samples.h"

struct err;
struct stream;

struct source {
    /* Adds samples while there is room; waits for a live source only if `to` is
     * empty.  1: there may be more; 0: that was all; -1: the source ends with
     * an error. */
    int (*next)(struct source *s, struct samples *to, struct err *err);
    void (*close)(struct source *s);
};

/* NULL: an error.  `name` is for people; it and m stay the caller's. */
struct source *source_folder(const char *path, struct err *err);
struct source *source_names(struct stream *from, struct err *err);
struct source *source_rows(const char *name, const char *path,
                           struct model_signature *m, struct err *err);
struct source *source_live_rows(const char *name, struct stream *from,
                                struct model_signature *m, struct err *err);
struct source *source_array(const char *name, const char *path, bool is_zip,
                            const struct model_signature *m, struct err *err);

#endif
