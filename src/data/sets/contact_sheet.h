/* SPDX-License-Identifier: Apache-2.0 */
/* Draws samples of a data set as one picture, for "ebsp data show -o". */
#ifndef EBSP_DATA_SETS_CONTACT_SHEET_H
#define EBSP_DATA_SETS_CONTACT_SHEET_H

#include <stdint.h>

struct dataset;
struct err;

/* Writes a PNG file with one row of training samples for each of the first
 * classes.  n_of_class has the number of training samples of each of n_classes;
 * without classes the first samples are drawn.  ERR_CONFIG if the samples are
 * no pictures. */
int contact_sheet_write(const struct dataset *d, int64_t n_classes,
                        const uint64_t *n_of_class, const char *path,
                        struct err *err);

#endif
