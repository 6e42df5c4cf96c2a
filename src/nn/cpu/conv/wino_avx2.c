/* SPDX-License-Identifier: Apache-2.0 */
#define LANES 8

#include "nn/cpu/conv/wino_table.h"

const struct wino_kernels wino_avx2 = WINO_TABLE;
