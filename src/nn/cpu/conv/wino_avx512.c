/* SPDX-License-Identifier: Apache-2.0 */
#define LANES 16

#include "nn/cpu/conv/wino_table.h"

const struct wino_kernels wino_avx512 = WINO_TABLE;
