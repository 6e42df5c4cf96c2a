/* SPDX-License-Identifier: Apache-2.0 */
/* Sorts numbers in ascending order. */
#ifndef EBSP_BASE_SORT_H
#define EBSP_BASE_SORT_H

#include <stddef.h>
#include <stdint.h>

void sort_i64(int64_t *v, size_t n);
void sort_u64(uint64_t *v, size_t n);
/* With a NaN among the numbers their order is unspecified. */
void sort_reals(double *v, size_t n);

#endif
