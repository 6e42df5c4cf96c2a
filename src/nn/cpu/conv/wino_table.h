/* SPDX-License-Identifier: Apache-2.0 */
/* The table of wino_kernels.h, with the loops for the registers of lanes.h. */
#ifndef EBSP_NN_CPU_CONV_WINO_TABLE_H
#define EBSP_NN_CPU_CONV_WINO_TABLE_H

#include "nn/cpu/conv/wino_product.h"
#include "nn/cpu/conv/wino_transform.h"

#define WINO_TABLE                                                             \
    {                                                                          \
        .lanes = LANES, .from_input = from_input, .from_grad = from_grad,      \
        .to_output = to_output, .add_to_input = add_to_input,                  \
        .from_filter = from_filter, .to_filter = to_filter,                    \
        .product = product, .product_add = product_add,                        \
        .add_pixels = add_pixels                                               \
    }

#endif
