/* SPDX-License-Identifier: Apache-2.0 */
#define LANES 8

#include "nn/cpu/conv/wino_product.h"
#include "nn/cpu/conv/wino_transform.h"

const struct wino_kernels wino_avx2 = {
    .lanes = LANES,
    .from_input = from_input,
    .from_grad = from_grad,
    .to_output = to_output,
    .add_to_input = add_to_input,
    .from_filter = from_filter,
    .to_filter = to_filter,
    .product = product,
    .product_add = product_add,
    .add_pixels = add_pixels,
};
