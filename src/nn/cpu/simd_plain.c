/* SPDX-License-Identifier: Apache-2.0 */
#define LANES 4

#include "nn/cpu/simd_table.h"

const struct simd simd_plain = SIMD_TABLE("own:plain");
