/* SPDX-License-Identifier: Apache-2.0 */
#define LANES 8

#include "nn/cpu/simd_table.h"

const struct simd simd_avx2 = SIMD_TABLE("own:avx2");
