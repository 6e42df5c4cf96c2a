/* SPDX-License-Identifier: Apache-2.0 */
/* The table of simd.h, with the loops for the registers of lanes.h. */
#ifndef EBSP_NN_CPU_SIMD_TABLE_H
#define EBSP_NN_CPU_SIMD_TABLE_H

#include "nn/cpu/simd_attention.h"
#include "nn/cpu/simd_gemm.h"
#include "nn/cpu/simd_pixels.h"
#include "nn/cpu/simd_pool.h"
#include "nn/cpu/simd_rows.h"

#define SIMD_TABLE(name)                                                       \
    {                                                                          \
        name, gemm, PANEL, copy_b, gather_panel, copy_pixels, multiply_pixels, \
            multiply_panels, multiply_band, maxpool, maxpool_grad, attend,     \
            attend_grad, largest, softmax, sum_rows, norm, norm_grad, gelu,    \
            gelu_grad                                                          \
    }

#endif
