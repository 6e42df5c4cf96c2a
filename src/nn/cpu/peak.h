/* SPDX-License-Identifier: Apache-2.0 */
/* What this machine can do at most, with the threads of par.h and by the clock
 * of plan.h.  A call measures once, for milliseconds.  Private to nn/. */
#ifndef EBSP_NN_CPU_PEAK_H
#define EBSP_NN_CPU_PEAK_H

#include <stddef.h>

/* Operations per second on float32 in registers; a multiply-add is two. */
double peak_flops(void);
/* Bytes read and written per second, when one half of n zeros is added to the
 * other. */
double peak_bytes(float *zeros, size_t n);

#endif
