/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.7 of the client has added. */
const struct layout CLIENT_ADDED_1_7[] = {
    FIELD(packet_signal, handled),
    CONSTANT(PACKET_TRAINER),
    CONSTANT(EBSP_RESULT_FEW_PARTS),
    {NULL, 0, 0},
};
