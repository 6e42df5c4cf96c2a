/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.14 of the client has added. */
const struct layout CLIENT_ADDED_1_14[] = {
    FIELD(ebsp_start, constant_types),
    FIELD(ebsp_start, constant_sketch),
    FIELD(packet_open, constant_types),
    FIELD(packet_open, constant_sketch),
    {NULL, 0, 0},
};
