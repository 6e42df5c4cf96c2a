/* SPDX-License-Identifier: Apache-2.0 */
#define LANES 16

#include "nn/cpu/simd_table.h"

const struct simd simd_avx512 = SIMD_TABLE("own:avx512");
