/* SPDX-License-Identifier: Apache-2.0 */
/* Finds plain arrays that have another type than their description. */
#ifndef EBSP_DATA_SETS_FORMATS_RAW_TYPES_H
#define EBSP_DATA_SETS_FORMATS_RAW_TYPES_H

struct dataset;
struct err;
struct input;
struct numtype;

/* ERR_CONFIG if the samples x of a split seem to have another type than `said`,
 * or its labels or targets y another than expected; the error names it. */
int raw_types_check(const struct dataset *d, const struct numtype *said,
                    const struct input *x, const struct input *y,
                    struct err *err);

/* Sets d->note if reals that have passed this check may be large integers.
 * The bits cannot decide that, so it is no error. */
void raw_types_warn(struct dataset *d, const struct numtype *said,
                    const struct input *x, const struct input *y);

#endif
