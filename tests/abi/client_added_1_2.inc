/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.2 of the client has added. */
const struct layout CLIENT_ADDED_1_2[] = {
    FIELD(ebsp_result, steps),
    FIELD(ebsp_result, reserved),
    CONSTANT(EBSP_COLLECT_MOVES),
    CONSTANT(EBSP_COLLECT_LAST),
    FIELD(packet_result, steps),
    FIELD(packet_result, reserved2),
    {NULL, 0, 0},
};
