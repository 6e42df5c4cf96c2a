/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes a header whose names are numbers or dates, such as wavelengths,
 * years, or the 0, 1, 2 that pandas writes for columns without names. */
#ifndef EBSP_DATA_TABLE_HEADER_H
#define EBSP_DATA_TABLE_HEADER_H

#include "data/table/scan.h"

enum header_odds { HEADER_UNLIKELY, HEADER_POSSIBLE, HEADER_LIKELY };

/* Compares the current row of `first` with the rows below it.  Fails only if
 * memory runs out. */
int header_weigh(const struct scan *first, size_t width, enum header_odds *odds,
                 struct err *err);

#endif
