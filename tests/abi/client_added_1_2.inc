/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.2 of the client has added. */
const struct layout CLIENT_ADDED_1_2[] = {
    FIELD(ebsp_result, steps),
    FIELD(ebsp_result, reserved),
    CONSTANT(EBSP_COLLECT_MOVES),
    CONSTANT(EBSP_COLLECT_LAST),
    FIELD(packet_result, steps),
    FIELD(packet_result, reserved2),
    FIELD(ebsp_total, struct_size),
    FIELD(ebsp_total, workers),
    FIELD(ebsp_total, key),
    FIELD(ebsp_total, epoch),
    FIELD(ebsp_total, value),
    FIELD(ebsp_total, n),
    CONSTANT(EBSP_MAX_ADDENDS),
    FIELD(packet_memory, last_type),
    FIELD(packet_total, head),
    FIELD(packet_total, key),
    FIELD(packet_total, epoch),
    FIELD(packet_total, workers),
    CONSTANT(PACKET_TOTAL),
    {NULL, 0, 0},
};
