/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.5 of the client has added. */
const struct layout CLIENT_ADDED_1_5[] = {
    FIELD(ebsp_start, code),
    FIELD(ebsp_start, sketch),
    FIELD(ebsp_collective, exchange_ns),
    FIELD(packet_open, code),
    FIELD(packet_open, sketch),
    FIELD(packet_collect, exchange_ns),
    FIELD(packet_signal, number),
    CONSTANT(PACKET_SIGNAL),
    CONSTANT(EBSP_COLLECT_MAY_HAND_OVER),
    CONSTANT(EBSP_COLLECT_ONLY_SAVES),
    CONSTANT(EBSP_COLLECT_HAS_SAVED),
    CONSTANT(EBSP_RESULT_TAKES_LEAD),
    CONSTANT(EBSP_RESULT_ONLY_SAVES),
    CONSTANT(EBSP_REPORT_BUSY),
    CONSTANT(EBSP_REPORT_AWAY),
    CONSTANT(EBSP_REPORT_ERROR),
    CONSTANT(EBSP_REPORT_TOO_FAR),
    {NULL, 0, 0},
};
