/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.10 of the client has added. */
const struct layout CLIENT_ADDED_1_10[] = {
    FIELD(ebsp_start, precision),
    FIELD(packet_tensor, precision),
    CONSTANT(EBSP_FINDING_NO_CHECK),
    CONSTANT(EBSP_PRECISION_BFLOAT16),
    CONSTANT(EBSP_PRECISION_FLOAT16),
    CONSTANT(EBSP_PRECISION_FLOAT32),
    {NULL, 0, 0},
};
